import type { WorkerPoll } from '../../../src/node/rpc/poll-messages.ts';
import type { PolledJob, PollOutcome } from '../../../src/node/service/poll-relay.ts';
import type { Random } from '../../../src/sim/random.ts';
import { formatFinalLog, type LeaseChecker } from './lease-checker.ts';
import type { NodeWorld } from './node-world.ts';

/** The callback path of a job that kills every worker that runs it. */
export const POISON_PATH = '/poison';

const LONG_JOB_MS_MAX = 7_000;
const HANG_MS = 13_000;
const WAIT_MS_MAX = 4_000;
const RESPONSE_TIMEOUT_MS = 1_500;
const LATENCY_MS_MAX = 4;
const RETRY_MS = 100;

export interface PollingWorkerOptions {
  readonly world: NodeWorld;
  readonly checker: LeaseChecker;
  readonly random: Random;
  readonly receiver: string;
  readonly id: string;
  /** The probability of each lost request, lost response and hanging handler. */
  readonly faultChance: () => number;
  /** Called when a poison job has killed the worker. */
  readonly onPoisoned?: () => void;
  readonly app?: WorkerApp;
}

/** The version of an app that a worker runs. Without one, a worker declares nothing and starts every job. */
interface WorkerApp {
  readonly jobs: readonly string[];
  accepts(job: PolledJob): boolean;
  /** If set, a job that the app does not accept is snoozed for this long instead of being rejected. */
  readonly snoozeMs?: number;
  onStarted(job: PolledJob): void;
  /** Chooses what the handler does. By default, that does not depend on the job. */
  planHandler?(job: PolledJob): HandlerPlan;
}

export interface HandlerPlan {
  readonly tookMs: number;
  readonly status: number;
}

interface Handler {
  readonly startedAtMs: number;
  /** The handler keeps its slot until it returns. */
  readonly ignoresStop: boolean;
  isStopped: boolean;
}

interface OpenPoll {
  readonly poll: WorkerPoll;
  readonly sentAtMs: number;
  /** Notifies the node that the connection has closed. */
  disconnect: () => void;
}

/** One worker process. It follows the polling protocol, and sends each request to a random node. */
export class PollingWorker {
  state: 'working' | 'stopping' | 'exited' = 'working';
  readonly #options: PollingWorkerOptions;
  readonly #concurrency: number;
  /** Whether reports travel in separate polls, as with the SDKs during a backlog. */
  readonly #separatesReports: boolean;
  /** Null for a worker that neither names the jobs that have freed their slots nor watches new jobs. */
  readonly #freed: string[] | null;
  readonly #handlers = new Map<string, Handler>();
  readonly #open = new Set<OpenPoll>();
  readonly #unsent = { results: [] as WorkerPoll['results'][number][], released: [] as string[], lost: [] as string[] };
  #pollCount = 0;

  constructor(options: PollingWorkerOptions) {
    this.#options = options;
    this.#concurrency = options.random.pick([1, 2, 4, 8]);
    this.#separatesReports = options.random.chance(0.5);
    this.#freed = options.random.chance(0.8) ? [] : null;
    this.#pollIfNeeded();
  }

  crash(): void {
    this.state = 'exited';
    for (const lease of this.#handlers.keys()) this.#options.checker.onHandlerEnded(lease);
    const { checker, receiver } = this.#options;
    checker.onWorkerCrashed(receiver, this.#unsent.lost, this.#unsent.released);
    for (const { poll } of this.#open) checker.onWorkerCrashed(receiver, [poll.id, ...poll.lost], poll.released);
    for (const open of this.#open) this.#close(open);
  }

  /** Shuts down gracefully. A poll is either aborted, or its jobs are released when they arrive. */
  stop(): void {
    if (this.state !== 'working') return;
    this.state = 'stopping';
    for (const open of this.#open) if (open.poll.take > 0 && this.#options.random.chance(0.7)) this.#fail(open);
    this.#pollIfNeeded();
  }

  #after(delayMs: number, run: () => void): void {
    this.#options.world.queue.after(delayMs, () => {
      if (this.state !== 'exited') run();
    });
  }

  #scheduleHeartbeat(lease: string, intervalMs: number): void {
    this.#after(intervalMs, () => {
      if (!this.#listRunning().includes(lease)) return;
      this.#send(0, Math.round(intervalMs));
      this.#scheduleHeartbeat(lease, intervalMs);
    });
  }

