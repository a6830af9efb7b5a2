import { findContextManager } from '../async-context.ts';
import { byteLength } from '../byte-length.ts';
import { NOT_A_NODE, type Problem, XcronError } from '../errors.ts';
import type { JobReceipt } from '../jobs/job-task-client.ts';
import { nativeSetImmediate } from '../set-immediate.ts';
import type { CallOptions, Task } from '../types.ts';
import { type ClientRequest, concernsOnlyThisCopy, isRetryable, type JsonResponse } from './retry.ts';
import { isFetchInstrumented } from './transport.ts';

/**
 * Client-side batching of creates. Concurrent calls share one bulk request, which the node writes to disk in one batch.
 * Each create has its own Idempotency-Key, so any of them can be retried individually.
 */
export interface CreateRequest {
  /** The task or job as JSON. */
  readonly text: string;
  readonly idempotencyKey: string;
  /** The caller has chosen the `request_id` of this job, so it must last a day. */
  readonly hasOwnId?: boolean;
  /** The options of this job are its whole definition, so it needs no settings from a worker. */
  readonly isDefined?: boolean;
}

interface PendingCreate<Created> extends CreateRequest {
  readonly resolve: (item: ItemResult<Created>) => void;
  readonly reject: (error: unknown) => void;
}

interface ItemResult<Created> {
  readonly created?: Created | undefined;
  readonly error?: Problem | undefined;
}

type RequestSender = (request: ClientRequest, options?: CallOptions) => Promise<JsonResponse>;

const listItems = <Item>({ json }: JsonResponse): readonly (Item & { readonly error?: Problem })[] =>
  (json as { readonly items?: [] } | null)?.items ?? [];

/** A node accepts 1,000 tasks and 2 MiB per request, but nginx only 1 MiB by default. */
const BATCH_TASKS_MAX = 1_000;
const BATCH_BYTES_MAX = 640 * 1_024;
/** Larger tasks are sent individually, because different limits apply to them. */
const BATCHABLE_TASK_CHARS_MAX = 32 * 1_024;

/** Splits tasks into batches that each fit into one request. */
export function splitIntoBatches<Item extends { readonly text: string }>(
  items: readonly Item[],
  tasksMax: number = BATCH_TASKS_MAX,
): readonly (readonly Item[])[] {
  const batches: Item[][] = [];
  let bytes = 0;
  for (const item of items) {
    const batch = batches.at(-1);
    const itemBytes = byteLength(item.text);
    bytes += itemBytes;
    if (batch !== undefined && batch.length < tasksMax && bytes <= BATCH_BYTES_MAX) batch.push(item);
    else {
      batches.push([item]);
      bytes = itemBytes;
    }
  }
  return batches;
}

/** The number of tasks that a node writes in one batch. Any excess is sent in concurrent requests. */
export const CREATE_BATCH_SIZE = 125;

/** Whether a request has failed for a reason other than its content: an abort, an outage, the token or the URL. */
const affectsAllJobs = (error: unknown): boolean =>
  !(error instanceof XcronError) || isRetryable(error, true) || [401, 403, 404].includes(error.status ?? 0);

/** Defers a function to the end of the current event loop iteration. */
const defer: (run: () => void) => unknown = nativeSetImmediate ?? queueMicrotask;

/** Adds a create to the current batch. Calls `sendAlone` if it needs an individual request. */
type BatchedCreate<Created> = (
  creation: CreateRequest,
  sendAlone: () => Promise<Created>,
  shared?: JobCallOptions,
) => Promise<Created>;

export const createTaskBatcher = (path: string, call: RequestSender): BatchedCreate<Task> =>
  createBatcher(async (creations) => {
    const keys = JSON.stringify(creations.map(({ idempotencyKey }) => idempotencyKey));
    const text = `{"tasks":[${creations.map((one) => one.text).join()}],"idempotency_keys":${keys}}`;
    const response = await call({ method: 'POST', path, text, isIdempotent: true });
    const items = listItems<Pick<Task, 'warnings'> & { readonly task?: Task }>(response);
    return items.map(({ task, warnings, error }) => ({
      created: task && warnings ? { ...task, warnings } : task,
      error,
    }));
  });

export interface JobCallOptions extends CallOptions {
  /** Set by `enqueueMany`, whose jobs are batched with each other. Reports an error that later requests would repeat. */
  readonly onFailure?: (error: unknown) => unknown;
}

/** A node remembers a generated id for ten minutes, and the retries of a job can take twice its timeout. */
const BRIEF_CALL_MS_MAX = 4 * 60_000;

