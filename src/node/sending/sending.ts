import { hash } from 'node:crypto';
import type { Clock, Timer } from '../../clock.ts';
import type { CallbackOutcome, CallbackRequest } from '../../dispatch/callback.ts';
import type { Sender } from '../../dispatch/sender.ts';
import { nominalFireMs } from '../../schedule/next-fire.ts';
import type { Projection, RunRef } from '../../store/state/projection.ts';
import { isPreclaimed } from '../../tasks/ahead.ts';
import { overrideCallbackBody, toWirePayload } from '../../tasks/callback-text.ts';
import { isFromEarlierIncarnation } from '../../tasks/claim.ts';
import { runExpiresAtMs, type SchedulePlanner } from '../../tasks/due-times.ts';
import { type ApplyResult, type EntryContent, refsOfRun } from '../../tasks/entry.ts';
import type { ClaimHolder, TaskEvent } from '../../tasks/event.ts';
import type { Execution } from '../../tasks/execution.ts';
import { jobDeadlineOf } from '../../tasks/job.ts';
import { DEFAULT_TIMEOUT_MS, MISFIRE_AFTER_MS } from '../../tasks/limits.ts';
import { effectiveCallbackUrl, isReceiverUrl } from '../../tasks/receiver.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import type { Scheduler } from '../due/scheduler.ts';
import type { TargetHealth } from '../due/target-health.ts';
import { createHistogram, type RunningHistogram } from '../histogram.ts';
import { jobToken } from '../job-tokens.ts';
import { GIVE_BACK_MAX_MS, SETTLE_BATCH } from '../limits.ts';
import type { AskingLeader } from '../log/asking.ts';
import type { AttemptReport } from '../log/peer-notes.ts';
import type { Replica } from '../log/replica.ts';
import type { SharedParts } from '../shared-parts.ts';
import { AttemptsInHand, HeldClaims, type InHand, isAwaited, isOpen, keyOf } from './attempts-in-hand.ts';
import { keepingRates } from './keeping-rates.ts';
import { endsRequest, outcomeOf, Reporting, TellingOutcomes } from './reporting.ts';
import { SendLease } from './send-lease.ts';

/**
 * Sends the callbacks that were claimed for this start of this node, and no others (I6). It needs a lease for that.
 * Results are reported to the leader until the state says that the attempt has ended.
 */
interface SendingOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly sender: Sender;
  readonly clock: Clock;
  readonly self: Required<ClaimHolder>;
  readonly identity: Pick<SharedParts['identity'], 'clusterId'>;
  readonly lease: Lease;
  readonly health: Pick<TargetHealth, 'breakerOf'>;
  readonly planner: Pick<SchedulePlanner, 'resolveCalendars'>;
  /**
   * Resolves to true if the leader has accepted the report. Resolves to false after a while, or if another node may
   * lead now.
   */
  readonly report: (report: AttemptReport) => Promise<boolean>;
  /**
   * Called when a request has ended or was not sent. The next one to this target does not have to wait until the result
   * is committed.
   */
  readonly ended: (taskId: TaskId, run: number, isAnswer: boolean) => void;
  readonly failed: (error: Error) => void;
  /** This node's limit of requests in flight. */
  readonly maxInFlight?: number;
  /** The secret that signs the callbacks of tasks without a `signature`. */
  readonly signature?: string | null;
  /** Where this node accepts HTTP, or null if it does not say. */
  readonly httpUrl?: (() => string | null) | null;
}

/** The right to send, see send-lease.ts. */
export interface Lease {
  readonly isHeld: boolean;
  keep(): boolean;
  acquire(): Promise<boolean>;
}

