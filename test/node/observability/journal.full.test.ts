import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { explainPreviousExit } from '../../../src/node/observability/journal.ts';
import { JournalFile, readJournal } from '../../../src/node/observability/journal-file.ts';
import { TraceHistory } from '../../../src/node/observability/trace-history.ts';
import { Tracer } from '../../../src/node/observability/tracer.ts';
import { journalPath } from '../../../src/store/store-layout.ts';
import type { StepRecord } from '../../../src/trace/format.ts';
import { startReadyNode } from '../../harness/running-node.ts';

function setUp(context: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-journal-'));
  context.after(() => removeOwn(directory));
  const path = journalPath(directory);
  return { directory, path, open: () => new JournalFile(path, 'n1', assert.ifError) };
}

const FOLLOWER = { role: 'follower', term: 1, vote: null, leader: null } as const;
const step = (atMs: number, fields: Partial<StepRecord> = {}): StepRecord => ({
  ...{ what: 'step', line: 0, atMs, node: 'n1', last: 0, commit: 0, applied: 0 },
  ...{ before: { ...FOLLOWER, self: 'n1/a' }, ...FOLLOWER, ...fields },
});

test('a restarted node has its earlier election and shutdown, and the reason', async (context) => {
  const { directory } = setUp(context);
  const first = await startReadyNode(directory);
  first.tracer.setReason('STOP', 'it received SIGTERM');
  await first.stop();
  const second = await startReadyNode(directory);
  const { lines } = second.tracer.readHistory({ fromMs: 0, untilMs: Number.MAX_SAFE_INTEGER }, 1_000_000);
  await second.stop();
  assert.ok(lines.some(({ role, term }) => role === 'leader' && term === 1));
  assert.ok(lines.some(({ machine, to }) => machine === 'shutdown' && to === 'stopped'));
  assert.deepEqual(
    lines.flatMap(({ reason }) => reason ?? []),
    ['it received SIGTERM', 'the previous process shut down (it received SIGTERM)'],
  );
  assert.equal(new Set(lines.map(({ line }) => line)).size, lines.length);
});

test('a crash, a kill and an interrupted shutdown are told apart', async (context) => {
  const { path, open } = setUp(context);
  const explainAfter = async (end: (tracer: Tracer, journal: JournalFile) => void) => {
    const journal = open();
    const tracer = new Tracer('n1', systemClock, journal);
    tracer.recordLifecycle('node', 'xstate.init', 'booting');
    end(tracer, journal);
    const content = readJournal(path, 'n1');
    await journal.close();
    return explainPreviousExit(content);
  };
  assert.match(await explainAfter((tracer) => tracer.recordExit('it crashed')), /exited abruptly \(it crashed\)/);
  assert.match(await explainAfter((_, journal) => journal.flushSync()), /recorded no shutdown/);
  const interrupted = await explainAfter((tracer, journal) => {
    tracer.recordLifecycle('node', 'STOP', 'draining');
    journal.flushSync();
  });
  assert.match(interrupted, /before it finished its shutdown$/);
});

test('pre-votes and a flapping link evict no election, and the file is bounded and has no user data', async (context) => {
  const { path, open } = setUp(context);
  const journal = open();
  const history = new TraceHistory(journal);
  const wrote = [{ index: 1, term: 2, kind: 'events', data: 'secret' }] as const;
  history.add(step(0, { role: 'leader', term: 2, wrote }), 'change', 0);
  for (let count = 1; count <= 30_000; count += 1) {
    const atMs = count * 500;
    if (count < 6_000 && count % 2 === 0) history.add(step(atMs, { role: 'preCandidate' }), 'change', atMs);
    else history.add(step(atMs), 'message', atMs);
  }
  assert.ok(!existsSync(path), 'nothing is written in the turn');
  await journal.close();
  assert.ok(statSync(path).size < 512 * 1_024);
  assert.doesNotMatch(readFileSync(path, 'utf8'), /secret/);
  const { records } = readJournal(path, 'n1');
  assert.equal(records[0].role, 'leader');
  assert.equal(records.at(-1).atMs, 5_998 * 500 + 5_000);
  const selectAll = (lines) => ({ lines, unexamined: [] });
  const page = new TraceHistory(open()).between(0, Number.MAX_SAFE_INTEGER, 1_000, selectAll);
  assert.deepEqual(page.lines.at(-1), records.at(-1), 'a full page has the newest records');
});

