import type { Socket } from 'node:net';
import type { Clock } from '../../../lib/base/clock.ts';
import { WRITE_BATCH_MS_MAX } from '../limits.ts';

/**
 * Batches write requests while new connections arrive (group commit). libuv accepts one connection per event loop
 * iteration, and an iteration that writes costs an fsync. If 256 clients connect simultaneously, the last would wait
 * for 255 fsyncs, and clients that open a connection per request would be limited to one request per iteration. The
 * batch runs when no more connections arrive, or after `WRITE_BATCH_MS_MAX`.
 */
export interface WriteBatcher {
  /** Called when a connection was accepted. */
  onConnection(): void;
  /** Runs `execute` immediately, or adds it to the current batch if a connection was just accepted. */
  enqueue(execute: () => void): void;
}

export function createWriteBatcher(clock: Pick<Clock, 'monotonicMs' | 'nextTurn'>): WriteBatcher {
  let pending: (() => void)[] = [];
  let isBatching = false;
  /**
   * The deadline of the current batch. Null until the first event loop iteration ends, because that iteration reads
   * from all existing connections and could use up the entire time limit.
   */
  let deadlineMs: number | null = null;
  let acceptedThisTurn = false;

  function poll(): void {
    const nowMs = clock.monotonicMs();
    deadlineMs ??= nowMs + WRITE_BATCH_MS_MAX;
    if (acceptedThisTurn && nowMs < deadlineMs) {
      acceptedThisTurn = false;
      clock.nextTurn(poll);
      return;
    }
    isBatching = false;
    deadlineMs = null;
    acceptedThisTurn = false;
    const batch = pending;
    pending = [];
    for (const execute of batch) execute();
  }

  return {
    onConnection() {
      acceptedThisTurn = true;
      if (isBatching) return;
      isBatching = true;
      clock.nextTurn(poll);
    },
    enqueue(execute) {
      if (!isBatching) execute();
      else pending.push(execute);
    },
  };
}

/**
 * Chooses the connection to evict when a new one exceeds the limit: the oldest that never sent data, otherwise the
 * oldest without an in-flight request. This keeps a client that leaks connections from locking out other clients.
 * The newest eighth is evicted last, because their first requests may not have been read yet. Returns null if all
 * connections are busy.
 */
export function findConnectionToEvict(open: ReadonlySet<Socket>, isBusy: (socket: Socket) => boolean): Socket | null {
  let idle: Socket | null = null;
  let remaining = open.size;
  for (const socket of open) {
    if (idle !== null && remaining <= open.size / 8) break;
    remaining -= 1;
    if (socket.bytesRead === 0) return socket;
    if (idle === null && !isBusy(socket)) idle = socket;
  }
  return idle;
}
