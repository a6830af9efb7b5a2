/**
 * A job queue strategy for Vendure 3. Install `xcron-client`, copy this file into your project, and replace
 * `DefaultJobQueuePlugin` with `jobQueueOptions: { jobQueueStrategy: new XcronStrategy({ url, token }) }`.
 * Create the token with `xcron token create shop --role editor --receive vendure`.
 *
 * Each queue is a job type, so its name cannot contain a colon, a space or a slash. A result can have 16 KiB.
 * The strategy is tested with Vendure 3.5.4.
 */
import { randomInt } from 'node:crypto';
import { type JobListOptions, JobState } from '@vendure/common/lib/generated-types';
import {
  type ID,
  type Injector,
  type InspectableJobQueueStrategy,
  Job,
  JobQueueService,
  Logger,
  type PaginatedList,
} from '@vendure/core';
import {
  type ConnectOptions,
  connect,
  defineJob,
  type JobRun,
  type JobStatus,
  type Receiving,
  type Task,
  WorkerStoppingError,
  type Xcron,
} from 'xcron-client';

export interface XcronStrategyOptions extends ConnectOptions {
  /** The name of the app in xcron. The default is `vendure`. */
  readonly app?: string;
  /** The number of jobs that a worker runs at once in each queue. The default is 1. */
  readonly concurrency?: number;
  /** How long a stopping worker waits before it leaves its running jobs to the next one. The default is `20s`. */
  readonly stopTimeout?: string;
}

/** The fields that Vendure needs to rebuild a job. */
interface Payload {
  readonly id: number;
  readonly retries: number;
  readonly data: Job['data'];
}

interface FoundTask {
  readonly queueName: string;
  readonly task: Task;
}

type Processor = (job: Job) => Promise<unknown>;

const VENDURE_STATES: Record<JobStatus['state'], JobState> = {
  scheduled: JobState.PENDING,
  queued: JobState.PENDING,
  paused: JobState.PENDING,
  running: JobState.RUNNING,
  retrying: JobState.RETRYING,
  succeeded: JobState.COMPLETED,
  failed: JobState.FAILED,
  cancelled: JobState.CANCELLED,
};
const SETTLED_STATES = [JobState.COMPLETED, JobState.FAILED, JobState.CANCELLED];
const RECENT_TASKS_MAX = 32;

export class XcronStrategy implements InspectableJobQueueStrategy {
  private readonly xcron: Xcron;
  private readonly app: string;
  private readonly concurrency: number;
  private readonly stopTimeout: string;
  private readonly workers = new Map<Processor, Receiving>();
  /** Vendure polls a job for updates, and discards slow responses. With its task at hand, a poll is one request. */
  private readonly recentTasks = new Map<string, FoundTask>();
  private queueService: JobQueueService | undefined;

  constructor({ app = 'vendure', concurrency = 1, stopTimeout = '20s', ...connection }: XcronStrategyOptions = {}) {
    this.xcron = connect(connection);
    this.app = app;
    this.concurrency = concurrency;
    this.stopTimeout = stopTimeout;
  }

  init(injector: Injector): void {
    this.queueService = injector.get(JobQueueService);
  }

  async add({ queueName, retries, data }: Job): Promise<Job> {
    // Vendure converts ids to numbers, which would round those of xcron. So each job has a shorter id as its key.
    const id = randomInt(1, 2 ** 48);
    const options = { key: String(id), retry: { attempts: retries + 1 } };
    await this.createApp(queueName).queue.enqueue({ id, retries, data }, options);
    return new Job({ id, queueName, retries, data });
  }

  async start(queueName: string, processor: Processor): Promise<void> {
    const onError = (message: string) => Logger.warn(message, 'xcron');
    const worker = await this.createApp(queueName, processor).work({ concurrency: this.concurrency, onError });
    this.workers.set(processor, worker);
  }

  async stop(_queueName: string, processor: Processor): Promise<void> {
    await this.workers.get(processor)?.stop({ timeout: this.stopTimeout });
    this.workers.delete(processor);
  }

  async findOne(id: ID): Promise<Job | undefined> {
    const found = await this.findTask(id);
    if (found === undefined) return undefined;
    const status = await this.createApp(found.queueName).queue.get(found.task.id);
    return status === null ? undefined : toVendureJob(status, found.task);
  }

  async findManyById(ids: ID[]): Promise<Job[]> {
    const jobs = await Promise.all(ids.map((id) => this.findOne(id)));
    return jobs.filter((job) => job !== undefined);
  }

