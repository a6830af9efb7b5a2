import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ActorRegistry } from '../../../src/node/observability/actor-registry.ts';
import { ACTOR_TRANSITIONS_MAX } from '../../../src/node/observability/limits.ts';
import { TargetTracer } from '../../../src/node/observability/target-tracer.ts';
import { parseRpcMessage } from '../../../src/node/rpc/messages.ts';
import type { TrackedTarget } from '../../../src/node/scheduler/breaker/tracked-target.ts';
import { followerOf, leaderOf, withCluster } from '../../harness/cluster-actions.ts';
import type { ClusterNode } from '../../harness/memory-cluster.ts';
import { until } from '../../harness/wait.ts';

async function readStates(from: ClusterNode, of: ClusterNode): Promise<string> {
  const member = await from.node.view('actors', { nodeId: of.nodeId, attemptKey: null });
  return member.status === 'ok'
    ? member.actors.map(({ machine, state }) => `${machine}=${state}`).join(' ')
    : member.status;
}

test('a node reads the actors of another member without tracing, and reports a dead member as unreachable', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const follower = followerOf(cluster);
    await until(
      async () => (await readStates(follower, leader)) === 'raft-role=leader node=serving leader-term=active',
      () => 'the term has not become active',
    );
    assert.match(await readStates(leader, follower), /^raft-role=follower node=serving/);
    assert.equal(leader.node.tracer.isOn || follower.node.tracer.isOn, false);
    follower.kill();
    assert.equal(await readStates(leader, follower), 'unreachable');
  }));

test('the node machine has the reason why the node is not ready', () =>
  withCluster(async (cluster) => {
    const { node, nodeId } = followerOf(cluster);
    await node.stop();
    const { actors } = await node.view('actors', { nodeId, attemptKey: null });
    assert.deepEqual(actors?.find(({ machine }) => machine === 'node')?.context, { reason: 'stopped' });
  }));

test('a node reports its own shutdown', () =>
  withCluster(async (cluster) => {
    const follower = followerOf(cluster);
    const stopped = follower.node.stop();
    await until(
      async () => /node=draining.* shutdown=/.test(await readStates(follower, follower)),
      () => 'no shutdown',
    );
    await stopped;
    assert.match(await readStates(follower, follower), /shutdown=stopped/);
  }));

test('the shutdown of another member is reported even if it ends between two reads', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const follower = followerOf(cluster);
    await readStates(leader, follower);
    await follower.node.stop();
    const { status, actors } = await leader.node.view('actors', { nodeId: follower.nodeId, attemptKey: null });
    assert.equal(status, 'unreachable');
    const steps = actors?.find(({ machine }) => machine === 'shutdown')?.transitions.map(({ to }) => to);
    assert.ok(steps?.includes('drainingCallbacks'), JSON.stringify(steps));
  }));

test('the registry retains a bounded history of the newest actor, without ignored events', () => {
  const registry = new ActorRegistry(() => 1);
  const record = (event: string, state: string) => registry.record('m', event, state, { isActive: true, context: {} });
  record('xstate.init', 'a');
  record('IGNORED', 'a');
  assert.deepEqual(registry.actors[0]?.transitions, [{ atMs: 1, event: 'xstate.init', from: null, to: 'a' }]);
  for (let count = 0; count < 2 * ACTOR_TRANSITIONS_MAX; count += 1) record('done', 'a');
  assert.equal(registry.actors[0]?.transitions.length, ACTOR_TRANSITIONS_MAX);
  record('xstate.init', 'a');
  assert.equal(registry.actors[0]?.transitions.length, 1);
});

test('the leader traces the first state of a target, and then its transitions', () => {
  const records: string[] = [];
  const health = { isLeading: true, outages: [] as TrackedTarget[], succeededRoutes: ['https://a.example/x'] };
  let nowMs = 0;
  const tracer = {
    isOn: true,
    recordTransition: (...args: readonly string[]) => void records.push(args.slice(1).join(' ')),
  };
  const targetTracer = new TargetTracer({ health, tracer, monotonicMs: () => nowMs });
  for (const state of [null, 'down', 'down', 'returning', null]) {
    health.outages = state === null ? [] : [{ name: 'https://a.example', state } as TrackedTarget];
    nowMs += 1_000;
    targetTracer.afterTurn();
  }
  const expected = ['watched up up', 'FALL up down', 'ANSWER down returning', 'CATCH_UP returning up'];
  assert.deepEqual(
    records,
    expected.map((text) => `https://a.example ${text}`),
  );
});

test('malformed actor messages are rejected', () => {
  const actor = { machine: 'node', state: 'serving', transitions: [{ atMs: 1 }] };
  assert.notEqual(parseRpcMessage({ kind: 'actors-response', requestId: 1, actors: [actor] }), null);
  for (const message of [
    { kind: 'actors-request', requestId: 'x', attemptKey: null },
    { kind: 'actors-request', requestId: 1, attemptKey: 7 },
    { kind: 'actors-response', requestId: 1, actors: [null] },
    { kind: 'actors-response', requestId: 1, actors: [{ ...actor, transitions: [null] }] },
  ])
    assert.equal(parseRpcMessage(message), null, JSON.stringify(message));
});
