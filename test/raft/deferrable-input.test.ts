import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RaftCore } from '../../src/raft/core.ts';
import { canDeferInput } from '../../src/raft/deferrable-input.ts';
import type { Message } from '../../src/raft/messages.ts';
import type { Input } from '../../src/raft/ports.ts';

const RESPONSE = {
  type: 'heartbeat-answer',
  from: 'n2',
  term: 3,
  durableIndex: 9,
  appliedIndex: 9,
  featureLevel: 6,
  recovering: false,
};
const PROGRESS = { appliedIndex: 9, featureLevel: 6, recoveryIndex: null };

/**
 * Whether a leader of term 3, whose nine entries are on all members, can defer a heartbeat response. The arguments
 * override parts of the response and of that state.
 */
const canDefer = (response: object, core: object = {}, reads: object = {}, progress: object = {}): boolean => {
  const idle = { confirming: null, waiting: [], ...reads };
  const leader = {
    leading: { reads: idle, peers: new Map([['n2', { ...PROGRESS, ...progress }]]) },
    commitIndex: 9,
    log: { lastIndex: 9 },
    transfer: null,
  };
  return canDeferInput({ ...leader, role: { context: { term: 3 } }, ...core } as unknown as RaftCore, {
    type: 'receive',
    messages: [{ ...RESPONSE, ...response } as unknown as Message],
  });
};

test('the Raft core defers a heartbeat response only if it carries no new information and no pending operation needs it', () => {
  assert.ok(canDefer({}));
  const changes = {
    'a later term': { term: 4 },
    'a lost log tail': { durableIndex: 8 },
    'a recovering peer': { recovering: true },
  };
  for (const [label, overrides] of Object.entries({ ...changes, 'a lagging applied index': { appliedIndex: 7 } }))
    assert.ok(!canDefer(overrides), label);
  const outdatedProgress = {
    'a new applied index': { appliedIndex: 8 },
    'a new feature level': { featureLevel: null },
    'a finished recovery': { recoveryIndex: 5 },
  };
  for (const [label, progress] of Object.entries(outdatedProgress)) assert.ok(!canDefer({}, {}, {}, progress), label);
  assert.ok(!canDefer({ from: 'n9' }), 'the sender is not a peer');
  assert.ok(!canDefer({ type: 'pre-vote' }), 'another message');
  assert.ok(!canDefer({}, { commitIndex: 8 }), 'there is something to commit');
  assert.ok(!canDefer({}, { transfer: {} }), 'a leadership transfer is in progress');
  assert.ok(!canDefer({}, { leading: null }), 'the node is no longer the leader');
  assert.ok(!canDefer({}, {}, { waiting: [{}] }) && !canDefer({}, {}, { confirming: {} }), 'a read waits for it');
});

/** A leader of three voters. Its newest entry is 10, and the first nine are committed. */
function leaderOfThree(durableIndex: number, matchIndex: number, overrides: object = {}): RaftCore {
  const peer = { state: 'replicate', inFlight: [], inFlightBytes: 0, recoveryIndex: null };
  const peers = new Map([
    ['n2', { ...peer, matchIndex }],
    ['n3', { ...peer, matchIndex: 9, ...overrides }],
  ]);
  return {
    self: 'n1',
    voters: { incoming: ['n1', 'n2', 'n3'], outgoing: null },
    leading: { termStartIndex: 1, peers, reads: { confirming: null, waiting: [] } },
    commitIndex: 9,
    durableIndex,
    log: { lastIndex: 10 },
    heldMessages: [],
    transfer: null,
    role: { context: { term: 3 } },
  } as unknown as RaftCore;
}
const persisted = { type: 'persisted', persistId: 1 } as const;
const appended = (matchIndex: number) =>
  ({
    type: 'receive',
    messages: [{ type: 'appended', from: 'n3', to: 'n1', term: 3, matchIndex }],
  }) as unknown as Input;

test('the leader defers processing its own completed disk write until a peer’s acknowledgement can commit the entry', () => {
  assert.ok(canDeferInput(leaderOfThree(9, 9), persisted));
  assert.ok(!canDeferInput(leaderOfThree(9, 10), persisted), 'a peer has it already');
  assert.ok(!canDeferInput({ ...leaderOfThree(8, 9) }, persisted), 'committed entries can be applied now');
  assert.ok(
    !canDeferInput({ ...leaderOfThree(9, 9), heldMessages: [{}] } as unknown as RaftCore, persisted),
    'a held message waits for the write',
  );
});

test('processing an acknowledgement of already committed entries is deferred unless the peer’s in-flight window is full', () => {
  assert.ok(canDeferInput(leaderOfThree(10, 9), appended(9)));
  assert.ok(!canDeferInput(leaderOfThree(10, 9), appended(10)), 'it commits something');
  assert.ok(!canDeferInput(leaderOfThree(10, 9, { inFlight: Array(64).fill({}) }), appended(9)));
  assert.ok(!canDeferInput(leaderOfThree(10, 9, { state: 'probe' }), appended(9)), 'the logs were not compared yet');
});
