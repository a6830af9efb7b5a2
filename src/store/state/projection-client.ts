import { Worker } from 'node:worker_threads';
import { isCorruptionError, StorageFailed, StorageRefused } from '../log/log-store.ts';
import { WORKER_YOUNG_GENERATION_MIB } from './projection-limits.ts';
import type {
  SerializedError,
  WorkerMessage,
  WorkerOpenMessage,
  WorkerOperationName,
  WorkerRequest,
  WorkerRequestMessage,
  WorkerResponse,
} from './projection-protocol.ts';

/** A worker thread that is started early and is given the path of state.db later. */
export interface ProjectionThread {
  /** Throws `StorageFailed` if the thread has already failed. */
  open(path: string): ProjectionChannel;
}

/**
 * The message channel to the thread that runs `serveProjection`. The `exit` event signals that the thread has ended.
 */
export interface ProjectionChannel {
  on(event: 'message', onMessage: (message: WorkerMessage) => void): unknown;
  once(event: 'error', onError: (error: Error) => void): unknown;
  once(event: 'exit', onExit: (code: number) => void): unknown;
  postMessage(message: WorkerRequestMessage): void;
}

/** The worker's entry point: the TypeScript source in a checkout, or a `.js` file in a compiled package. */
const ENTRY_URL = new URL(`./projection-worker${import.meta.url.endsWith('.ts') ? '.ts' : '.js'}`, import.meta.url);

/** A thread inherits `--input-type`, with which Node.js refuses a file as the entry point, but not as an import. */
export const PROJECTION_WORKER_URL = process.execArgv.some((flag) => flag.startsWith('--input-type'))
  ? new URL(`data:text/javascript,${encodeURIComponent(`import ${JSON.stringify(ENTRY_URL)}`)}`)
  : ENTRY_URL;

/**
 * Starts the worker thread on another core while the rest of the node is loading. Its startup takes a third of the
 * node's load time. The thread does not keep the process alive until it opens a file, so that a failed start can exit.
 */
export function startProjectionThread(): ProjectionThread {
  const worker = new Worker(PROJECTION_WORKER_URL, {
    name: 'projection',
    resourceLimits: { maxYoungGenerationSizeMb: WORKER_YOUNG_GENERATION_MIB },
  });
  worker.unref();
  let failure: Error | null = null;
  worker.once('error', (error: Error) => {
    failure = error;
  });
  return {
    open(path) {
      if (failure !== null) throw new StorageFailed('the projection worker', failure);
      worker.ref();
      worker.postMessage({ path } satisfies WorkerOpenMessage);
      return worker;
    },
  };
}

/** The main thread's RPC client for the worker thread that owns state.db. */
export interface ProjectionClient {
  readonly opened: WorkerMessage & { readonly type: 'opened' };
  /**
   * Sends a request. `onResponse` runs synchronously when the response arrives, before any later message. The in-memory
   * layers therefore still match the state that the worker had when it responded.
   */
  request<Name extends WorkerOperationName, T>(
    name: Name,
    request: WorkerRequest<Name>,
    onResponse: (response: WorkerResponse<Name>) => T,
  ): Promise<T>;
  /** Closes the file. Resolves when the thread has ended. */
  close(): Promise<void>;
}

interface PendingRequest {
  readonly name: WorkerOperationName;
  onResponse(response: never): void;
  onError(error: Error): void;
}