export class Sending {
  readonly #options: SendingOptions;
  readonly #inHand = new AttemptsInHand();
  /**
   * Claims that were applied in this turn. If the same turn also settles them, as when a node catches up, they are not
   * sent.
   */
  #claimed: { readonly taskId: TaskId; readonly run: number; readonly attempt: number }[] = [];
  readonly #held: HeldClaims;
  readonly #telling: TellingOutcomes;
  #keepsAhead = true;
  #leaving: Timer | null = null;
  readonly attempts = { succeeded: 0, failed: 0, error: 0, withheld: 0, lost: 0 };
  readonly latenessSeconds: RunningHistogram = createHistogram([
    0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 60,
  ]);
  fires = 0;
  /** Executions of the whole cluster that failed for good, as far as this process has applied them. */
  deadLetters = 0;

  constructor(options: SendingOptions) {
    this.#options = options;
    this.#held = new HeldClaims(options.clock, () => options.replica.readBarrier(), options.maxInFlight);
    this.#telling = new TellingOutcomes(options);
  }

  get inHand(): number {
    return this.#inHand.size;
  }
  /** How many of them wait for their due time. */
  get heldAhead(): number {
    return this.#held.size;
  }

  /**
   * This node is about to end. What is not due yet, or waits for a lease, is given back, now and from now on. If nobody
   * leads who could accept that, the node ends all the same, and the next leader settles it.
   */
  giveBackAhead(isAlone: boolean): void {
    this.#keepsAhead = false;
    for (const inHand of this.#inHand.all) this.#giveBack(inHand);
    this.#leaving = this.#options.clock.setTimer(GIVE_BACK_MAX_MS, () => {
      // Requests that are still in line after this time wait for a slow target. Other nodes can send them.
      if (!isAlone) for (const inHand of this.#inHand.all) this.#options.sender.withhold(keyOf(inHand));
      this.#telling.leaveGivenBack(this.#inHand.all);
    });
  }

  /** Nothing is reported any more. The next leader settles what is left. */
  stop(): void {
    this.#held.stop();
    this.#telling.stop(this.#inHand.all);
  }

  /** Reports the results that wait for others. */
  tellNow(): void {
    this.#telling.tellNow();
  }

  /** Resolves when the results of everything that was sent are committed. */
  async idle(): Promise<void> {
    await this.#telling.idle();
    this.#leaving?.cancel();
  }

  applied(content: EntryContent, results: readonly ApplyResult[]): void {
    for (const [at, pair] of content.pairs.entries()) {
      if (results[at]?.applied !== true) continue;
      for (const event of pair.events) this.#follow(event);
    }
  }

