import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { READS_WAITING_MAX, TERM_JUMP_MAX } from '../../src/raft/limits.ts';
import type { Message, MessageBody } from '../../src/raft/messages.ts';
import { roleOf } from '../../src/raft/role.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { randomizedTest } from '../support/randomized.ts';
import {
  createCluster,
  currentRole,
  expireElectionTimer,
  flushDisk,
  getNode,
  stepNode,
  type TestCluster,
  votersNamed,
} from './cluster/cluster.ts';
import { compactThrough } from './cluster/disk.ts';
import { effectsOf } from './cluster/effects.ts';
import { append, heartbeat, inject, restartWithLog, takeSent } from './cluster/messages.ts';
import { coreOf, createNode, memberOf, startNode, type TestNode } from './cluster/node.ts';

/**
 * No message may crash a node or make it violate the rules of the Raft paper. Invalid messages are dropped with a
 * reason.
 */

const ROLES = ['follower', 'preCandidate', 'candidate', 'leader', 'recovering'] as const;

/**
 * Sets up n1, one of three members, in term 3 and then moves it to `role`. Its log has two committed entries of term 1,
 * the first of them compacted, and an uncommitted entry of term 2.
 */
function setUpInRole(role: (typeof ROLES)[number]): { cluster: TestCluster; node: TestNode } {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  const node = restartWithLog(cluster, 'n1', [1, 1, 2], 2);
  inject(cluster, 'n1', 'n2', 2, append(2, 1, [2], 2));
  inject(cluster, 'n1', 'n2', 3, heartbeat(1, 2, 3));
  stepNode(cluster, node, { type: 'compacted', index: 1, term: compactThrough(node.disk, 1) });
  if (role === 'recovering') {
    node.disk.hardState = { term: 3, votedFor: null };
    startNode(node, true);
  } else if (role !== 'follower') expireElectionTimer(cluster, node);
  if (role === 'candidate' || role === 'leader') {
    inject(cluster, 'n1', 'n2', 3, { type: 'pre-vote-answer', forTerm: 4, granted: true });
  }
  if (role === 'leader') inject(cluster, 'n1', 'n2', 4, { type: 'vote-answer', granted: true });
  assert.equal(currentRole(cluster, 'n1'), role);
  takeSent(cluster, 'n1');
  cluster.events = [];
  return { cluster, node };
}

const small = fc.integer({ min: 0, max: 6 });
const number = fc.oneof({ weight: 6, arbitrary: small }, fc.constantFrom(-1, 0.5, Number.NaN, Infinity, 2 ** 53, 1e9));
const text = fc.constantFrom('', '{}', '[]', 'null', '{"members":7}', '{"members":[null]}', '{"members":[]}', '{', 'x');
const entry = fc.record({
  index: number,
  term: number,
  kind: fc.constantFrom('events' as const, 'configuration' as const, 'term-started' as const),
  data: text,
});
/** Random entries, sometimes with consecutive indexes. */
const entries = fc.oneof(
  fc.array(entry, { maxLength: 4 }),
  fc
    .tuple(small, fc.array(entry, { maxLength: 4 }))
    .map(([from, list]) => list.map((one, at) => ({ ...one, index: from + at }))),
);
const configuration = fc.oneof(
  fc.constant(votersNamed('n1', 'n2', 'n3')),
  fc.constantFrom(null, {}, { members: 7 }, { members: [{}] }).map((wrong) => wrong as never),
);
const head = fc.record({
  snapshotId: fc.constantFrom('s', 't'),
  index: number,
  term: number,
  configuration,
  bytes: number,
});