/** Connects to the worker and opens the state file. `onLost` is called if the thread exits unexpectedly. */
export async function openProjectionClient(
  thread: ProjectionThread,
  path: string,
  onLost: (error: Error) => void,
): Promise<ProjectionClient> {
  const channel = thread.open(path);
  const pending = new Map<number, PendingRequest>();
  let lastId = 0;
  let isClosing = false;
  let exitError: Error | undefined;

  const exited = new Promise<void>((resolve) => channel.once('exit', () => resolve()));

  const opened = await new Promise<ProjectionClient['opened']>((resolve, reject) => {
    channel.on('message', (message) => {
      switch (message.type) {
        case 'opened':
          return resolve(message);
        case 'refused':
          isClosing = true;
          return reject(deserializeError('open the projection', message.error));
        case 'answer':
        case 'error': {
          const entry = pending.get(message.id);
          pending.delete(message.id);
          if (entry === undefined) return;
          if (message.type === 'answer') entry.onResponse(message.response as never);
          else entry.onError(deserializeError(entry.name, message.error));
        }
      }
    });
    function handleExit(cause: Error): void {
      if (exitError !== undefined) return;
      exitError = new StorageFailed('the projection worker', cause);
      reject(exitError);
      for (const { onError } of pending.values()) onError(exitError);
      pending.clear();
      if (!isClosing) onLost(exitError);
    }
    channel.once('error', handleExit);
    channel.once('exit', (code) => handleExit(new Error(`the thread exited with code ${code}`)));
  });

  const client: ProjectionClient = {
    opened,
    request: (name, request, onResponse) =>
      new Promise((resolve, reject) => {
        if (exitError !== undefined) return reject(exitError);
        lastId += 1;
        pending.set(lastId, {
          name,
          onResponse(response) {
            try {
              resolve(onResponse(response));
            } catch (error) {
              reject(error);
            }
          },
          onError: reject,
        });
        channel.postMessage({ id: lastId, name, request });
      }),
    async close() {
      if (exitError === undefined) {
        const closed = client.request('close', null, () => undefined);
        isClosing = true;
        await closed;
      }
      await exited;
    },
  };
  return client;
}

/** Rebuilds an error of the right class from the plain data that the worker sent. */
function deserializeError(operation: string, { name, message, code, remedy }: SerializedError): Error {
  if (remedy !== null) return new StorageRefused((code ?? 'io') as StorageRefused['code'], message, remedy);
  return new StorageFailed(`${operation} (projection)`, Object.assign(new Error(message), { name, code }));
}

/**
 * The maximum number of repairs per request before the error is reported. Repeated corruption of new files means that
 * the disk is faulty.
 */
const REPAIRS_MAX = 3;

/**
 * A projection client that repairs corruption transparently. A request that hits corruption waits until the file has
 * been replaced and is then retried, so callers only see a delay.
 */
export function createRepairingClient(client: ProjectionClient) {
  let repairHandler: ((corruption: Error) => Promise<void>) | undefined;
  let repairInProgress: Promise<void> | undefined;
  let replacement: Promise<unknown> | undefined;
  let fileGeneration = 0;
  let stopped = false;

  /** Starts a repair, or joins the one in progress. Only one repair runs at a time. */
  function repair(corruption: Error): Promise<void> {
    if (repairHandler === undefined) return Promise.reject(corruption);
    repairInProgress ??= repairHandler(corruption).finally(() => {
      repairInProgress = undefined;
    });
    return repairInProgress;
  }

  /** Retries `work` after each repair, until it completes against an intact file. */
  async function retryOnCorruption<T>(work: () => Promise<T>): Promise<T> {
    for (let repairs = 0; ;) {
      if (replacement !== undefined) await replacement.catch(() => undefined);
      const generation = fileGeneration;
      try {
        return await work();
      } catch (error) {
        // The request or copy was aborted because its file has been replaced or is being replaced.
        if (generation !== fileGeneration || replacement !== undefined) continue;
        if (!isCorruptionError(error) || repairs === REPAIRS_MAX) throw error;
        repairs += 1;
        await repair(error);
      }
    }
  }

  const retryRequest: ProjectionClient['request'] = (name, request, onResponse) =>
    retryOnCorruption(() => client.request(name, request, onResponse));

  return {
    ...client,
    request: retryRequest,
    setRepairHandler(handler: typeof repair) {
      repairHandler = handler;
    },
    repair,
    retryOnCorruption,
    /** Runs `replace` and holds back all requests until it is done. */
    async withReplacement<T>(replace: () => Promise<T>) {
      if (stopped) throw new StorageRefused('io', 'the projection is being closed', 'Start the node again.');
      const replaced = replace();
      replacement = replaced;
      try {
        return await replaced;
      } finally {
        fileGeneration += 1;
        replacement = undefined;
      }
    },
    /** Rejects further replacements and waits for the current one. */
    async stop() {
      stopped = true;
      await replacement?.catch(() => undefined);
    },
  };
}
