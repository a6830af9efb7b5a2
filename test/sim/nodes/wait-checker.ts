import { classifyAttemptEvent } from '../../../src/node/scheduler/breaker/target-health.ts';
import { destinationOf } from '../../../src/tasks/callbacks/destination.ts';
import { resolveCallbackUrl } from '../../../src/tasks/callbacks/receiver.ts';
import type { TaskEvent } from '../../../src/tasks/evolve/event.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import { maskUrl } from '../../../src/tasks/retries/outage.ts';
import { type StoredWait, totalWaitMs } from '../../../src/tasks/runs/waits.ts';
import type { Task, TaskId } from '../../../src/tasks/task.ts';
import { assertRule } from '../checks/rule.ts';
import type { ExemptionCounter } from '../exemptions.ts';

interface CommittedState {
  task(taskId: TaskId): Task | undefined;
  execution(taskId: TaskId, run: number): Execution | undefined;
}

/** A time in which a fact held without a gap. The periods of one fact are in order, and do not overlap. */
interface Period {
  readonly fromMs: number;
  toMs: number;
  /** The number of runs or pauses that still make the fact hold. */
  owners: number;
}

/** A backlog window needs this many timeouts in a row. It also holds runs that have not failed, if they are late. */
const WINDOW_TIMEOUTS = 64;
const WINDOW_LATENESS_MS = 30_000;

const formatWindowFact = (definition: Task['definition']): string =>
  `window ${maskUrl(resolveCallbackUrl(definition))} of ${definition.namespace}`;

function mayWaitForWindow(definition: Task['definition']): boolean {
  const { kind, job } = destinationOf(definition);
  return kind === 'http' && job === null && definition.retry.attempts !== 1 && definition.limit === undefined;
}

const formatGroupFact = ({ definition: { name, group } }: Task): string => `group ${group} of ${name}`;

/**
 * Checks invariant Q8 on the committed log. The waits of a claim must fit between the due time and the claim. For each
 * reason that the log can confirm, its precondition must have held for at least as long: a run cannot have waited for
 * a limit while no run of that limit was open, or for a pause while nothing was paused.
 */
export class WaitChecker {
  readonly #state: CommittedState;
  readonly #exemptions: ExemptionCounter;
  /** The leader frees a slot when it applies a result, which is up to this long after the entry's timestamp. */
  readonly #commitLagMs: number;
  readonly #periods = new Map<string, Period[]>();
  readonly #open = new Map<string, readonly Period[]>();
  readonly #ratedLimits = new Set<string>();
  readonly #targets = new Map<TaskId, Set<string>>();
  /** The app and the job type of each job with an endpoint, in the form of a worker's. */
  readonly #endpointJobs = new Map<TaskId, readonly string[]>();
  readonly #windows = new Map<TaskId, Set<string>>();
  readonly #timeoutsInRow = new Map<string, number>();
  #hasClockStepped = false;

  constructor(state: CommittedState, exemptions: ExemptionCounter, commitLagMs: number) {
    this.#state = state;
    this.#exemptions = exemptions;
    this.#commitLagMs = commitLagMs;
  }