/** Returns a function that sends a job. Calls with different options are not batched, because one may end early. */
export function createJobSender(
  path: string,
  call: RequestSender,
  timeoutMs: number,
): (job: CreateRequest, options?: JobCallOptions) => Promise<JobReceipt> {
  async function post(jobs: readonly CreateRequest[], options?: JobCallOptions): Promise<ItemResult<JobReceipt>[]> {
    const text = `{"jobs":[${jobs.map((one) => one.text).join()}]}`;
    const isBrief = (options?.timeoutMs ?? timeoutMs) <= BRIEF_CALL_MS_MAX && !jobs.some(({ hasOwnId }) => hasOwnId);
    const headers: Record<string, string> = isBrief ? { 'xcron-generated-ids': 'true' } : {};
    if (jobs.every(({ isDefined }) => isDefined)) headers['xcron-jobs-defined'] = 'true';
    try {
      const response = await call({ method: 'POST', path, text, headers, isIdempotent: true, isDirect: true }, options);
      return listItems<JobReceipt>(response).map((item) => (item.error ? { error: item.error } : { created: item }));
    } catch (error) {
      if (affectsAllJobs(error)) options?.onFailure?.(error);
      throw error;
    }
  }
  const sendInBatch = createBatcher(post);
  return (job, options) => {
    const deadlineMs = performance.now() + timeoutMs;
    async function sendAlone(): Promise<JobReceipt> {
      const [item] = await post([job], options ?? { timeoutMs: Math.max(1, deadlineMs - performance.now()) });
      if (item?.created?.id !== undefined) return item.created;
      throw new XcronError(item?.error?.detail ?? NOT_A_NODE, item?.error ?? {});
    }
    return options === undefined || options.onFailure ? sendInBatch(job, sendAlone, options) : sendAlone();
  };
}

function createBatcher<Created>(
  postBulk: (creations: readonly CreateRequest[], shared?: JobCallOptions) => Promise<readonly ItemResult<Created>[]>,
): BatchedCreate<Created> {
  const pendingByContext = new Map<unknown, PendingCreate<Created>[]>();

  function enqueue(context: unknown, creation: PendingCreate<Created>, shared?: JobCallOptions): void {
    const pending = pendingByContext.get(context);
    if (pending !== undefined) pending.push(creation);
    else {
      pendingByContext.set(context, [creation]);
      // The deferred function inherits the caller's async context, from which a tracer takes the trace context.
      defer(() => flush(context, shared));
    }
  }

  function flush(context: unknown, shared?: JobCallOptions): void {
    const flushed = pendingByContext.get(context) ?? [];
    pendingByContext.delete(context);
    // One header says for a whole request whether its jobs have their definition.
    for (const group of [flushed.filter((one) => one.isDefined), flushed.filter((one) => !one.isDefined)])
      for (const batch of splitIntoBatches(group, CREATE_BATCH_SIZE)) void sendBatch(batch, shared);
  }

  async function sendBatch(creations: readonly PendingCreate<Created>[], shared?: JobCallOptions): Promise<void> {
    let items: readonly ItemResult<Created>[] = [];
    try {
      if (creations.length > 1) items = await postBulk(creations, shared);
    } catch (error) {
      // A retryable error means that the retries are exhausted, so all creates fail. Other errors fall back to
      // individual requests, so that a task for which the node rejects the whole request fails alone.
      if (!(error instanceof XcronError) || isRetryable(error, true)) {
        for (const { reject } of creations) reject(error);
        return;
      }
    }
    for (const [at, { resolve }] of creations.entries()) resolve(items[at] ?? {});
  }

  return async (creation, sendAlone, shared) => {
    // Only calls in one OpenTelemetry context share a batch.
    const context = shared ?? findContextManager()?.active();
    // The context of any other tracer is not readable, so each create needs its own request.
    if (
      (!shared && creation.text.length > BATCHABLE_TASK_CHARS_MAX) ||
      (context === undefined && isFetchInstrumented())
    )
      return sendAlone();
    const { created, error } = await new Promise<ItemResult<Created>>((resolve, reject) =>
      enqueue(context, { ...creation, resolve, reject }, shared),
    );
    if (error === undefined) return created ?? sendAlone();
    return retryAlone(new XcronError(error.detail ?? '', error), sendAlone);
  };
}

/** Repeats an item that has failed temporarily. If its outcome is unknown, a retry that is not executed leaves it so. */
async function retryAlone<Created>(first: XcronError, sendAlone: () => Promise<Created>): Promise<Created> {
  if (!isRetryable(first, true)) throw first;
  try {
    return await sendAlone();
  } catch (last) {
    throw last instanceof XcronError && concernsOnlyThisCopy(last) && !concernsOnlyThisCopy(first) ? first : last;
  }
}
