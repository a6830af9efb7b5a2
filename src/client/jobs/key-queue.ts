import { TIMER_MS_MAX } from '../duration.ts';
import { XcronError } from '../errors.ts';
import { CREATE_BATCH_SIZE } from '../requests/batching.ts';
import type { CallOptions } from '../types.ts';

/** `signal` and `timeoutMs` include the wait for earlier writes. */
interface WriteOptions extends CallOptions {
  /** Consecutive waiting writes of one kind are merged: one is sent, and all get its result. */
  readonly kind?: string | undefined;
  /** By default the last write wins. Otherwise the others are duplicates of the first, by this option of theirs. */
  readonly droppedBy?: 'keep' | 'idempotencyKey' | undefined;
  /** Set for an item of `enqueueMany`, which only its request may end once it is in turn. Returns its error before that. */
  readonly onFailure?: (cause: unknown) => unknown;
}

/** A write that has waited long gets the rest of its timeout. */
type Write<T> = (restMs?: number) => Promise<T>;

interface QueuedWrite extends WriteOptions {
  write: Write<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  isAbandoned?: true;
  isInTurn?: true;
}

export type KeyQueue = <T>(key: string, write: Write<T>, options: WriteOptions) => Promise<T>;

/** A write with its own timeout cannot join a batch, so a wait below this share of the timeout is not deducted. */
const BRIEF_WAIT_SHARE = 0.05;

/**
 * Sends the writes of a key in order, so that the last call of a process wins, even if requests are retried. Calls with
 * `keep` and different options are sent together, and so in any order.
 */
export function createKeyQueue(): KeyQueue {
  const waitingByKey = new Map<string, QueuedWrite[][]>();

  async function drain(key: string, waiting: QueuedWrite[][]): Promise<void> {
    waitingByKey.set(key, waiting);
    // No call joins writes that have been sent, because their job may have finished before it began.
    for (let writes = waiting.shift(); writes !== undefined; writes = waiting.shift()) {
      await sendMerged(writes);
      // Consecutive calls with `keep` cannot undo each other, so they can share a request.
      const end = waiting.findIndex((next, at) => at === CREATE_BATCH_SIZE || next[0]?.droppedBy !== 'keep');
      if (writes[0]?.droppedBy === 'keep')
        await Promise.all(waiting.splice(0, end < 0 ? Infinity : end).map(sendMerged));
    }
    waitingByKey.delete(key);
  }

  return <T>(key: string, write: Write<T>, options: WriteOptions) => {
    let stopWatching: (() => void) | undefined;
    const written = new Promise<unknown>((resolve, reject) => {
      const { signal, onFailure } = options;
      if (signal?.aborted) throw onFailure?.(signal.reason) ?? signal.reason;
      const waiting = waitingByKey.get(key);
      const queued = { ...options, write, resolve, reject };
      if (waiting === undefined) return void drain(key, [[queued]]);
      stopWatching = watchDeadline(queued);
      const last = waiting.at(-1);
      if (options.kind !== undefined && last?.[0]?.kind === options.kind) last.push(queued);
      else waiting.push([queued]);
    });
    return written.finally(stopWatching) as Promise<T>;
  };
}

/** Ends a waiting call at its timeout or abort. Returns a function that stops watching. */
function watchDeadline(queued: QueuedWrite): () => void {
  const { write, signal, timeoutMs = Infinity, onFailure } = queued;
  const calledAtMs = performance.now();
  let start: (waitedMs: number) => void;
  // A promise callback runs in the async context in which it was attached, and so in the trace of that caller.
  const written = new Promise<number>((resolve) => {
    start = resolve;
  }).then((waitedMs) => write(waitedMs < BRIEF_WAIT_SHARE * timeoutMs ? undefined : Math.max(1, timeoutMs - waitedMs)));
  queued.write = () => {
    start(performance.now() - calledAtMs);
    return written;
  };
  function abandon(): void {
    if (onFailure && queued.isInTurn) return;
    const cause = signal?.aborted ? signal.reason : new XcronError(`no node responded within ${timeoutMs} ms`, {});
    queued.isAbandoned = true;
    queued.reject(onFailure?.(cause) ?? cause);
  }
  const timer = setTimeout(abandon, Math.min(timeoutMs, TIMER_MS_MAX));
  signal?.addEventListener('abort', abandon);
  return () => {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abandon);
  };
}

/** A write that is refused stands for no other, so the next one is sent instead. */
async function sendMerged(merged: readonly QueuedWrite[]): Promise<void> {
  const isFirstWinning = merged[0]?.droppedBy !== undefined;
  const writes = isFirstWinning ? [...merged].reverse() : [...merged];
  for (const write of writes) write.isInTurn = true;
  let replacingError: unknown;
  for (let sent = writes.pop(); sent !== undefined; sent = writes.pop()) {
    if (sent.isAbandoned) continue;
    try {
      const result = await sent.write();
      for (const { resolve } of [...writes, sent]) resolve(result);
      return;
    } catch (error) {
      // A later write may have taken effect, so the caller must not think that this one is safe to send again.
      const isUnsent = error instanceof XcronError && error.code === 'not_sent';
      replacingError = isUnsent ? (replacingError ?? error) : error;
      const isOutage = error instanceof XcronError && (error.status ?? 500) >= 500;
      for (const { reject } of [...(isOutage && !isFirstWinning ? writes.splice(0) : []), sent]) reject(replacingError);
    }
  }
}