  /** Filters by queue, state and `isSettled`, and sorts by creation time. To count, it lists every match. */
  async findMany({ filter, sort, skip, take }: JobListOptions = {}): Promise<PaginatedList<Job>> {
    const queueNames = filter?.queueName?.eq ? [filter.queueName.eq] : this.listQueueNames();
    const statuses: JobStatus[] = [];
    for (const queueName of queueNames) {
      const { queue } = this.createApp(queueName);
      for (const state of selectStates(filter)) {
        for await (const status of queue.list({ state })) statuses.push(status);
      }
    }
    statuses.sort((a, b) => Date.parse(a.created_at) - Date.parse(b.created_at));
    if (sort?.createdAt === 'DESC') statuses.reverse();
    const page = statuses.slice(skip ?? 0).slice(0, take ?? 100);
    const jobs = await Promise.all(
      page.map(async (status) => {
        const task = await this.xcron.get(status.id);
        return task === null ? [] : [toVendureJob(status, task)];
      }),
    );
    return { items: jobs.flat(), totalItems: statuses.length };
  }

  async cancelJob(id: ID): Promise<Job | undefined> {
    const found = await this.findTask(id);
    if (found !== undefined) await this.createApp(found.queueName).queue.cancel(String(id));
    return this.findOne(id);
  }

  /** Removes nothing: xcron deletes finished jobs when their retention ends. */
  async removeSettledJobs(): Promise<number> {
    return 0;
  }

  /** Only an app that starts a worker needs the processor. */
  private createApp(queueName: string, processor: Processor = () => Promise.reject(new Error('no processor'))) {
    const run = (attempt: JobRun<Payload>) => runJob(queueName, attempt, processor);
    return this.xcron.app(this.app, { queue: defineJob(queueName, { deadline: '24h', run }) });
  }

  private listQueueNames(): string[] {
    return [...new Set(this.queueService?.getJobQueues().map(({ name }) => name))];
  }

  /** Vendure's id does not name the queue, so this looks for the key in each. */
  private async findTask(id: ID): Promise<FoundTask | undefined> {
    const recent = this.recentTasks.get(String(id));
    if (recent !== undefined) return recent;
    const matches = await Promise.all(
      this.listQueueNames().map(async (queueName) => {
        const task = await this.xcron.get({ key: `${this.app}:${queueName}:${id}` });
        return task === null ? undefined : { queueName, task };
      }),
    );
    const found = matches.find((match) => match !== undefined);
    if (found === undefined) return undefined;
    if (this.recentTasks.size >= RECENT_TASKS_MAX) this.recentTasks.clear();
    this.recentTasks.set(String(id), found);
    return found;
  }
}

function runJob(queueName: string, run: JobRun<Payload>, processor: Processor): Promise<unknown> {
  const { signal } = run;
  const job: Job = new Job({ ...run.data, queueName, attempts: run.attempt - 1 });
  job.on('progress', () => run.progress(job.progress));
  job.start();
  return new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => {
      // A processor has no signal. Like Vendure's own queue, this leaves it running until the process exits.
      if (signal.reason instanceof WorkerStoppingError) reject(signal.reason);
      else job.cancel();
    });
    processor(job).then(resolve, reject);
  });
}

/** Returns the states to list. Without a condition, one list of any state is enough. */
function selectStates(filter: JobListOptions['filter']): (JobStatus['state'] | undefined)[] {
  const wanted = filter?.state?.eq ?? undefined;
  const isSettled = filter?.isSettled?.eq ?? undefined;
  if (wanted === undefined && isSettled === undefined) return [undefined];
  return (Object.keys(VENDURE_STATES) as JobStatus['state'][])
    .filter((state) => wanted === undefined || wanted === VENDURE_STATES[state])
    .filter((state) => isSettled === undefined || isSettled === SETTLED_STATES.includes(VENDURE_STATES[state]));
}

/** The payload of a job is in its task. */
function toVendureJob(status: JobStatus, task: Task): Job {
  const { data: payload } = task.callback.body as { data: Payload };
  return new Job({
    ...payload,
    queueName: status.job,
    state: VENDURE_STATES[status.state],
    progress: status.progress ?? 0,
    attempts: status.attempt,
    result: status.result,
    error: status.error?.message,
    createdAt: new Date(status.created_at),
    startedAt: status.started_at === null ? undefined : new Date(status.started_at),
    settledAt: status.finished_at === null ? undefined : new Date(status.finished_at),
  });
}
