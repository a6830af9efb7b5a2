/** A check reads several rows, so the leader can apply an entry between two of its reads. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { UpstreamMonitor } from '../../../src/node/leader/upstream/upstream-monitor.ts';
import { schedulePlanner as planner } from '../../../src/node/scheduler/schedule-planner.ts';
import { checkRun } from '../../../src/tasks/upstream/check-run.ts';
import { skipBlockedSpan } from '../../../src/tasks/upstream/skip-runs.ts';
import { toInheritedSchedule } from '../../../src/tasks/upstream/upstream.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { openMemoryProjection } from '../../sim/memory/memory-projection.ts';
import { responseOutcome, Scenario, START_MS, STORED_MINUTELY } from '../../tasks/scenario.ts';

const minute = (count: number): number => START_MS + count * 60_000;
const after = (key: string) => ({ schedule: '@after', after: [key], inherited: toInheritedSchedule(STORED_MINUTELY) });

function select(given: Scenario, key: string): Scenario {
  given.taskId = given.keyHolderOf(key);
  return given;
}

interface Interruption {
  readonly read: 'readTask' | 'listExecutions';
  readonly key: string;
  readonly change: () => void;
}

/** Runs the checks of a new term. The first `read` of the task `key` is slow, and `change` is applied in the meantime. */
async function runChecks(given: Scenario, { read, key, change }: Interruption): Promise<void> {
  const projection = openMemoryProjection();
  let index = 0;
  let applying = Promise.resolve();
  function applyEntries(): Promise<void> {
    applying = applying.then(async () => {
      for (; index < given.entries.length; index += 1) {
        const content = given.entries[index];
        await applyToProjection(projection, index + 1, content);
        monitor.onApplied(content.pairs.flatMap(({ events }) => events));
      }
    });
    return applying;
  }
  function propose(decision, settle): void {
    const [{ applied }] = given.apply(decision);
    assert.ok(applied);
    void applyEntries().then(() => settle({ kind: 'applied', index }));
  }
  const monitor = new UpstreamMonitor({
    identity: given.sender,
    projection,
    replica: { propose },
    planner,
    clock: { ...systemClock, nowMs: () => given.nowMs },
    appendNotifications: (decision) => decision,
    onFailureUrl: null,
    uptime: { schedulingSinceMs: given.nowMs },
  });
  await applyEntries();

  const readRows = projection[read].bind(projection);
  let isChanged = false;
  projection[read] = async (taskId, ...more) => {
    if (taskId === given.keyHolderOf(key) && !isChanged) {
      isChanged = true;
      await nextTurn();
      change();
      await applyEntries();
    }
    return readRows(taskId, ...more);
  };
  const { signal } = new AbortController();
  monitor.onTermStarted(signal);
  await monitor.run(signal);
  assert.ok(isChanged);
}

test('a span that the upstream task skips during a check is skipped as one span', async () => {
  const given = new Scenario().create({ key: 'a' });
  given.create({ key: 'b', ...after('a') }).create({ key: 'c', ...after('b'), maxRuns: 1 });
  given.at(minute(60));
  for (const key of ['b', 'c']) select(given, key).claim();
  function skipSpan(): void {
    const { task, nowMs, sender } = select(given, 'b');
    const checked = checkRun({ task, run: given.run(1) }, new Map(), planner);
    given.apply({ ...skipBlockedSpan(task, checked, new Map(), { nowMs, aheadMs: 0, planner, sender }), by: 'test' });
  }
  await runChecks(given, { read: 'listExecutions', key: 'b', change: skipSpan });
  assert.deepEqual([select(given, 'c').run(1).state, given.task.nextAtMs], ['skipped', minute(60)]);
});

test('a preclaim that the upstream task takes back during a check blocks no run', async () => {
  const given = new Scenario().create({ key: 'a', jitterMs: 50_000 }).create({ key: 'b', after: ['a'] });
  given.at(minute(1)).claim();
  select(given, 'a').at(given.task.nextAtMs - 100);
  assert.ok(given.claim(200));
  const update = { type: 'UpdateTask', version: null, changes: { delivery: 'at_most_once' } };
  await runChecks(given, { read: 'listExecutions', key: 'a', change: () => select(given, 'a').when(update) });
  assert.equal(given.run(1).state, 'cancelled');
  const events = given.entries.flatMap(({ pairs }) => pairs.flatMap((pair) => pair.events));
  const states = events.flatMap((event) => (event.type === 'UpstreamChecked' ? event.upstream[0].state : []));
  assert.deepEqual([states.includes('missed'), select(given, 'b').run(1).upstream[0].state], [false, 'pending']);
});

test('a run of a backfill waits for an upstream backfill that was requested with it during a check', async () => {
  const given = new Scenario().create({ key: 'a' });
  given.create({ key: 'sibling', ...after('a') }).create({ key: 'b', ...after('a') });
  select(given, 'a').at(minute(10)).claim();
  given.outcome(1, responseOutcome(200));
  select(given, 'b').claim();
  function backfill(key: string, first: number, last: number): void {
    const spans = [{ fromMs: minute(first), throughMs: minute(last), count: last - first + 1 }];
    const request = { version: null, sinceMs: minute(first), spans, replannedAtMs: null, again: false };
    assert.equal(select(given, key).when({ type: 'BackfillTask', ...request }), null);
  }
  function backfillBoth(): void {
    backfill('a', -5, -2);
    backfill('b', -4, -4);
  }
  await runChecks(given, { read: 'readTask', key: 'b', change: backfillBoth });
  const { state, upstream } = select(given, 'b').run(2);
  assert.deepEqual([state, upstream[0].state], ['waiting', 'pending']);
});
