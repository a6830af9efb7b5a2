import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../measuring.ts';
import { addInBatches } from '../queue-process.ts';
import type { Payload, QueueDriver } from './drivers.ts';

export type Workload =
  | CallsWorkload
  /** `preload` is a `fill` that is not measured, and may therefore use bulk calls. */
  | { readonly kind: 'fill' | 'preload' | 'bulk' | 'mixed' | 'delay'; readonly count: number }
  /** Runs the jobs that `fill` or `preload` has left in the same queue. */
  | { readonly kind: 'drain'; readonly count: number; readonly concurrency: number; readonly jobMs: number };

interface CallsWorkload {
  readonly kind: 'enqueue' | 'keyed' | 'debounce';
  readonly callers: number;
  readonly durationMs: number;
}

export const CALLERS = 64;
export const DEBOUNCE_KEYS = 200;
const IDLE_MS = 10;
const JOBS_TIMEOUT_MS = 60_000;
/** A follower can apply the last results shortly after the worker has stopped. */
const RESULTS_TIMEOUT_MS = 5_000;

/** Returns calls or jobs per second, or milliseconds for `delay`. Throws if a job was lost or repeated. */
export function measure(driver: QueueDriver, workload: Workload): Promise<number> {
  switch (workload.kind) {
    case 'enqueue':
      return measureCalls(workload, (index) => driver.enqueue({ index }));
    case 'keyed':
      return measureCalls(workload, (index) => driver.enqueueWithKey({ index }, crypto.randomUUID()));
    case 'debounce':
      return measureCalls(workload, (index) => driver.debounce({ index }, `key-${index % DEBOUNCE_KEYS}`));
    case 'fill':
      return measureFill(driver, workload.count);
    case 'preload':
      return (driver.prefersBulk ? measureBulk : enqueueAll)(driver, workload.count);
    case 'bulk':
      return measureBulk(driver, workload.count);
    case 'drain':
      return measureDrain(driver, workload.count, workload.concurrency, workload.jobMs);
    case 'mixed':
      return measureMixed(driver, workload.count);
    case 'delay':
      return measureDelay(driver, workload.count);
  }
}

/** Each caller waits for its response before its next call. Returns the number of calls. */
async function runCallers(
  callers: number,
  call: (index: number) => Promise<unknown>,
  shouldContinue: (calls: number) => boolean,
) {
  let calls = 0;
  const caller = async (): Promise<void> => {
    while (shouldContinue(calls)) await call(calls++);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return calls;
}

const enqueueAll = (driver: QueueDriver, count: number): Promise<number> =>
  runCallers(
    CALLERS,
    (index) => driver.enqueue({ index }),
    (calls) => calls < count,
  );

async function measureCalls(
  { kind, callers, durationMs }: CallsWorkload,
  call: (index: number) => Promise<{ readonly id: string }>,
) {
  const ids = new Set<string>();
  const startedAtMs = performance.now();
  const calls = await runCallers(
    callers,
    async (index) => ids.add((await call(index)).id),
    () => performance.now() - startedAtMs < durationMs,
  );
  const elapsedMs = performance.now() - startedAtMs;
  if (kind !== 'debounce' && ids.size !== calls) throw new Error(`${calls} calls created ${ids.size} jobs`);
  return (calls * 1_000) / elapsedMs;
}

async function measureFill(driver: QueueDriver, count: number): Promise<number> {
  const startedAtMs = performance.now();
  await enqueueAll(driver, count);
  return (count * 1_000) / (performance.now() - startedAtMs);
}

/** One caller enqueues the jobs in batches. */
async function measureBulk(driver: QueueDriver, count: number): Promise<number> {
  const startedAtMs = performance.now();
  let index = 0;
  await addInBatches(count, (length) => driver.enqueueMany(Array.from({ length }, () => ({ index: index++ }))));
  return (count * 1_000) / (performance.now() - startedAtMs);
}

/** From the start of the first handler to the end of the last. */
async function measureDrain(driver: QueueDriver, count: number, concurrency: number, jobMs: number): Promise<number> {
  let startedAtMs = 0;
  const finish = await startWorker(driver, count, concurrency, async () => {
    startedAtMs ||= performance.now();
    if (jobMs > 0) await sleep(jobMs);
  });
  const endedAtMs = await finish();
  return (count * 1_000) / (endedAtMs - startedAtMs);
}

/** From the first call to the end of the last handler. */
async function measureMixed(driver: QueueDriver, count: number): Promise<number> {
  const finish = await startWorker(driver, count, CALLERS, () => {});
  const startedAtMs = performance.now();
  await enqueueAll(driver, count);
  return (count * 1_000) / ((await finish()) - startedAtMs);
}

/** The median time from a call to the start of its handler, with a pause before each call. */
async function measureDelay(driver: QueueDriver, count: number): Promise<number> {
  let started = Promise.withResolvers<number>();
  const finish = await startWorker(driver, count, CALLERS, () => started.resolve(performance.now()));
  const delaysMs: number[] = [];
  for (let index = 0; index < count; index += 1) {
    await sleep(IDLE_MS);
    started = Promise.withResolvers();
    const calledAtMs = performance.now();
    const [startedAtMs] = await Promise.all([started.promise, driver.enqueue({ index })]);
    delaysMs.push(startedAtMs - calledAtMs);
  }
  await finish();
  return median(delaysMs);
}

/**
 * Starts a worker for `count` jobs. The returned function waits for them, stops the worker, verifies that each ran once
 * and was recorded, and returns the time at which the last one ended.
 */
async function startWorker(
  driver: QueueDriver,
  count: number,
  concurrency: number,
  handle: () => void | Promise<void>,
): Promise<() => Promise<number>> {
  const starts = new Uint32Array(count);
  const drained = Promise.withResolvers<number>();
  let finished = 0;
  let running = 0;
  let runningMax = 0;
  const stop = await driver.startWorker(concurrency, async ({ index }: Payload) => {
    starts[index] = (starts[index] ?? 0) + 1;
    running += 1;
    runningMax = Math.max(runningMax, running);
    await handle();
    running -= 1;
    finished += 1;
    if (finished === count) drained.resolve(performance.now());
  });
  const onTimeout = (): void => drained.reject(new Error(`only ${finished} of ${count} jobs ran in time`));
  const timer = setTimeout(onTimeout, JOBS_TIMEOUT_MS);

  return async () => {
    const endedAtMs = await drained.promise;
    clearTimeout(timer);
    await stop();
    const wrong = starts.findIndex((times) => times !== 1);
    if (wrong >= 0) throw new Error(`job ${wrong} ran ${starts[wrong]} times`);
    if (runningMax > concurrency) throw new Error(`${runningMax} jobs ran in ${concurrency} slots`);
    const deadlineMs = performance.now() + RESULTS_TIMEOUT_MS;
    for (let done = await driver.countCompleted(); done !== count; done = await driver.countCompleted()) {
      if (performance.now() > deadlineMs) throw new Error(`${done} of ${count} jobs are completed`);
      await sleep(20);
    }
    return endedAtMs;
  };
}
