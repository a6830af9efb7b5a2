import { type Clock, sleep, type Timer } from '../../../lib/base/clock.ts';
import { SetMap } from '../../../lib/collections/set-map.ts';
import { YoungGenerationMap } from '../../../lib/collections/young-map.ts';
import { splitReceiverName } from '../../../tasks/callbacks/receiver.ts';
import type { AttemptRef } from '../../../tasks/evolve/event.ts';
import type { JobSettings } from '../../../tasks/jobs/job-settings.ts';
import { stallGraceUntilMs } from '../../../tasks/runs/lease.ts';
import type { Callback, TaskId } from '../../../tasks/task.ts';
import type { ConnectedWorkers } from '../../rpc/messages.ts';
import type { LeasedRequest, WorkerPoll } from '../../rpc/poll-messages.ts';
import { HeartbeatTracker } from '../heartbeat-tracker.ts';
import type { CallbackOutcome, WithheldReason } from '../http/callback.ts';
import type { LocalWorkers } from '../http/connections/receivers.ts';
import {
  BUSY_WORKER_PRESENCE_MS,
  DECLARED_JOBS_PER_NAME_MAX,
  DECLARED_JOBS_PER_NAMESPACE_MAX,
  HANDOUT_RECALL_MS,
  IDLE_WORKER_PRESENCE_MS,
  JOB_QUEUE_WAIT_MS,
  LEASED_JOBS_MAX,
  POLL_REPLY_CHARS_MAX,
  POLLED_NAMES_MAX,
  POLLERS_PER_NAME_MAX,
  PREFETCH_JOBS_MAX,
  PREFETCH_WAIT_MS,
  PREFETCH_WINDOW_MS,
  QUICK_TYPES_MAX,
  RESULT_BATCH_WINDOW_MS,
  STOP_WAIT_MS,
  WAITING_POLLS_MAX,
} from '../limits.ts';
import { StallDetector } from '../stall-detector.ts';
import { acceptsJob, type WorkerGroup, WorkerGroups } from './worker-groups.ts';

/**
 * Matches the leader's claims with the polls that wait at it. All polls go to the leader, so a claim is never stranded
 * at a node that the worker's next request does not reach. A claim holds a slot only until it is handed out, because
 * each poll states how many slots are free.
 */
export interface WaitingPoll extends Pick<WorkerPoll, 'receiver' | 'jobs' | 'take' | 'waitMs'> {
  /** The relay's id of the poll, which is unique, and the worker's id. */
  readonly ids: readonly string[];
  /** The node that delivers the response. */
  readonly relay: string;
  readonly isReachable: () => boolean;
  readonly respond: (jobs: readonly LeasedRequest[]) => void;
}

export interface PollReservation {
  readonly ids: readonly string[];
  /** Call it once, when the claim has been applied or rejected. */
  settle(isApplied: boolean): void;
}

export interface PollQueueListener {
  /** The first worker with a name has connected, or the last one has gone. */
  onConnectionChanged(): void;
  /** The workers with this name now declare other job types. */
  onJobTypesChanged(receiver: string): void;
  /** The workers with this name can take more claims. */
  onSlotsFreed(receiver: string): void;
  onHandedOut(attempt: AttemptRef): void;
  /** A worker no longer runs this attempt. It may have ended earlier, or its result may not be committed yet. */
  onReturned(attempt: AttemptRef): void;
}

interface Job {
  /** Orders jobs and polls by their arrival. */
  readonly sequence: number;
  readonly request: LeasedRequest;
  readonly mayStillSend: () => boolean;
  readonly settled: (outcome: CallbackOutcome) => void;
  readonly queue: WorkerQueue;
  /** The only poll that may get the job, if its claim names one (D4). */
  readonly boundTo: OpenPoll | undefined;
  /** Limits the wait for a poll, and then the first lease. */
  timer: Timer;
  handout: { readonly poll: WaitingPoll; readonly atMs: number } | null;
}

