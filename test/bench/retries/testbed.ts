import { type CallOptions, call } from '../../harness/call.ts';
import { createTasks, sleepUntil, toOneShotSchedule } from '../backlog/workload.ts';
import { type Behavior, type ProxiedApp, startProxiedApp } from './proxied-app.ts';

export interface Run {
  readonly taskId: string;
  readonly dueAtMs: number;
}

export interface Tally {
  readonly expected: number;
  readonly delivered: number;
  /** Runs whose requests all failed. */
  readonly failed: number;
  /** Runs without a request, other than those in `missedInFailover`. */
  readonly unsent: number;
  /** Runs without a request that were due during the failover. Tasks without failing neighbors lose them too. */
  readonly missedInFailover: number;
  readonly worstLatenessMs: number;
}

export const SECOND_MS = 1_000;
/** All scenarios are evaluated at this second. */
export const END_SECOND = 120;
/** Recurring tasks stop before this second, so that their last runs have time to arrive. */
const RECURRING_END_SECOND = 110;

/** The nodes and the timeline that all scenarios share. Scenarios give times in seconds after `startAtMs`. */
export class Testbed {
  readonly cleanup: AsyncDisposableStack;
  readonly nodeUrls: readonly string[];
  readonly startAtMs: number;
  readonly #nginx: string;
  failover: { readonly fromMs: number; readonly throughMs: number } | null = null;

  constructor(cleanup: AsyncDisposableStack, nginx: string, nodeUrls: readonly string[], startAtMs: number) {
    this.cleanup = cleanup;
    this.#nginx = nginx;
    this.nodeUrls = nodeUrls;
    this.startAtMs = startAtMs;
  }

  toMs(second: number): number {
    return this.startAtMs + second * SECOND_MS;
  }

  waitUntil(second: number): Promise<void> {
    return sleepUntil(this.toMs(second));
  }

  startApp(behavior: Behavior, handlesOptions = false): Promise<ProxiedApp> {
    return startProxiedApp(this.cleanup, this.#nginx, behavior, handlesOptions);
  }

  /** Sends an API request to the first node that accepts it, and throws unless the response is 200. */
  async request(method: CallOptions['method'], path: string, body?: object) {
    for (const url of this.nodeUrls) {
      const response = await call({ method, url: `${url}/v1${path}`, ...(body && { body }) });
      if (response.kind === 'refused') continue;
      if (response.kind === 'answered' && response.status === 200) return response.value;
      throw new Error(`${method} ${path}: ${response.kind === 'answered' ? response.value.detail : response.why}`);
    }
    throw new Error(`${method} ${path}: no node is available`);
  }

  /** Creates a one-shot for each combination of URL and due time. `fields` are further task fields. */
  async createOneShots(namespace: string, urls: readonly string[], seconds: readonly number[], fields = {}) {
    const runs = urls.flatMap((url) => seconds.map((second) => ({ url, dueAtMs: this.toMs(second) })));
    const tasks = runs.map(({ url, dueAtMs }) => ({
      schedule: toOneShotSchedule(dueAtMs),
      callback: { url },
      ...fields,
    }));
    const ids = await createTasks(`${this.nodeUrls[0]}/v1/namespaces/${namespace}`, tasks);
    return runs.map(({ dueAtMs }, at): Run => ({ taskId: ids[at] ?? '', dueAtMs }));
  }

  /** Creates a recurring task for each URL, and returns the expected runs. The period must divide a minute. */
  async createRecurring(namespace: string, urls: readonly string[], periodSeconds: number): Promise<Run[]> {
    const dueTimes = range(Math.ceil(RECURRING_END_SECOND / periodSeconds)).map((at) => this.toMs(at * periodSeconds));
    const fields = {
      schedule: `${new Date(this.startAtMs).getUTCSeconds() % periodSeconds}-59/${periodSeconds} * * * * *`,
      starts_at: toOneShotSchedule(this.startAtMs),
      ends_at: toOneShotSchedule(this.toMs(RECURRING_END_SECOND) - 1),
    };
    const tasks = urls.map((url) => ({ ...fields, callback: { url } }));
    const ids = await createTasks(`${this.nodeUrls[0]}/v1/namespaces/${namespace}`, tasks);
    return ids.flatMap((taskId) => dueTimes.map((dueAtMs) => ({ taskId, dueAtMs })));
  }

  tally(app: ProxiedApp, runs: readonly Run[]): Tally {
    const { fromMs = 0, throughMs = 0 } = this.failover ?? {};
    const latenesses = runs.flatMap((run) => getLateness(app, run) ?? []);
    const unsent = runs.filter((run) => getLateness(app, run) === undefined);
    const missedInFailover = unsent.filter(({ dueAtMs }) => dueAtMs >= fromMs && dueAtMs <= throughMs).length;
    return {
      expected: runs.length,
      delivered: latenesses.length,
      failed: runs.length - latenesses.length - unsent.length,
      unsent: unsent.length - missedInFailover,
      missedInFailover,
      worstLatenessMs: Math.max(0, ...latenesses),
    };
  }
}

/** Returns null if all requests of the run failed, and undefined if it sent none. */
export const getLateness = (app: ProxiedApp, { taskId, dueAtMs }: Run) => app.runs.get(`${taskId}@${dueAtMs}`);

export const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