  /**
   * A snapshot has replaced the state. It does not tell what happened to the tasks, so nothing that waits may be sent.
   * Claims that were made for this node in the meantime are found in the state.
   */
  replaced(): void {
    for (const inHand of this.#inHand.all) this.#supersede(inHand);
    this.#claimed = [];
    this.#findClaims().catch(this.#options.failed);
  }

  async #findClaims(): Promise<void> {
    const { projection, replica } = this.#options;
    let after: RunRef | null = null;
    for (;;) {
      const claims: readonly RunRef[] = await projection.openClaims(after, SETTLE_BATCH);
      const last = claims.at(-1);
      if (last === undefined) return;
      for (const { taskId, run } of claims) {
        const execution = await projection.readExecution(taskId, run);
        const held = execution?.attempts.at(-1);
        if (held === undefined || execution?.state === 'running' || !this.#isOwn(held)) continue;
        if (isFromEarlierIncarnation(held, projection.entities.meta())) continue;
        const claim = { taskId, run, attempt: held.number };
        if (this.#inHand.get(claim) === undefined) this.#claimed.push(claim);
      }
      after = last;
      replica.wake();
    }
  }

  /**
   * Called at the end of a turn, when everything that is known to be committed is applied. What is still claimed is
   * sent now.
   */
  turned(): void {
    if (this.#claimed.length === 0) return;
    const claimed = this.#claimed;
    this.#claimed = [];
    for (const { taskId, run, attempt } of claimed) this.#begin(taskId, run, attempt);
  }

  #begin(taskId: TaskId, run: number, attempt: number): void {
    const { projection, failed } = this.#options;
    const refs = refsOfRun(taskId, run);
    if (projection.findMissing(refs).length > 0) {
      projection.load(refs, false).then(() => this.#begin(taskId, run, attempt), failed);
      return;
    }
    const task = projection.entities.task(taskId);
    const execution = projection.entities.execution(taskId, run);
    const known = this.#inHand.get({ taskId, run, attempt });
    if (known !== undefined) {
      // It may wait for a due time that does not matter any more.
      if (isOpen(execution, attempt) && !isPreclaimed(execution)) known.fallDue?.();
      return;
    }
    if (task === undefined || !isOpen(execution, attempt)) {
      this.#options.ended(taskId, run, false);
      return;
    }
    const inHand = this.#take(task, execution, attempt);
    if (isPreclaimed(execution)) this.#hold(task, execution, inHand);
    else this.#sendUnderLease(task, execution, inHand);
  }

  /**
   * Holds the claim until its due time, by cluster time. It keeps the lease meanwhile, because later there may be no
   * leader to ask for one.
   */
  #hold(task: Task, execution: Execution, inHand: InHand): void {
    const { lease, clock, failed } = this.#options;
    const send = (): void => this.#sendUnderLease(task, execution, inHand);
    const takeBack = this.#held.hold(execution.scheduledAtMs, () => {
      if (clock.nowMs() - execution.scheduledAtMs <= MISFIRE_AFTER_MS) return send();
      // The machine has slept, or its clock was set. So the run was missed, and the leader decides by `misfire`.
      inHand.takeBack = () => !inHand.isGivenBack;
      this.#giveBack(inHand);
    });
    inHand.takeBack = takeBack;
    inHand.fallDue = () => {
      if (takeBack()) send();
    };
    if (inHand.superseded || !this.#keepsAhead) this.#giveBack(inHand);
    else lease.acquire().catch(failed);
  }

  /** Gives back a claim that waits for its time or for a lease. Nothing was sent for it. */
  #giveBack(inHand: InHand): void {
    if (inHand.takeBack?.() !== true) return;
    inHand.isGivenBack = true;
    const { taskId, run, attempt } = inHand;
    const report: AttemptReport = { taskId, run, attempt, outcome: { kind: 'withheld', changed: true } };
    // An entry is being applied just now, and must be complete first.
    queueMicrotask(() => this.#settled(inHand, report, { kind: 'withheld', reason: 'may_not_send' }));
  }

  #sendUnderLease(task: Task, execution: Execution, inHand: InHand): void {
    const { lease, failed } = this.#options;
    if (lease.keep()) this.#send(task, execution, inHand);
    else {
      inHand.takeBack = () => !inHand.isGivenBack;
      // If there is no lease, the sender does not send it, and another node gets it.
      lease.acquire().then(() => {
        inHand.takeBack = null;
        if (!inHand.isGivenBack) this.#send(task, execution, inHand);
      }, failed);
      if (!this.#keepsAhead) this.#giveBack(inHand);
    }
  }

  #follow(event: TaskEvent): void {
    if (event.type === 'ExecutionFailed') this.deadLetters += 1;
    switch (event.type) {
      case 'ExecutionClaimed':
      case 'AttemptClaimed': {
        if (!this.#isOwn(event)) return;
        this.#claimed.push(event);
        return;
      }
      case 'TaskPaused':
      case 'TaskUpdated':
        for (const inHand of this.#inHand.ofTask(event.taskId)) this.#supersede(inHand);
        return;
      // A leader that has not applied this yet may still make claims. #take finds the pause in the state then.
      case 'SchedulingPaused':
        for (const inHand of this.#inHand.all) this.#supersede(inHand);
        return;
      case 'TaskReplanned':
        // Clocks were set back. What was due by the wrong one does not wait until it is due by the right one.
        if (event.setRight !== undefined) this.#claimed.push(...this.#inHand.ofTask(event.taskId));
        return;
      case 'TaskCancelled':
        for (const inHand of this.#inHand.ofTask(event.taskId)) {
          this.#over(inHand);
          // The request may have ended before the present leadership began, which counted it as open. No result will
          // follow that could correct this.
          if (inHand.isEnded) this.#options.ended(inHand.taskId, inHand.run, false);
        }
        return;
      case 'ExecutionsWithdrawn':
        for (const inHand of this.#inHand.ofTask(event.taskId))
          if (event.runs.includes(inHand.run)) this.#over(inHand, this.#isReplaced(event.taskId));
        return;
      case 'ExecutionSucceeded':
      case 'ExecutionFailed':
      case 'ExecutionDoubted':
      case 'JobAwaited':
      case 'AttemptFailed':
      case 'AttemptLost':
      case 'AttemptWithheld': {
        const inHand = this.#inHand.get(event);
        if (inHand !== undefined) this.#over(inHand);
        return;
      }
      default:
        return;
    }
  }

  /**
   * A callback that waits for its target makes room at once. Otherwise many claims in a row could fill the sender
   * (I10).
   */
  #supersede(inHand: InHand): void {
    inHand.superseded = true;
    this.#options.sender.withhold(keyOf(inHand));
    this.#giveBack(inHand);
  }

  /** A claim without an instance is for the instance that was known when it was applied. */
  #isOwn({ nodeId, incarnation, instance }: ClaimHolder): boolean {
    const { self, projection } = this.#options;
    if (nodeId !== self.nodeId || incarnation !== self.incarnation) return false;
    return (instance ?? projection.entities.meta().nodes[nodeId]?.instance) === self.instance;
  }

  /** With the other policies, runs are withdrawn only before they are sent, or because their task was paused then. */
  #isReplaced(taskId: TaskId): boolean {
    return this.#options.projection.entities.task(taskId)?.definition.overlap === 'replace';
  }

  /** If another run takes its place at the target, its request has to end as well. */
  #over(inHand: InHand, isReplaced = false): void {
    inHand.over = true;
    this.#supersede(inHand);
    if (isReplaced) this.#options.sender.cancel(keyOf(inHand));
    inHand.tellOver?.();
  }

