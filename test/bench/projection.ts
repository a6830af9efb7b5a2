import { mkdtempSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { systemClock } from '../../src/base/clock.ts';
import { openProjection, type SqliteProjection } from '../../src/store/state/sqlite-projection.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import { formatScheduledExecutionId } from '../../src/tasks/execution.ts';
import { applyEntry, collectEntityRefs, type EntryContent, type LogDecision } from '../../src/tasks/log/entry.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import type { TaskDefinition, TaskId } from '../../src/tasks/task.ts';

/**
 * Measures the projection with many tasks on disk: inserting tasks, firing random ones, how long both block the event
 * loop, copying the file while tasks fire, and a restart.
 *
 *   node test/bench/projection.ts [--tasks 1000000] [--fires 100000]
 */

const { values } = parseArgs({
  options: { tasks: { type: 'string', default: '1000000' }, fires: { type: 'string', default: '100000' } },
});
const TASKS = Number(values.tasks);
const FIRES = Number(values.fires);
if (!Number.isSafeInteger(TASKS) || TASKS < 1 || !Number.isSafeInteger(FIRES) || FIRES < 0)
  throw new RangeError('--tasks and --fires are whole numbers, --tasks at least 1');
const DECISIONS_PER_ENTRY = 100;
const START_MS = Date.UTC(2027, 0, 1);
const FIRST_ID = 10n ** 17n;

const taskIdOf = (nth: number): TaskId => String(FIRST_ID + BigInt(nth)) as TaskId;

const definitionOf = (nth: number): TaskDefinition => ({
  name: null,
  tags: [],
  schedule: { kind: 'cron', format: '*/5 * * * *', fields: '0 */5 * * * *', timezone: 'UTC', dst: 'once' },
  callback: {
    url: `http://127.0.0.1:9000/hooks/${nth}`,
    method: 'POST',
    headers: {},
    body: JSON.stringify({ order: nth, customer: `c-${nth * 7}` }),
  },
  retry: { attempts: 5, backoffMs: 1_000, backoffMaxMs: 300_000 },
  misfire: 'latest',
  overlap: 'allow',
  delivery: 'at_least_once',
});

async function apply(projection: SqliteProjection, pairs: readonly LogDecision[]): Promise<void> {
  const content: EntryContent = { v: ENTRY_VERSION, atMs: START_MS, pairs };
  const needs = collectEntityRefs(content);
  while (projection.findMissing(needs).length > 0) await projection.load(needs);
  applyEntry(projection.entities, content);
  projection.markApplied(projection.appliedIndex + 1);
  await projection.waitForCapacity();
  // A node's turn would end here, which lets the flush make progress.
  await nextTurn();
}

const MIB = 2 ** 20;
const rssMib = (): string => `${(process.memoryUsage.rss() / MIB).toFixed(0)} MiB`;

/**
 * Tracks the longest event loop turn in CPU time, which a busy machine does not inflate. Keeps the loop spinning until
 * stopped.
 */
function trackLongestTurn(): { stopMs(): number } {
  let longestUs = 0;
  let before = process.threadCpuUsage();
  let handle = setImmediate(function turn() {
    const now = process.threadCpuUsage();
    longestUs = Math.max(longestUs, now.user - before.user + now.system - before.system);
    before = now;
    handle = setImmediate(turn);
  });
  return {
    stopMs() {
      clearImmediate(handle);
      return longestUs / 1_000;
    },
  };
}

/** Runs a phase, and prints its rate and the longest time that it blocked the event loop. */
async function measurePhase(label: string, rows: number, run: () => Promise<void>): Promise<void> {
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  const turns = trackLongestTurn();
  const startedMs = performance.now();
  await run();
  const tookMs = performance.now() - startedMs;
  const turnMs = turns.stopMs();
  delay.disable();
  const perSecond = Math.round((rows / tookMs) * 1_000).toLocaleString('en');
  const wall = `p99 ${(delay.percentile(99) / 1e6).toFixed(1)} ms, max ${(delay.max / 1e6).toFixed(1)} ms`;
  const blocked = `loop held ${wall}, longest turn ${turnMs.toFixed(1)} ms of processor time`;
  console.log(`${label}: ${(tookMs / 1_000).toFixed(2)} s, ${perSecond}/s; ${blocked}; rss ${rssMib()}`);
}

/**
 * Claims the due run of each task and completes it successfully. That takes two entries, after which the tasks are due
 * again.
 */
async function fire(projection: SqliteProjection, nths: readonly number[]): Promise<void> {
  const ids = nths.map(taskIdOf);
  await projection.load(ids.map((taskId) => ({ kind: 'task', taskId })));
  const due = ids.map((taskId) => projection.entities.task(taskId));
  const tasks = due.filter((task) => task !== undefined);
  const at = (nextAtMs: number | null): number => nextAtMs ?? START_MS;
  await apply(
    projection,
    tasks.map(({ taskId, nextAtMs, runCount }) => ({
      requires: [{ type: 'task-due', taskId, dueAtMs: at(nextAtMs) }],
      events: [
        {
          type: 'ExecutionClaimed',
          taskId,
          run: runCount + 1,
          executionId: formatScheduledExecutionId(taskId, at(nextAtMs)),
          scheduledAtMs: at(nextAtMs),
          nextAtMs: at(nextAtMs) + 300_000,
          attempt: 1,
          nodeId: 'n1',
          incarnation: 1,
        },
      ],
      by: 'schedule',
    })),
  );
  await apply(
    projection,
    tasks.map(({ taskId, runCount }) => ({
      requires: [{ type: 'attempt-open', taskId, run: runCount + 1, attempt: 1 }],
      events: [
        {
          type: 'ExecutionSucceeded',
          taskId,
          run: runCount + 1,
          attempt: 1,
          startedAtMs: START_MS,
          endedAtMs: START_MS + 5,
          status: 200,
          error: null,
          excerpt: null,
        },
      ],
      by: 'dispatch',
    })),
  );
}

/**
 * Yields distinct task numbers in a deterministic pseudo-random order (a full-period linear congruential generator).
 */
function* shuffleTasks(count: number): Generator<number> {
  const modulus = 2 ** Math.ceil(Math.log2(Math.max(2, TASKS)));
  let state = 1;
  for (let found = 0; found < count; ) {
    state = (state * 5 + 12_345) % modulus;
    if (state >= TASKS) continue;
    found += 1;
    yield state;
  }
}

async function fireRandomTasks(projection: SqliteProjection, count: number): Promise<void> {
  let batch: number[] = [];
  for (const nth of shuffleTasks(count)) {
    batch.push(nth);
    if (batch.length < DECISIONS_PER_ENTRY) continue;
    await fire(projection, batch);
    batch = [];
  }
  if (batch.length > 0) await fire(projection, batch);
}

const directory = mkdtempSync(join(tmpdir(), 'xcron-bench-'));
try {
  console.log(`${TASKS.toLocaleString('en')} tasks; node ${process.version}; rss at start ${rssMib()}`);
  let projection = await openProjection({ directory, clock: systemClock });
  await measurePhase('insert, flushed', TASKS, async () => {
    for (let nth = 0; nth < TASKS; nth += DECISIONS_PER_ENTRY) {
      const nths = Array.from({ length: Math.min(DECISIONS_PER_ENTRY, TASKS - nth) }, (_, at) => nth + at);
      const pairs = nths.map(
        (task): LogDecision => ({
          requires: [],
          events: [
            {
              type: 'TaskCreated',
              taskId: taskIdOf(task),
              definition: definitionOf(task),
              nextAtMs: START_MS + (task % 300) * 1_000,
            },
          ],
          by: 'bench',
        }),
      );
      await apply(projection, pairs);
    }
    await projection.flush();
  });
  console.log(`state.db ${(statSync(groupPaths(directory).state).size / MIB).toFixed(0)} MiB`);
  await measurePhase('random fires, flushed (a load, a claim and an outcome each)', FIRES, async () => {
    await fireRandomTasks(projection, FIRES);
    await projection.flush();
  });
  await measurePhase('due, 100 pages of 100', 10_000, async () => {
    let after = null;
    for (let page = 0; page < 100; page += 1) {
      const due = await projection.dueAfter(after, START_MS + 300_000, 100);
      after = due.at(-1) ?? after;
    }
  });
  await measurePhase('random fires while the file is copied', FIRES, async () => {
    const copied = projection.copyTo(join(directory, 'copy.db'));
    await fireRandomTasks(projection, FIRES);
    await projection.flush();
    await copied;
  });
  const before = await projection.stateHash();
  await measurePhase('close', 1, () => projection.close());
  const startedMs = performance.now();
  projection = await openProjection({ directory, clock: systemClock });
  console.log(`reopen: ${(performance.now() - startedMs).toFixed(0)} ms; rss ${rssMib()}`);
  const after = await projection.stateHash();
  if (after.hash !== before.hash || after.index !== before.index) throw new Error('the state changed by a restart');
  await projection.close();
  console.log(`peak rss ${(process.resourceUsage().maxRSS / 1_024).toFixed(0)} MiB`);
} finally {
  removeOwn(directory);
}
