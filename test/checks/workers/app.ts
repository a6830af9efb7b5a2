import assert from 'node:assert/strict';
import type { WorkerProcess } from './worker-process.ts';

type JobName = 'echo' | 'act' | 'greet' | 'added';
type Seconds = `${number}s`;

/** The options of the TypeScript SDK. The other programs translate them. */
interface EnqueueOptions {
  readonly key?: string;
  readonly ifExists?: 'keep';
  readonly idempotencyKey?: string;
  readonly priority?: number;
  readonly group?: string;
  readonly groupConcurrency?: number;
  readonly at?: string;
  readonly ifPast?: 'skip';
  readonly delay?: Seconds;
  readonly debounce?: Seconds;
  readonly maxWait?: Seconds;
  readonly cron?: string;
  readonly timezone?: string;
}

export type Call =
  | ({ readonly method: 'enqueue'; readonly job: JobName; readonly data: unknown } & EnqueueOptions)
  /** The reply has a `Receipt` or a `CallError` for each item. */
  | { readonly method: 'enqueueMany'; readonly job: JobName; readonly items: readonly BatchItem[] }
  | { readonly method: 'result'; readonly handle: number; readonly timeoutMs: number | undefined }
  | { readonly method: 'resultById'; readonly job: JobName; readonly id: string }
  /** Awaits the results of all handles of the program concurrently. */
  | { readonly method: 'results' }
  | { readonly method: 'cancel'; readonly job: JobName; readonly key: string }
  | { readonly method: 'cancelQueued'; readonly job: JobName }
  | { readonly method: 'sync'; readonly prune: boolean }
  | { readonly method: 'work'; readonly sync: boolean; readonly stopTimeoutMs: number | undefined };

type BatchItem = { readonly data: unknown } & EnqueueOptions;

/** The errors that a caller can tell apart by their type. Any other error ends the program. */
export type CallError =
  | { readonly kind: 'failed'; readonly state: string; readonly type: string; readonly message: string }
  | { readonly kind: 'refused'; readonly code: string; readonly message: string }
  | { readonly kind: 'timeout' };

export interface Receipt {
  /** Identifies the SDK's handle within the program. */
  readonly handle: number;
  readonly id: string;
  readonly nextAt: string | null;
  readonly duplicate: boolean;
}

/** Calls the job API in a process of programs/app.ts or one of its translations. A failure has a `CallError`'s fields. */
export class App {
  readonly process: WorkerProcess;
  #callCount = 0;

  constructor(process: WorkerProcess) {
    this.process = process;
  }

  enqueue(job: JobName, data: unknown, options: EnqueueOptions = {}): Promise<Receipt> {
    return this.#call({ method: 'enqueue', job, data, ...options });
  }

  enqueueMany(job: JobName, items: readonly BatchItem[]): Promise<readonly (Receipt | CallError)[]> {
    return this.#call({ method: 'enqueueMany', job, items });
  }

  result({ handle }: Receipt, timeoutMs?: number): Promise<unknown> {
    return this.#call({ method: 'result', handle, timeoutMs });
  }

  resultById(job: JobName, id: string): Promise<unknown> {
    return this.#call({ method: 'resultById', job, id });
  }

  results(): Promise<readonly unknown[]> {
    return this.#call({ method: 'results' });
  }

  /** Enqueues a job, and resolves to its result. */
  async run(job: JobName, data: unknown, options: EnqueueOptions = {}): Promise<unknown> {
    return this.result(await this.enqueue(job, data, options));
  }

  cancel(job: JobName, key: string): Promise<boolean> {
    return this.#call({ method: 'cancel', job, key });
  }

  cancelQueued(job: JobName): Promise<number> {
    return this.#call({ method: 'cancelQueued', job });
  }

  /** Resolves to the task keys by what happened to them, sorted and without the empty lists. */
  async sync({ prune = false } = {}): Promise<object> {
    const lists = await this.#call<Record<string, readonly string[] | null>>({ method: 'sync', prune });
    return Object.fromEntries(
      Object.entries(lists).flatMap(([name, keys]) => (keys?.length ? [[name, keys.toSorted()]] : [])),
    );
  }

  /**
   * Starts a worker with two slots. It may register its schedules and connect after this call has resolved.
   * With a stop timeout, it is the SDK's way to work until the process exits, so no further call may follow.
   */
  async work({ sync = false, stopTimeoutMs }: { sync?: boolean; stopTimeoutMs?: number } = {}): Promise<this> {
    await this.#call({ method: 'work', sync, stopTimeoutMs });
    return this;
  }

  async stop(): Promise<void> {
    assert.equal(await this.process.stop(), 0, this.process.describe());
  }

  /** The text and attempt of each start of `act`. A reply follows the starts that preceded it in the same process. */
  get starts(): readonly string[] {
    return this.process.starts.map(({ text, attempt }) => `${text} ${attempt}`);
  }

  async #call<Value>(call: Call): Promise<Value> {
    this.#callCount += 1;
    this.process.send(call);
    const { value = null, error } = await this.process.waitForEvent('reply', this.#callCount);
    if (error !== undefined) throw Object.assign(new Error(`${call.method} failed`), error);
    return value as Value;
  }
}