const body: fc.Arbitrary<MessageBody> = fc.oneof(
  fc.record({ type: fc.constant('pre-vote' as const), forTerm: number, lastIndex: number, lastTerm: number }),
  fc.record({ type: fc.constant('pre-vote-answer' as const), forTerm: number, granted: fc.boolean() }),
  fc.record({ type: fc.constant('vote' as const), lastIndex: number, lastTerm: number, transfer: fc.boolean() }),
  fc.record({ type: fc.constant('vote-answer' as const), granted: fc.boolean() }),
  fc.record({
    type: fc.constant('append' as const),
    prevIndex: number,
    prevTerm: number,
    entries,
    commitIndex: number,
  }),
  fc.record({ type: fc.constant('appended' as const), matchIndex: number }),
  fc.record({
    type: fc.constant('append-refused' as const),
    prevIndex: number,
    lastIndex: number,
    hintIndex: number,
    hintTerm: number,
  }),
  fc.record({
    type: fc.constant('heartbeat' as const),
    round: number,
    commitIndex: number,
    lastIndex: number,
    logLost: fc.boolean(),
  }),
  fc.record({
    type: fc.constant('heartbeat' as const),
    round: number,
    commitIndex: number,
    lastIndex: number,
    logLost: fc.boolean(),
    matchIndex: number,
    matchTerm: number,
  }),
  fc.record({
    type: fc.constant('heartbeat-answer' as const),
    round: number,
    durableIndex: number,
    appliedIndex: number,
    recovering: fc.boolean(),
    featureLevel: number,
  }),
  fc.record({
    type: fc.constant('snapshot-chunk' as const),
    head,
    offset: number,
    data: fc.nat(9).map((length) => new Uint8Array(length)),
    checksum: fc.constantFrom(7, 8),
  }),
  fc.record({ type: fc.constant('snapshot-received' as const), snapshotId: fc.constant('s'), offset: number }),
  fc.record({ type: fc.constant('timeout-now' as const) }),
  fc.record({ type: fc.constant('read-index' as const), readIds: fc.array(number, { maxLength: 2 }) }),
  fc.record({
    type: fc.constant('read-index-answer' as const),
    readIds: fc.array(number, { maxLength: 2 }),
    index: fc.option(number),
  }),
);

const message: fc.Arbitrary<Message> = fc
  .record({
    from: fc.constantFrom(memberOf('n2'), memberOf('n3'), memberOf('n9'), memberOf('n2', 2), memberOf('n1')),
    to: fc.constantFrom<MemberId[]>(memberOf('n1'), memberOf('n1'), memberOf('n1'), memberOf('n2')),
    term: number,
  })
  .chain((envelope) => body.map((fields) => ({ ...envelope, ...fields })));

const stateOf = ({ core }: TestNode) => {
  assert.ok(core !== null);
  const { term, votedFor, leader } = core.role.context;
  const { lastIndex, lastTerm } = core.log;
  return { role: roleOf(core.role), term, votedFor, leader, lastIndex, lastTerm, commitIndex: core.commitIndex };
};

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

/** Asserts the invariants that must hold on every node, whatever it has received. */
function checkInvariants(node: TestNode): void {
  const core = coreOf(node);
  const { term, lastIndex, commitIndex } = stateOf(node);
  for (const value of [term, lastIndex, commitIndex, core.durableIndex]) assert.ok(isCount(value), `${value}`);
  assert.ok(commitIndex <= lastIndex);
  assert.ok(Array.isArray(core.configuration.members));
  for (const { matchIndex, nextIndex, snapshot, ackedRound, featureLevel } of core.leading?.peers.values() ?? []) {
    assert.ok(isCount(matchIndex) && matchIndex <= lastIndex, `matchIndex ${matchIndex}`);
    assert.ok(isCount(nextIndex) && nextIndex <= lastIndex + 1, `nextIndex ${nextIndex}`);
    assert.ok(isCount(ackedRound), `ackedRound ${ackedRound}`);
    assert.ok(featureLevel === null || isCount(featureLevel), `featureLevel ${featureLevel}`);
    if (snapshot !== null) assert.ok(isCount(snapshot.ackedOffset) && isCount(snapshot.requestedOffset));
  }
}

