import { XcronError } from '../errors.ts';
import { CREATE_BATCH_SIZE, type JobCallOptions } from '../requests/batching.ts';
import { createRequestId } from '../requests/request-id.ts';
import type { CallOptions } from '../types.ts';
import type { EnqueueOptions } from './enqueue-options.ts';
import type { EnqueuedJob } from './job-result.ts';

/** The items of one `enqueueMany` that are in flight together. */
export interface JobBatch {
  readonly id: string;
  readonly options: JobCallOptions;
  readonly payloads: Promise<unknown>[];
  /** The length of the payloads as JSON. */
  chars: number;
  /** Waits for all `payloads`, so that a slow schema does not reorder the jobs. Rejects if the call has failed. */
  waitForTurn(): Promise<void>;
}

/** Large payloads end a batch early, which bounds its memory and its concurrent requests. */
const BATCH_CHARS_MAX = 2 * 1_024 * 1_024;

type Outcome = EnqueuedJob | Error;

/**
 * Sends the items of `enqueueMany` for one job, a batch at a time. The items of an iterable that is not an array are
 * merged only within a batch. Items without a key keep their order, unless one is retried or their payloads exceed
 * about 5 KB, which splits a batch into several requests.
 */
export function createBulkEnqueuer(submit: (item: unknown, batch: JobBatch) => Promise<EnqueuedJob>) {
  /** For each unfinished call, oldest first, a function that submits its remaining items with a key. */
  const flushers = new Set<(key: unknown) => void>();

  /** Precedes each write of a key, which would otherwise overtake the later batches of earlier calls. */
  function flushKey(key: unknown, caller?: unknown): void {
    for (const flush of flushers) {
      if (flush === caller) return;
      flush(key);
    }
  }

  async function enqueueMany(items: Iterable<unknown>, { signal, timeoutMs }: CallOptions): Promise<Outcome[]> {
    let notSent: XcronError | undefined;
    const onFailure = (cause: unknown): XcronError => {
      notSent ??= new XcronError(`the job was not sent: ${toError(cause).message}`, { code: 'not_sent' }, cause);
      return notSent;
    };
    const options = { signal, timeoutMs, onFailure };
    // The caller may reuse its array. The keys of any other iterable are unknown until its items are read.
    const known: readonly unknown[] = Array.isArray(items) ? [...items] : [];
    let positionsByKey: Map<unknown, number[]> | undefined;
    const flushed = new Map<number, Promise<Outcome>>();
    const outcomes: Outcome[] = [];
    let pending: Promise<Outcome>[] = [];

    function openBatch(): JobBatch {
      const payloads: Promise<unknown>[] = [];
      const validated = Promise.resolve().then(() => Promise.allSettled(payloads));
      async function waitForTurn(): Promise<void> {
        await validated;
        if (signal?.aborted) onFailure(signal.reason);
        if (notSent !== undefined) throw notSent;
      }
      return { id: createRequestId(), options, payloads, chars: 0, waitForTurn };
    }

    function flush(key: unknown, current?: JobBatch): void {
      positionsByKey ??= indexByKey(known);
      const unsent = positionsByKey.get(key)?.filter((at) => at >= outcomes.length + pending.length) ?? [];
      positionsByKey.delete(key);
      if (unsent.length === 0) return;
      const batch = current ?? openBatch();
      for (const at of unsent) flushed.set(at, submit(known[at], batch).catch(toError));
    }

    async function start(item: unknown, batch: JobBatch): Promise<Outcome> {
      if (notSent !== undefined) return notSent;
      if (getKey(item) !== undefined) flushKey(getKey(item), flush);
      // Later batches could find the job finished, so the array's other items with this key are merged now.
      if ((item as EnqueueOptions | null)?.ifExists === 'keep') flush(getKey(item), batch);
      return flushed.get(outcomes.length + pending.length) ?? submit(item, batch);
    }

    flushers.add(flush);
    try {
      let batch = openBatch();
      for (const item of known.length > 0 ? known : items) {
        pending.push(flushed.get(outcomes.length + pending.length) ?? start(item, batch).catch(toError));
        if (pending.length < CREATE_BATCH_SIZE && batch.chars < BATCH_CHARS_MAX) continue;
        outcomes.push(...(await Promise.all(pending)));
        pending = [];
        batch = openBatch();
      }
    } finally {
      flushers.delete(flush);
      // If the iterable throws, the call still ends only after the items that it has read.
      outcomes.push(...(await Promise.all(pending)));
    }
    return outcomes;
  }

  return { enqueueMany, flushKey };
}

const getKey = (item: unknown): unknown => (item as { readonly key?: unknown } | null | undefined)?.key;

function indexByKey(items: readonly unknown[]): Map<unknown, number[]> {
  const positions = new Map<unknown, number[]>();
  for (const [at, key] of items.map(getKey).entries())
    if (key !== undefined && positions.get(key)?.push(at) === undefined) positions.set(key, [at]);
  return positions;
}

const toError = (thrown: unknown): Error =>
  thrown instanceof Error ? thrown : new Error(String(thrown), { cause: thrown });
