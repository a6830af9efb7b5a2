import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ChaosCluster, Machine } from '../harness/chaos-cluster.ts';
import { createFaultInjector } from './injector.ts';

/** Creates three fake voters, and records the faults that would be injected into them. */
function createThreeVoters(isReady: (nodeId: string) => boolean) {
  const done: string[] = [];
  const voters = ['n1', 'n2', 'n3'].map((nodeId): Machine => {
    const node = {
      nodeId,
      isRunning: true,
      stop: (signal: string) => {
        done.push(`${signal} ${nodeId}`);
        throw new Error('seen enough');
      },
    } as unknown as Machine['node'];
    return { node, proxy: null, broker: {} as Machine['broker'], shiftClock: () => undefined };
  });
  const cluster = {
    voters,
    senderNodes: [],
    machines: voters,
    brokers: [],
    leader: () => Promise.resolve(voters[0] ?? null),
    isReady: ({ node }: Machine) => Promise.resolve(isReady(node.nodeId)),
  } as unknown as ChaosCluster;
  const inflicting = createFaultInjector({
    cluster,
    log: () => undefined,
    onViolation: () => undefined,
    onLeaderLost: () => undefined,
    onLeaderKept: () => undefined,
    onSchedulingPaused: () => undefined,
  });
  return { inflicting, done };
}

const REPLACE = { kind: 'replace', target: 'follower' } as const;

test('the fault injector does not replace a voter while another is down, which would lose the quorum', async () => {
  const { inflicting, done } = createThreeVoters((nodeId) => nodeId !== 'n3');
  const started: string[] = [];
  await inflicting.inject(REPLACE, (target) => started.push(target));
  assert.deepEqual(started, ['skipped: n3 is not ready']);
  assert.deepEqual(done, []);
});

test('the fault injector replaces a voter while all other voters are ready', async () => {
  const { inflicting, done } = createThreeVoters(() => true);
  const started: string[] = [];
  await assert.rejects(
    inflicting.inject(REPLACE, (target) => started.push(target)),
    /seen enough/,
  );
  assert.deepEqual(started, ['n2 (follower)']);
  assert.deepEqual(done, ['SIGKILL n2']);
});
