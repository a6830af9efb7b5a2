import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ELECTION_HISTORY_RETENTION_MS, STRAY_ELECTION_BYTES_MAX } from '../../../src/node/observability/limits.ts';
import { TRANSITION_RECORD_BYTES, TraceHistory } from '../../../src/node/observability/trace-history.ts';
import type { TransitionRecord } from '../../../src/trace/format.ts';

const transition = (atMs: number, to: string): TransitionRecord => ({
  ...{ what: 'move', line: 0, atMs, node: 'n1', machine: 'node', of: 'n1', event: '', from: '', to },
});

test('the trace history corrects the timestamps of startup records once cluster time is known, but not after later clock steps', () => {
  const history = new TraceHistory();
  history.add(transition(1_000, 'booting'), 'change', 50);
  history.add(transition(1_200, 'recovering'), 'change', 250);
  // A peer reports a time one minute after the end of the log.
  history.add(transition(61_300, 'serving'), 'change', 350);
  history.add(transition(99_000, 'draining'), 'change', 400);
  const times = history.between(0, Number.MAX_SAFE_INTEGER, 10_000).lines.map(({ atMs }) => atMs);
  assert.deepEqual(times, [61_000, 61_200, 61_300, 99_000]);
});

test('endless pre-votes do not evict an election or the messages before it, and evicted ranges are not complete', () => {
  const history = new TraceHistory();
  let atMs = 0;
  const add = (to: string, retention: 'change' | 'message'): void => {
    atMs += 500;
    history.onStep(atMs);
    history.add(transition(atMs, to), retention, atMs);
  };
  add('probe', 'message');
  add('candidate', 'change');
  assert.deepEqual(history.between(0, 1_000, 10_000).electionsComplete, { fromMs: 500, untilMs: 1_000 });
  assert.equal(history.between(0, 1_000, TRANSITION_RECORD_BYTES).electionsComplete, undefined);
  for (let count = 0; count < (5 * STRAY_ELECTION_BYTES_MAX) / TRANSITION_RECORD_BYTES; count += 1)
    add('pre-vote', 'message');
  const { lines, electionsComplete } = history.between(0, 60_000, 1_000_000);
  assert.deepEqual(
    lines.slice(0, 2).map((line) => line.what === 'move' && line.to),
    ['probe', 'candidate'],
  );
  assert.equal(lines.at(-1)?.atMs, 6_000);
  assert.equal(electionsComplete, undefined);
  atMs += ELECTION_HISTORY_RETENTION_MS;
  add('leader', 'change');
  assert.equal(history.between(0, atMs, 1_000_000).lines.length, 1);
});
