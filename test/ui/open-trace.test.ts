import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StepRecord, TraceHeader } from '../../src/trace/format.ts';
import { writeTrace } from '../../src/trace/read-trace.ts';
import { Debugger } from '../../src/ui/debugger/debugger.ts';
import { describeUnsavedWork, replacesPage } from '../../src/ui/debugger/leave-warning.ts';
import type { TraceBatch } from '../../src/ui/debugger/live-trace.ts';

const HEADER: TraceHeader = {
  format: 'xcron-trace',
  version: 1,
  source: 'live',
  clusterId: 'home',
  nodes: ['n1'],
  made: 'manually',
};
const batchOf = (lines: TraceBatch['lines']): TraceBatch => ({ header: HEADER, lines });
const step = (node: string, atMs: number, more: Partial<StepRecord> = {}): StepRecord => ({
  what: 'step',
  line: atMs,
  atMs,
  node,
  role: 'follower',
  term: 1,
  vote: null,
  leader: null,
  last: 1,
  commit: 1,
  applied: 1,
  ...more,
});
const file = (name: string, header: Partial<TraceHeader>, lines: readonly StepRecord[]) => ({
  name,
  text: writeTrace({ ...HEADER, ...header }, lines),
});

test('the debugger merges files of one cluster by time, and skips another cluster’s file with a warning', () => {
  const debug = new Debugger(() => {});
  debug.openFiles([
    file('one', {}, [step('n1', 1), step('n1', 3)]),
    file('two', { nodes: ['n2'] }, [step('n2', 2, { role: 'leader' })]),
    file('three', { clusterId: 'away' }, [step('n9', 1)]),
  ]);
  assert.deepEqual(debug.trace?.nodes, ['n1', 'n2']);
  assert.deepEqual(
    [0, 1, 2].map((lineIndex) => debug.trace?.line(lineIndex)?.atMs),
    [1, 2, 3],
  );
  assert.equal(
    debug.problem?.detail,
    'three: it comes from cluster away, but the first file from home, so it was skipped.',
  );
});

test('opening an invalid trace file in the debugger leaves the current trace unchanged', () => {
  const debug = new Debugger(() => {});
  debug.openFiles([file('one', {}, [step('n1', 1)])]);
  debug.openFiles([{ name: 'photo', text: 'JFIF' }]);
  assert.equal(debug.name, 'one');
  assert.equal(debug.problem?.title, 'Not opened: photo');
  assert.match(debug.problem?.detail ?? '', /^This is not an xcron trace.* The page still shows one\.$/);
});

test('an oversized batch of trace lines is sampled, keeping role changes and counting the dropped lines', () => {
  const debug = new Debugger(() => {});
  debug.watch();
  const lines = Array.from({ length: 20_000 }, (_, at) => step('n1', at));
  const before = { self: 'n1/a', role: 'follower', term: 1, vote: null, leader: null } as const;
  lines[7_777] = step('n1', 7_777, { role: 'preCandidate', before, moves: [{ type: 'ELECTION_DUE' }] });
  debug.appendLive(batchOf(lines));
  const { trace } = debug;
  assert.ok(trace !== null && trace.end < 5_000);
  assert.ok(trace.spansOf('n1').some(({ role }) => role === 'preCandidate'));
  assert.equal(trace.skipped + trace.end - 1, 20_000);
});

test('the debugger rejects a file larger than 256 MiB with a message', () => {
  const debug = new Debugger(() => {});
  debug.openFiles([{ name: 'huge', text: null }]);
  assert.equal(debug.trace, null);
  assert.match(debug.problem?.detail ?? '', /larger than 256 MiB/);
});

test('leaving the debugger warns that unsaved live trace lines will be lost, or that the open file will be closed', () => {
  const debug = new Debugger(() => {});
  assert.equal(describeUnsavedWork(debug), null);
  debug.watch();
  assert.equal(describeUnsavedWork(debug), null, 'nothing was seen yet');
  debug.appendLive(batchOf([step('n1', 1), step('n1', 2)]));
  assert.match(describeUnsavedWork(debug)?.message ?? '', /^2 lines only exist in this page/);
  debug.exportFile();
  assert.equal(describeUnsavedWork(debug), null);
  debug.appendLive(batchOf([step('n1', 3)]));
  assert.equal(debug.unsavedLines, 1);
  debug.openFiles([file('one', {}, [step('n1', 1)])]);
  assert.deepEqual([debug.unsavedLines, describeUnsavedWork(debug)?.title], [0, 'Close one?']);
});

test('replacesPage is true only for a plain click on a link to another page', () => {
  const plain = { button: 0, metaKey: false, ctrlKey: false, shiftKey: false, altKey: false };
  const tasks = { href: 'http://n1/#/tasks', target: '', download: '' };
  const here = 'http://n1/debug#x';
  assert.equal(replacesPage(plain, tasks, here), true);
  const elsewhere = [
    { ...plain, ctrlKey: true },
    { ...plain, metaKey: true },
    { ...plain, button: 1 },
  ];
  for (const click of elsewhere) assert.equal(replacesPage(click, tasks, here), false);
  for (const link of [{ href: 'http://n1/debug#y' }, { target: '_blank' }, { download: 'trace' }])
    assert.equal(replacesPage(plain, { ...tasks, ...link }, here), false);
});
