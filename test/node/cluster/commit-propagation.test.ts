import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PeerMessenger } from '../../../src/node/cluster/peers.ts';
import type { Message } from '../../../src/raft/messages.ts';
import { type MemberId, memberId } from '../../../src/raft/types.ts';
import { createTransportCounts } from '../../../src/transport/counts.ts';
import type { PeerBatch } from '../../../src/transport/transport.ts';

const n1 = memberId('n1' as never, 'i' as never);
const n2 = memberId('n2' as never, 'i' as never);

const append = (commitIndex: number, isCommitOnly: boolean): Message => ({
  from: n1,
  to: n2,
  term: 1,
  type: 'append',
  prevIndex: commitIndex,
  prevTerm: 1,
  entries: isCommitOnly ? [] : [{ index: commitIndex + 1, term: 1, kind: 'events', data: '{}' }],
  commitIndex,
  ...(isCommitOnly ? { quiet: true } : {}),
});
const heartbeat: Message = {
  from: n1,
  to: n2,
  term: 1,
  type: 'heartbeat',
  round: 1,
  commitIndex: 0,
  lastIndex: 9,
  logLost: false,
};

/** Creates a `Peers` instance whose event loop turns are driven by the test. */
function createPeers() {
  const sent: (readonly Message[])[] = [];
  let scheduled: (() => void)[] = [];
  const transport = {
    listen() {},
    counts: createTransportCounts,
    send: (_to: MemberId, batch: PeerBatch) => sent.push(batch.raft),
  };
  const own = new PeerMessenger({
    transport: transport as never,
    clock: {
      nextTurn: (run: () => void) => scheduled.push(run),
      ownMs: () => 0,
      nowMs: () => 0,
      monotonicMs: () => 0,
    } as never,
    dropped: (_from, cause) => assert.fail(cause),
  });
  const turn = (): void => {
    const now = scheduled;
    scheduled = [];
    for (const run of now) run();
  };
  return { own, sent, turn };
}

test('an append that carries only a commit index is deferred until a flush, which sends only the latest one', () => {
  const { own, sent, turn } = createPeers();
  own.sendRaft([append(4, true)]);
  own.sendRaft([append(5, true)]);
  for (let turns = 0; turns < 3; turns += 1) turn();
  assert.deepEqual(sent, [], 'it waits for the next message');
  own.flushCommitNotifications();
  turn();
  assert.deepEqual(sent, [], 'responses to the committed requests go first');
  turn();
  assert.deepEqual(sent, [[append(5, true)]]);
  turn();
  assert.equal(sent.length, 1);
});

test('a deferred commit index update is dropped when a regular append carries the same commit index', () => {
  const { own, sent, turn } = createPeers();
  own.sendRaft([append(4, true)]);
  own.sendRaft([append(4, false)]);
  for (let turns = 0; turns < 3; turns += 1) turn();
  assert.deepEqual(sent, [[append(4, false)]]);
});

test('a deferred commit index update is sent with the next message to that peer, unless that message already carries it', () => {
  const { own, sent, turn } = createPeers();
  own.sendRaft([append(4, true)]);
  own.sendRaft([heartbeat]);
  for (let turns = 0; turns < 3; turns += 1) turn();
  assert.deepEqual(sent, [[append(4, true), heartbeat]]);
  own.sendRaft([append(5, true)]);
  own.sendRaft([append(4, false)]);
  for (let turns = 0; turns < 3; turns += 1) turn();
  assert.deepEqual(
    sent.slice(1),
    [[append(5, true), append(4, false)]],
    'an older commit index does not supersede a newer one',
  );
});
