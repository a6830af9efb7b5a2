import type { PolledJob } from '../../../src/node/service/poll-relay.ts';
import type { TaskEvent } from '../../../src/tasks/evolve/event.ts';
import type { TaskDefinition, TaskId } from '../../../src/tasks/task.ts';
import { assertRule } from '../checks/rule.ts';
import type { LeaseChecker } from './lease-checker.ts';
import type { NodeWorld } from './node-world.ts';

export const APP = 'shop';

/** A producer's call. Its payload is its serial number, so a later call has a greater payload. */
export interface JobCall {
  readonly serial: number;
  readonly type: string;
  /** The task key. */
  readonly key: string | null;
  /** The instant that the call asks for, unless it asks for a delay or for no time. */
  readonly atMs: number | null;
  /** The schema of old workers rejects the payload. */
  readonly isNewFormat: boolean;
}

/** The history of a key. A call without a key has a history of its own. */
interface KeyHistory {
  readonly acknowledged: JobCall[];
  readonly starts: { readonly call: JobCall; readonly run: Run; readonly lease: string }[];
  /** The instants whose run has started, or was lost in a way that the leader cannot tell from a start. */
  readonly usedInstants: Set<number>;
  /** The runs that were cancelled or replaced with an open claim, until a call follows the return of that claim. */
  endedClaims: { readonly taskId: TaskId; readonly number: number; readonly run: Run }[];
  /** The greatest payload that has started, was cancelled, or was lost with the last attempt of its run. */
  settledSerial: number;
}

interface JobTask {
  /** The call whose payload the task has. */
  call: JobCall;
  atMs: number;
  readonly runs: Map<number, Run>;
  readonly createdAtIndex: number;
  cancelledInTerm?: number;
}

interface Run {
  readonly label: string;
  readonly task: JobTask;
  readonly atMs: number;
  /** The payload of the task at the latest claim. */
  claimedSerial: number;
  hasOpenClaim?: boolean;
  hasStarted?: true;
  replacedBy?: JobCall;
}

/** The latest clock reading and the latest call when a pause was committed. */
interface Pause {
  readonly atMs: number;
  readonly serial: number;
}

/**
 * Checks the invariants of keyed jobs (J1 to J5) and of pauses. It compares the calls of producers with what handlers
 * receive and with the committed claims, and does not use the node's memory of keys or its marks on replaced runs.
 */
export class JobChecker {
  readonly counts = { jobStarts: 0, replacedRuns: 0, claimsAtCreation: 0 };
  /** By job type, or null for the whole app. */
  pauses: ReadonlyMap<string | null, Pause> = new Map();
  readonly #world: NodeWorld;
  readonly #leases: LeaseChecker;
  readonly #calls = new Map<number, JobCall>();
  readonly #written = new Set<JobCall>();
  readonly #histories = new Map<string | JobCall, KeyHistory>();
  readonly #tasks = new Map<TaskId, JobTask>();

  constructor(world: NodeWorld, leases: LeaseChecker) {
    this.#world = world;
    this.#leases = leases;
    const { onCommitted } = world;
    world.onCommitted = (event) => {
      onCommitted(event);
      this.#onCommitted(event);
    };
  }

  onCalled(call: JobCall): void {
    this.#calls.set(call.serial, call);
    const history = this.#getHistory(call);
    history.endedClaims = history.endedClaims.filter(({ run }) => run.hasOpenClaim);
  }

  onAcknowledged(call: JobCall): void {
    const { acknowledged, endedClaims } = this.#getHistory(call);
    // J2 forbids a second run while the leader cannot distinguish such a claim from a start.
    const mayHaveStarted = endedClaims.some(
      ({ taskId, number, run }) => run.atMs === call.atMs && this.#leases.mayHaveStarted(taskId, number),
    );
    if (this.hasTakenEffect(call) || !mayHaveStarted) acknowledged.push(call);
  }

  hasTakenEffect(call: JobCall): boolean {
    return this.#written.has(call);
  }

  findCall(body: string | null): JobCall {
    const call = this.#calls.get(Number(body));
    assertRule(call !== undefined, 'Latest Payload Runs', () => `no call has the payload ${body}`);
    return call;
  }

