import { execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

/**
 * Runs another product's queue in a separate process, through its own client, as applications use it. The benchmark
 * installs the packages at run time, because this project does not depend on them.
 */
export type QueueCommand =
  | ({ readonly kind: 'many' } & JobBatch)
  | { readonly kind: 'single'; readonly concurrency: number; readonly seconds: number };

/** Jobs that are all due at the same instant. Each sends one POST. */
export interface JobBatch {
  readonly count: number;
  readonly dueAtMs: number;
  readonly url: string;
  readonly body: string;
}

/** The most tasks that one request to `/v1/tasks/bulk` accepts. */
export const BULK_BATCH_SIZE = 1_000;

export interface QueueProcess<Command = QueueCommand> {
  readonly pid: number;
  /** Runs a command and resolves to the number of jobs per second. */
  measure(command: Command): Promise<number>;
}

export async function installPackages(folder: string, packages: readonly string[]): Promise<void> {
  await promisify(execFile)('npm', ['install', '--prefix', folder, '--no-audit', '--no-fund', ...packages]);
}

/** Forks `file` with these arguments. The file sends one message when it is ready, and one for each command. */
export async function startQueueProcess<Command extends object = QueueCommand>(
  cleanup: AsyncDisposableStack,
  file: string,
  args: readonly string[],
): Promise<QueueProcess<Command>> {
  const child = fork(file, args);
  const ended = once(child, 'exit');
  cleanup.defer(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  const failed = ended.then(([code]) => Promise.reject(new Error(`${file} ended with ${code}`)));
  failed.catch(() => undefined);
  const nextMessage = async (): Promise<number> => Number((await Promise.race([once(child, 'message'), failed]))[0]);
  await nextMessage();
  return {
    pid: child.pid ?? 0,
    measure(command) {
      const response = nextMessage();
      child.send(command);
      return response;
    },
  };
}

export function serveCommands<Command = QueueCommand>(accept: (command: Command) => Promise<number>): void {
  process.on('message', async (command: Command) => {
    const startedAtMs = performance.now();
    const count = await accept(command);
    process.send?.((count * 1_000) / (performance.now() - startedAtMs));
  });
  process.on('disconnect', () => process.exit(0));
  process.send?.(0);
}

/** Calls `add` sequentially with the size of each batch. */
export async function addInBatches(count: number, add: (size: number) => Promise<unknown>): Promise<number> {
  for (let left = count; left > 0; left -= BULK_BATCH_SIZE) await add(Math.min(left, BULK_BATCH_SIZE));
  return count;
}

/** Keeps `concurrency` calls of `add` in flight for that long, each with its number. Returns the number of calls. */
export async function addConcurrently(
  concurrency: number,
  seconds: number,
  add: (number: number) => Promise<unknown>,
): Promise<number> {
  const untilMs = performance.now() + seconds * 1_000;
  let count = 0;
  const loop = async (): Promise<void> => {
    while (performance.now() < untilMs) {
      count += 1;
      await add(count);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, loop));
  return count;
}
