import { setTimeout as pause } from 'node:timers/promises';
import type { MessagePort } from 'node:worker_threads';
import Database from 'better-sqlite3';
import { StorageFailed, StorageRefused } from '../log/log-store.ts';
import { ExecutionIndex } from './indexes/execution-index.ts';
import { FinishedJobIndex } from './indexes/finished-job-index.ts';
import { FAILED_TASKS, LISTED_TASKS, ListedTaskIndex, RECURRING_TASKS } from './indexes/listed-tasks.ts';
import { TaskSummaryTable } from './indexes/task-summaries.ts';
import { createStateCopier, enableWalInHeader, replaceStateFile } from './projection-copy.ts';
import {
  corruptProjectionError,
  openStateFile,
  openStateFileReadOnly,
  readStateFileMetadata,
} from './projection-file.ts';
import type {
  OpenedStateMetadata,
  SerializedError,
  WorkerMessage,
  WorkerOpenMessage,
  WorkerOperationName,
  WorkerRequest,
  WorkerRequestMessage,
  WorkerResponse,
} from './projection-protocol.ts';
import { createProjectionWrites } from './projection-writes.ts';
import { prepareQueries } from './queries/catalog.ts';
import { formatHash } from './rows/entity-hash.ts';
import { ExecutionParts } from './rows/execution-parts.ts';
import { prepareFetch, prepareKeyScan } from './rows/row-reader.ts';

/**
 * The RPC server in the projection worker, which is the only thread that opens state.db. It responds to requests in
 * order. Only a copy, and a commit that waits for a copy, get a deferred response.
 */

type Handlers<Name extends WorkerOperationName = WorkerOperationName> = {
  readonly [One in Name]: (request: WorkerRequest<One>) => WorkerResponse<One> | Promise<WorkerResponse<One>>;
};

/** An open state file, with a handler for each operation. */
interface StateFile {
  readonly opened: OpenedStateMetadata;
  readonly handlers: Handlers<Exclude<WorkerOperationName, 'replace'>>;
}

/**
 * Whether an error indicates corruption. The worker parses only text from the file, so a syntax error counts, as does a
 * page that SQLite rejects.
 */
const indicatesCorruption = (error: unknown): error is Error =>
  error instanceof SyntaxError || (error instanceof Database.SqliteError && error.code.startsWith('SQLITE_CORRUPT'));

function serializeError(thrown: unknown, path: string): SerializedError {
  const error = indicatesCorruption(thrown) ? corruptProjectionError(path, thrown.message, thrown) : thrown;
  if (!(error instanceof Error)) return { name: 'Error', message: String(error), code: null, remedy: null };
  const { name, message } = error;
  const code = 'code' in error && typeof error.code === 'string' ? error.code : null;
  return { name, message, code, remedy: error instanceof StorageRefused ? error.remedy : null };
}

