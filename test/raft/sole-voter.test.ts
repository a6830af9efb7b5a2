import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvariantBroken } from '../../src/lib/base/invariant.ts';
import { createRaftCore, type RaftCore } from '../../src/raft/core.ts';
import type { Effect, Input, RaftInitialState } from '../../src/raft/ports.ts';
import { roleOf } from '../../src/raft/role.ts';
import { step } from '../../src/raft/step.ts';
import { votersNamed } from './cluster/cluster.ts';
import { emptyDisk, loadInitialState } from './cluster/disk.ts';
import { formatEffect } from './cluster/format.ts';
import { memberOf, TIMINGS } from './cluster/node.ts';

/** Steps a single Raft core without a cluster, to test what a sole voter writes and when it commits. */

const createCore = (start: Partial<RaftInitialState> = {}, ...voters: readonly string[]): RaftCore => {
  const disk = emptyDisk(votersNamed('n1', ...voters));
  return createRaftCore({ ...loadInitialState(disk, memberOf('n1'), false, 1), ...start }, TIMINGS);
};

const tick = (monotonicMs: number, random = 0): Input => ({ type: 'tick', monotonicMs, random });
const persisted = (core: RaftCore): Input => ({ type: 'persisted', persistId: core.lastPersistId });
const write = (...proposalIds: readonly number[]): Input => ({
  type: 'propose',
  proposals: proposalIds.map((proposalId) => ({ proposalId, kind: 'events', data: 'x' })),
});
const formatEffects = (effects: readonly Effect[]) => effects.map(formatEffect);

const electSelf = (core: RaftCore): void => {
  step(core, [tick(0)]);
  step(core, [persisted(core)]);
  step(core, [persisted(core)]);
};

test('a sole voter is elected by the normal path: pre-vote, durable vote, first entry, commit', () => {
  const core = createCore();
  assert.deepEqual(formatEffects(step(core, [tick(0)])), ['writes term 1, vote n1', 'is candidate in term 1']);
  assert.deepEqual(formatEffects(step(core, [persisted(core)])), ['writes [1@1]', 'is leader in term 1']);
  assert.deepEqual(formatEffects(step(core, [persisted(core)])), ['commits through 1']);
});

test('I8, known bug 2: a candidate’s own vote does not count until it is durable', () => {
  const core = createCore();
  step(core, [tick(0)]);
  step(core, [tick(50), tick(100), { type: 'persisted', persistId: 0 }]);
  assert.equal(roleOf(core.role), 'candidate');
});

test('I1: an entry is not committed until it is durable', () => {
  const core = createCore();
  electSelf(core);
  assert.deepEqual(formatEffects(step(core, [write(7)])), ['writes [2@1 x]', 'appends proposal 7 as 2@1']);
  assert.equal(core.commitIndex, 1);
  assert.deepEqual(formatEffects(step(core, [persisted(core)])), ['commits through 2']);
});

test('I1: of two in-flight writes, the first to complete commits only its own entries', () => {
  const core = createCore();
  electSelf(core);
  step(core, [write(1, 2)]);
  const first = persisted(core);
  step(core, [write(3)]);
  assert.deepEqual(formatEffects(step(core, [first])), ['commits through 3']);
  assert.deepEqual(formatEffects(step(core, [persisted(core)])), ['commits through 4']);
});

test('paper §5.4.2, known bug 1: entries of earlier terms commit only with the leader’s first entry', () => {
  const log = { read: () => [], termAt: () => 4 };
  const core = createCore({
    log,
    hardState: { term: 4, votedFor: null },
    lastIndex: 9,
    lastTerm: 4,
    appliedIndex: 3,
  });
  step(core, [tick(0)]);
  step(core, [persisted(core)]);
  assert.equal(roleOf(core.role), 'leader');
  step(core, [{ type: 'persisted', persistId: 1 }]);
  assert.equal(core.commitIndex, 3, 'index 9 is on a majority, and of an old term');
  assert.deepEqual(formatEffects(step(core, [persisted(core)])), ['commits through 10']);
});

test('group commit: a step with several proposals issues one disk write', () => {
  const core = createCore();
  electSelf(core);
  assert.deepEqual(formatEffects(step(core, [write(1), write(2, 3)])), [
    'writes [2@1 x, 3@1 x, 4@1 x]',
    'appends proposal 1 as 2@1',
    'appends proposal 2 as 3@1, 3 as 4@1',
  ]);
});

test('a node without a leader rejects proposals at once, and reads after an election timeout', () => {
  const core = createCore({}, 'n2', 'n3');
  assert.deepEqual(formatEffects(step(core, [write(1)])), ['refuses proposal 1; leader: nobody']);
  step(core, [tick(0, 0.99)]);
  assert.deepEqual(step(core, [{ type: 'read', readIds: [4] }]), []);
  assert.deepEqual(formatEffects(step(core, [tick(TIMINGS.electionTimeoutMaxMs - 10, 0.99)])), []);
  assert.ok(
    formatEffects(step(core, [tick(TIMINGS.electionTimeoutMaxMs, 0.99)])).includes('refuses read 4; leader: nobody'),
  );
});

test('known bug 18: a read waits until an entry of the leader’s term is committed', () => {
  const core = createCore();
  step(core, [tick(0)]);
  step(core, [persisted(core)]);
  assert.deepEqual(step(core, [{ type: 'read', readIds: [1] }]), []);
  assert.deepEqual(formatEffects(step(core, [persisted(core)])), [
    'may answer read 1 once 1 is applied',
    'commits through 1',
  ]);
  assert.deepEqual(formatEffects(step(core, [{ type: 'read', readIds: [2] }])), [
    'may answer read 2 once 1 is applied',
  ]);
});

test('paper §5.2: a voter sends pre-votes after its random timeout, without raising its term', () => {
  const core = createCore({}, 'n2', 'n3');
  step(core, [tick(0, 0.5)]);
  assert.deepEqual(step(core, [tick(599, 0.5)]), []);
  const [sent, roleChanged] = step(core, [tick(600, 0.5)]);
  assert.equal(sent?.type === 'send' && sent.messages.length, 2);
  assert.deepEqual(roleChanged, { type: 'role-changed', role: 'preCandidate', term: 0, leader: null });
});

test('known bug 12: a non-voter never campaigns', () => {
  const core = createRaftCore(loadInitialState(emptyDisk(votersNamed('n2', 'n3')), memberOf('n1'), false, 1), TIMINGS);
  for (let ms = 0; ms < 10_000; ms += 100) assert.deepEqual(step(core, [tick(ms)]), []);
});

test('an impossible input or initial state throws an error that names the broken invariant', () => {
  const core = createCore();
  electSelf(core);
  assert.throws(() => step(core, [{ type: 'persisted', persistId: 99 }]), InvariantBroken);
  assert.throws(() => step(core, [{ type: 'applied', index: 99 }]), /I4/);
  assert.throws(() => createCore({ lastTerm: 9 }), /I8/);
  assert.throws(() => createCore({ appliedIndex: 9 }), /I4/);
});
