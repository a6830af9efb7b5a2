import assert from 'node:assert/strict';
import type { Clock } from '../../../src/clock.ts';
import type { CallbackOutcome } from '../../../src/dispatch/callback.ts';
import type { Sender } from '../../../src/dispatch/sender.ts';
import { createDecideEnd, createTaskIds, createWithNotices } from '../../../src/node/deciding-ends.ts';
import { schedulePlanner } from '../../../src/node/due/schedule-planner.ts';
import { Scheduler } from '../../../src/node/due/scheduler.ts';
import type { Senders } from '../../../src/node/due/senders.ts';
import { TargetHealth } from '../../../src/node/due/target-health.ts';
import { QUEUE_LIMITS, type QueueLimits } from '../../../src/node/limits.ts';
import type { ProposeOutcome } from '../../../src/node/log/proposal-queue.ts';
import type { Replica } from '../../../src/node/log/replica.ts';
import { endsRequest } from '../../../src/node/sending/reporting.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import { createEventQueue } from '../../../src/sim/event-queue.ts';
import { createRandom } from '../../../src/sim/random.ts';
import type { Projection } from '../../../src/store/state/projection.ts';
import type { ChangeCommand, TaskDraft } from '../../../src/tasks/command.ts';
import { decideChange, decideCreate } from '../../../src/tasks/decide.ts';
import { applyEntry, type LogDecision } from '../../../src/tasks/entry.ts';
import { decodeEntry, encodeEntry } from '../../../src/tasks/entry-text.ts';
import { ENTRY_VERSION } from '../../../src/tasks/entry-version.ts';
import type { TaskEvent } from '../../../src/tasks/event.ts';
import { type Execution, hasOpenAttempt } from '../../../src/tasks/execution.ts';
import type { JobReport } from '../../../src/tasks/job.ts';
import type { NamedLimit } from '../../../src/tasks/operation.ts';
import type { AttemptOutcome } from '../../../src/tasks/outcome.ts';
import type { Task, TaskId } from '../../../src/tasks/task.ts';
import { draft, START_MS } from '../../tasks/scenario.ts';
import { IndexedEntities } from './indexed-entities.ts';
import { LocalQueues } from './local-queues.ts';

/**
 * Nodes that claim what is due, and the targets that they call, in virtual time. Consensus, the disk and the network are
 * only delays. What decides about runs is the code of a node.
 */

/** A task that calls this URL, as `TargetHealth` sees it. */
export const called = (url: string) =>
  ({ callback: { url, method: 'POST', headers: {}, body: null }, tags: [], delivery: 'at_least_once' }) as const;

export interface Request {
  readonly url: string;
  readonly taskId: TaskId;
  /** Absent for probes, and for tasks outside of all namespaces. */
  readonly namespace?: string;
  readonly run: number;
  readonly attempt: number;
  readonly scheduledAtMs: number;
  /** Milliseconds since the world began, whatever the clocks show. */
  readonly atMs: number;
  /** What the clocks show then. */
  readonly wallMs: number;
  /** How many requests its origin works on. */
  readonly atOnce: number;
}

/** A status, optionally with `Retry-After`, or an error. 'closed' breaks the connection after the request was sent. */
export type Answer = number | { readonly status: number; readonly retryAfterMs: number } | keyof typeof ERRORS;

const ERRORS = { refused: 'connect_refused', hangs: 'total_timeout', closed: 'connection_closed' } as const;

export interface Sent extends Request {
  answer: Answer | null;
  endedAtMs: number;
}

export interface TargetWorldOptions {
  readonly answer: (request: Request) => Answer;
  readonly tookMs?: (request: Request) => number;
  /** How long a target works on a run that it has accepted, and how it ends. */
  readonly job?: (request: Request) => { readonly tookMs: number; readonly status: 'succeeded' | 'failed' };
  readonly nodes?: number;
  readonly seed?: number;
  readonly featureLevel?: number;
  /** How many requests may be in flight. */
  readonly slots?: number;
  readonly queueLimits?: QueueLimits;
  /** Requests pass through the sender's local queues, and the default timeout also ends slow responses. */
  readonly hasLocalQueues?: boolean;
  /** The interval of idle turns. Up to LONG_TICK_MS, it changes no decision, and makes a virtual day affordable. */
  readonly tickMs?: number;
  /** The lowest random number that nodes draw. Above 0, a backoff with full jitter has a minimum to test. */
  readonly jitterMin?: number;
}

interface WorldNode {
  readonly scheduler: Scheduler;
  readonly health: TargetHealth;
  readonly decideEnd: ReturnType<typeof createDecideEnd>;
}

