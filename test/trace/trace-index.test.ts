import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeTraceRecord, EMPTY_TRACE_FILTER, matchesTraceFilter } from '../../src/trace/describe.ts';
import { TaskStateReplayer } from '../../src/trace/fold-history.ts';
import type { StepRecord } from '../../src/trace/format.ts';
import { readTrace } from '../../src/trace/read-trace.ts';
import { TraceIndex } from '../../src/trace/trace-index.ts';
import { simulateNodes } from '../sim/nodes/simulate-nodes.ts';

const rows: string[] = [];
const report = await simulateNodes({ seed: 3, steps: 2_500, traceLine: (line) => rows.push(JSON.stringify(line)) });
const read = readTrace(`${rows.join('\n')}\n`);
assert.ok(read.header !== null && read.problem === null, read.problem ?? '');
const { header, lines } = read;
const LIMITS = { linesMax: 1_000_000, entriesMax: 100_000 };

const buildIndex = (limits = LIMITS): TraceIndex => {
  const trace = new TraceIndex(header, limits);
  for (let at = 0; at < lines.length; at += 100) trace.append(lines.slice(at, at + 100));
  return trace;
};

test('the trace index lists every committed entry in order, with its data', () => {
  const { committed } = buildIndex();
  // The first entry bootstraps the cluster, and was written before the trace began.
  assert.deepEqual(
    committed.map(({ index }) => index),
    Array.from({ length: committed.length }, (_, at) => at + 2),
  );
  assert.ok(committed.length + 1 >= Number(report.counts.entries), `${committed.length} of ${report.counts.entries}`);
  for (const { kind, data } of committed) assert.ok(kind !== 'events' || data !== undefined);
});

test('the state computed from a trace at a log entry is the same whether the user steps forward or backward to it', () => {
  const trace = buildIndex();
  const forward = new TaskStateReplayer(trace);
  const back = new TaskStateReplayer(trace);
  const last = trace.committed.length - 1;
  const serializeAt = (history: TaskStateReplayer, at: number) => {
    const { state, folded } = history.at(at) ?? assert.fail();
    assert.equal(folded.problem === null || trace.committed[at]?.kind !== 'events', true, folded.problem ?? '');
    return JSON.stringify([[...state.tasks], [...state.runs], folded]);
  };
  const seen = trace.committed.map((_, at) => serializeAt(forward, at));
  for (let at = last; at >= 0; at -= 37) assert.equal(serializeAt(back, at), seen[at], `entry ${at}`);
  const { state } = forward.at(last) ?? assert.fail();
  assert.ok(state.tasks.size > 5 && state.runs.size > 5);
  assert.deepEqual([...state.older], []);
});

test('a node’s state at a trace line is that of its last step up to that line', () => {
  const trace = buildIndex();
  for (const node of trace.nodes) {
    for (const lineIndex of [0, 500, trace.end - 1]) {
      const expected = lines.slice(0, lineIndex + 1).findLast((line) => line.what === 'step' && line.node === node);
      assert.equal(trace.stepAt(node, lineIndex), expected ?? null);
    }
  }
  const roles = trace.spansOf('n1').map(({ role }) => role);
  const steps = lines.filter((line): line is StepRecord => line.what === 'step' && line.node === 'n1');
  assert.equal(
    roles.filter((role) => role === 'leader').length > 0,
    steps.some(({ role }) => role === 'leader'),
  );
});

test('a full trace index drops and counts old lines, and keeps line indexes stable', () => {
  const full = buildIndex();
  const small = buildIndex({ linesMax: 400, entriesMax: 20 });
  assert.ok(small.end - small.first <= 500 && small.end === full.end);
  assert.equal(small.dropped, small.first);
  assert.equal(small.line(small.end - 1), full.line(full.end - 1));
  for (const node of full.nodes) assert.equal(small.stepAt(node, small.end - 1), full.stepAt(node, full.end - 1));
  assert.ok(small.committed.length <= 20);
});

test('every trace line has a description and can be filtered by node, kind or task', () => {
  for (const line of lines) assert.ok(describeTraceRecord(line).length > 0);
  const filterBy = (change: Partial<typeof EMPTY_TRACE_FILTER>) =>
    lines.filter((line) => matchesTraceFilter(line, { ...EMPTY_TRACE_FILTER, ...change }));
  assert.equal(filterBy({}).length, lines.length);
  assert.ok(filterBy({ node: 'n2' }).every((line) => line.node === 'n2'));
  const votes = filterBy({ kind: 'vote' });
  assert.ok(votes.length > 0 && votes.every((line) => /[←→] vote /.test(describeTraceRecord(line))));
  const full = buildIndex();
  const atEnd = new TaskStateReplayer(full).at(full.committed.length - 1) ?? assert.fail();
  const taskId = atEnd.state.tasks.keys().next().value ?? assert.fail();
  const about = filterBy({ task: taskId });
  assert.ok(about.length > 0 && about.length < lines.length / 2);
});

test('the trace index handles corrupt entries and huge commit indexes without throwing or hanging', () => {
  const opened = new TraceIndex(header, { linesMax: 1_000_000, entriesMax: 1_000_000 });
  const step = { ...lines.find((line): line is StepRecord => line.what === 'step'), got: [], sent: [], wrote: [] };
  const events = [null, [], [{}], [null], 'x', [{ type: 'TaskCreated', taskId: '1', definition: {}, nextAtMs: 0 }]];
  const wrote = [...events, [{ type: 'ExecutionsWithdrawn', taskId: '1', runs: null }]].map((entryEvents, at) => ({
    index: 1_000 + at,
    term: 1,
    kind: 'events' as const,
    data: JSON.stringify({
      v: 1,
      atMs: 5,
      pairs: at === 0 ? [null] : [{ requires: [], events: entryEvents, by: 'x' }],
    }),
  }));
  opened.append([{ ...step, wrote, commit: 0 } as StepRecord, { ...step, commit: 2_000 } as StepRecord]);
  const far = Array.from({ length: 2_000 }, (_, at): StepRecord => ({ ...step, commit: at * 1e12 }) as StepRecord);
  opened.append(far);
  assert.equal(opened.committed.length, wrote.length);
  const history = new TaskStateReplayer(opened);
  const problems = opened.committed.map((_, at) => history.at(at)?.folded.problem);
  assert.equal(problems.filter((problem) => problem?.includes('corrupt')).length, 5, problems.join('; '));
  for (const type of ['__proto__', 'constructor', 'toString'])
    assert.equal(
      describeTraceRecord({ ...step, also: [{ type }] } as StepRecord),
      describeTraceRecord(step as StepRecord),
    );
});

test('a note is described by the label of its kind, or by the kind itself if it has no label', () => {
  const describeNote = (kind: string) => describeTraceRecord({ what: 'note', line: 1, atMs: 1, node: 'n1', kind });
  assert.equal(describeNote('does not answer'), 'is unreachable');
  assert.equal(describeNote('answers again'), 'is reachable again');
  assert.equal(describeNote('gets no answer'), 'gets no response');
  for (const kind of ['started', 'constructor']) assert.equal(describeNote(kind), kind);
});
