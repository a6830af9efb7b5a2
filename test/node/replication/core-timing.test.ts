import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Tracer } from '../../../src/node/observability/tracer.ts';
import { RAFT_HEARTBEAT_INTERVAL_MS, TICK_TIMER_MARGIN_MS } from '../../../src/node/replication/limits.ts';
import { computeRaftTimings } from '../../../src/node/replication/raft-start.ts';
import { createRaftCore, type RaftCore } from '../../../src/raft/core.ts';
import { IDLE_AFTER_HEARTBEATS } from '../../../src/raft/limits.ts';
import type { Message } from '../../../src/raft/messages.ts';
import { nextTickAtMs } from '../../../src/raft/next-tick.ts';
import type { Input } from '../../../src/raft/ports.ts';
import { step } from '../../../src/raft/step.ts';
import { type InstanceId, type MemberId, memberId, type NodeId } from '../../../src/raft/types.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

const members = ['n1', 'n2', 'n3'].map((name) => ({
  nodeId: name as NodeId,
  instance: 'i' as InstanceId,
  kind: 'voter' as const,
}));
const idOf = (name: string): MemberId => memberId(name as NodeId, 'i' as InstanceId);

function createLeader(): {
  core: RaftCore;
  feed: (...inputs: Input[]) => Message[];
  receive: (body: object) => Message[];
} {
  const core = createRaftCore(
    {
      self: idOf('n1'),
      hardState: { term: 0, votedFor: null },
      configurations: [{ index: 1, configuration: { members } }],
      log: { read: () => [], termAt: () => undefined },
      base: { index: 1, term: 0 },
      lastIndex: 1,
      lastTerm: 0,
      appliedIndex: 1,
      recovering: false,
      featureLevel: 1,
    },
    computeRaftTimings(),
  );
  function feed(...inputs: Input[]): Message[] {
    const effects = step(core, inputs);
    const sent = effects.flatMap((effect) => (effect.type === 'send' ? effect.messages : []));
    const persist = effects.find((effect) => effect.type === 'persist');
    return persist === undefined ? sent : [...sent, ...feed({ type: 'persisted', persistId: persist.persistId })];
  }
  const receive = (body: object): Message[] =>
    feed({ type: 'receive', messages: [{ from: idOf('n2'), to: core.self, term: 1, ...body } as Message] });
  feed({ type: 'tick', monotonicMs: 0, random: 0 });
  feed({ type: 'tick', monotonicMs: 400, random: 0 });
  receive({ type: 'pre-vote-answer', term: 0, forTerm: 1, granted: true });
  receive({ type: 'vote-answer', granted: true });
  assert.ok(core.leading !== null);
  return { core, feed, receive };
}

const heartbeats = (sent: readonly Message[]): Message[] =>
  sent.filter(({ type, to }) => type === 'heartbeat' && to === idOf('n2'));
const heartbeatResponse = (round: number) =>
  ({ type: 'heartbeat-answer', round, durableIndex: 2, appliedIndex: 1, recovering: false, featureLevel: 1 }) as const;

/** How long a leader counts as busy after an entry. It is then idle, and its heartbeat interval is longer. */
const BUSY_MS = IDLE_AFTER_HEARTBEATS * RAFT_HEARTBEAT_INTERVAL_MS;

test('the leader keeps its heartbeat interval when timers fire slightly early or late', () => {
  for (const jitterMs of [-1, 0, 1]) {
    const { core, feed, receive } = createLeader();
    const sinceMs = core.monotonicMs;
    const sentAtMs: number[] = [];
    let monotonicMs = sinceMs;
    while (monotonicMs - sinceMs < BUSY_MS) {
      monotonicMs = nextTickAtMs(core) + TICK_TIMER_MARGIN_MS + jitterMs;
      if (heartbeats(feed({ type: 'tick', monotonicMs, random: 0 })).length > 0) sentAtMs.push(monotonicMs);
      receive(heartbeatResponse(core.round));
    }
    const intervalMs = ((sentAtMs.at(-1) ?? 0) - (sentAtMs[0] ?? 0)) / (sentAtMs.length - 1);
    assert.ok(
      intervalMs >= RAFT_HEARTBEAT_INTERVAL_MS - 1 && intervalMs <= RAFT_HEARTBEAT_INTERVAL_MS + 5,
      `every ${intervalMs} ms with ${jitterMs} ms`,
    );
  }
});

test('a read confirmed after a process stall is timestamped with the current time, not the last tick, for lease timing (I6)', () => {
  const { core, feed, receive } = createLeader();
  receive({ type: 'appended', matchIndex: 2 });
  const [heartbeat] = heartbeats(receive({ type: 'read-index', readIds: [1] }));
  assert.ok(heartbeat?.type === 'heartbeat');
  const stalledMs = core.monotonicMs + 350;
  const responses = feed(
    { type: 'now', monotonicMs: stalledMs },
    {
      type: 'receive',
      messages: [{ from: idOf('n2'), to: core.self, term: 1, ...heartbeatResponse(heartbeat.round) }],
    },
  );
  assert.ok(responses.some(({ type }) => type === 'read-index-answer'));
  assert.equal(core.leading?.peers.get(idOf('n2'))?.readConfirmedAtMs, stalledMs);
});

test('a time update without a tick triggers no Raft messages or timeouts', () => {
  const { core, feed } = createLeader();
  assert.deepEqual(feed({ type: 'now', monotonicMs: core.monotonicMs + 10_000 }), []);
  assert.ok(core.leading !== null);
  assert.throws(() => feed({ type: 'now', monotonicMs: 1 }), /went back/);
});

test('a time update that changes nothing adds no trace record', () => {
  const { core } = createLeader();
  const tracer = new Tracer('n1', createSteppedClock(0));
  tracer.setEnabled(true);
  const traced = (...inputs: readonly Input[]): void => {
    tracer.step(core, 1, inputs);
  };
  const now: Input = { type: 'now', monotonicMs: 410 };
  // The first record describes the initial state.
  traced(now);
  traced(now);
  assert.equal(tracer.readAfter(0, 10).lines.length, 1);
  const read: Input = { type: 'read', readIds: [1] };
  traced(now, read);
  assert.equal(tracer.readAfter(0, 10).lines.length, 2);
});