/** How long it takes to commit a decision, at least and at most. */
const COMMIT_MS = [1, 4] as const;
const READ_MS_MAX = 3;
const TIMEOUT_MS = 30_000;
const REPORT_AGAIN_MS = 100;
const TURN_MS = 200;
/** A leader without a turn for MISFIRE_AFTER_MS assumes that it was suspended. */
export const LONG_TICK_MS = 5_000;
const UNBLOCKED_MS_MAX = 1_000;
/** A pause can end so little later than now that rounding hides it. Without any time between turns, it would never end. */
const WAKING_MS = 0.01;
/** In a second. */
const TURNS_MAX = 800;

type Proposed = {
  readonly pair: LogDecision;
  readonly settle: (outcome: ProposeOutcome) => void;
  readonly term: number;
};

export class TargetWorld {
  readonly state = new IndexedEntities();
  readonly sent: Sent[] = [];
  /** Connection attempts and health checks. */
  readonly probes: Pick<Sent, 'url' | 'atMs' | 'answer' | 'endedAtMs'>[] = [];
  readonly events: { readonly event: TaskEvent; readonly atMs: number; readonly wallMs: number }[] = [];
  /** How many decisions came too late. */
  refusals = 0;
  readonly nodes: WorldNode[];
  readonly random;
  readonly #options: TargetWorldOptions;
  readonly #queue = createEventQueue();
  readonly #reads: Pick<IndexedEntities, 'scanDue'> = this.state;
  readonly #localQueues: LocalQueues | null;
  readonly #atOnce = new Map<string, number>();
  readonly #taskIdAt = createTaskIds({ meta: () => this.state.meta(), group: 0 });
  #proposed: Proposed[] = [];
  #unblockedSinceMs = new Map<string, number>();
  #leader = -1;
  #term = 0;
  #isTurnPlanned = false;
  #turns = { count: 0, sinceMs: 0 };
  #wallOffsetMs = START_MS;