  onHandlerStarted({ lease, body }: PolledJob): void {
    const claim = this.#leases.findClaim(lease);
    const run = this.#tasks.get(claim.taskId)?.runs.get(claim.run);
    assertRule(run !== undefined, 'Claimed Before Sent', () => `${claim.label} belongs to no job`);
    const call = this.findCall(body);
    const history = this.#getHistory(call);
    for (const other of history.starts.filter((start) => start.run !== run)) {
      const describe = () => `${run.label} starts ${JSON.stringify(call)} after ${other.run.label}`;
      // J3
      assertRule(other.call !== call, 'One Effect A Request', describe);
      // J2
      assertRule(call.atMs === null || other.call.atMs !== call.atMs, 'One Run An Instant', describe);
      // J5. An election ends the wait for the handler of a cancelled run.
      const isWaitOver = (other.run.task.cancelledInTerm ?? Infinity) < this.#world.committed.term;
      assertRule(isWaitOver || !this.#leases.isLeaseHeld(other.lease), 'One Handler A Key', describe);
    }
    this.counts.jobStarts += 1;
    run.hasStarted = true;
    history.starts.push({ call, run, lease });
    history.usedInstants.add(run.atMs);
    this.#settle(call);
  }

  /** J1. All tasks must have finished. */
  checkPayloadsRan(): void {
    for (const { acknowledged, usedInstants, settledSerial } of this.#histories.values()) {
      const lost = acknowledged.find(
        ({ serial, atMs }) => serial > settledSerial && (atMs === null || !usedInstants.has(atMs)),
      );
      assertRule(lost === undefined, 'Latest Payload Runs', () => `no run follows ${JSON.stringify(lost)}`);
    }
  }

  #getHistory(call: JobCall): KeyHistory {
    const id = call.key ?? call;
    const history = this.#histories.get(id) ?? {
      acknowledged: [],
      starts: [],
      usedInstants: new Set(),
      endedClaims: [],
      settledSerial: 0,
    };
    this.#histories.set(id, history);
    return history;
  }

  #settle(call: JobCall, serial = call.serial): void {
    const history = this.#getHistory(call);
    history.settledSerial = Math.max(history.settledSerial, serial);
  }

  #onCommitted(event: TaskEvent): void {
    if (event.type === 'JobPausesSet') this.#onPausesSet(event.jobs);
    if (event.type === 'TaskCreated' || event.type === 'TaskUpdated') this.#onWritten(event.taskId, event.definition);
    const task = 'taskId' in event ? this.#tasks.get(event.taskId) : undefined;
    if (task === undefined) return;
    const run = 'run' in event ? task.runs.get(event.run) : undefined;
    if (run !== undefined && 'attempt' in event && event.type !== 'JobAwaited') run.hasOpenClaim = false;
    switch (event.type) {
      case 'TaskCancelled':
        task.cancelledInTerm = this.#world.committed.term;
        this.#settle(task.call);
        this.#recordEndedClaims(event.taskId, task, [...task.runs.keys()]);
        return;
      case 'RunsReplaced':
        this.#recordEndedClaims(event.taskId, task, event.runs);
        return;
      case 'CancelledClaimReturned':
        if (run !== undefined) run.hasOpenClaim = false;
        return;
      case 'ExecutionClaimed':
      case 'AttemptClaimed':
        this.#onClaimed(task, event);
        return;
      case 'AttemptFailed':
      case 'ExecutionFailed':
      case 'ExecutionDoubted': {
        // `LeaseChecker` judges whether the lease was allowed to expire.
        if (run === undefined || (event.error !== 'job_silent' && event.error !== 'node_lost')) return;
        this.#getHistory(task.call).usedInstants.add(run.atMs);
        if (event.type !== 'AttemptFailed') this.#settle(task.call, run.claimedSerial);
        return;
      }
      default:
        return;
    }
  }

  #recordEndedClaims(taskId: TaskId, task: JobTask, numbers: readonly number[]): void {
    for (const [number, run] of task.runs)
      if (run.hasOpenClaim && numbers.includes(number))
        this.#getHistory(task.call).endedClaims.push({ taskId, number, run });
  }

  #onPausesSet(types: readonly (string | null)[]): void {
    const started = { atMs: this.#world.latestMs, serial: Math.max(...this.#calls.keys()) };
    this.pauses = new Map(types.map((type) => [type, this.pauses.get(type) ?? started]));
  }

  #onWritten(taskId: TaskId, { name, callback, schedule }: TaskDefinition): void {
    if (!name?.startsWith(`${APP}:`) || schedule.kind !== 'once') return;
    const call = this.findCall(callback.body);
    // J3
    assertRule(!this.#written.has(call), 'One Effect A Request', () => `${JSON.stringify(call)} is written twice`);
    this.#written.add(call);
    const written = { call, atMs: schedule.atMs };
    const task: JobTask = Object.assign(
      this.#tasks.get(taskId) ?? { runs: new Map(), createdAtIndex: this.#world.committed.index },
      written,
    );
    this.#tasks.set(taskId, task);
    for (const run of task.runs.values()) {
      if (!run.hasStarted || run.replacedBy !== undefined || run.atMs === call.atMs) continue;
      run.replacedBy = call;
      this.counts.replacedRuns += 1;
    }
  }

  /** Q9. Jobs with a key or a delay are left out, because they can wait for other reasons. */
  #checkOvertakesNone({ call }: JobTask, label: string): void {
    this.counts.claimsAtCreation += 1;
    for (const [taskId, other] of this.#tasks) {
      if (other.call === call) return;
      const isWaiting = other.call.key === null && other.call.type === call.type && other.runs.size === 0;
      assertRule(!isWaiting, 'New Job Overtakes None', () => `${label} is claimed at its creation, before ${taskId}`);
    }
  }

  #onClaimed(task: JobTask, claim: { readonly taskId: TaskId; readonly run: number }): void {
    const { call, atMs, runs } = task;
    const label = `${claim.taskId}/${claim.run}`;
    const run = runs.get(claim.run) ?? { label, task, atMs, claimedSerial: 0 };
    runs.set(claim.run, run);
    run.hasOpenClaim = true;
    run.claimedSerial = call.serial;
    if (task.createdAtIndex === this.#world.committed.index) this.#checkOvertakesNone(task, label);
    // J4
    assertRule(
      run.replacedBy === undefined,
      'Replaced Run Ends',
      () => `${label} is retried after ${JSON.stringify(run.replacedBy)}`,
    );
    // A claim that the leader proposed before it applied the pause may follow the pause in the log.
    for (const [type, pause] of this.pauses) {
      if (type !== null && type !== call.type) continue;
      const mayPrecede = call.serial <= pause.serial && this.#world.committed.logTimeMs <= pause.atMs;
      assertRule(mayPrecede, 'Paused Type Waits', () => `${label} is claimed while ${type ?? APP} is paused`);
    }
  }
}