  /** Must be called after the event's entry has been applied. */
  onEvent(event: TaskEvent, atMs: number): void {
    if (event.type === 'ClockJumped') this.#hasClockStepped = true;
    if (event.type === 'LimitSet' && event.limit.rate !== undefined) this.#ratedLimits.add(event.name);
    if (event.type === 'SchedulingPaused') this.#begin('cluster', ['paused'], atMs);
    if (event.type === 'SchedulingResumed') this.#end('cluster', atMs);
    if (event.type === 'JobPausesSet') {
      const worker = `xcron://${event.receiver}`;
      this.#end(worker, atMs);
      this.#begin(
        worker,
        event.jobs.map((job) => (job === null ? `paused ${worker}` : `paused ${worker}/${job}`)),
        atMs,
      );
    }
    if (event.type === 'TaskPaused') this.#begin(event.taskId, [`paused ${event.taskId}`], atMs);
    if (event.type === 'TaskResumed') this.#end(event.taskId, atMs);
    if (event.type === 'TaskCreated' || event.type === 'TaskUpdated') {
      const targets = this.#targets.get(event.taskId) ?? new Set();
      this.#targets.set(event.taskId, targets.add(destinationOf(event.definition).target));
      const { kind, job } = destinationOf(event.definition);
      if (kind === 'http' && job !== null) {
        const app = `xcron://${job.app}`;
        this.#endpointJobs.set(event.taskId, [
          ...(this.#endpointJobs.get(event.taskId) ?? []),
          app,
          `${app}/${job.name}`,
        ]);
      }
      if (mayWaitForWindow(event.definition)) {
        const windows = this.#windows.get(event.taskId) ?? new Set();
        this.#windows.set(event.taskId, windows.add(formatWindowFact(event.definition)));
      }
    }
    if (!('attempt' in event)) return;
    const { taskId, run, attempt } = event;
    const task = this.#state.task(taskId);
    const execution = this.#state.execution(taskId, run);
    if (task === undefined || execution === undefined) return;
    this.#countTimeout(task, event, atMs);
    if (event.type === 'ExecutionClaimed' || event.type === 'AttemptClaimed') {
      if (event.waits !== undefined) this.#check(task, execution, attempt, event.waits, atMs);
      const { definition } = task;
      this.#begin(`${taskId}/${run}`, [`task ${taskId}`], atMs);
      this.#begin(
        `${taskId}/${run}/claim`,
        [
          `limit ${definition.limit}`,
          `namespace ${definition.namespace}`,
          destinationOf(definition).target,
          formatGroupFact(task),
        ],
        atMs,
      );
    } else if (execution.state === 'waiting' || execution.endedAtMs !== null) {
      this.#end(`${taskId}/${run}/claim`, atMs);
      if (execution.endedAtMs !== null) this.#end(`${taskId}/${run}`, atMs);
    }
  }

  #check(task: Task, execution: Execution, attempt: number, waits: readonly StoredWait[], atMs: number): void {
    const { taskId, run, trigger, scheduledAtMs, createdAtMs, attempts } = execution;
    const previous = attempts.find(({ number }) => number === attempt - 1);
    const fromMs = previous?.endedAtMs ?? (trigger === 'schedule' ? scheduledAtMs : createdAtMs);
    const describe = () => `${taskId}/${run}/${attempt} records ${JSON.stringify(waits)} from ${fromMs} to ${atMs}`;
    const isExcused = (): boolean => this.#exemptions.excuse('wrongWaitsAfterClockStep', this.#hasClockStepped);
    assertRule(totalWaitMs(waits) <= atMs - fromMs || isExcused(), 'True Waits', describe);
    const heldMs = (...facts: string[]): number => this.#heldMs(facts, fromMs, atMs);
    const url = this.#state.task(taskId)?.definition.callback.url;
    const pausable = [taskId, ...(this.#targets.get(taskId) ?? []), ...(this.#endpointJobs.get(taskId) ?? []), url];
    const windows = atMs - scheduledAtMs >= WINDOW_LATENESS_MS ? (this.#windows.get(taskId) ?? []) : [];
    for (const [reason, ms, name = ''] of waits) {
      const isOwnTarget = this.#targets.get(taskId)?.has(name) === true;
      const isTrue = {
        backoff: () => previous?.result === 'failed' || previous?.deferred !== undefined,
        paused: () => ms <= heldMs('paused', ...pausable.map((subject) => `paused ${subject}`)),
        overlap: () => trigger === 'backfill' || ms <= heldMs(`task ${taskId}`) || this.#hasRequestedRun(taskId),
        limit_concurrency: () => ms <= heldMs(name === '' ? formatGroupFact(task) : `limit ${name}`),
        namespace_quota: () => ms <= heldMs(`namespace ${this.#state.task(taskId)?.definition.namespace}`),
        rate_limit: () => this.#ratedLimits.has(name),
        // A worker can be busy with jobs that have ended in the log.
        target_concurrency: () => isOwnTarget && (name.startsWith('xcron:') || ms <= heldMs(name)),
        task_concurrency: () => isOwnTarget && ms <= heldMs(`task ${taskId}`),
        circuit_breaker: () => isOwnTarget,
        retry_budget: () => isOwnTarget && (previous?.result === 'failed' || ms <= heldMs(...windows)),
        no_worker: () => (isOwnTarget || name === url) && name.startsWith('xcron:'),
        // The log does not show these.
        node_concurrency: () => true,
        no_sender: () => true,
        no_leader: () => true,
      }[reason]();
      assertRule(
        (ms > 0 && isTrue) || isExcused(),
        'True Waits',
        () => `${describe()}, but ${reason} did not hold that long`,
      );
    }
  }

  /** The period never ends, because the log does not show which responses renew a window. */
  #countTimeout({ definition }: Task, event: TaskEvent, atMs: number): void {
    const result = classifyAttemptEvent(event);
    if (result === null) return;
    const fact = formatWindowFact(definition);
    if (result.kind === 'success' || result.kind === 'response') this.#timeoutsInRow.delete(fact);
    if (result.kind !== 'no_response' || result.reason === 'connection_closed') return;
    const count = (this.#timeoutsInRow.get(fact) ?? 0) + 1;
    this.#timeoutsInRow.set(fact, count);
    if (count === WINDOW_TIMEOUTS) this.#begin(fact, [fact], atMs);
  }

  /** A manual run is open before its first claim. */
  #hasRequestedRun(taskId: TaskId): boolean {
    const runs = Array.from({ length: this.#state.task(taskId)?.runCount ?? 0 }, (_, index) => index + 1);
    return runs.some((run) => (this.#state.execution(taskId, run)?.trigger ?? 'schedule') !== 'schedule');
  }

  #begin(owner: string, facts: readonly string[], atMs: number): void {
    if (this.#open.has(owner)) return;
    const periods = facts.map((fact) => {
      const fromMs = atMs - this.#commitLagMs;
      const last = this.#periods.get(fact)?.at(-1);
      const period = last !== undefined && last.toMs >= fromMs ? last : { fromMs, toMs: 0, owners: 0 };
      if (period !== last && this.#periods.get(fact)?.push(period) === undefined) this.#periods.set(fact, [period]);
      period.toMs = Number.POSITIVE_INFINITY;
      period.owners += 1;
      return period;
    });
    this.#open.set(owner, periods);
  }

  #end(owner: string, atMs: number): void {
    for (const period of this.#open.get(owner) ?? []) {
      period.owners -= 1;
      if (period.owners === 0) period.toMs = atMs + this.#commitLagMs;
    }
    this.#open.delete(owner);
  }

  /** Returns for how long within the interval any of the facts held. */
  #heldMs(facts: readonly string[], fromMs: number, toMs: number): number {
    const periods = facts.flatMap((fact) => {
      const all = this.#periods.get(fact) ?? [];
      return all.slice(all.findLastIndex((period) => period.toMs <= fromMs) + 1);
    });
    let heldMs = 0;
    let throughMs = fromMs;
    for (const period of periods.sort((a, b) => a.fromMs - b.fromMs)) {
      const endMs = Math.min(period.toMs, toMs);
      heldMs += Math.max(0, endMs - Math.max(period.fromMs, throughMs));
      throughMs = Math.max(throughMs, endMs);
    }
    return heldMs;
  }
}
