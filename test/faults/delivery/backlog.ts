import { waitFor } from '../../harness/wait.ts';
import type { ClusterApi } from './api.ts';
import { type Anomalies, type Delivery, findAnomalies } from './checker.ts';
import { defineTasks } from './fixture.ts';

/** The runs for one worker name or target. */
export interface Queue {
  readonly name: string;
  readonly url: string;
  /** The number of undelivered runs after a refill. */
  readonly depth: number;
  fieldsOf(serial: number): object;
  listDeliveries(): readonly Delivery[];
}

interface QueueProgress {
  readonly queue: Queue;
  readonly taskIds: string[];
  delivered: number;
  /** When the queue last delivered a run or was empty. */
  activeAtMs: number;
  longestPauseMs: number;
}

const SAMPLE_INTERVAL_MS = 100;

/** Keeps several queues filled, and measures for how long each one delivers nothing although runs are waiting. */
export class Backlog {
  readonly #api: ClusterApi;
  readonly #queues: readonly QueueProgress[];

  constructor(cleanup: AsyncDisposableStack, api: ClusterApi, queues: readonly Queue[]) {
    this.#api = api;
    const activeAtMs = performance.now();
    this.#queues = queues.map((queue) => ({ queue, taskIds: [], delivered: 0, activeAtMs, longestPauseMs: 0 }));
    const timer = setInterval(() => this.#sample(), SAMPLE_INTERVAL_MS);
    cleanup.defer(() => clearInterval(timer));
  }

  get taskIds(): readonly string[] {
    return this.#queues.flatMap(({ taskIds }) => taskIds);
  }

  get longestPauseMs(): number {
    return Math.max(...this.#queues.map(({ longestPauseMs }) => longestPauseMs));
  }

  /** Fills every queue, and resolves once each has delivered another run. */
  async refill(): Promise<void> {
    this.#sample();
    await Promise.all(
      this.#queues.map(async ({ queue, taskIds, delivered }) => {
        const count = Math.min(queue.depth, queue.depth - taskIds.length + delivered);
        const tasks = defineTasks(count, queue.url, (at) => queue.fieldsOf(taskIds.length + at));
        taskIds.push(...(await this.#api.createTasks(tasks)));
        await waitFor(
          () => queue.listDeliveries().length > delivered,
          () => `${queue.name} has stopped after ${delivered} of ${taskIds.length} runs`,
        );
      }),
    );
  }

  describeDepths(): string {
    this.#sample();
    return this.#queues
      .map(({ queue, taskIds, delivered }) => `${queue.name} ${taskIds.length - delivered}`)
      .join(', ');
  }

  describePauses(): string {
    return this.#queues.map(({ queue, longestPauseMs }) => `${queue.name} ${longestPauseMs.toFixed(0)} ms`).join(', ');
  }

  /** Waits until all runs have ended, and checks them. */
  async check(): Promise<Anomalies> {
    const runs = await this.#api.waitForRuns();
    const deliveries = this.#queues.flatMap(({ queue }) => queue.listDeliveries());
    return findAnomalies(this.taskIds, runs, deliveries);
  }

  #sample(): void {
    for (const progress of this.#queues) {
      const delivered = progress.queue.listDeliveries().length;
      if (delivered > progress.delivered || delivered >= progress.taskIds.length)
        progress.activeAtMs = performance.now();
      progress.delivered = delivered;
      progress.longestPauseMs = Math.max(progress.longestPauseMs, performance.now() - progress.activeAtMs);
    }
  }
}
