import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  SCAN_AGE_MAX_MS,
  SCHEDULES_PER_NAMESPACE_MAX,
  ScheduleHealthReader,
  UNKNOWN_SCHEDULE_HEALTH,
} from '../../../src/node/service/reads/schedule-health.ts';
import { METRIC_CACHE_MS, type UnhealthyTasks } from '../../../src/node/service/reads/task-health.ts';
import type { AssessedTask } from '../../../src/tasks/health/incidents.ts';
import { by, followerOf, leaderOf } from '../../harness/cluster-actions.ts';
import { startSteppedCluster } from '../../harness/stepped-cluster.ts';
import { readProjectFile } from '../../support/project-files.ts';
import { draft } from '../../tasks/scenario.ts';

function createFailing(id: number, namespace: string, sinceMs = 0, kind = 'cron'): AssessedTask {
  return {
    task: {
      taskId: String(id),
      definition: { namespace, schedule: { kind }, callback: { url: 'https://example.com' } },
    },
    health: { problems: [{ state: 'failing', sinceMs, cause: { kind: 'failed_runs' } }] },
  } as unknown as AssessedTask;
}

function setUp(tasks: readonly AssessedTask[], isTruncated = false) {
  const state = {
    nowMs: 0,
    term: 1 as number | null,
    scan: async (): Promise<UnhealthyTasks> => ({ tasks, isTruncated, scanned: tasks.length }),
  };
  // A timer fires as soon as nothing else can run, so only a scan that hangs is too slow.
  const setTimer = (_ms: number, fire: () => void) => {
    const immediate = setImmediate(fire);
    return { cancel: () => clearImmediate(immediate) };
  };
  const reader = new ScheduleHealthReader({
    clock: { monotonicMs: () => state.nowMs, setTimer },
    leaderTerm: () => state.term,
    scan: () => state.scan(),
  });
  return { state, reader };
}

const hang = (): Promise<never> => new Promise(() => {});

test('a truncated scan lists what it found, but does not claim to know the health', async () => {
  const { isKnown, unhealthy } = await setUp([createFailing(1, 'billing')], true).reader.read();
  assert.deepEqual([isKnown, unhealthy.length], [false, 1]);
});

test('a one-time task is not listed', async () => {
  assert.deepEqual(await setUp([createFailing(1, 'billing', 0, 'once')]).reader.read(), {
    isKnown: true,
    unhealthy: [],
  });
});

test('newer problems displace neither an older one of their namespace nor that of another', async () => {
  const flood = Array.from({ length: 150 }, (_, at) => createFailing(at + 1, 'search', 2_000));
  const { reader } = setUp([...flood, createFailing(200, 'search', 1_000), createFailing(201, 'billing', 3_000)]);
  const ids = (await reader.read()).unhealthy.map(({ taskId }) => taskId);
  assert.deepEqual([ids.length, ids[0], ids.at(-1)], [SCHEDULES_PER_NAMESPACE_MAX + 1, '200', '201']);
});

test('the alert rule has the same limit of series as the node', () => {
  const limit = /\(xcron_schedule_unhealthy\{job="xcron"\}\) >= (\d+)/.exec(
    readProjectFile('ops/prometheus/alerts.yaml'),
  );
  assert.equal(Number(limit?.[1]), SCHEDULES_PER_NAMESPACE_MAX);
});

for (const [fault, scan] of Object.entries({ hangs: hang, fails: () => Promise.reject(new Error('disk error')) }))
  test(`if a scan ${fault}, the previous result is served until it is too old`, async () => {
    const { state, reader } = setUp([createFailing(1, 'billing')]);
    const previous = await reader.read();
    assert.deepEqual([previous.isKnown, previous.unhealthy.length], [true, 1]);
    state.scan = scan;
    state.nowMs = SCAN_AGE_MAX_MS;
    assert.deepEqual(await reader.read(), previous);
    state.nowMs += 1;
    assert.deepEqual(await reader.read(), UNKNOWN_SCHEDULE_HEALTH);
  });

test('a new leader does not serve the result of its earlier term', async () => {
  const { state, reader } = setUp([]);
  assert.equal((await reader.read()).isKnown, true);
  Object.assign(state, { term: 3, scan: hang, nowMs: METRIC_CACHE_MS });
  assert.deepEqual(await reader.read(), UNKNOWN_SCHEDULE_HEALTH);
});

test('a node that loses its leadership during a scan reports nothing', async () => {
  const { state, reader } = setUp([]);
  const reading = reader.read();
  state.term = null;
  assert.deepEqual(await reading, UNKNOWN_SCHEDULE_HEALTH);
});

test('only the leader reports, and a paused cluster neither adds a schedule nor claims a recovery', async (t) => {
  const { cluster, pass, passUntil, waitUntilAllReady, stop } = startSteppedCluster();
  t.after(stop);
  await waitUntilAllReady();
  async function settle<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = promise.finally(() => {
      isSettled = true;
    });
    await passUntil(
      () => isSettled,
      () => 'the request has no response',
    );
    return settled;
  }
  const { node } = leaderOf(cluster);
  async function describeHealth(reader = node): Promise<readonly unknown[]> {
    const read = await settle(reader.read('unhealthySchedules', undefined, { consistency: 'stale' }));
    assert.ok(read.ok);
    return [read.value.isKnown, ...read.value.unhealthy.map(({ name, state }) => `${name} ${state}`)];
  }
  cluster.setTargetStatus(({ url }) => (url.includes('broken') ? 400 : 200));
  for (const name of ['broken', 'sound']) {
    const callback = { ...draft().callback, url: `https://${name}.example/` };
    const task = draft({ name, schedule: '*/2 * * * * *', callback });
    await settle(node.submit({ type: 'CreateTask', draft: task, idempotency: null }, by));
  }
  await pass(4_000);
  assert.deepEqual(await describeHealth(), [true, 'broken failing']);
  assert.deepEqual(await describeHealth(followerOf(cluster).node), [false]);
  await settle(node.operate({ type: 'pause-scheduling' }, by, null));
  await pass(12_000);
  assert.deepEqual(await describeHealth(), [false, 'broken failing']);
});
