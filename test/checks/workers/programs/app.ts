/**
 * `app URL NAME VERSION NAMESPACE` is an application of the job API. It executes one `Call` for each JSON line of stdin,
 * and prints a `reply` with its `value` or `error`. Handlers print `start` and `abort`. SIGTERM ends the program.
 *
 * | Job | Behavior |
 * |---|---|
 * | `echo` | Has priority 2 and no schema. Returns its payload |
 * | `act` | Has two attempts. Does what its `action` says, and returns its `text` |
 * | `greet` | Returns the version. Its `name` is a string in version 1, and a list in version 2 |
 * | `added` | Only in version 2. Returns the version |
 * | `report` | Has priority 4, group concurrency 3, and a schedule that depends on the version. Returns its payload |
 * | `legacy` | Only in version 1. Has a schedule |
 * | `ended` | Only in version 3. Has a schedule that has ended |
 * | `notified` | Only in version 4, as the `on_failure` of `act`. Prints a `notification` |
 *
 * The action `outlast` ignores its cancellation, and returns after another handler has been aborted.
 * In version 4, `act` has a lease of an hour, and a middleware prints the outcome of each attempt.
 * In version 5, `act` has a group concurrency of 1.
 */
import { existsSync, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import {
  connect,
  defineJob,
  type EnqueuedJob,
  type EnqueueItem,
  type JobClient,
  JobFailedError,
  type JobMiddleware,
  type JobRun,
  NonRetryableError,
  RetryAfterError,
  type RunNotification,
  type ScheduleOptions,
  SnoozeError,
  XcronError,
} from '../../../../src/client/client.ts';
import type { Call, CallError } from '../app.ts';

const [url = '', name = '', versionText, namespace] = process.argv.slice(2);
const version = Number(versionText);

class PaymentError extends Error {
  override readonly name = 'PaymentError';
}

const print = (event: object): unknown => writeSync(1, `${JSON.stringify(event)}\n`);

let hasAborted = false;

async function act(run: JobRun<{ action: string; text: string }>): Promise<string> {
  const { id, attempt, data } = run;
  const { action, text } = data;
  const isFinished = (): boolean => existsSync(`${id}-${attempt}`);
  // The test reacts to `start`, so the decision to snooze comes first.
  const snoozes = action === 'snooze' && !isFinished();
  print({ event: 'start', id, attempt, text });
  if (snoozes) throw new SnoozeError('1s');
  if (action === 'throw') throw new PaymentError('the payment failed', { cause: new Error('the card has expired') });
  if (action === 'give-up') throw new NonRetryableError('the order does not exist');
  if (action === 'retry-after') throw new RetryAfterError('10m');
  if (action === 'hang' && attempt === 1) await sleep(3_600_000);
  while (action === 'hold' && !isFinished() && !run.signal.aborted) await sleep(50);
  while (action === 'outlast' && !hasAborted) await sleep(50);
  if (action === 'hold' && run.signal.aborted) {
    print({ event: 'abort', id, attempt, text });
    hasAborted = true;
    throw run.signal.reason;
  }
  return text;
}

const echo = ({ data }: JobRun<unknown>): unknown => data;
const getVersion = (): number => version;

const middleware: JobMiddleware = async ({ job, attempt }, next) => {
  const outcome = await next().then(
    () => 'succeeded',
    (error: Error) => error.message,
  );
  print({ event: 'middleware', text: `${job} ${attempt}: ${outcome}` });
};

const jobs = {
  echo: defineJob('echo', { priority: 2, retention: '1h', run: echo }),
  act: defineJob('act', {
    input: z.object({ action: z.string(), text: z.string() }),
    retry: { attempts: 2, backoff: '100ms' },
    ...(version === 4 && { timeout: '1h', on_failure: { url: `xcron://${name}/notified` } }),
    ...(version === 5 && { group_concurrency: 1 }),
    run: act,
  }),
  greet: defineJob('greet', {
    input: z.object({ name: version === 1 ? z.string() : z.array(z.string()) }),
    run: getVersion,
  }),
  report: defineJob('report', {
    schedule: `0 ${version} 29 2 *`,
    timezone: 'Asia/Tokyo',
    data: { pages: 3 },
    priority: 4,
    group_concurrency: 3,
    retention: '1h',
    run: echo,
  }),
  ...(version === 1 && { legacy: defineJob('legacy', { schedule: '0 0 29 2 *', run: getVersion }) }),
  ...(version === 2 && { added: defineJob('added', { run: getVersion }) }),
  ...(version === 3 && {
    ended: defineJob('ended', {
      schedule: '0 0 29 2 *',
      ends_at: new Date(Date.now() - 3_600_000).toISOString(),
      run: getVersion,
    }),
  }),
  ...(version === 4 && {
    notified: defineJob('notified', {
      run: ({ data }: JobRun<RunNotification>) =>
        print({ event: 'notification', text: `${data.type} ${data.task.id}` }),
    }),
  }),
};
const app = connect({ url, ...(namespace && { namespace }) }).app(name, jobs, version === 4 ? { middleware } : {});
const handles: EnqueuedJob[] = [];
const toReceipt = (job: EnqueuedJob) => ({
  handle: handles.push(job) - 1,
  id: job.id,
  nextAt: job.nextAt,
  duplicate: job.duplicate,
});

async function execute(call: Call): Promise<unknown> {
  switch (call.method) {
    case 'enqueue': {
      const { method: _, job, data, ...options } = call;
      const client = app[job] as JobClient;
      const handle = await (['at', 'delay', 'debounce', 'cron'].some((timing) => timing in options)
        ? client.schedule(data, options as ScheduleOptions)
        : client.enqueue(data, options));
      return toReceipt(handle);
    }
    case 'enqueueMany': {
      const outcomes = await (app[call.job] as JobClient).enqueueMany(call.items as EnqueueItem[]);
      return outcomes.map((outcome) => (outcome instanceof Error ? describeError(outcome) : toReceipt(outcome)));
    }
    case 'result':
      return handles[call.handle]?.result({ timeoutMs: call.timeoutMs });
    case 'resultById':
      return (app[call.job] as JobClient).result(call.id);
    case 'cancelQueued':
      return (app[call.job] as JobClient).cancelQueued();
    case 'results':
      return Promise.all(handles.map((handle) => handle.result()));
    case 'cancel':
      return (app[call.job] as JobClient).cancel(call.key);
    case 'sync':
      return app.sync({ prune: call.prune });
    case 'work': {
      const worker = await app.work({ concurrency: 2, sync: call.sync });
      process.once('SIGTERM', () =>
        worker.stop({ timeout: call.stopTimeoutMs, exiting: true }).then(() => process.exit()),
      );
      return null;
    }
  }
}

function describeError(error: unknown): CallError {
  if (error instanceof JobFailedError)
    return { kind: 'failed', state: error.state, type: error.cause?.name ?? '', message: error.message };
  if (error instanceof XcronError) return { kind: 'refused', code: error.code, message: error.message };
  if (error instanceof DOMException && error.name === 'TimeoutError') return { kind: 'timeout' };
  throw error;
}

for await (const line of createInterface({ input: process.stdin }))
  await execute(JSON.parse(line) as Call).then(
    (value) => print({ event: 'reply', value }),
    (error: unknown) => print({ event: 'reply', error: describeError(error) }),
  );