interface OpenPoll extends WaitingPoll {
  readonly sequence: number;
  readonly queue: WorkerQueue;
  readonly group: WorkerGroup;
  /** The queued jobs that are bound to this poll. */
  readonly boundJobs: Set<Job>;
  timer: Timer;
  /** How long it waits for the jobs of its applied claims. */
  jobWaitMs: number;
  /** The slots that claims can still reserve. */
  unreserved: number;
  /** The claims that name this poll: those that are being committed, those that are applied, and their total size. */
  readonly claims: { pending: number; applied: number; chars: number };
}

/** The polls and claims of one worker name. */
interface WorkerQueue {
  readonly receiver: string;
  readonly sinceMs: number;
  readonly polls: Set<OpenPoll>;
  /** The polls with unreserved slots. */
  readonly offers: SetMap<WorkerGroup, OpenPoll>;
  /** The polls whose claims have changed since the last match. */
  readonly claimedPolls: Set<OpenPoll>;
  readonly groups: WorkerGroups;
  /** This map and the next are keyed by the job's `sequence`. */
  readonly jobs: YoungGenerationMap<number, Job>;
  readonly unboundJobs: YoungGenerationMap<number, Job>;
  readonly pollers: Map<string, { readonly concurrency: number; readonly untilMs: number }>;
  /** When the most recent jobs were handed out. This and the other times are monotonic. */
  readonly handedAtMs: number[];
  /** When a poll last had results that were all quick. */
  quickAtMs: number;
  /** The job types whose last result was quick. */
  readonly quickTypes: Set<string | null>;
  /** The unreserved slots and the pending claims of all polls. */
  freeSlots: number;
  presenceTimer: Timer | null;
}

export class PollQueue {
  listener: PollQueueListener | null = null;
  readonly heartbeats: HeartbeatTracker;
  readonly stalls: StallDetector;
  readonly #clock: Clock;
  /** Those of the workers of a test clock, which do not poll. */
  readonly #localSettings: LocalWorkers['jobSettings'] | undefined;
  readonly #queues = new Map<string, WorkerQueue>();
  readonly #byKey = new YoungGenerationMap<string, Job>();
  readonly #byLease = new YoungGenerationMap<string, Job>();
  readonly #handedByTask = new SetMap<string, Job>();
  readonly #handedByPollId = new SetMap<string, Job>();
  /** Several polls can have the same worker's id, if a proxy repeats the request. */
  readonly #pollsById = new SetMap<string, OpenPoll>();
  readonly #changed = new Set<WorkerQueue>();
  #waitingPolls = 0;
  #sequence = 0;

  constructor(clock: Clock, hasTestClock = false, localSettings?: LocalWorkers['jobSettings']) {
    this.#clock = clock;
    this.#localSettings = localSettings;
    this.heartbeats = new HeartbeatTracker(clock);
    // A test clock skips time, which is no stall, so the detector does not see it move.
    this.stalls = new StallDetector(hasTestClock ? { monotonicMs: () => 0 } : clock);
  }

  /** The number of claims that are queued or in their first lease. */
  get size(): number {
    return this.#byKey.size;
  }

  get hasWorkers(): boolean {
    return this.#queues.size > 0;
  }

  /** Whether a worker that can run this job type is connected, even if it has no free slot. */
  isConnected(receiver: string, jobType: string | null = null): boolean {
    return this.#queues.get(receiver)?.groups.accepts(jobType) === true;
  }

  isDeclared(receiver: string, jobType: string): boolean {
    return this.#queues.get(receiver)?.groups.isDeclared(jobType) === true;
  }

  settingsOf(receiver: string, jobType: string): JobSettings | undefined {
    const polled = this.#queues.get(receiver)?.groups.settingsOf(jobType);
    return polled ?? this.#localSettings?.get(receiver)?.find(({ job }) => job === jobType);
  }