  #take(task: Task, execution: Execution, attempt: number): InHand {
    const { taskId, run } = execution;
    const isHeld = this.#options.projection.entities.meta().schedulingPaused === true;
    const superseded = isHeld || task.state !== 'scheduled' || execution.attempts.at(-1)?.version !== task.version;
    const state = {
      superseded,
      over: false,
      tellOver: null,
      takeBack: null,
      fallDue: null,
      isGivenBack: false,
      isEnded: false,
    };
    const inHand: InHand = { taskId, run, attempt, isAwaited: isAwaited(task, execution), ...state };
    this.#inHand.add(inHand);
    return inHand;
  }

  #send(task: Task, execution: Execution, inHand: InHand): void {
    const { sender, clock, replica, lease, health, planner } = this.#options;
    const { taskId, run, attempt } = inHand;
    const { callback, timeoutMs = DEFAULT_TIMEOUT_MS, limit } = task.definition;
    const signature = task.definition.signature ?? this.#options.signature ?? undefined;
    const report = this.#reportOf(task, execution, attempt);
    const { headers, body } = toWirePayload(overrideCallbackBody(callback, execution.own));
    const url = effectiveCallbackUrl(task.definition);
    const { trigger, scheduledAtMs } = execution;
    const plannedAtMs =
      trigger === 'manual'
        ? scheduledAtMs
        : nominalFireMs(planner.resolveCalendars(task.definition.schedule), scheduledAtMs);
    if (attempt === 1) this.fires += 1;
    sender.send(
      {
        key: keyOf(inHand),
        executionId: execution.executionId,
        taskId,
        scheduledAtMs,
        ...(plannedAtMs === scheduledAtMs ? {} : { plannedAtMs }),
        ...(task.lastSuccessMs === undefined ? {} : { lastSuccessMs: task.lastSuccessMs }),
        trace: traceOf(task, execution, this.#options.identity.clusterId),
        attempt,
        term: replica.core.role.context.term,
        url,
        method: callback.method,
        headers,
        body,
        ...(signature === undefined ? {} : { signature }),
        ...(limit === undefined ? {} : { limit }),
        ...(report === undefined ? {} : { report }),
        atMostOnce: task.definition.delivery === 'at_most_once',
        timeoutMs,
        ...(isReceiverUrl(url) ? { deadlineMs: jobDeadlineOf(task.definition) } : {}),
      },
      () => {
        // It may have waited in line for too long.
        if (inHand.superseded || !lease.isHeld || clock.nowMs() >= runExpiresAtMs(task, execution)) return false;
        // A run that waited for its target is late for a good reason.
        if (attempt === 1 && execution.trigger !== 'backfill' && health.breakerOf(task.definition) === null)
          this.latenessSeconds.observe(Math.max(0, clock.nowMs() - execution.scheduledAtMs) / 1_000);
        return true;
      },
      (outcome) =>
        this.#settled(inHand, { taskId, run, attempt, outcome: outcomeOf(outcome, report !== undefined) }, outcome),
    );
    // This may have happened while the lease was asked for.
    if (inHand.superseded) sender.withhold(keyOf(inHand));
  }

  /** Where and with which token the target reports how the run ends. Undefined if its answer says that. */
  #reportOf({ definition }: Task, { executionId, run }: Execution, attempt: number): CallbackRequest['report'] {
    const { projection, httpUrl } = this.#options;
    const { reportKey } = projection.entities.meta();
    if (definition.completion !== 'report' || reportKey === undefined) return undefined;
    const url = httpUrl?.() ?? null;
    return {
      url: url === null ? null : `${url.replace(/\/+$/, '')}/v1/executions/${executionId}/report`,
      token: jobToken(reportKey, executionId, run, attempt),
    };
  }

  #settled(inHand: InHand, report: AttemptReport, outcome: CallbackOutcome): void {
    this.#count(outcome);
    inHand.isEnded = true;
    if (inHand.over || endsRequest(report.outcome))
      this.#options.ended(inHand.taskId, inHand.run, outcome.kind === 'response');
    this.#telling.tell(inHand, report, () => this.#inHand.remove(inHand));
  }

  #count(outcome: CallbackOutcome): void {
    if (outcome.kind === 'response')
      this.attempts[outcome.status >= 200 && outcome.status < 300 ? 'succeeded' : 'failed'] += 1;
    else this.attempts[outcome.kind] += 1;
  }
}

