import type { Duplex } from 'node:stream';
import { Client } from 'undici';
import type { Clock, Timer } from '../../../../lib/base/clock.ts';
import { formatReceiverUrl } from '../../../../tasks/callbacks/receiver.ts';
import type { JobSettings } from '../../../../tasks/jobs/job-settings.ts';
import type { ConnectedWorkers } from '../../../rpc/messages.ts';
import { SENDER_LIMITS } from '../limits.ts';
import { installHeadNormalizer, type ResponseHeadNormalizer } from '../responses/response.ts';
import type { Connection } from './connection-pools.ts';

/** An idle connection is pinged after this long. */
const PING_INTERVAL_MS = 20_000;
/** A worker that does not respond to a ping within this time is considered hung or dead. */
const PING_TIMEOUT_MS = 5_000;
/** Limits the connections and worker names of one node, so that its report to the leader fits into one message. */
const CONNECTIONS_MAX = 4_096;
const NAMES_MAX = 1_000;
/** An effectively infinite timeout, because undici must not close a connection that a worker has opened. */
const NEVER_MS = 1_000_000_000;

/**
 * Called when a connection of this worker name becomes free. `didCapacityChange` is true if it was added or removed.
 */
type WorkersListener = (receiver: string, didCapacityChange: boolean) => void;

/** The read-only view of `ReceiverRegistry`: which workers are connected to this node. */
export type LocalWorkers = Pick<ReceiverRegistry, 'onChanged' | 'workers' | 'slotsOf' | 'jobSettings'>;

/**
 * The workers that run in the process of this node, and are connected to it by in-memory streams. Each connection
 * carries one callback at a time, so a free connection is a free slot. Several workers can share a name.
 */