  #listRunning(): string[] {
    return [...this.#handlers].flatMap(([lease, { isStopped }]) => (isStopped ? [] : lease));
  }

  #pollIfNeeded(): void {
    const offered = [...this.#open].reduce((sum, { poll }) => sum + poll.take, 0);
    const take = this.state === 'working' ? this.#concurrency - this.#handlers.size - offered : 0;
    const hasReports = Object.values(this.#unsent).some(({ length }) => length > 0);
    if (hasReports && (take === 0 || this.#separatesReports)) this.#send(0, 0);
    if (take > 0) this.#send(take, Math.round(this.#options.random.between(500, WAIT_MS_MAX)));
    else if (this.state === 'stopping' && this.#handlers.size + this.#open.size === 0) this.state = 'exited';
  }

  #send(take: number, waitMs: number): void {
    const { world, random, receiver, id, faultChance, app } = this.#options;
    const { results, released, lost } = this.#unsent;
    this.#pollCount += 1;
    const logs = [
      ...[...this.#handlers.keys()].map((lease) => ({ lease, text: `poll ${this.#pollCount >> 2}\n` })),
      ...results.map(({ lease, status }) => ({ lease, text: formatFinalLog(status) })),
    ];
    const poll: WorkerPoll = {
      ...{ receiver, id: `${id}-${this.#pollCount}`, worker: id, concurrency: this.#concurrency, take, waitMs },
      ...{ running: this.#listRunning(), results: results.splice(0), released: released.splice(0) },
      lost: lost.splice(0),
      // Stopped handlers report too. Their leases are not in `running`.
      progress: [...this.#handlers.keys()].map((lease) => ({ lease, percent: this.#pollCount % 101 })),
      logs,
      ...(take > 0 && this.#freed && { freed: this.#freed.splice(0) }),
      ...(take === 0 && waitMs > 0 && this.#freed && { watchesNewJobs: true }),
      ...(app && { jobs: app.jobs }),
    };
    const open: OpenPoll = { poll, sentAtMs: world.nowMs, disconnect: () => {} };
    this.#open.add(open);
    this.#options.checker.onPollSent(poll);
    this.#after(waitMs + RESPONSE_TIMEOUT_MS, () => this.#fail(open));
    if (random.chance(faultChance())) this.#options.checker.counts.lostRequests += 1;
    else world.queue.after(random.between(0, LATENCY_MS_MAX), () => this.#execute(open));
  }

  /** The request arrives at a node, possibly after the worker has closed the connection. */
  #execute(open: OpenPoll): void {
    const { world, random, checker, faultChance } = this.#options;
    const host = random.pick(world.hosts);
    const { process, incarnation } = host;
    if (process === null) {
      this.#fail(open);
      return;
    }
    const onGone = (run: () => void): void => {
      open.disconnect = () => {
        if (incarnation === host.incarnation) host.schedule(random.between(0, LATENCY_MS_MAX), run);
      };
      if (!this.#open.has(open)) open.disconnect();
    };
    host.now(() => {
      checker.onPollStarted(open.poll, host);
      const respond = (outcome: PollOutcome): void => {
        if (incarnation !== host.incarnation) return;
        checker.onPollEnded(open.poll, outcome);
        if (random.chance(faultChance())) checker.counts.lostResponses += 1;
        else this.#after(random.between(0, LATENCY_MS_MAX), () => this.#receive(open, outcome));
      };
      process.node
        .poll(open.poll, { isAllowed: () => true, onGone })
        .then(respond)
        .catch((error: unknown) => (world.violation ??= error));
    });
  }

  #close(open: OpenPoll): boolean {
    if (!this.#open.delete(open)) return false;
    open.disconnect();
    return true;
  }

  #fail(open: OpenPoll): void {
    if (!this.#close(open)) return;
    const { id, take, results, released, lost } = open.poll;
    this.#freed?.push(...(open.poll.freed ?? []));
    this.#unsent.results.push(...results);
    this.#unsent.released.push(...released);
    this.#unsent.lost.push(...lost, ...(take > 0 ? [id] : []));
    this.#after(RETRY_MS, () => this.#pollIfNeeded());
  }

  #receive(open: OpenPoll, outcome: PollOutcome): void {
    if (outcome.outcome !== 'polled') this.#fail(open);
    if (outcome.outcome !== 'polled' || !this.#close(open)) return;
    const { checker } = this.#options;
    checker.onResponse(open.poll, open.sentAtMs, outcome.stop);
    const watcher = [...this.#open].find(({ poll }) => poll.id === outcome.watchedBy);
    if (watcher !== undefined) for (const { lease } of outcome.jobs) checker.onWatched(watcher.poll, lease);
    for (const lease of outcome.stop) {
      const handler = this.#handlers.get(lease);
      if (handler === undefined) continue;
      handler.isStopped = true;
      if (!handler.ignoresStop) this.#finish(lease, 500);
    }
    for (const job of outcome.jobs) {
      if (this.state !== 'working') this.#unsent.released.push(job.lease);
      else if (this.#options.app?.accepts(job) === false) this.#defer(job);
      else this.#start(job, open.sentAtMs);
    }
    this.#pollIfNeeded();
  }

  #defer({ lease }: PolledJob): void {
    this.#options.checker.onDeferred(lease);
    const retryAfterMs = this.#options.app?.snoozeMs ?? null;
    const status = retryAfterMs === null ? 422 : 503;
    this.#unsent.results.push({ lease, status, retryAfterMs, excerpt: null, tookMs: 0, isDeferred: true });
  }

  #start(job: PolledJob, polledAtMs: number): void {
    const { world, random, checker, faultChance, app } = this.#options;
    const { lease, leaseMs, path } = job;
    checker.onHandlerStarted(job, polledAtMs);
    app?.onStarted(job);
    this.#scheduleHeartbeat(lease, leaseMs / 4);
    const isHanging = random.chance(faultChance() / 2);
    const ignoresStop = isHanging || (app !== undefined && random.chance(0.5));
    this.#handlers.set(lease, { startedAtMs: world.nowMs, ignoresStop, isStopped: false });
    const plan = app?.planHandler?.(job);
    const tookMs = isHanging ? HANG_MS : (plan?.tookMs ?? random.between(0, random.chance(0.2) ? LONG_JOB_MS_MAX : 20));
    const status = plan?.status ?? (random.chance(app === undefined ? 0.85 : 0.6) ? 204 : random.pick([422, 429, 500]));
    this.#after(tookMs, () => {
      if (path === POISON_PATH && this.#handlers.has(lease)) {
        this.crash();
        return this.#options.onPoisoned?.();
      }
      this.#finish(lease, status);
      this.#pollIfNeeded();
    });
  }

  #finish(lease: string, status: number): void {
    const { world, checker } = this.#options;
    const handler = this.#handlers.get(lease);
    if (handler === undefined) return;
    this.#handlers.delete(lease);
    checker.onHandlerEnded(lease, status);
    this.#freed?.push(lease);
    const tookMs = Math.round(world.nowMs - handler.startedAtMs);
    this.#unsent.results.push({ lease, status, retryAfterMs: null, excerpt: null, tookMs });
  }
}