  /** Includes the slots that pending claims of any type have reserved, because the scheduler subtracts all claims. */
  slotsOf(receiver: string, jobType: string | null = null): number {
    const queue = this.#queues.get(receiver);
    if (!queue?.groups.accepts(jobType) || this.#byKey.size >= LEASED_JOBS_MAX) return 0;
    return queue.freeSlots - queue.groups.countUnusableSlots(jobType);
  }

  queuedOf(receiver: string): number {
    return this.#queues.get(receiver)?.jobs.size ?? 0;
  }

  /**
   * Returns how many claims may wait beyond the free slots: as many as quick workers have just taken. The queue is only
   * refilled when half of it is empty, so that many claims share an entry. Nothing is prefetched while the workers
   * declare different job types, which slows quick jobs.
   */
  prefetchOf(receiver: string): number {
    const queue = this.#queues.get(receiver);
    const sinceMs = this.#clock.monotonicMs() - PREFETCH_WINDOW_MS;
    if (queue === undefined || queue.quickAtMs < sinceMs || this.#byKey.size >= LEASED_JOBS_MAX) return 0;
    // The next poll might not accept a prefetched job, and common types would crowd out those that few workers run.
    if (queue.groups.size > 1) return 0;
    const { handedAtMs, jobs } = queue;
    while ((handedAtMs[0] ?? sinceMs) < sinceMs) handedAtMs.shift();
    return 2 * jobs.size > handedAtMs.length ? 0 : handedAtMs.length;
  }

  get workers(): ConnectedWorkers {
    const nowMs = this.#clock.monotonicMs();
    const entries = [...this.#queues.values()].map(({ receiver, sinceMs, pollers }) => {
      const present = [...pollers.values()].filter(({ untilMs }) => untilMs > nowMs);
      const places = present.reduce((sum, { concurrency }) => sum + concurrency, 0);
      return [receiver, { places, sinceMs, pollers: present.length }] as const;
    });
    return Object.fromEntries(entries);
  }

  /** The nodes that may still deliver a job of this task. */
  relaysOf(taskId: TaskId): readonly string[] {
    return [...this.#handedByTask.get(taskId)].flatMap(({ handout }) => handout?.poll.relay ?? []);
  }

  /** Returns a job that is in its first lease. */
  findLeased(lease: string): { readonly request: LeasedRequest; readonly startedAtMs: number } | undefined {
    const job = this.#byLease.get(lease);
    return job?.handout == null ? undefined : { request: job.request, startedAtMs: job.handout.atMs };
  }

  hasCapacityFor({ receiver, jobs }: WorkerPoll): boolean {
    if (this.#waitingPolls >= WAITING_POLLS_MAX) return false;
    const groups = this.#queues.get(receiver)?.groups;
    if (groups === undefined && this.#queues.size >= POLLED_NAMES_MAX) return false;
    if (jobs === undefined || groups?.has(jobs)) return true;
    if ((groups?.declarations ?? 0) + jobs.length > DECLARED_JOBS_PER_NAME_MAX) return false;
    const { namespace } = splitReceiverName(receiver);
    const neighbors = this.#queues
      .values()
      .filter((queue) => splitReceiverName(queue.receiver).namespace === namespace);
    return (
      neighbors.reduce((sum, queue) => sum + queue.groups.declarations, jobs.length) <= DECLARED_JOBS_PER_NAMESPACE_MAX
    );
  }

  /** Records how fast the jobs of a worker are. */
  recordResults({ receiver, results }: WorkerPoll): void {
    const queue = results.length === 0 ? undefined : this.#queues.get(receiver);
    if (queue === undefined) return;
    queue.quickAtMs = results.every(({ tookMs }) => tookMs <= PREFETCH_WINDOW_MS)
      ? this.#clock.monotonicMs()
      : -Infinity;
    if (queue.quickTypes.size > QUICK_TYPES_MAX) queue.quickTypes.clear();
    for (const { lease, tookMs } of results) {
      const jobType = this.#byLease.get(lease)?.request.lease.jobType ?? null;
      if (tookMs <= PREFETCH_WINDOW_MS) queue.quickTypes.add(jobType);
      else queue.quickTypes.delete(jobType);
    }
  }

  isQuick(receiver: string, jobType: string | null): boolean {
    return this.#queues.get(receiver)?.quickTypes.has(jobType) === true;
  }

  /** Records that a worker is connected. Returns a function to call when the poll ends. */
  recordPoll(poll: WorkerPoll): (jobs: number) => void {
    const { receiver, worker, concurrency, jobs: declared, running, waitMs } = poll;
    const queue = this.#queueOf(receiver);
    const group = queue.groups.getOrCreate(declared);
    // The settings are optional in a poll.
    group.jobSettings = poll.jobSettings ?? group.jobSettings;
    const markPresent = (forMs: number): void => {
      const untilMs = this.#clock.monotonicMs() + forMs;
      const { pollers } = queue;
      if (pollers.size < POLLERS_PER_NAME_MAX || pollers.has(worker)) pollers.set(worker, { concurrency, untilMs });
      group.presentUntilMs = untilMs;
    };
    markPresent(waitMs + IDLE_WORKER_PRESENCE_MS);
    return (jobs) => markPresent(jobs + running.length > 0 ? BUSY_WORKER_PRESENCE_MS : IDLE_WORKER_PRESENCE_MS);
  }

  #queueOf(receiver: string): WorkerQueue {
    const known = this.#queues.get(receiver);
    if (known !== undefined) return known;
    const queue: WorkerQueue = {
      receiver,
      sinceMs: this.#clock.nowMs(),
      polls: new Set(),
      offers: new SetMap(),
      claimedPolls: new Set(),
      groups: new WorkerGroups(() => this.listener?.onJobTypesChanged(receiver)),
      jobs: new YoungGenerationMap(),
      unboundJobs: new YoungGenerationMap(),
      pollers: new Map(),
      handedAtMs: [],
      quickAtMs: -Infinity,
      quickTypes: new Set(),
      freeSlots: 0,
      presenceTimer: null,
    };
    this.#queues.set(receiver, queue);
    this.#watchPresence(queue);
    this.listener?.onConnectionChanged();
    return queue;
  }

  #watchPresence(queue: WorkerQueue): void {
    queue.presenceTimer = this.#clock.setTimer(IDLE_WORKER_PRESENCE_MS, () => {
      const nowMs = this.#clock.monotonicMs();
      for (const [worker, { untilMs }] of queue.pollers) if (untilMs <= nowMs) queue.pollers.delete(worker);
      queue.groups.removeAbsent(nowMs);
      if (queue.groups.size + queue.jobs.size > 0) return this.#watchPresence(queue);
      this.#queues.delete(queue.receiver);
      this.listener?.onConnectionChanged();
    });
  }

