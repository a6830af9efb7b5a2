import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  TRACE_BYTES_MAX,
  TRACE_HISTORY_RECORDS_PER_SECOND,
  TRACE_PAGE_BYTES_MAX,
  TRACE_RECORDS_MAX,
} from '../../../src/node/observability/limits.ts';
import { Tracer } from '../../../src/node/observability/tracer.ts';
import { createRaftCore, type RaftCore } from '../../../src/raft/core.ts';
import type { Effect, Input } from '../../../src/raft/ports.ts';
import type { Entry, MemberId, NodeId } from '../../../src/raft/types.ts';
import type { LogDecision } from '../../../src/tasks/log/entry.ts';
import { encodeEntry } from '../../../src/tasks/log/entry-codec.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import type { StepRecord } from '../../../src/trace/format.ts';
import { replayRoleMachine } from '../../../src/trace/role-replay.ts';
import { RECORD_ENTRY_DATA_CHARS_MAX } from '../../../src/trace/sanitize-line.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

function createSoleVoter(): {
  readonly core: RaftCore;
  readonly tracer: Tracer;
  run(...inputs: Input[]): readonly Effect[];
} {
  const members = [{ nodeId: 'n1' as NodeId, instance: 'i1' as never, kind: 'voter' as const }];
  const core = createRaftCore(
    {
      self: 'n1/i1' as MemberId,
      hardState: { term: 1, votedFor: null },
      configurations: [{ index: 1, configuration: { members } }],
      log: { read: () => [], termAt: () => 1 },
      base: { index: 1, term: 1 },
      lastIndex: 1,
      lastTerm: 1,
      appliedIndex: 1,
      recovering: false,
      featureLevel: 1,
    },
    { heartbeatMs: 80, electionTimeoutMinMs: 400, electionTimeoutMaxMs: 800 },
  );
  const tracer = new Tracer('n1', createSteppedClock(5));
  const run = (...inputs: Input[]): readonly Effect[] => {
    const effects = tracer.step(core, core.appliedIndex, inputs);
    for (const effect of effects)
      if (effect.type === 'persist') run({ type: 'persisted', persistId: effect.persistId });
    return effects;
  };
  return { core, tracer, run };
}

const propose = (data: string): Input => ({ type: 'propose', proposals: [{ proposalId: 1, kind: 'events', data }] });
const readSteps = (tracer: Tracer, after = 0): StepRecord[] =>
  tracer.readAfter(after, 1_000).lines.filter((line): line is StepRecord => line.what === 'step');

test('a disabled tracer buffers no records and attaches no observer to the Raft core', () => {
  const { core, tracer, run } = createSoleVoter();
  run({ type: 'tick', monotonicMs: 1, random: 0 });
  assert.deepEqual(tracer.readAfter(0, 10), { lines: [], dropped: 0, newest: 0 });
  assert.equal(core.tracedEvents, null);
});

test('a disabled tracer still records elections in the history, and samples other steps', () => {
  const { tracer, run } = createSoleVoter();
  run({ type: 'tick', monotonicMs: 1, random: 0 });
  for (let at = 0; at < 2 * TRACE_HISTORY_RECORDS_PER_SECOND; at += 1) run(propose('y'.repeat(at === 1 ? 5_000 : 10)));
  const { lines, skipped } = tracer.readHistory({ fromMs: 0, untilMs: 10 }, 10_000_000);
  assert.equal(skipped, 0);
  const moves = lines.flatMap((line) => (line.what === 'step' ? replayRoleMachine(line) : []));
  assert.ok(moves.some(({ event, to }) => event.type === 'VOTES_WON' && to.role === 'leader'));
  assert.ok(
    lines.length >= TRACE_HISTORY_RECORDS_PER_SECOND && lines.length < TRACE_HISTORY_RECORDS_PER_SECOND + 5,
    `${lines.length}`,
  );
  const data = lines.flatMap((line) => (line.what === 'step' ? (line.wrote ?? []) : [])).map((entry) => entry.data);
  assert.ok(data.includes('y'.repeat(10)) && !data.includes('y'.repeat(5_000)));
  // If not all records fit, the election takes priority.
  const few = tracer.readHistory({ fromMs: 0, untilMs: 10 }, 8_000);
  assert.ok(few.lines.length < 20 && few.lines.some((line) => line.what === 'step' && line.role === 'leader'));
  assert.equal(few.lines.length + few.skipped, lines.length);
  assert.deepEqual(tracer.readHistory({ fromMs: 6, untilMs: 10 }, 10_000_000), { lines: [], skipped: 0 });
});