describe('invalid Raft messages', () => {
  for (const role of ROLES) {
    randomizedTest(
      `random messages never crash a ${role} or break its invariants, and dropped ones change nothing`,
      async () => {
        await fc.assert(
          fc.property(fc.array(message, { minLength: 1, maxLength: 6 }), (messages) => {
            const { cluster, node } = setUpInRole(role);
            for (const one of messages) {
              const before = stateOf(node);
              cluster.events = [];
              const { from, term } = one;
              stepNode(cluster, node, { type: 'receive', messages: [one] });
              const after = stateOf(node);
              checkInvariants(node);
              assert.ok(after.term >= before.term && after.commitIndex >= before.commitIndex);
              assert.ok(after.term === before.term || after.term === term || roleOf(coreOf(node).role) === 'candidate');
              for (const { from: sender, cause } of effectsOf(cluster, 'n1', 'dropped')) {
                assert.equal(sender, from);
                assert.match(cause, /\w/);
                const { leader: _, ...kept } = before;
                const { leader: _new, ...now } = after;
                // The node still adopts a higher term from the message (paper §5.1).
                if (after.term === before.term && after.role === before.role) assert.deepEqual(now, kept);
              }
              while (flushDisk(cluster, node));
              checkInvariants(node);
            }
          }),
        );
      },
    );
  }

  const rejection = { type: 'append-refused', prevIndex: 3, lastIndex: 2, hintIndex: 2, hintTerm: 1 } as const;
  const log = { durableIndex: 1, appliedIndex: 1, recovering: false };
  const response = { type: 'heartbeat-answer', round: 0, featureLevel: 1, ...log } as const;
  const snapshot = { snapshotId: 's', index: 9, term: 3, configuration: votersNamed('n1'), bytes: 9 };
  const chunk = (wrongHead: object, offset = 0) =>
    ({
      ...{ type: 'snapshot-chunk', head: { ...snapshot, ...wrongHead }, offset },
      ...{ data: new Uint8Array(5), checksum: 7 },
    }) as Message;
  const tooMany = new Array<number>(READS_WAITING_MAX + 1).fill(1);
  const appendWithConfiguration = (data: string): Partial<Message> => {
    const entry = { index: 4, term: 3, kind: 'configuration', data } as const;
    return { type: 'append', prevIndex: 3, prevTerm: 2, entries: [entry], commitIndex: 0 };
  };

  const cases: readonly (readonly [
    words: string,
    role: (typeof ROLES)[number],
    said: Partial<Message>,
    cause: RegExp,
  ])[] = [
    ['addressed to another member', 'follower', { to: memberOf('n2'), ...heartbeat(2, 0) }, /another member/],
    ['from the receiver itself', 'follower', { from: memberOf('n1'), ...heartbeat(2, 0) }, /this member itself/],
    ['with a NaN term', 'follower', { term: Number.NaN, ...heartbeat(2, 0) }, /the term is not a whole number/],
    ['with a fractional index', 'follower', { ...append(0.5, 1, []) }, /an index that is not a whole number/],
    ['with a gap', 'follower', { ...append(2, 1, [1]), ...{ prevIndex: 3 } } as Message, /not consecutive/],
    ['with decreasing terms', 'follower', { ...append(2, 1, [2, 1]) }, /terms decrease/],
    ['with entries from a later term', 'follower', { ...append(2, 1, [9]) }, /a later term than its own/],
    ['that commits past the leader’s last index', 'follower', { ...heartbeat(2, 9, 3) }, /past the end of its log/],
    [
      'that overwrites a committed entry',
      'follower',
      { ...append(1, 1, [2]) },
      /entry 2 conflicts with a committed one/,
    ],
    [
      'that overwrites a compacted entry',
      'follower',
      { ...append(0, 0, [2, 3]) },
      /entry 1 conflicts with a committed one/,
    ],
    [
      'that does not propose a higher term',
      'follower',
      { type: 'pre-vote', forTerm: 3, lastIndex: 1, lastTerm: 1 },
      /not later than its own/,
    ],
    [
      'with a last entry from a later term',
      'follower',
      { type: 'vote', lastIndex: 9, lastTerm: 9, transfer: false },
      /later term/,
    ],
    [
      'from a second leader of the term',
      'leader',
      { term: 4, ...heartbeat(2, 0) },
      /leader of term 4, but this node is/,
    ],
    ['with a fractional index', 'leader', { term: 4, type: 'appended', matchIndex: 0.5 }, /not a whole number/],
    ['for more than was sent', 'leader', { term: 4, type: 'appended', matchIndex: 9 }, /more than was sent/],
    ['from a non-leader', 'follower', { from: memberOf('n3'), type: 'timeout-now' }, /not the leader/],
    ['with a fractional index', 'leader', { term: 4, ...rejection, hintIndex: 0.5 }, /not a whole number/],
    ['with a fractional feature level', 'leader', { term: 4, ...response, featureLevel: 0.5 }, /not a whole number/],
    ['with a fractional round', 'leader', { term: 4, ...response, round: 0.5 }, /not a whole number/],
    [
      'for a round that was never sent',
      'leader',
      { term: 4, ...response, round: 99 },
      /a heartbeat that was never sent/,
    ],
    ['with a fractional entry term', 'follower', { ...append(3, 2, [2.5]) }, /terms decrease/],
    [
      'with a configuration that is not JSON',
      'follower',
      appendWithConfiguration('{'),
      /a configuration that cannot be read/,
    ],
    ['with a null configuration', 'follower', appendWithConfiguration('null'), /a configuration that cannot be read/],
    [
      'with a configuration without members',
      'follower',
      appendWithConfiguration('{}'),
      /a configuration that cannot be read/,
    ],
    [
      'with an invalid member',
      'follower',
      appendWithConfiguration('{"members":[null]}'),
      /a configuration that cannot be read/,
    ],
    [
      'with invalid outgoing voters',
      'follower',
      appendWithConfiguration('{"members":[],"outgoing":7}'),
      /a configuration that cannot be read/,
    ],
    ['with no configuration', 'follower', chunk({ configuration: null }), /a configuration that cannot be read/],
    ['with a fractional index', 'follower', chunk({ index: 8.5 }), /not a whole number/],
    ['past the end of the snapshot', 'follower', chunk({}, 5), /a chunk outside its snapshot/],
    ['from a later term', 'follower', chunk({ term: 4 }), /a later term than its own/],
    [
      'with a fractional offset',
      'leader',
      { type: 'snapshot-received', snapshotId: 's', offset: 0.5 },
      /not a whole number/,
    ],
    ['with a fractional read id', 'leader', { type: 'read-index', readIds: [0.5] }, /invalid read ids/],
    ['with too many read ids', 'leader', { type: 'read-index', readIds: tooMany }, /invalid read ids/],
    [
      'with a fractional read id',
      'follower',
      { type: 'read-index-answer', readIds: [0.5], index: 1 },
      /invalid read ids/,
    ],
    ['with a term too far ahead', 'follower', { ...heartbeat(1, 0), term: 4 + TERM_JUMP_MAX }, /too far ahead/],
    ['with the maximum term', 'leader', { ...rejection, term: Number.MAX_SAFE_INTEGER }, /too far ahead/],
    ['with a negative index', 'follower', { type: 'read-index-answer', readIds: [1], index: -1 }, /not a whole number/],
  ];
  for (const [label, role, fields, cause] of cases) {
    test(`a ${role} drops ${fields.type} ${label} and reports the reason`, () => {
      const { cluster, node } = setUpInRole(role);
      const before = stateOf(node);
      const one = { from: memberOf('n2'), to: node.id, term: 3, ...fields } as Message;
      const effects = stepNode(cluster, node, { type: 'receive', messages: [one] });
      assert.equal(effects.length, 1, JSON.stringify(effects));
      assert.equal(effects[0]?.type, 'dropped');
      assert.match((effects[0]?.type === 'dropped' && effects[0].cause) || '', cause);
      assert.deepEqual(stateOf(node), before);
    });
  }
});

test('a joining node adopts the cluster’s term however high it is', () => {
  const cluster = createCluster(votersNamed('n1', 'n2'));
  cluster.nodes.set('n3', createNode('n3', { members: [] }));
  const term = 3 * TERM_JUMP_MAX;
  inject(cluster, 'n3', 'n1', term, heartbeat(1, 0));
  assert.equal(coreOf(getNode(cluster, 'n3')).role.context.term, term);
  // An existing member accepts any term that elections could have reached while it was down.
  inject(cluster, 'n2', 'n1', TERM_JUMP_MAX, heartbeat(1, 0));
  assert.equal(coreOf(getNode(cluster, 'n2')).role.context.term, TERM_JUMP_MAX);
});

test('a restarted leader ignores a late response to its previous process without a warning', () => {
  const { cluster, node } = setUpInRole('leader');
  startNode(node);
  assert.equal(coreOf(node).role.context.term, 4);
  const response = { type: 'heartbeat-answer', round: 1, durableIndex: 0, appliedIndex: 0, featureLevel: 1 };
  const late = { ...response, from: memberOf('n2'), to: node.id, term: 4, recovering: false } as Message;
  assert.deepEqual(stepNode(cluster, node, { type: 'receive', messages: [late] }), []);
});
