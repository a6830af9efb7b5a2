import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LeadershipTracker } from '../../../src/node/replication/leadership.ts';
import { ELECTION_TIMEOUT_MIN_MS, NO_LEADER_WAIT_MS } from '../../../src/node/replication/limits.ts';
import { LeaderClient, LeaderForwarder, type LeaderRequest } from '../../../src/node/rpc/leader-rpc.ts';
import { SUBMIT_DEADLINE_MS } from '../../../src/node/rpc/limits.ts';
import type { RpcRequest } from '../../../src/node/rpc/messages.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

/** When the majority is lost, a write finishes soon, and its outcome claims no more than is known. */

const n1 = 'n1/i' as MemberId;
const n2 = 'n2/i' as MemberId;
const STEP_MS = 20;
/** The longest that a client may wait while two of three nodes are down. */
const RESPONSE_MS_MAX = 5_000;

type Outcome = {
  readonly outcome: 'done' | 'unknown' | 'unavailable';
  readonly reason?: 'no_leader' | 'overloaded';
};

function createForwarder(runLocally: () => Promise<Outcome>) {
  const clock = createSteppedClock(0);
  const leadership = new LeadershipTracker(clock, n1);
  const leaderClient = new LeaderClient(clock, leadership, () => {});
  const forwarder = new LeaderForwarder({
    clock,
    leadership,
    leaderClient,
    onClosed: () => null,
  });
  const request: LeaderRequest<Outcome> = {
    rpcId: 'a1' as CommandId,
    body: { type: 'start', nodeId: 'n1', instance: 'i', incarnation: 1 } satisfies RpcRequest,
    runLocally,
    parseResponse: (response) => (response.type === 'taken' ? { outcome: 'unavailable', reason: 'overloaded' } : null),
    unavailable: () => ({ outcome: 'unavailable', reason: 'no_leader' }),
    unknown: () => ({ outcome: 'unknown' }),
  };
  /** Runs the write and returns its outcome and duration. `onStep` is called as time advances. */
  const run = async (onStep: (elapsedMs: number) => void = () => {}) => {
    let outcome: Outcome | null = null;
    void forwarder.execute(request).then((known) => {
      outcome = known;
    });
    for (let elapsedMs = 0; ; elapsedMs += STEP_MS) {
      await new Promise(setImmediate);
      if (outcome !== null) return { ...(outcome as Outcome), afterMs: elapsedMs };
      assert.ok(elapsedMs <= 2 * SUBMIT_DEADLINE_MS, 'the write hangs');
      onStep(elapsedMs);
      clock.pass(STEP_MS);
    }
  };
  return { leadership, leaderClient, run };
}

test('a write in the log of a leader that loses its majority resolves as unknown within 5 s', async () => {
  let deposed = (): void => {};
  const { leadership, run } = createForwarder(
    () =>
      new Promise((settle) => {
        deposed = () => settle({ outcome: 'unknown' });
      }),
  );
  leadership.setLeader(n1, 1);
  leadership.onTermStarted();
  const { outcome, afterMs } = await run((elapsedMs) => {
    if (elapsedMs !== 2 * ELECTION_TIMEOUT_MIN_MS) return;
    leadership.setLeader(null, 1);
    deposed();
  });
  assert.equal(outcome, 'unknown');
  assert.ok(afterMs < RESPONSE_MS_MAX, `after ${afterMs} ms`);
});

test('a write forwarded to a leader that dies resolves as unknown within 5 s', async () => {
  const { leadership, run } = createForwarder(() => assert.fail('this node is never the leader'));
  leadership.setLeader(n2, 1);
  const { outcome, afterMs } = await run((elapsedMs) => {
    if (elapsedMs === 2 * ELECTION_TIMEOUT_MIN_MS) leadership.setLeader(null, 1);
  });
  assert.equal(outcome, 'unknown');
  assert.ok(afterMs < RESPONSE_MS_MAX, `after ${afterMs} ms`);
});

test('a write that a deposed leader refused before appending it resolves as unavailable', async () => {
  let refuse = (): void => {};
  const { leadership, run } = createForwarder(
    () =>
      new Promise((settle) => {
        refuse = () => settle({ outcome: 'unavailable', reason: 'no_leader' });
      }),
  );
  leadership.setLeader(n1, 1);
  leadership.onTermStarted();
  const { outcome, afterMs } = await run((elapsedMs) => {
    if (elapsedMs !== 2 * ELECTION_TIMEOUT_MIN_MS) return;
    leadership.setLeader(null, 1);
    refuse();
  });
  assert.equal(outcome, 'unavailable');
  assert.ok(afterMs <= NO_LEADER_WAIT_MS + 2 * STEP_MS, `after ${afterMs} ms`);
});

for (const [name, terms, expected] of [
  ['a forwarded write is unavailable if the only leader that received it was overloaded', [1], 'unavailable'],
  ['a forwarded write is unknown if an earlier leader received it and the next one is overloaded', [1, 2], 'unknown'],
] as const)
  test(name, async () => {
    const { leadership, leaderClient, run } = createForwarder(() => assert.fail('this node is never the leader'));
    leadership.setLeader(n2, 1);
    const { outcome } = await run((elapsedMs) => {
      if (elapsedMs === STEP_MS && terms.length > 1) {
        leadership.setLeader(n2, 2);
        leaderClient.leaderChanged();
      }
      const term = terms.at(-1) ?? 1;
      if (elapsedMs >= 2 * STEP_MS)
        leaderClient.handleResponse({ kind: 'answer', askId: 'a1' as CommandId, answer: { type: 'taken' }, term });
      if (elapsedMs === 2 * ELECTION_TIMEOUT_MIN_MS) leadership.setLeader(null, term);
    });
    assert.equal(outcome, expected);
  });

test('a forwarded write is retried across consecutive elections until its deadline', async () => {
  const { leadership, run } = createForwarder(() => assert.fail('this node is never the leader'));
  leadership.setLeader(n2, 1);
  const { outcome, afterMs } = await run((elapsedMs) => {
    const term = Math.floor(elapsedMs / 1_000) + 1;
    leadership.setLeader(elapsedMs % 2_000 < 1_000 ? n2 : null, term);
  });
  assert.equal(outcome, 'unknown');
  assert.ok(afterMs >= SUBMIT_DEADLINE_MS, `after ${afterMs} ms`);
});