export class ReceiverRegistry {
  readonly #clock: Clock;
  readonly #open = new Map<string, Set<WorkerConnection>>();
  /** Per name: since when at least one worker has been connected. */
  readonly #sinceMs = new Map<string, number>();
  /** Per name: what the app that has started last declares. */
  readonly jobSettings = new Map<string, readonly JobSettings[]>();
  isClosed = false;
  readonly #listeners: WorkersListener[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  onChanged(listener: WorkersListener): void {
    this.#listeners.push(listener);
  }

  #notifyListeners(receiver: string, didCapacityChange: boolean): void {
    for (const listener of this.#listeners) listener(receiver, didCapacityChange);
  }

  /** The connected workers, by name. */
  get workers(): ConnectedWorkers {
    const entries = [...this.#open.keys()].map((receiver) => {
      const status = { places: this.slotsOf(receiver), sinceMs: this.#sinceMs.get(receiver) ?? 0 };
      return [receiver, status] as const;
    });
    return Object.fromEntries(entries.filter(([, { places }]) => places > 0));
  }

  /** Whether any worker with this name has a connection, even one that has not responded to its first ping. */
  has(receiver: string): boolean {
    return this.#open.has(receiver);
  }

  slotsOf(receiver: string): number {
    return countWhere(this.#open.get(receiver) ?? [], ({ hasResponded }) => hasResponded);
  }

  /** Returns the number of connections that are busy or free. The rest are being pinged. */
  usableSlotsOf(receiver: string): number {
    return countWhere(this.#open.get(receiver) ?? [], ({ state }) => state !== 'asked');
  }

  hasCapacityFor(receiver: string): boolean {
    let connections = 0;
    for (const all of this.#open.values()) connections += all.size;
    return !this.isClosed && connections < CONNECTIONS_MAX && (this.#open.has(receiver) || this.#open.size < NAMES_MAX);
  }

  /**
   * Registers a worker's connection. It gets callbacks once it has responded to a first ping. Returns a function that
   * closes the connection after its current callback.
   */
  join(receiver: string, socket: Duplex): () => void {
    // Workers reconnect while this node is shutting down, and a connection would keep the process alive.
    if (this.isClosed) {
      socket.destroy();
      return () => {};
    }
    const worker = new WorkerConnection(receiver, socket, (closed) => this.drop(closed));
    const all = this.#open.get(receiver) ?? new Set();
    this.#open.set(receiver, all.add(worker));
    this.#ping(worker);
    return () => this.#closeWhenIdle(worker);
  }

  #closeWhenIdle(worker: WorkerConnection): void {
    worker.isClosing = true;
    if (worker.state !== 'taken') this.drop(worker);
  }

  #ping(worker: WorkerConnection): void {
    worker.state = 'asked';
    worker.timer = this.#clock.setTimer(PING_TIMEOUT_MS, () => this.drop(worker));
    worker.ping(() => {
      if (this.slotsOf(worker.receiver) === 0) this.#sinceMs.set(worker.receiver, this.#clock.nowMs());
      const isNew = !worker.hasResponded;
      worker.hasResponded = true;
      this.#markFree(worker, isNew);
    });
  }

  /** Returns the least recently used free connection, so that the workers of a name are served round robin. */
  acquire(receiver: string): Connection | null {
    const all = this.#open.get(receiver);
    for (const worker of all ?? []) {
      if (worker.state !== 'free') continue;
      worker.state = 'taken';
      worker.timer?.cancel();
      // Move the connection to the end of the round robin.
      all?.delete(worker);
      all?.add(worker);
      return worker;
    }
    return null;
  }

  release(connection: Connection): void {
    this.#markFree(connection as WorkerConnection, false);
  }

  #markFree(worker: WorkerConnection, isNew: boolean): void {
    if (this.#open.get(worker.receiver)?.has(worker) !== true) return;
    if (worker.isClosing) {
      this.drop(worker);
      return;
    }
    worker.onHeartbeat = null;
    worker.state = 'free';
    worker.timer?.cancel();
    worker.timer = this.#clock.setTimer(PING_INTERVAL_MS, () => this.#ping(worker));
    this.#notifyListeners(worker.receiver, isNew);
  }

  drop(connection: Connection): void {
    const worker = connection as WorkerConnection;
    const all = this.#open.get(worker.receiver);
    if (all?.delete(worker) !== true) return;
    if (all.size === 0) {
      this.#open.delete(worker.receiver);
      this.#sinceMs.delete(worker.receiver);
    }
    worker.timer?.cancel();
    void worker.client.destroy();
    this.#notifyListeners(worker.receiver, true);
  }

  /** Closes each connection after its current callback. */
  close(): void {
    this.isClosed = true;
    for (const all of [...this.#open.values()]) for (const worker of [...all]) this.#closeWhenIdle(worker);
  }
}

const countWhere = (all: Iterable<WorkerConnection>, isCounted: (worker: WorkerConnection) => boolean): number => {
  let count = 0;
  for (const worker of all) if (isCounted(worker)) count += 1;
  return count;
};

class WorkerConnection implements Connection {
  readonly receiver: string;
  readonly origin: string;
  readonly client: Client;
  readonly isReceiver = true;
  readonly reused = false;
  onHeartbeat: (() => void) | null = null;
  state: 'asked' | 'free' | 'taken' = 'asked';
  /** Whether the worker has responded to a ping on this connection. */
  hasResponded = false;
  /** Whether the connection closes after its current callback. */
  isClosing = false;
  timer: Timer | null = null;
  readonly #socket: Duplex;
  readonly #responseReader: ResponseHeadNormalizer;

  constructor(receiver: string, socket: Duplex, onClosed: (worker: WorkerConnection) => void) {
    this.receiver = receiver;
    this.origin = formatReceiverUrl(receiver);
    this.#socket = socket;
    this.#responseReader = installHeadNormalizer(socket, SENDER_LIMITS.responseHeadBytesMax, () =>
      this.onHeartbeat?.(),
    );
    let isUsed = false;
    const [name = ''] = receiver.split('.', 1);
    this.client = new Client(`http://${name}`, {
      pipelining: 1,
      allowH2: false,
      keepAliveTimeout: NEVER_MS,
      keepAliveMaxTimeout: NEVER_MS,
      keepAliveTimeoutThreshold: -NEVER_MS,
      headersTimeout: 0,
      bodyTimeout: 0,
      connect(_target, callback) {
        // undici would reconnect after a close, but there is only this one socket.
        const isGone = isUsed || socket.destroyed;
        isUsed = true;
        queueMicrotask(() =>
          isGone ? callback(new Error('the worker has closed its connection'), null) : callback(null, socket as never),
        );
      },
    });
    this.client.on('disconnect', () => onClosed(this));
    this.client.on('connectionError', () => onClosed(this));
    socket.once('close', () => onClosed(this));
  }

  expectResponse(): void {
    this.#responseReader.expectHead();
  }

  onResponseHeaders(): void {}

  /**
   * Calls `onPong` if the worker responds. HTTP servers respond to `OPTIONS *` without running the application's
   * handler.
   */
  ping(onPong: () => void): void {
    const socket = this.#socket;
    // undici rejects the path `*`, so the request line is patched as it is written.
    const write = socket.write.bind(socket) as (text: string, ...others: unknown[]) => boolean;
    socket.write = (text: string, ...others: unknown[]) => {
      socket.write = write as typeof socket.write;
      return write(text.replace('OPTIONS /* ', 'OPTIONS * '), ...others);
    };
    this.client.dispatch(
      { method: 'OPTIONS', path: '/*' },
      {
        onRequestStart: () => this.expectResponse(),
        onResponseStart: () => {},
        onResponseData: () => {},
        onResponseEnd: () => queueMicrotask(onPong),
        // The client's `disconnect` event handles the failure.
        onResponseError: () => {},
      },
    );
  }
}