test('the tracer records the role transitions and writes of a single-voter election and a proposal', () => {
  const { tracer, run } = createSoleVoter();
  tracer.setEnabled(true);
  run({ type: 'tick', monotonicMs: 1, random: 0 });
  run(propose('x'));
  const lines = readSteps(tracer);
  const moves = lines.flatMap(replayRoleMachine).map(({ event, to }) => `${event.type} ${to.role}`);
  assert.deepEqual(moves.slice(0, 3), ['ELECTION_DUE preCandidate', 'PRE_VOTES_WON candidate', 'VOTES_WON leader']);
  const wrote = lines.flatMap((line) => line.wrote ?? []);
  assert.deepEqual(
    wrote.map(({ kind }) => kind),
    ['term-started', 'events'],
  );
  assert.deepEqual([lines.at(-1)?.commit, lines.at(-1)?.atMs, lines.at(-1)?.role], [3, 5, 'leader']);
});

test('the trace buffer is bounded by records and bytes, and reports how many were dropped (I10)', () => {
  const { tracer, run } = createSoleVoter();
  tracer.setEnabled(true);
  run({ type: 'tick', monotonicMs: 1, random: 0 });
  const large = 'x'.repeat(1_024 * 1_024);
  const count = (2 * TRACE_BYTES_MAX) / large.length;
  for (let at = 0; at < count; at += 1) run(propose(large));
  const { dropped, newest } = tracer.readAfter(0, 1_000);
  assert.ok(dropped > count && dropped < newest, `${dropped} of ${newest}`);
  const small = createSoleVoter();
  small.tracer.setEnabled(true);
  small.run({ type: 'tick', monotonicMs: 1, random: 0 });
  for (let at = 0; at < TRACE_RECORDS_MAX; at += 1) small.run(propose('x'));
  const kept = small.tracer.readAfter(0, 1_000);
  assert.equal(kept.newest - kept.dropped, TRACE_RECORDS_MAX);
  assert.equal(kept.lines[0]?.line, kept.dropped + 1);
});

test('a trace page is bounded by bytes, and the next page continues where it ended', () => {
  const { tracer, run } = createSoleVoter();
  tracer.setEnabled(true);
  run({ type: 'tick', monotonicMs: 1, random: 0 });
  const data = encodeEntry({ v: 1, atMs: 1, pairs: [] }).padEnd(50_000);
  for (let at = 0; at < 30; at += 1) run(propose(data));
  const recordNumbers: number[] = [];
  for (let after = 0; ;) {
    const { lines, dropped } = tracer.readAfter(after, 1_000);
    assert.equal(dropped, 0);
    if (lines.length === 0) break;
    assert.ok(JSON.stringify(lines).length <= 2 * TRACE_PAGE_BYTES_MAX);
    recordNumbers.push(...lines.map(({ line }) => line));
    after = recordNumbers.at(-1) ?? 0;
  }
  assert.deepEqual(
    recordNumbers,
    Array.from({ length: tracer.readAfter(0, 1).newest }, (_, at) => at + 1),
  );
});

test('the tracer redacts callback header values and omits the data of oversized entries (I11, I10)', () => {
  const { tracer, run } = createSoleVoter();
  tracer.setEnabled(true);
  run({ type: 'tick', monotonicMs: 1, random: 0 });
  const event = { type: 'TaskCreated', definition: { callback: { headers: { authorization: 'Bearer s3cret' } } } };
  run(propose(JSON.stringify({ v: 1, atMs: 1, pairs: [{ requires: [], events: [event], by: 'x' }] })));
  run(propose('x'.repeat(RECORD_ENTRY_DATA_CHARS_MAX + 1)));
  const [first, second] = readSteps(tracer)
    .flatMap((line) => line.wrote ?? [])
    .slice(-2) as [Entry, Entry];
  assert.ok(!first.data.includes('s3cret') && first.data.includes('authorization'), first.data);
  assert.deepEqual(Object.keys(second), ['index', 'term', 'kind']);
});

test('the tracer redacts the key that signs report tokens (I11)', () => {
  const { tracer, run } = createSoleVoter();
  tracer.setEnabled(true);
  run({ type: 'tick', monotonicMs: 1, random: 0 });
  const chosen: LogDecision = {
    requires: [],
    events: [{ type: 'ReportKeyChosen', reportKey: 's3cret' }],
    by: 'schedule',
  };
  run(propose(encodeEntry({ v: ENTRY_VERSION, atMs: 1, pairs: [chosen] })));
  const json = JSON.stringify(tracer.readAfter(0, 1_000));
  assert.ok(json.includes('ReportKeyChosen') && !json.includes('s3cret'), json);
});

test('tracing stops when the last client’s trace subscription expires, unless an operator has enabled tracing', () => {
  const clock = createSteppedClock(0);
  const tracer = new Tracer('n1', clock);
  tracer.watch(10_000);
  clock.pass(9_000);
  tracer.watch(10_000);
  clock.pass(9_000);
  assert.equal(tracer.isOn, true);
  clock.pass(1_001);
  assert.equal(tracer.isOn, false);
  assert.equal(clock.timers, 0);
  tracer.setEnabled(true);
  tracer.watch(100);
  clock.pass(101);
  assert.equal(tracer.isOn, true);
  tracer.setEnabled(false);
  assert.equal(tracer.isOn, false);
  tracer.watch(10_000);
  tracer.stop();
  assert.equal(clock.timers, 0, 'a stopped tracer leaves no timer');
});
