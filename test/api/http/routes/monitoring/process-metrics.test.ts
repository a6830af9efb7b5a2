import assert from 'node:assert/strict';
import { createHook } from 'node:async_hooks';
import { test } from 'node:test';
import { Registry } from '@prometheus-io/client';
import { registerProcessMetrics } from '../../../../../src/api/http/routes/monitoring/process-metrics.ts';

test('the process metrics start no timer and no event loop monitor', async () => {
  const registry = new Registry();
  const started: string[] = [];
  const hook = createHook({ init: (_id, type) => void started.push(type) }).enable();
  registerProcessMetrics(registry);
  hook.disable();
  assert.deepEqual(started, []);
  const text = await registry.metrics();
  for (const name of ['process_cpu_seconds_total', 'nodejs_heap_size_used_bytes', 'nodejs_gc_duration_seconds'])
    assert.ok(text.includes(`# TYPE ${name} `), name);
});

test('the nodes of a process share its collectors, which would otherwise keep each stopped node in memory', () => {
  const [first, second] = [new Registry(), new Registry()].map((registry) => {
    registerProcessMetrics(registry);
    return registry.getSingleMetric('nodejs_gc_duration_seconds') ?? assert.fail();
  });
  assert.equal(first, second);
});
