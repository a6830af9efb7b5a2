import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { SchedulerNode } from '../../../src/node/api.ts';
import { StatisticsCollector } from '../../../src/node/observability/statistics.ts';
import { type ApplyResult, listAppliedEvents } from '../../../src/tasks/log/entry.ts';
import { by, createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { draft, errorOutcome, JOB_ACCEPTED, jobReport, responseOutcome, Scenario } from '../../tasks/scenario.ts';

test('node statistics count created tasks and runs, and reset after a restart', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-stats-'));
  const sink = await openSink();
  let node: SchedulerNode = await startReadyNode(directory);
  try {
    const { callback } = draft({});
    const taskId = await createTaskOn(node, { callback: { ...callback, url: sink.url } });
    for (let run = 0; run < 3; run += 1) await node.submit({ type: 'RunTask', taskId, version: null }, by);
    const total = () => node.view('statistics', { window: 'hour' }).total;
    await until(
      () => total().succeeded === 3,
      () => JSON.stringify(total()),
    );
    assert.deepEqual([total().created, total().fires], [1, 3]);
    assert.notEqual(total().lateness, null);
    // On a busy machine, the target can really be slow.
    assert.ok(node.view('statistics', { window: 'hour' }).slowTargets.every(({ meanMs }) => meanMs >= 1_000));
    const { sinceMs } = node.view('statistics', { window: 'day' });
    await node.stop();

    node = await startReadyNode(directory);
    await createTaskOn(node, {});
    assert.deepEqual([total().created, total().fires], [1, 0]);
    assert.ok(node.view('statistics', { window: 'day' }).sinceMs > sinceMs);
  } finally {
    await node.stop();
    await sink.close();
    removeOwn(directory);
  }
});

test('responses that take a second or more count as slow for their target, but job completion reports do not', () => {
  const given = new Scenario();
  const statistics = new StatisticsCollector(given.state);
  const callback = { ...draft().callback, url: 'https://api.example/billing?x=1' };
  const start = (changes = {}) => assert.ok(given.create({ schedule: 'now', callback, ...changes }).claim());
  const took = (ms: number) => ({ startedAtMs: given.nowMs, endedAtMs: given.after(ms).nowMs });
  const collect = (results: readonly ApplyResult[]) => {
    const entry = given.entries.at(-1);
    assert.ok(entry);
    statistics.applied(listAppliedEvents(entry, results), entry.atMs);
  };
  for (const [outcome, tookMs] of [
    [responseOutcome(500), 3_000],
    [errorOutcome(true), 5_000],
    [responseOutcome(500), 999],
    [errorOutcome(false), 9_000],
  ] as const) {
    start();
    collect(given.outcome(1, { ...outcome, ...took(tookMs) }));
  }
  start({ completion: 'report' });
  collect(given.outcome(1, { ...JOB_ACCEPTED, ...took(5) }));
  collect(given.after(60_000).job(1, jobReport('failed')));
  assert.deepEqual(statistics.read('hour', given.nowMs).slowTargets, [
    { target: 'https://api.example', answers: 2, meanMs: 4_000, maxMs: 5_000 },
  ]);
});
