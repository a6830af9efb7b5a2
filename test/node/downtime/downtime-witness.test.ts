import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DowntimeWitness } from '../../../src/node/downtime/downtime-witness.ts';
import { extractNodeId } from '../../../src/raft/types.ts';

/** The joint configuration in which a wiped n2 replaces its former instance. */
const REPLACEMENT = { incoming: ['n1/a', 'n3/a', 'n2/new'], outgoing: ['n1/a', 'n2/old', 'n3/a'] };

/** Returns the names in each absence of `self`, after two seconds without a leader. */
function listUnheard(self, heard, voters = REPLACEMENT) {
  let nowMs = 0;
  const witness = new DowntimeWitness({
    identity: { nodeId: extractNodeId(self) },
    core: { self, voters },
    leadership: { leader: null },
    transport: { connectionProblem: () => null },
    clock: { monotonicMs: () => nowMs, ownMs: () => nowMs, nowMs: () => nowMs },
    isAlive: (peer) => heard.includes(peer),
  });
  for (; nowMs <= 2_000; nowMs += 100) witness.afterTurn();
  return witness.listAbsences().map(({ unheard }) => unheard);
}

test('a node that replaces its former instance does not name itself as silent', () => {
  assert.deepEqual(listUnheard('n2/new', ['n3/a']), [['n1']]);
  assert.deepEqual(listUnheard('n2/new', []), [['n1', 'n3']]);
});

test('a silent node with two instances is named once', () => {
  assert.deepEqual(listUnheard('n1/a', []), [['n3', 'n2']]);
});

test('if the quorum lacks only a former instance, only the other nodes report it', () => {
  const voters = { incoming: ['n1/a', 'n2/new'], outgoing: ['n1/a', 'n2/old'] };
  assert.deepEqual(listUnheard('n2/new', ['n1/a'], voters), []);
  assert.deepEqual(listUnheard('n1/a', ['n2/new'], voters), [['n2']]);
});

test('a fenced process leaves no absence to its successor, not even one that is still open', () => {
  let nowMs = 0;
  let saved = null;
  const witness = new DowntimeWitness({
    identity: { nodeId: 'n1' },
    core: { self: 'n1/a', voters: REPLACEMENT },
    leadership: { leader: null },
    transport: { connectionProblem: () => 'disconnected' },
    clock: { monotonicMs: () => nowMs, ownMs: () => nowMs, nowMs: () => nowMs },
    store: { restored: null, save: (presence) => (saved = presence) },
  });
  for (; nowMs <= 12_000; nowMs += 100) witness.afterTurn();
  assert.partialDeepStrictEqual(saved.absences, [{ cause: 'no_nats' }]);
  witness.onFenced();
  assert.deepEqual(saved.absences, []);
});