test('a corrupt or truncated journal yields its intact records, and is not taken for a kill', async (context) => {
  const { path, open } = setUp(context);
  const journal = open();
  journal.scheduleWrite(() => [step(1), step(2), step(3)]);
  await journal.close();
  assert.deepEqual(readJournal(path, 'n2').records, []);
  const text = readFileSync(path, 'utf8');
  for (const [corrupt, times] of [
    [text.replace('"atMs":2', '"atMs":7'), [1, 3]],
    [text.slice(0, text.indexOf('\n') + 1), [1]],
    ['', []],
    [text.repeat(3_000), []],
  ]) {
    writeFileSync(path, corrupt);
    const content = readJournal(path, 'n1');
    assert.deepEqual(
      content.records.map(({ atMs }) => atMs),
      times,
    );
    assert.match(explainPreviousExit(content), /corrupt/);
  }
});

test('a node runs although its journal can be neither read nor written', async (context) => {
  const { directory, path } = setUp(context);
  mkdirSync(path);
  const failures: Error[] = [];
  await (await startReadyNode(directory, failures)).stop();
  assert.deepEqual(failures, []);
});

test('a kill after more than a week is not explained by the shutdown of an earlier process', async (context) => {
  const { path, open } = setUp(context);
  let nowMs = 0;
  const clock = { ...systemClock, nowMs: () => nowMs, monotonicMs: () => nowMs };
  const first = open();
  new Tracer('n1', clock, first).recordLifecycle('node', 'DRAINED', 'stopped');
  await first.close();
  const second = open();
  const tracer = new Tracer('n1', clock, second);
  tracer.recordLifecycle('node', 'xstate.init', 'booting');
  nowMs = 8 * 24 * 3_600_000;
  tracer.recordLifecycle('membership', 'xstate.init', 'idle');
  await second.close();
  const content = readJournal(path, 'n1');
  assert.match(explainPreviousExit(content), /recorded no shutdown/);
  assert.ok(!content.records.some(({ to }) => to === 'stopped'), 'restored records expire too');
});

test('a failed write at exit leaves no temporary file', (context) => {
  const { directory, path } = setUp(context);
  mkdirSync(path);
  const onError = context.mock.fn();
  new JournalFile(path, 'n1', onError).flushSync();
  assert.equal(onError.mock.callCount(), 1);
  assert.deepEqual(readdirSync(directory), ['journal']);
});

test('the journal of a first crash is kept until a week has passed without a crash', async (context) => {
  const { path, open } = setUp(context);
  const exitOnDay = async (day: number, reason: string) => {
    const journal = open();
    const tracer = new Tracer('n1', { ...systemClock, nowMs: () => day * 24 * 3_600_000 }, journal);
    tracer.recordLifecycle('node', 'xstate.init', 'booting');
    tracer.recordExit(reason, reason.includes('crashed'));
    await journal.close();
    return readJournal(`${path}.first-crash`, 'n1').records.at(-1)?.reason;
  };
  assert.equal(await exitOnDay(0, 'it received a second stop signal'), undefined);
  assert.equal(await exitOnDay(1, 'it crashed first'), 'it crashed first');
  assert.equal(await exitOnDay(2, 'it received a second stop signal'), 'it crashed first');
  for (const day of [3, 8, 13]) assert.equal(await exitOnDay(day, 'it crashed again'), 'it crashed first');
  assert.equal(await exitOnDay(21, 'it crashed later'), 'it crashed later');
});