  /** Adds a poll that waits for jobs. Returns a function that ends it, with the jobs that it is about to get. */
  wait(waiting: WaitingPoll): () => void {
    const queue = this.#queueOf(waiting.receiver);
    const claims = { pending: 0, applied: 0, chars: 0 };
    const group = queue.groups.getOrCreate(waiting.jobs);
    const timer = this.#clock.setTimer(waiting.waitMs, () => {
      if (claims.pending === 0) this.#respond(poll, []);
    });
    const sequence = this.#sequence++;
    const state = { boundJobs: new Set<Job>(), claims, unreserved: 0, timer, jobWaitMs: JOB_QUEUE_WAIT_MS };
    const poll: OpenPoll = { ...waiting, sequence, queue, group, ...state };
    group.waitingPolls += 1;
    setUnreserved(poll, poll.take);
    queue.polls.add(poll);
    for (const id of poll.ids) this.#pollsById.add(id, poll);
    queue.freeSlots += poll.take;
    this.#waitingPolls += 1;
    if (poll.take > 0) this.#matchSoon(queue);
    return () => {
      poll.jobWaitMs = STOP_WAIT_MS;
      if (claims.pending + claims.applied === 0) this.#respond(poll, []);
      else if (claims.pending === 0 && queue.polls.has(poll)) this.#awaitJobs(poll);
    };
  }

  /** An applied claim never arrives if its task is cancelled in the same turn. */
  #awaitJobs(poll: OpenPoll): void {
    poll.timer.cancel();
    poll.timer = this.#clock.setTimer(poll.claims.applied > 0 ? poll.jobWaitMs : 0, () => this.#respond(poll, []));
  }

  #respond(poll: OpenPoll, jobs: readonly LeasedRequest[]): void {
    const { queue } = poll;
    if (!queue.polls.delete(poll)) return;
    poll.timer.cancel();
    closeForClaims(poll);
    queue.freeSlots -= poll.claims.pending;
    poll.group.waitingPolls -= 1;
    this.#waitingPolls -= 1;
    for (const id of poll.ids) this.#pollsById.delete(id, poll);
    for (const job of poll.boundJobs) this.#withhold(job, 'given_back');
    poll.respond(jobs);
  }

  /**
   * Reserves a slot for a claim. The poll then waits for the commit instead of its timer, or a slow disk would starve
   * the workers. It takes only the claims of this turn, as many as fit into a response, and none after a paced one.
   */
  reserve(receiver: string, jobType: string | null, callback: Callback, isPaced: boolean): PollReservation | undefined {
    const queue = this.#queues.get(receiver);
    const poll = queue && findOldestOffer(queue, jobType);
    if (queue === undefined || poll === undefined) return undefined;
    const { claims, ids } = poll;
    const chars = estimateChars(callback);
    setUnreserved(poll, poll.unreserved - 1);
    claims.pending += 1;
    claims.chars += chars;
    if (isPaced || claims.chars + chars > POLL_REPLY_CHARS_MAX) closeForClaims(poll);
    else if (claims.pending === 1) queueMicrotask(() => closeForClaims(poll));
    const settle = (isApplied: boolean): void => {
      if (!queue.polls.has(poll)) return;
      queue.freeSlots -= 1;
      claims.pending -= 1;
      if (isApplied) claims.applied += 1;
      if (claims.pending > 0) return;
      closeForClaims(poll);
      this.#awaitJobs(poll);
      queue.claimedPolls.add(poll);
      this.#matchSoon(queue);
    };
    return { ids, settle };
  }

  /** A large job needs a poll of its own, because it would not fit into the response behind other jobs. */
  closeReservedPolls(receiver: string): void {
    for (const poll of this.#queues.get(receiver)?.polls ?? []) if (poll.claims.pending > 0) closeForClaims(poll);
  }

  /** Queues a claim. `settled` is called exactly once, and never synchronously. */
  add(receiver: string, claim: Pick<Job, 'request' | 'mayStillSend' | 'settled'>): void {
    const [pollId] = claim.request.lease.poll ?? [];
    const [boundTo] = pollId === undefined ? [] : this.#pollsById.get(pollId);
    if (pollId !== undefined && boundTo === undefined) {
      queueMicrotask(() => claim.settled({ kind: 'withheld', reason: 'given_back' }));
      return;
    }
    const queue = this.#queueOf(receiver);
    const isPrefetched =
      boundTo === undefined && queue.jobs.size >= queue.freeSlots && claim.request.lease.jobType != null;
    const waitMs = isPrefetched ? PREFETCH_WAIT_MS : JOB_QUEUE_WAIT_MS;
    const timer = this.#clock.setTimer(waitMs, () => this.#withhold(job, 'no_receiver'));
    const job: Job = { ...claim, sequence: this.#sequence++, queue, boundTo, timer, handout: null };
    this.#byKey.set(claim.request.key, job);
    this.#byLease.set(claim.request.lease.id, job);
    queue.jobs.set(job.sequence, job);
    if (boundTo === undefined) queue.unboundJobs.set(job.sequence, job);
    else {
      boundTo.boundJobs.add(job);
      queue.claimedPolls.add(boundTo);
    }
    this.#matchSoon(queue);
  }

  /** Waits for a microtask, so that all claims of one entry share a response. */
  #matchSoon(queue: WorkerQueue): void {
    if (this.#changed.size === 0) queueMicrotask(() => this.#match());
    this.#changed.add(queue);
  }

  #match(): void {
    for (const queue of this.#changed) {
      for (const poll of queue.claimedPolls) if (poll.claims.pending === 0 && poll.boundJobs.size > 0) this.#fill(poll);
      queue.claimedPolls.clear();
      for (const [group, offers] of queue.unboundJobs.size === 0 ? [] : queue.offers.entries())
        for (const poll of offers) {
          if (findUnboundJobs(queue, group).next().done) break;
          if (poll.claims.pending === 0) this.#fill(poll);
        }
      if (queue.freeSlots > 0 || this.prefetchOf(queue.receiver) > 0) this.listener?.onSlotsFreed(queue.receiver);
    }
    this.#changed.clear();
  }

  /** Responds with the jobs that are bound to the poll. Prefetched jobs get the remaining room. */
  #fill(poll: OpenPoll): void {
    const { queue, take, claims } = poll;
    const candidates = [...poll.boundJobs, ...findUnboundJobs(queue, poll.group).take(take - claims.applied)];
    const jobs: LeasedRequest[] = [];
    const isReachable = poll.isReachable();
    let chars = 0;
    for (const job of isReachable ? candidates.sort((one, other) => one.sequence - other.sequence) : []) {
      chars += estimateChars(job.request);
      if (jobs.length > 0 && chars > POLL_REPLY_CHARS_MAX) break;
      if (job.mayStillSend()) jobs.push(this.#handOut(job, poll));
      else this.#withhold(job, 'may_not_send');
    }
    if (jobs.length + claims.applied > 0 || !isReachable) this.#respond(poll, jobs);
  }

  #handOut(job: Job, poll: WaitingPoll): LeasedRequest {
    const { queue, request } = job;
    dequeue(job);
    if (queue.handedAtMs.push(this.#clock.monotonicMs()) > PREFETCH_JOBS_MAX) queue.handedAtMs.shift();
    job.handout = { poll, atMs: this.#clock.nowMs() };
    this.#handedByTask.add(request.taskId, job);
    for (const id of poll.ids) this.#handedByPollId.add(id, job);
    this.#timeLease(job, job.handout.atMs);
    this.listener?.onHandedOut(toAttemptRef(request));
    return { ...request, lease: { ...request.lease, poll: undefined, jobType: undefined } };
  }

  #timeLease(job: Job, startedAtMs: number): void {
    const { timeoutMs, deadlineMs = Infinity } = job.request;
    const nowMs = this.#clock.monotonicMs();
    const deadlineAtMs = nowMs + startedAtMs + deadlineMs - this.#clock.nowMs();
    this.#expireAt(job, Math.min(nowMs + timeoutMs, deadlineAtMs), deadlineAtMs);
  }

  /** Both times are monotonic. */
  #expireAt(job: Job, expiresAtMs: number, deadlineAtMs: number): void {
    const leaseMs = job.request.timeoutMs;
    job.timer.cancel();
    job.timer = this.#clock.setTimer(Math.max(0, expiresAtMs - this.#clock.monotonicMs()), () => {
      const nowMs = this.#clock.monotonicMs();
      const stallEndedAtMs = nowMs - this.stalls.msSinceStall(leaseMs);
      const untilMs = stallGraceUntilMs({ leaseMs, expiresAtMs, deadlineAtMs }, stallEndedAtMs);
      if (untilMs > Math.max(nowMs, expiresAtMs)) this.#expireAt(job, untilMs, deadlineAtMs);
      else this.#settle(job, { kind: 'lease-expired', isOverdue: expiresAtMs >= deadlineAtMs });
    });
  }

  /** Restarts the first lease of a job, until a renewal is in the log. */
  renew(lease: string): void {
    const job = this.#byLease.get(lease);
    if (job?.handout != null) this.#timeLease(job, job.handout.atMs);
  }

  #settle(job: Job, outcome: CallbackOutcome): void {
    const { key, lease, taskId } = job.request;
    if (!this.#byKey.delete(key)) return;
    this.#byLease.delete(lease.id);
    job.timer.cancel();
    dequeue(job);
    this.#handedByTask.delete(taskId, job);
    for (const id of job.handout?.poll.ids ?? []) this.#handedByPollId.delete(id, job);
    queueMicrotask(() => job.settled(outcome));
  }

  #withhold(job: Job, reason: WithheldReason): void {
    this.#settle(job, { kind: 'withheld', reason });
  }

  /** Withholds a claim that is still queued. */
  withhold(key: string): void {
    const job = this.#byKey.get(key);
    if (job?.handout === null) this.#withhold(job, 'may_not_send');
  }

  /** Stops timing a job, because the state shows that its attempt has ended or that its lease is in the log. */
  forget(key: string): void {
    const job = this.#byKey.get(key);
    if (job?.handout != null) this.#settle(job, { kind: 'leased' });
  }

  /** Takes back jobs that were handed out and will not start. */
  release(leases: readonly string[]): void {
    for (const lease of leases) {
      const job = this.#byLease.get(lease);
      if (job !== undefined) this.#withhold(job, 'given_back');
    }
  }

  /** Ends the polls with these ids, and takes back their jobs, because no worker will read the responses. */
  abandon(ids: readonly string[]): void {
    for (const id of ids) {
      for (const poll of this.#pollsById.get(id)) this.#respond(poll, []);
      for (const job of this.#handedByPollId.get(id)) this.#withhold(job, 'given_back');
    }
  }

  /**
   * Ends all polls and returns the queued claims. A response may be on its way to a relay that no longer reads it, so
   * jobs that were handed out can still be taken back for a while. Then their leases go into the log.
   */
  endTerm(): void {
    this.#endPolls();
    for (const job of this.#byKey.values()) {
      job.timer.cancel();
      job.timer = this.#clock.setTimer(HANDOUT_RECALL_MS, () => this.#settle(job, { kind: 'leased' }));
    }
  }

  /** Waits before a shutdown for the jobs that only this node can take back, because their claims name no poll. */
  async drain(graceMs: number): Promise<void> {
    this.#endPolls();
    const untilMs = this.#clock.monotonicMs() + Math.min(graceMs, HANDOUT_RECALL_MS);
    while (this.#clock.monotonicMs() < untilMs && this.#byKey.values().some(({ boundTo }) => boundTo === undefined))
      await sleep(this.#clock, RESULT_BATCH_WINDOW_MS);
  }

  /** Ends all polls and claims. The leases of running jobs go into the log, so nothing waits for those jobs. */
  clear(): void {
    this.#endPolls();
    for (const job of this.#byKey.values()) this.#settle(job, { kind: 'leased' });
  }

  #endPolls(): void {
    for (const queue of this.#queues.values()) {
      for (const poll of queue.polls) this.#respond(poll, []);
      for (const job of queue.jobs.values()) this.#withhold(job, 'given_back');
      queue.presenceTimer?.cancel();
    }
    this.#queues.clear();
  }
}

export const toAttemptRef = ({ taskId, lease: { run, attempt } }: LeasedRequest): AttemptRef => ({
  taskId: taskId as TaskId,
  run,
  attempt,
});

function closeForClaims(poll: OpenPoll): void {
  poll.queue.freeSlots -= poll.unreserved;
  setUnreserved(poll, 0);
}

function setUnreserved(poll: OpenPoll, slots: number): void {
  const { queue, group } = poll;
  queue.groups.addUnreserved(group, slots - poll.unreserved);
  poll.unreserved = slots;
  if (slots > 0) queue.offers.add(group, poll);
  else queue.offers.delete(group, poll);
}

function findOldestOffer({ offers }: WorkerQueue, jobType: string | null): OpenPoll | undefined {
  let oldest: OpenPoll | undefined;
  for (const [group, [poll]] of offers.entries())
    if (poll !== undefined && acceptsJob(group, jobType) && poll.sequence < (oldest?.sequence ?? Infinity))
      oldest = poll;
  return oldest;
}

const findUnboundJobs = ({ unboundJobs }: WorkerQueue, group: WorkerGroup) =>
  unboundJobs.values().filter(({ request }) => acceptsJob(group, request.lease.jobType ?? null));

function dequeue(job: Job): void {
  job.queue.jobs.delete(job.sequence);
  job.queue.unboundJobs.delete(job.sequence);
  job.boundTo?.boundJobs.delete(job);
}

/** An upper estimate of a request's length as JSON. A control character in the body takes six characters. */
function estimateChars({ body, url, headers }: Callback): number {
  if (body !== null && body.length > POLL_REPLY_CHARS_MAX) return Number.POSITIVE_INFINITY;
  let chars = 600 + url.length + JSON.stringify(body).length;
  for (const name in headers) chars += name.length + 2 * (headers[name]?.length ?? 0) + 6;
  return chars;
}
