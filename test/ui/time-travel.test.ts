import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StepRecord } from '../../src/trace/format.ts';
import { TraceIndex } from '../../src/trace/trace-index.ts';
import { parseActorLink } from '../../src/ui/debugger/inspector/actor-link.ts';
import { type ActorEvent, formatStatus } from '../../src/ui/debugger/inspector/actor-view.ts';
import {
  diffContext,
  findEventIndex,
  findStatusAfter,
  toEventPosition,
} from '../../src/ui/debugger/inspector/time-travel.ts';
import { TraceActors } from '../../src/ui/debugger/trace-actors.ts';
import { toFields } from '../../src/ui/debugger/trace-events.ts';

const event = (fields: Partial<ActorEvent>): ActorEvent => ({ at: null, event: 'E', from: null, to: null, ...fields });

test('a selection keeps its event when older events are dropped', () => {
  const events = ['08:00', '09:00', '09:00', null].map((at) => event({ at }));
  const found = events.map((_, index) => findEventIndex(events.slice(1), toEventPosition(events, index)));
  assert.deepEqual(found, [null, 0, 1, 2]);
});

test('an event that is no transition keeps the state, and an unrecorded result has none', () => {
  const events = [{}, { from: 'a', to: 'b' }, {}, { from: 'b' }].map(event);
  assert.deepEqual(
    events.map((_, index) => formatStatus({ status: findStatusAfter(events, index) })),
    ['a', 'b', 'b', 'no data'],
  );
});

test('a diff compares with the last recorded context, and lists changes first', () => {
  const events = [
    event({ context: Object.entries({ a: 1, b: 1 }) }),
    event({}),
    event({ context: Object.entries({ a: 1, b: 2, c: 3 }) }),
  ];
  assert.equal(diffContext(events, 1), null);
  assert.deepEqual(diffContext(events, 2), [
    { kind: 'changed', entry: ['b', 2], previous: 1 },
    { kind: 'added', entry: ['c', 3] },
    { kind: 'unchanged', entry: ['a', 1] },
  ]);
});

test('a link to the trace of a run selects its actor', () => {
  assert.deepEqual(parseActorLink('#actor=run:12/3').actor, { kind: 'run', id: '12/3', taskId: '12', run: 3 });
  for (const id of ['12', '/3', '../x/1']) assert.equal(parseActorLink(`#actor=run:${id}`).actor, 'invalid');
});

test('the fields of a payload are bounded in number, depth and length', () => {
  assert.deepEqual(toFields(Array(10_000).fill(0)).slice(200), [['…', 'more fields']]);
  assert.deepEqual(toFields([[[[[[[1]]]]]]]), [['0.0.0.0.0.0', '…']]);
  assert.deepEqual(toFields({ a: 'x'.repeat(9_000) }), [['a', `${'x'.repeat(2_000)}…`]]);
});

test('a single-node election, recorded in one trace line, is three events', () => {
  const self = 'n1/i1';
  const line: StepRecord = {
    ...{ what: 'step', line: 1, atMs: 1, node: 'n1', role: 'leader', term: 1, vote: self, leader: self },
    ...{ last: 1, commit: 1, applied: 0, before: { self, role: 'follower', term: 0, vote: null, leader: null } },
    moves: [{ type: 'ELECTION_DUE' }, { type: 'PRE_VOTES_WON' }, { type: 'VOTES_WON' }],
  };
  const trace = new TraceIndex(
    { format: 'xcron-trace', version: 1, source: 'sim', clusterId: 'c', nodes: ['n1'], made: '' },
    { linesMax: 10, entriesMax: 10 },
  );
  trace.append([line]);
  const actors = new TraceActors(trace);
  actors.update();
  const events = actors.byKind.node.get('n1')?.machines.get('raft-role');
  assert.deepEqual(
    events?.map(({ to }) => to),
    ['preCandidate', 'candidate', 'leader'],
  );
});