function openState(path: string): StateFile {
  const database = openStateFile(path);
  const opened = readStateFileMetadata(database, path);
  const indexes = {
    executionIndex: new ExecutionIndex(database),
    listedTasks: new ListedTaskIndex(database, LISTED_TASKS),
    recurringTasks: new ListedTaskIndex(database, RECURRING_TASKS),
    failedTasks: new ListedTaskIndex(database, FAILED_TASKS),
    executionParts: new ExecutionParts(database),
    summaries: new TaskSummaryTable(database),
    finishedJobs: new FinishedJobIndex(database),
  };
  const { executionIndex, summaries, listedTasks, recurringTasks, failedTasks, finishedJobs, executionParts } = indexes;
  const backfills = [executionIndex, summaries, listedTasks, recurringTasks, failedTasks, finishedJobs, executionParts];
  const findBackfill = () => backfills.find(({ isComplete }) => !isComplete);
  const writes = createProjectionWrites(database, opened, indexes);
  const copier = createStateCopier(database, path);
  let lastCopy: Promise<unknown> = Promise.resolve();
  /** Resolves at the next commit. A copy that is requested during a flush waits for it. */
  let committed: PromiseWithResolvers<void> | undefined;
  /**
   * The first write error. The content of the disk is then unknown until the next start, so nothing more is written.
   */
  let writeError: Error | undefined;
  let isBackfilling = false;

  function write<T>(apply: () => T): T {
    if (writeError !== undefined) throw writeError;
    try {
      return apply();
    } catch (error) {
      writeError = error instanceof Error ? error : new Error(String(error));
      committed?.resolve();
      try {
        writes.rollback();
      } catch {
        // The rollback can also fail on a full or broken disk. The transaction ends with the process anyway, and is not
        // in the WAL.
      }
      throw writeError;
    }
  }

  function commit(end: WorkerRequest<'commit'>): WorkerResponse<'commit'> {
    write(() => writes.commit(end));
    // Under a constant load, the next flush would begin before the timer of the backfill fires.
    continueBackfill();
    // A commit that raises the format of the file starts a conversion.
    if (!isBackfilling) void backfillInBackground();
    committed?.resolve();
    committed = undefined;
    return { hash: formatHash(writes.state.hash), counts: writes.state.counts };
  }

  /** Performs one step of the backfill between two flushes. The next flush or copy reports an error. */
  function continueBackfill(): void {
    // The WAL cannot be checkpointed during a copy, so a step waits for the copy like a commit.
    if (copier.waitIfBehind() !== null) return;
    try {
      write(() => findBackfill()?.continueBackfill());
    } catch {
      // `write` has stored the error.
    }
  }

  /** Uses up to half of the worker's time. */
  async function backfillInBackground(): Promise<void> {
    isBackfilling = true;
    for (let stepMs = 0; findBackfill() !== undefined && writeError === undefined;) {
      await pause(stepMs);
      const startedMs = performance.now();
      continueBackfill();
      stepMs = performance.now() - startedMs;
    }
    isBackfilling = false;
  }
  void backfillInBackground();

  const handlers: StateFile['handlers'] = {
    fetch: prepareFetch(database),
    'scan-keys': prepareKeyScan(database),
    query: prepareQueries(database),
    slice(slice) {
      write(() => writes.apply(slice));
      return null;
    },
    'convert-runs': ({ throughTaskId }) => write(() => writes.convertRuns(throughTaskId)),
    commit: (end) => copier.waitIfBehind()?.then(() => commit(end)) ?? commit(end),
    copy({ file, shouldVerify }) {
      const copied = lastCopy.then(async () => {
        while (database.inTransaction && writeError === undefined) {
          committed ??= Promise.withResolvers<void>();
          await committed.promise;
        }
        if (writeError !== undefined && shouldVerify) throw writeError;
        const { index } = writes.state;
        await copier.copyTo(file, shouldVerify);
        return { index };
      });
      lastCopy = copied.catch(() => undefined);
      return copied;
    },
    async close() {
      if (!database.open) return null;
      // A commit that waits for a copy must not store its index without the rows that are rolled back here.
      writeError ??= new Error('the projection is closed');
      copier.abort();
      writes.rollback();
      committed?.resolve();
      await lastCopy;
      database.close();
      copier.close();
      executionIndex.removeSortFile();
      return null;
    },
  };
  return { opened: { ...opened, hash: formatHash(opened.hash) }, handlers };
}

const callHandler = <Name extends keyof StateFile['handlers']>(
  handlers: StateFile['handlers'],
  name: Name,
  request: WorkerRequest<WorkerOperationName>,
) => handlers[name](request as WorkerRequest<Name>);

function serve(path: string, port: MessagePort): void {
  const send = (message: WorkerMessage): void => port.postMessage(message);
  let current = openState(path);

  async function replace({ file }: WorkerRequest<'replace'>): Promise<OpenedStateMetadata> {
    openStateFileReadOnly(file).close();
    enableWalInHeader(file);
    await current.handlers.close(null);
    try {
      replaceStateFile(file, path);
      current = openState(path);
      return current.opened;
    } catch (error) {
      // The old file is already closed or deleted, so this error is fatal.
      throw new StorageFailed('replace the state', error);
    }
  }

  const handle = (name: WorkerOperationName, request: WorkerRequest<WorkerOperationName>): unknown =>
    name === 'replace' ? replace(request as WorkerRequest<'replace'>) : callHandler(current.handlers, name, request);
  port.on('message', ({ id, name, request }: WorkerRequestMessage) => {
    const fail = (error: unknown): void => send({ type: 'error', id, error: serializeError(error, path) });
    try {
      const response = handle(name, request);
      if (!(response instanceof Promise)) send({ type: 'answer', id, response });
      else
        response
          .then((resolved) => send({ type: 'answer', id, response: resolved }), fail)
          .finally(() => {
            if (name === 'close') port.close();
          });
    } catch (error) {
      fail(error);
    }
  });
  send({ type: 'opened', ...current.opened });
}

/** Waits for the path of the state file, opens it, and serves requests until the `close` request. */
export function serveProjection(port: MessagePort): void {
  port.once('message', ({ path }: WorkerOpenMessage) => {
    try {
      serve(path, port);
    } catch (error) {
      port.postMessage({ type: 'refused', error: serializeError(error, path) } satisfies WorkerMessage);
      port.close();
    }
  });
}
