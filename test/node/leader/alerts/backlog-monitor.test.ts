import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  BACKLOG_AGE_THRESHOLD_MS,
  BACKLOG_POLL_INTERVAL_MS,
  BACKLOG_SCAN_INTERVAL_MS,
  BACKLOG_WARNING_INTERVAL_MS,
  BacklogMonitor,
} from '../../../../src/node/leader/alerts/backlog-monitor.ts';
import type { QueueStats } from '../../../../src/node/rpc/target-status.ts';
import { driveService } from '../../../support/leader-services.ts';
import { createQueueStats } from '../../../support/queue-stats-fixture.ts';

const TURN_INTERVAL_MS = 100;

/** Starts a monitor at time 0. */
function startMonitor(...queues: readonly QueueStats[]) {
  let nowMs = 0;
  const calls = { polls: 0, scans: 0 };
  const warnings: [target: string | null, ageMs: number][] = [];
  const service = new BacklogMonitor({
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs + 1e6 },
    scheduler: {
      status: {
        get oldestQueuedAtMs() {
          calls.polls += 1;
          return queues.length === 0 ? null : Math.min(...queues.map(({ oldestDueAtMs }) => oldestDueAtMs));
        },
        queueStats() {
          calls.scans += 1;
          return queues;
        },
      },
    },
    onQueueBehind: ({ target }, ageMs) => warnings.push([target, ageMs]),
  });
  const monitor = driveService(service, () => nowMs + 1e6);
  monitor.startTerm();
  const runUntil = (endMs: number): void => {
    for (; nowMs <= endMs; nowMs += TURN_INTERVAL_MS) monitor.afterTurn();
  };
  return { monitor, calls, warnings, runUntil };
}

test('the backlog monitor warns when a run is ten seconds overdue, and then once a minute', () => {
  const { calls, warnings, runUntil } = startMonitor(createQueueStats({ target: 'a', oldestDueAtMs: 5_000 }));
  runUntil(5_000 + BACKLOG_AGE_THRESHOLD_MS - 1);
  assert.deepEqual([warnings, calls.scans], [[], 0]);
  runUntil(5_000 + BACKLOG_AGE_THRESHOLD_MS + BACKLOG_WARNING_INTERVAL_MS);
  assert.deepEqual(warnings, [
    ['a', BACKLOG_AGE_THRESHOLD_MS],
    ['a', BACKLOG_AGE_THRESHOLD_MS + BACKLOG_WARNING_INTERVAL_MS],
  ]);
});

test('the backlog monitor polls once a second and does not scan while no run is queued', () => {
  const { calls, runUntil } = startMonitor();
  runUntil(BACKLOG_AGE_THRESHOLD_MS + 4 * BACKLOG_POLL_INTERVAL_MS);
  assert.deepEqual(calls, { polls: 5, scans: 0 });
});

test('the backlog monitor warns about overdue queues, except those blocked by a target outage or by the lack of a sending node', () => {
  const { calls, warnings, runUntil } = startMonitor(
    createQueueStats({ blockedBy: 'target_down' }),
    createQueueStats({ kind: 'retry', blockedBy: 'retry_budget' }),
    createQueueStats({ blockedBy: 'no_sender' }),
    createQueueStats({ target: 'later', blockedBy: 'rate_limit', oldestDueAtMs: 3 * BACKLOG_SCAN_INTERVAL_MS }),
  );
  runUntil(BACKLOG_AGE_THRESHOLD_MS + 3 * BACKLOG_SCAN_INTERVAL_MS);
  assert.deepEqual([warnings, calls.scans], [[['later', BACKLOG_AGE_THRESHOLD_MS]], 4]);
});

test('the backlog monitor reports the oldest queue that is not blocked by a shared concurrency or rate limit', () => {
  const { warnings, runUntil } = startMonitor(
    createQueueStats({ target: 'throttled', blockedBy: 'rate_limit', oldestDueAtMs: -9_000 }),
    createQueueStats({ target: 'recent', oldestDueAtMs: -1_000 }),
    createQueueStats({ target: 'starved', blockedBy: null, oldestDueAtMs: -2_000 }),
  );
  runUntil(BACKLOG_AGE_THRESHOLD_MS);
  assert.deepEqual(warnings, [['starved', BACKLOG_AGE_THRESHOLD_MS + 2_000]]);
});

test('the backlog monitor does not warn on a follower, and gives a new leader time to catch up', () => {
  const { monitor, warnings, runUntil } = startMonitor(createQueueStats());
  monitor.endTerm();
  runUntil(100_000 - 1);
  monitor.startTerm();
  runUntil(100_000 + BACKLOG_AGE_THRESHOLD_MS - 1);
  assert.equal(warnings.length, 0);
  runUntil(100_000 + BACKLOG_AGE_THRESHOLD_MS);
  assert.equal(warnings.length, 1);
});
