import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StepRecord, TraceHeader } from '../../src/trace/format.ts';
import { readTrace, writeTrace } from '../../src/trace/read-trace.ts';
import { replayMatchesTrace, replayRoleMachine } from '../../src/trace/role-replay.ts';
import { simulate } from '../sim/simulate.ts';

const rows: object[] = [];
const { traceHash } = simulate({ seed: 16, steps: 1_500, traceLine: (line) => rows.push(line) });
const text = rows.map((row) => `${JSON.stringify(row)}\n`).join('');
const rowsOf = (count: number): string =>
  rows
    .slice(0, count)
    .map((row) => `${JSON.stringify(row)}\n`)
    .join('');
const parsed = readTrace(text);
assert.ok(parsed.header !== null);
const { header, lines } = parsed;

test('a simulator trace is complete, and tracing does not change the simulation', () => {
  assert.equal(parsed.problem, null);
  assert.equal(header.made, 'npm run sim -- --seed 16 --steps 1500');
  assert.equal(header.nodes.length >= 3, true);
  assert.equal(simulate({ seed: 16, steps: 1_500 }).traceHash, traceHash);
});

test('a trace round-trips through writeTrace and readTrace', () =>
  assert.deepEqual(readTrace(writeTrace(header, lines)), parsed));

test('replaying a trace through the Raft role machine ends in the state that the node recorded', () => {
  const steps = lines.filter((line): line is StepRecord => line.what === 'step');
  const moved = steps.filter(({ moves }) => moves !== undefined);
  assert.ok(moved.length > 50);
  for (const line of moved) assert.ok(replayMatchesTrace(line), JSON.stringify(line));
  const led = moved
    .flatMap(replayRoleMachine)
    .find(({ to, from }) => to.role === 'leader' && from.role === 'candidate');
  assert.deepEqual([led?.event.type, led?.refused], ['VOTES_WON', null]);
});

test('a trace includes the data of each entry only once', () => {
  const written = lines.flatMap((line) => (line.what === 'step' ? (line.wrote ?? []) : []));
  const withData = written.filter(({ data }) => data !== undefined).map(({ index, term }) => `${index}/${term}`);
  assert.ok(withData.length > 0 && written.length > withData.length);
  assert.equal(new Set(withData).size, withData.length);
});

const cases: readonly (readonly [name: string, file: string, problem: RegExp, shown: number | null])[] = [
  ['that is empty', '', /^The file is empty\.$/, null],
  ['with only whitespace', '\uFEFF\n \n', /^The file is empty\.$/, null],
  ['in another format', '{"format":"har","version":1}\n', /^This is not an xcron trace/, null],
  ['that is not JSON', 'GIF89a', /^This is not an xcron trace/, null],
  [
    'truncated within a line',
    rowsOf(11).slice(0, -20),
    /^The file is truncated: line 11 is incomplete\. The 9 lines before/,
    9,
  ],
  [
    'with a line that is not JSON',
    `${rowsOf(3)}%PNG\n${rowsOf(11)}`,
    /^Line 4 is not a valid trace line: not JSON\. The 2 lines before it are shown\.$/,
    2,
  ],
  [
    'truncated between lines',
    rowsOf(11),
    /^The file is truncated: its last line is missing\. 10 lines are shown\.$/,
    10,
  ],
  ['truncated within the header', text.slice(0, 40), /^The file is truncated: its first line is incomplete/, null],
  ['truncated within the first key', text.slice(0, 9), /^The file is truncated: its first line is incomplete/, null],
  [
    'of a newer version',
    writeTrace({ ...header, version: 2 }, lines.slice(0, 5)),
    /^This trace has format version 2; this xcron reads up to 1\. The part that it understands is shown: 5 lines\.$/,
    5,
  ],
  [
    'of a newer version with an incompatible header',
    '{"format":"xcron-trace","version":9,"cluster":"x"}\n',
    /version 9; this xcron reads up to 1\. It cannot be read at all: open it with the xcron that wrote it\.$/,
    null,
  ],
  ['without a cluster ID', '{"format":"xcron-trace","version":1}\n', /first line of this trace is incomplete/, null],
  [
    'with an invalid version',
    '{"format":"xcron-trace","version":"one"}\n',
    /has the version "one", which does not exist/,
    null,
  ],
  [
    'with an unknown line type',
    `${rowsOf(3)}{"what":"weather"}\n{"what":"end","lines":2}\n`,
    /were skipped: 1 of "weather"\.$/,
    2,
  ],
  [
    'with an invalid field',
    `${rowsOf(3)}{"what":"step","line":3,"atMs":1,"role":"king"}\n`,
    /^Line 4 is not a valid trace line: "role" of a step is "king"\. The 2 lines before it are shown\.$/,
    2,
  ],
  ['with lines missing', `${rowsOf(3)}{"what":"end","lines":7}\n`, /should have 7 lines, but has 2/, 2],
  ['with lines after the end marker', `${text}{"what":"end","lines":0}\n`, /comes after the end/, lines.length],
];

for (const [name, file, problem, shown] of cases) {
  test(`readTrace reports a file ${name}`, () => {
    const read = readTrace(file);
    assert.match(read.problem ?? '', problem);
    assert.equal(read.header === null ? null : read.lines.length, shown);
  });
}

test('readTrace validates every field that the debugger reads, and allows extra fields', () => {
  const line = lines.find(({ what }) => what === 'step') as StepRecord;
  const problemWith = (changed: object): string | null =>
    readTrace(
      `${JSON.stringify(header satisfies TraceHeader)}\n${JSON.stringify({ ...line, ...changed })}\n{"what":"end","lines":1}\n`,
    ).problem;
  assert.equal(problemWith({ more: 1 }), null);
  const wrong = {
    term: -1,
    atMs: 'now',
    vote: 3,
    moves: [{}],
    got: [{ kind: 'append' }],
    wrote: [{ index: 1 }],
    peers: { n2: {} },
  };
  for (const [name, value] of Object.entries(wrong))
    assert.match(problemWith({ [name]: value }) ?? 'none', new RegExp(`"${name}" of a step`));
});