/** Continues the trace of the request that has made the run. Others begin one, which is the same for all attempts. */
function traceOf(task: Task, { executionId, trigger, trace = task.trace }: Execution, clusterId: string): string {
  if (trace !== undefined && trigger !== 'backfill') return trace;
  const ids = hash('sha256', `${clusterId}/${executionId}`);
  return `00-${ids.slice(0, 32)}-${ids.slice(32, 48)}-01`;
}

interface CreateSendingOptions extends SharedParts {
  readonly asking: AskingLeader;
  readonly scheduler: Scheduler;
}

export type Callbacks = ReturnType<typeof createSending>;

/** Creates what sends this node's callbacks: under a lease, and with a report of each result to the leader. */
export function createSending(options: CreateSendingOptions) {
  const { identity, replica, scheduler, meta } = options;
  const sender = keepingRates({
    ...options,
    rateOf: (limit) => meta().limits?.[limit]?.rate,
    holders: scheduler.claimer.rateHolders,
  });
  const lease = new SendLease({
    ...options,
    confirm: () => replica.readBarrier(),
    isNeeded: () => sending.inHand > 0,
  });
  const reporting = new Reporting({
    ...options,
    ended: (...about) => scheduler.ended(...about),
  });
  const sending: Sending = new Sending({
    ...options,
    sender,
    self: identity,
    lease,
    report: (report) => reporting.report(report),
    ended: (...about) => scheduler.ended(...about),
  });
  return { lease, reporting, sender, sending };
}
