import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PendingDecisions } from '../../../src/node/scheduler/claims/pending-decisions.ts';
import { DueScanner } from '../../../src/node/scheduler/due-scanner.ts';
import { RUN_LIST_PAGE_SIZE } from '../../../src/node/scheduler/limits.ts';
import { SHARED_QUEUE_KEY } from '../../../src/node/scheduler/queues/queue-key.ts';
import { RowLoader } from '../../../src/node/scheduler/row-loader.ts';
import { compareDuePositions } from '../../../src/store/state/positions.ts';

const createScanner = (options) =>
  new DueScanner({ ...options, rows: new RowLoader(options, options.onRead), pending: new PendingDecisions() });

test('J4: a retry that is replaced after a clock jump, before the horizon has moved, is still queued', () => {
  let nowMs = 1_000;
  const queued = new Map();
  const entities = {
    task: () => ({ state: 'scheduled', nextAtMs: 900_000, definition: { schedule: { kind: 'once' } } }),
    execution: () => ({ state: 'waiting', isReplaced: true }),
  };
  const scanner = createScanner({
    clock: { nowMs: () => nowMs },
    projection: { entities, findMissing: () => [], scanDue: () => new Promise(() => {}) },
    router: { initialKey: () => SHARED_QUEUE_KEY },
    queues: { put: (_key, { run, dueAtMs }) => queued.set(run, dueAtMs), remove: (_id, run) => queued.delete(run) },
  });
  scanner.start();
  nowMs += 300_000;
  scanner.refresh('1', 7);
  assert.ok(queued.get(7) <= nowMs);
});

test('a new leader loads a backlog of retries once and in task order, and first queues what is due now', async () => {
  const nowMs = 1_000_000;
  const pageSize = 100;
  const count = 3 * RUN_LIST_PAGE_SIZE;
  // The prime scatters the due times, like jitter. Half of them are in the future.
  const dueAtMsOf = (taskId) => (taskId === String(count) ? nowMs : ((taskId * 7_919) % 2_000) * 1_000 + 500);
  const taskIds = Array.from({ length: count }, (_, at) => String(at + 1));
  const runs = taskIds.map((taskId) => ({ dueAtMs: dueAtMsOf(taskId), taskId, run: 1 })).sort(compareDuePositions);
  const loaded = [];
  const queued = new Map();
  let routed = 0;
  const scanner = createScanner({
    clock: { nowMs: () => nowMs },
    pageSize,
    projection: {
      entities: { task: () => ({ state: 'scheduled' }), execution: (taskId) => ({ taskId }) },
      findMissing: () => [],
      load: async (refs) => loaded.push(...refs.filter(({ kind }) => kind === 'task').map(({ taskId }) => taskId)),
      async scanDue(after, untilMs, limit, only, runsAfterMs = Number.NEGATIVE_INFINITY) {
        const inRange = runs.filter(({ dueAtMs }) => dueAtMs > runsAfterMs && dueAtMs <= untilMs);
        const page = inRange.filter((run) => after === null || compareDuePositions(run, after) > 0).slice(0, limit);
        if (only === undefined) routed += page.length;
        return page;
      },
    },
    router: { initialKey: () => SHARED_QUEUE_KEY },
    queues: { find: () => null, put: (_key, { taskId }) => queued.set(taskId, loaded.length) },
    retries: { queueRetry: (_task, { taskId }) => queued.set(taskId, queued.get(taskId) ?? loaded.length) },
    onRead: () => assert.ok(queued.size === count || !scanner.hasScannedThrough(nowMs)),
    failed: assert.fail,
  });
  scanner.start();
  while (scanner.isReading) await new Promise(setImmediate);
  assert.equal(queued.size, count);
  assert.ok(scanner.hasScannedThrough(nowMs));
  assert.ok(loaded.every((taskId, at) => at === 0 || Number(taskId) > Number(loaded[at - 1])));
  assert.ok(routed < 5 * pageSize, `${routed} definitions were read in due order`);
  assert.ok(queued.get(String(count)) < count / 10);
});

test('runs that a prefetch skips are loaded one at a time, after the small runs were visited', async () => {
  const small = new Set();
  const largeReads = [];
  const projection = {
    findMissing: (refs) => refs.filter(({ taskId }) => !small.has(taskId) && taskId !== largeReads.at(-1)),
    async load(refs) {
      for (const { taskId, isPrefetch } of refs) {
        if (taskId.startsWith('small')) small.add(taskId);
        else if (!isPrefetch) largeReads.push(taskId);
      }
    },
  };
  const rows = new RowLoader({ projection, failed: assert.fail }, () => {});
  rows.start();
  const runs = ['large 1', 'small 1', 'large 2', 'small 2'].map((taskId) => ({ taskId, run: null }));
  const visited = [];
  await new Promise((done) => rows.loadEach(runs, (run) => visited.push(rows.isLoaded(run) && run.taskId), done));
  assert.deepEqual(visited, ['small 1', 'small 2', 'large 1', 'large 2']);
  assert.deepEqual(largeReads, ['large 1', 'large 2']);
});
