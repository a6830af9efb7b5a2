import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { SchedulerNode } from '../../../src/node/api.ts';
import { StatisticsCollector } from '../../../src/node/observability/statistics.ts';
import { by, createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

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
  const definition = { tags: [], callback: { url: 'https://api.example/billing?x=1' }, completion: 'answer' };
  const tasks = { 1: { definition }, 2: { definition: { ...definition, completion: 'report' } } };
  const entities = { meta: () => ({ logTimeMs: 1 }), task: (id) => tasks[id], execution: () => undefined };
  const statistics = new StatisticsCollector(entities);
  const ended = (taskId, tookMs, more) => ({
    ...{ type: 'AttemptFailed', taskId, run: 1, attempt: 2, startedAtMs: 1_000, endedAtMs: 1_000 + tookMs },
    ...{ status: 500, error: null, ...more },
  });
  const events = [
    ...[ended('1', 3_000), ended('1', 5_000, { status: null, error: 'total_timeout' }), ended('1', 999)],
    ...[ended('1', 9_000, { status: null, error: 'connect_refused' }), ended('2', 60_000)],
  ];
  statistics.applied({ atMs: 10_000, pairs: [{ events }] }, [{ applied: true }]);
  assert.deepEqual(statistics.read('hour', 10_000).slowTargets, [
    { target: 'https://api.example', answers: 2, meanMs: 4_000, maxMs: 5_000 },
  ]);
});
