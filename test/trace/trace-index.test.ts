import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeTraceRecord } from '../../src/trace/describe.ts';
import type { StepRecord } from '../../src/trace/format.ts';
import { readTrace } from '../../src/trace/read-trace.ts';
import { TraceIndex } from '../../src/trace/trace-index.ts';
import { TraceEntityStore } from '../../src/trace/traced-tasks.ts';
import { TraceActors } from '../../src/ui/debugger/trace-actors.ts';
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

function readActors(batchSize: number, limits = LIMITS): TraceActors {
  const trace = new TraceIndex(header, limits);
  const actors = new TraceActors(trace);
  for (let at = 0; at < lines.length; at += batchSize) {
    trace.append(lines.slice(at, at + batchSize));
    actors.update();
  }
  return actors;
}

test('the actors of a trace are the same live and from a file, and each run has an unbroken path', () => {
  const { byKind, problem } = readActors(100);
  assert.equal(problem, null);
  assert.deepEqual(byKind, readActors(lines.length).byKind);
  assert.ok(byKind.task.size > 5 && byKind.run.size > 5);
  for (const { machines } of byKind.run.values()) {
    const events = machines.get('execution') ?? [];
    assert.deepEqual(
      events.map(({ from }) => from),
      ['due', ...events.slice(0, -1).map(({ to }) => to)],
    );
  }
});

test('actors forget the events of dropped lines, but nodes keep their roles', () => {
  const small = readActors(100, { linesMax: 400, entriesMax: 400 });
  const full = readActors(100);
  assert.ok(small.lines.length <= 400 && small.byKind.run.size < full.byKind.run.size);
  const rolesOf = ({ byKind }: TraceActors) =>
    [...byKind.node.values()].map(({ machines }) => machines.get('raft-role')?.at(-1)?.to);
  assert.deepEqual(rolesOf(small), rolesOf(full));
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
  assert.equal(small.line(small.first), full.line(small.first));
  assert.equal(small.line(small.first - 1), undefined);
  assert.equal(small.line(small.end - 1), full.line(full.end - 1));
  for (const node of full.nodes) assert.equal(small.stepAt(node, small.end - 1), full.stepAt(node, full.end - 1));
  assert.ok(small.committed.length <= 20);
});

test('every trace line has a description', () => {
  for (const line of lines) assert.ok(describeTraceRecord(line).length > 0);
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
  const store = new TraceEntityStore();
  const problems = opened.committed.map((entry) => store.fold(entry, () => null).problem);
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