  constructor(options: TargetWorldOptions) {
    this.#options = options;
    const { seed = 1, jitterMin = 0, slots = 512, hasLocalQueues = false } = options;
    const random = createRandom(seed, 'targets');
    this.random = { ...random, next: () => random.between(jitterMin, 1) };
    const concurrencyOf = (origin: string) => this.state.meta().targets?.[origin]?.concurrency;
    this.#localQueues = hasLocalQueues ? new LocalQueues(this.#queue, slots, concurrencyOf) : null;
    this.nodes = Array.from({ length: options.nodes ?? 1 }, (_, at) => this.#createNode(at));
    this.lead(0);
    this.#tick();
  }

  get wallMs(): number {
    return Math.floor(this.#queue.nowMs) + this.#wallOffsetMs;
  }
  get passedMs(): number {
    return this.#queue.nowMs;
  }
  get leading(): WorldNode | null {
    return this.nodes[this.#leader] ?? null;
  }

  #createNode(at: number): WorldNode {
    const clock: Clock = {
      nowMs: () => this.wallMs,
      monotonicMs: () => this.#queue.nowMs,
      nextTurn: (run) => this.#queue.after(0, run),
      setTimer: (delayMs, run) => {
        let isCancelled = false;
        this.#queue.after(delayMs, () => {
          if (!isCancelled) run();
        });
        return {
          cancel: () => {
            isCancelled = true;
          },
        };
      },
    };
    const configuration = { members: [], featureLevel: this.#options.featureLevel ?? ENTRY_VERSION };
    const core = { transfer: null, configuration } as unknown as RaftCore;
    const health = new TargetHealth(() => this.nodes.length === 1);
    const deciding = {
      core,
      clock,
      random: () => this.random.next(),
      meta: () => this.state.meta(),
      group: 0,
      health,
    };
    const withNotices = createWithNotices(deciding, this.#taskIdAt);
    const decideEnd = createDecideEnd(deciding, withNotices);
    const self = { nodeId: `n${at}`, instance: 'i', incarnation: 1 };
    const { slots = 512, queueLimits = QUEUE_LIMITS } = this.#options;
    const scheduler = new Scheduler({
      queueLimits,
      isAlone: () => this.nodes.length === 1,
      projection: {
        entities: this.state,
        findMissing: () => [],
        load: () => this.#later(undefined),
        scanDue: (...range: Parameters<Projection['scanDue']>) => this.#later(this.#reads.scanDue(...range)),
      } as unknown as Projection,
      replica: {
        core,
        wake: () => this.#planTurn(),
        propose: (pair: LogDecision, settle: Proposed['settle']) => this.#propose(pair, settle),
      } as unknown as Replica,
      planner: schedulePlanner,
      clock,
      self,
      lookAheadMs: 0,
      health,
      withNotices,
      decideEnd,
      sender: this.#prober,
      senders: () =>
        ({ look() {}, next: () => self, steady: () => self, there: 1, count: 1, slots }) as unknown as Senders,
      failed: (error) => assert.fail(error),
    });
    return { scheduler, health, decideEnd };
  }

  /** Like a promise, but it resolves in virtual time. */
  #later<T>(answer: T): { then(read: (answer: T) => void): void } {
    // biome-ignore lint/suspicious/noThenProperty: a promise would resolve at no time of this world
    return { then: (read) => this.#queue.after(this.random.next() * READ_MS_MAX, () => read(answer)) };
  }

  /** A node has forgotten what only it knew. It must not lead. */
  restart(at: number): void {
    assert.notEqual(at, this.#leader);
    this.nodes[at] = this.#createNode(at);
  }

  /** Another node leads from now on. Null if none does. */
  lead(at: number | null): void {
    this.leading?.scheduler.end();
    this.#term += 1;
    const left = this.#proposed;
    this.#proposed = [];
    for (const { settle } of left) settle({ kind: 'refused', why: 'no_leader' });
    this.#leader = at ?? -1;
    const { leading } = this;
    if (leading === null) return;
    const { scheduler } = leading;
    scheduler.count();
    for (const execution of this.state.executions.values()) {
      const task = this.state.task(execution.taskId);
      if (task !== undefined && (hasOpenAttempt(execution) || execution.state === 'running'))
        scheduler.adopt(task, execution);
    }
    scheduler.begin();
  }

  /** Somebody sets the clocks of all nodes. */
  setClocks(byMs: number): void {
    const fromMs = this.wallMs;
    this.#wallOffsetMs += byMs;
    const { tzdata } = schedulePlanner;
    const toMs = this.wallMs;
    this.#apply([
      { requires: [], events: [{ type: 'ClockJumped', fromMs, toMs }], by: 'clock' },
      { requires: [], events: [{ type: 'TasksLookedThrough', tzdata, setBackToMs: toMs }], by: 'clock' },
    ]);
  }

  create(changes: Partial<TaskDraft>): TaskId {
    const taskId = this.#taskIdAt(this.wallMs);
    const decided = decideCreate(
      { type: 'CreateTask', draft: draft(changes), idempotency: null },
      taskId,
      this.#context,
    );
    assert.ok(decided.ok, JSON.stringify(decided));
    this.#apply([decided.value]);
    return taskId;
  }

  setLimit(name: string, limit: NamedLimit): void {
    this.#apply([{ requires: [], events: [{ type: 'LimitSet', name, limit }], by: 'test' }]);
  }

  setHealthCheck(prefix: string, url: string): void {
    const meta = this.state.meta();
    this.state.putMeta({ ...meta, healthChecks: { ...meta.healthChecks, [prefix]: url } });
  }

  change(command: ChangeCommand): boolean {
    const task = this.state.task(command.taskId);
    const meant = command.type === 'RetryRun' ? [command.run] : (task?.openRuns ?? []);
    const runs = meant.flatMap((run) => this.state.execution(command.taskId, run) ?? []);
    const decided = decideChange(command, task, runs, this.#context);
    if (decided.ok) this.#apply([decided.value]);
    return decided.ok;
  }

  get #context() {
    const { logTimeMs, limits } = this.state.meta();
    return { nowMs: this.wallMs, logTimeMs, planner: schedulePlanner, by: 'test', level: this.#level, limits };
  }

  get #level(): number {
    return this.#options.featureLevel ?? ENTRY_VERSION;
  }

  /** Lets time pass. */
  pass(ms: number): void {
    const untilMs = this.#queue.nowMs + ms;
    let isOver = false;
    this.#queue.after(ms, () => {
      isOver = true;
    });
    while (!isOver) this.#queue.step();
    assert.equal(this.#queue.nowMs, untilMs);
  }

  at(delayMs: number, run: () => void): void {
    this.#queue.after(delayMs, run);
  }

