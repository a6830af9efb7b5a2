import { type Problem, XcronError } from './errors.ts';
import { findBuiltin } from './node-builtins.ts';
import { type ClientRequest, isRetryable, type JsonResponse } from './retry.ts';
import { nativeSetImmediate } from './set-immediate.ts';
import type { Task } from './types.ts';

/**
 * Client-side batching of creates. Concurrent calls share one bulk request, which the node writes to disk in one batch.
 * Each create has its own Idempotency-Key, so any of them can be retried individually.
 */
export interface CreateRequest {
  /** The task as JSON. */
  readonly text: string;
  readonly idempotencyKey: string;
}

interface PendingCreate extends CreateRequest {
  readonly resolve: (task: Task | null) => void;
  readonly reject: (error: unknown) => void;
}

interface BulkItemResult {
  readonly warnings?: readonly string[];
  readonly task?: Task;
  readonly error?: Problem;
}

/** A node accepts 1,000 tasks and 2 MiB per request. A UTF-16 code unit takes at most three bytes in UTF-8. */
const BATCH_TASKS_MAX = 1_000;
const BATCH_CHARS_MAX = 640 * 1_024;
/** Larger tasks are sent individually, because different limits apply to them. */
const BATCHABLE_TASK_CHARS_MAX = 32 * 1_024;

/** Splits tasks into batches that each fit into one request. */
export function splitIntoBatches<Item extends { readonly text: string }>(
  items: readonly Item[],
  tasksMax: number = BATCH_TASKS_MAX,
): readonly (readonly Item[])[] {
  const batches: Item[][] = [];
  let chars = 0;
  for (const item of items) {
    const batch = batches.at(-1);
    chars += item.text.length;
    if (batch !== undefined && batch.length < tasksMax && chars <= BATCH_CHARS_MAX) batch.push(item);
    else {
      batches.push([item]);
      chars = item.text.length;
    }
  }
  return batches;
}

/** The number of tasks that a node writes in one batch. Any excess is sent in concurrent requests. */
const CREATE_BATCH_SIZE = 125;

/** Defers a function to the end of the current event loop iteration. */
const defer: (run: () => void) => unknown = nativeSetImmediate ?? queueMicrotask;

/**
 * Adds a create to the current batch. Resolves to the task, or to null if the caller must send an individual request.
 */
export type BatchedCreate = (creation: CreateRequest) => Promise<Task | null>;

export function createTaskBatcher(
  path: string,
  call: (request: ClientRequest) => Promise<JsonResponse>,
): BatchedCreate {
  const pendingByContext = new Map<unknown, PendingCreate[]>();

  function enqueue(context: unknown, creation: PendingCreate): void {
    const pending = pendingByContext.get(context);
    if (pending !== undefined) pending.push(creation);
    else {
      pendingByContext.set(context, [creation]);
      // The deferred function inherits the caller's async context, from which a tracer takes the trace context.
      defer(() => flush(context));
    }
  }

  function flush(context: unknown): void {
    const flushed = pendingByContext.get(context) ?? [];
    pendingByContext.delete(context);
    for (const batch of splitIntoBatches(flushed, CREATE_BATCH_SIZE)) void sendBatch(batch);
  }

  async function sendBatch(creations: readonly PendingCreate[]): Promise<void> {
    let items: readonly BulkItemResult[] = [];
    try {
      if (creations.length > 1) items = await postBulk(creations);
    } catch (error) {
      // A retryable error means that the retries are exhausted, so all creates fail. Other errors fall back to
      // individual requests, because older nodes reject this bulk request.
      if (!(error instanceof XcronError) || isRetryable(error, true)) {
        for (const { reject } of creations) reject(error);
        return;
      }
    }
    for (const [at, { resolve, reject }] of creations.entries()) {
      const { task = null, error, warnings } = items[at] ?? {};
      const refusal = error === undefined ? null : new XcronError(error.detail ?? '', error);
      if (refusal === null || isRetryable(refusal, true))
        resolve(task === null || warnings === undefined ? task : { ...task, warnings });
      else reject(refusal);
    }
  }

  async function postBulk(creations: readonly PendingCreate[]): Promise<readonly BulkItemResult[]> {
    const tasks = creations.map(({ text }) => text).join();
    const keys = JSON.stringify(creations.map(({ idempotencyKey }) => idempotencyKey));
    const text = `{"tasks":[${tasks}],"idempotency_keys":${keys}}`;
    const { json } = await call({ method: 'POST', path, text, isIdempotent: true });
    return (json as { readonly items?: readonly BulkItemResult[] }).items ?? [];
  }

  return ({ text, idempotencyKey }) => {
    const context = readOpenTelemetryContext();
    // The context of any other tracer is not readable, so each create needs its own request.
    if (text.length > BATCHABLE_TASK_CHARS_MAX || (context === undefined && isFetchInstrumented()))
      return Promise.resolve(null);
    return new Promise((resolve, reject) => enqueue(context, { text, idempotencyKey, resolve, reject }));
  };
}

const OPEN_TELEMETRY_API = Symbol.for('opentelemetry.js.api.1');

interface OpenTelemetryGlobal {
  readonly [OPEN_TELEMETRY_API]?: { readonly context?: { active(): unknown } };
}

/** Returns the active context, if the program has registered OpenTelemetry. Only calls in one context share a batch. */
const readOpenTelemetryContext = (): unknown =>
  (globalThis as OpenTelemetryGlobal)[OPEN_TELEMETRY_API]?.context?.active();

/** Whether a tracer subscribes to the requests of Node's `fetch`. */
const isFetchInstrumented = (): boolean =>
  findBuiltin('node:diagnostics_channel')?.hasSubscribers('undici:request:create') === true;
