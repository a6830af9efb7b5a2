import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TraceHistory } from '../../src/observability/trace-history.ts';
import type { TransitionRecord } from '../../src/trace/format.ts';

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