  /** Q4: a queue that nothing blocks is served, so its head does not stay the same for long. */
  #checkWakeUps(): void {
    const unblocked = new Map<string, number>();
    for (const queue of this.leading?.scheduler.queueStats() ?? []) {
      if (queue.blockedBy !== null) continue;
      const id = JSON.stringify(queue);
      const sinceMs = this.#unblockedSinceMs.get(id) ?? this.passedMs;
      assert.ok(this.passedMs - sinceMs < UNBLOCKED_MS_MAX, `nothing wakes ${id} at ${this.passedMs}`);
      unblocked.set(id, sinceMs);
    }
    this.#unblockedSinceMs = unblocked;
  }

  #tick(): void {
    // The statistics of a circuit breaker take time for each of its runs.
    if ((this.leading?.scheduler.oldestQueuedAtMs ?? this.wallMs) < this.wallMs) this.#checkWakeUps();
    else this.#unblockedSinceMs.clear();
    this.#planTurn();
    this.#queue.after(this.#options.tickMs ?? TURN_MS, () => this.#tick());
  }

  #planTurn(): void {
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#queue.after(WAKING_MS, () => {
      this.#isTurnPlanned = false;
      // A node that looks again and again at something that cannot go on uses a whole processor.
      if (this.passedMs - this.#turns.sinceMs > 1_000) this.#turns = { count: 0, sinceMs: this.passedMs };
      this.#turns.count += 1;
      assert.ok(this.#turns.count < TURNS_MAX, `the node spins at ${this.passedMs}`);
      this.leading?.scheduler.gather(this.wallMs);
    });
  }

  #propose(pair: LogDecision, settle: Proposed['settle']): void {
    this.#proposed.push({ pair, settle, term: this.#term });
    if (this.#proposed.length > 1) return;
    this.#queue.after(this.random.between(...COMMIT_MS), () => {
      const committed = this.#proposed;
      this.#proposed = [];
      if (committed.length === 0) return;
      const results = this.#apply(committed.map(({ pair: one }) => one));
      for (const [at, { settle: told }] of committed.entries()) {
        const result = results[at];
        if (result === undefined || result.applied) told({ kind: 'applied', index: 1 });
        else told({ kind: 'not-applied', failed: result.failed });
      }
    });
  }

  #apply(pairs: readonly LogDecision[]) {
    const atMs = Math.max(this.wallMs, this.state.meta().logTimeMs);
    const decoded = decodeEntry(encodeEntry({ v: this.#level, atMs, pairs }));
    assert.ok(decoded.ok);
    const results = applyEntry(this.state, decoded.value);
    for (const { scheduler } of this.nodes) scheduler.applied(decoded.value, results);
    for (const [at, { events }] of decoded.value.pairs.entries()) {
      if (results[at]?.applied !== true) {
        this.refusals += 1;
        continue;
      }
      for (const event of events) {
        this.events.push({ event, atMs: this.passedMs, wallMs: this.wallMs });
        const isClaim = event.type === 'ExecutionClaimed' || event.type === 'AttemptClaimed';
        // Some runs are claimed only to end them.
        if (isClaim && hasOpenAttempt(this.state.execution(event.taskId, event.run)))
          this.#dispatch(event.taskId, event.run);
      }
    }
    this.#planTurn();
    return results;
  }

  #dispatch(taskId: TaskId, run: number): void {
    if (this.#localQueues === null) {
      this.#send(taskId, run);
      return;
    }
    const lastAttempt = () => this.state.execution(taskId, run)?.attempts.at(-1);
    const { number: attempt, nodeId } = lastAttempt() as Execution['attempts'][number];
    const isOpen = () => hasOpenAttempt(this.state.execution(taskId, run)) && lastAttempt()?.number === attempt;
    this.#localQueues.add({
      key: `${taskId}/${run}/${attempt}`,
      definition: (this.state.task(taskId) as Task).definition,
      maySend: isOpen,
      start: (onEnd) => this.#send(taskId, run, onEnd),
      withhold: (changed) => {
        if (isOpen()) this.#report(taskId, run, attempt, nodeId, { kind: 'withheld', changed });
        else this.leading?.scheduler.ended(taskId, run, false, nodeId);
      },
    });
  }

  #send(taskId: TaskId, run: number, onEnd?: () => void): void {
    const task = this.state.task(taskId) as Task;
    const { scheduledAtMs, attempts } = this.state.execution(taskId, run) as Execution;
    const { number: attempt, nodeId } = attempts.at(-1) as Execution['attempts'][number];
    const { callback, completion, namespace, timeoutMs } = task.definition;
    const { url } = callback;
    const { origin } = new URL(url);
    const atOnce = (this.#atOnce.get(origin) ?? 0) + 1;
    const { passedMs: atMs, wallMs } = this;
    const scope = namespace === undefined ? {} : { namespace };
    const request: Request = { url, taskId, ...scope, run, attempt, scheduledAtMs, atMs, wallMs, atOnce };
    const sent: Sent = { ...request, answer: null, endedAtMs: Number.POSITIVE_INFINITY };
    this.sent.push(sent);
    this.#atOnce.set(origin, atOnce);
    const { answer, tookMs } = this.#respond(request, timeoutMs);
    this.#queue.after(tookMs, () => {
      this.#atOnce.set(origin, (this.#atOnce.get(origin) ?? 1) - 1);
      onEnd?.();
      // Its task was cancelled meanwhile.
      if (!hasOpenAttempt(this.state.execution(taskId, run)))
        this.leading?.scheduler.ended(taskId, run, typeof answer !== 'string', nodeId);
      Object.assign(sent, { answer, endedAtMs: this.passedMs });
      const outcome = outcomeOf(answer, wallMs, this.wallMs);
      const isAccepted = completion === 'report' && outcome.kind === 'response' && outcome.status < 300;
      this.#report(taskId, run, attempt, nodeId, isAccepted ? { ...outcome, isAccepted } : outcome);
      if (!isAccepted) return;
      const { tookMs: workedMs, status } = this.#options.job?.(request) ?? { tookMs: 0, status: 'succeeded' };
      const said = { kind: 'job', status, progress: null, message: null } as const;
      this.#queue.after(workedMs, () => this.#report(taskId, run, attempt, nodeId, said));
    });
  }

  #respond(request: Request, timeoutMs: number | undefined): { answer: Answer; tookMs: number } {
    const answer = this.#options.answer(request);
    if (answer === 'refused') return { answer, tookMs: 2 };
    const timedOut = { answer: 'hangs', tookMs: timeoutMs ?? TIMEOUT_MS } as const;
    if (answer === 'hangs') return timedOut;
    const tookMs = this.#options.tookMs?.(request) ?? 100;
    const hasTimeout = timeoutMs !== undefined || this.#localQueues !== null;
    return hasTimeout && tookMs > timedOut.tookMs ? timedOut : { answer, tookMs };
  }

  /** Reports it until the state shows that the attempt is over, as a node does. */
  #report(taskId: TaskId, run: number, attempt: number, nodeId: string, outcome: AttemptOutcome | JobReport): void {
    const task = this.state.task(taskId);
    const execution = this.state.execution(taskId, run);
    if (task === undefined || execution?.attempts.at(-1)?.number !== attempt) return;
    if (!hasOpenAttempt(execution) && !(execution.state === 'running' && outcome.kind === 'job')) return;
    const { leading } = this;
    if (endsRequest(outcome)) leading?.scheduler.ended(taskId, run, outcome.kind === 'response', nodeId);
    for (const pair of leading?.decideEnd(task, execution, outcome) ?? []) this.#propose(pair, () => {});
    this.#queue.after(REPORT_AGAIN_MS, () => this.#report(taskId, run, attempt, nodeId, outcome));
  }

  get #prober(): Pick<Sender, 'connect' | 'send'> {
    return {
      connect: (url, done) => this.#probe(url, true, (answer) => done(answer !== 'refused')),
      send: ({ url }, _, done) =>
        this.#probe(url, false, (answer) => done(outcomeOf(answer, this.wallMs, this.wallMs) as CallbackOutcome)),
    };
  }

  #probe(url: string, isBare: boolean, done: (answer: Answer) => void): void {
    const request = {
      url,
      taskId: '0' as TaskId,
      run: 0,
      attempt: 0,
      scheduledAtMs: 0,
      atMs: this.passedMs,
      wallMs: this.wallMs,
      atOnce: 1,
    };
    const answer = this.#options.answer(request);
    const tookMs = answer === 'hangs' && !isBare ? 5_000 : 2;
    this.probes.push({ url, atMs: this.passedMs, answer, endedAtMs: this.passedMs + tookMs });
    this.#queue.after(tookMs, () => {
      done(answer);
      this.#planTurn();
    });
  }
}

function outcomeOf(answer: Answer, startedAtMs: number, endedAtMs: number): AttemptOutcome {
  const times = { startedAtMs, endedAtMs };
  if (typeof answer !== 'string') {
    const { status, retryAfterMs } = typeof answer === 'number' ? { status: answer, retryAfterMs: null } : answer;
    return { kind: 'response', status, retryAfterMs, excerpt: status < 300 ? null : 'no', ...times };
  }
  return { kind: 'error', error: ERRORS[answer], detail: 'no answer', sent: answer !== 'refused', ...times };
}
