import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { Command, CreateTask } from '../../../src/tasks/decide/command.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { assertRule } from '../checks/rule.ts';
import { APP, type JobCall, JobChecker } from './job-checker.ts';
import type { Disruption, LeaseChecker } from './lease-checker.ts';
import type { NodeWorld } from './node-world.ts';
import { PollingWorker } from './polling-worker.ts';
import { buildCreateTask } from './random-actor.ts';

/** The new version has another job type, and also accepts payloads in the new format. */
const JOB_TYPES = { old: ['mail', 'charge'], new: ['mail', 'charge', 'export'] } as const;
const AT_MOST_ONCE_TYPE = 'charge';
const WORKERS = 2;
const ACTIVE_KEYS = 3;
/** Fewer than the instants that a key remembers. J1 is strictest for the last call of a key, so keys are short-lived. */
const CALLS_PER_KEY_MAX = 10;
const INTERVAL_MS_MAX = 250;
const PAUSE_MS_MAX = 5_000;
const RETRY_MS = 200;
const RESPONSE_TIMEOUT_MS = 3_000;

type Version = keyof typeof JOB_TYPES;

interface JobKey {
  readonly type: string;
  readonly name: string;
  readonly instants: number[];
  callsLeft: number;
  /** As in the SDKs, a key has one call in flight. */
  isBusy: boolean;
  taskId: TaskId | null;
}

/** An app that enqueues jobs with and without keys, while its workers change versions and its job types are paused. */
export class JobWorkload {
  readonly counts = { jobCalls: 0, repeatedCalls: 0, keyCancellations: 0, deploys: 0, jobPauses: 0 };
  readonly checker: JobChecker;
  /** While `draining`, there are no new calls or faults, pauses end, and all workers get the new version. */
  #phase: 'faulty' | 'draining' | 'stopped' = 'faulty';
  readonly #world: NodeWorld;
  readonly #leases: LeaseChecker;
  readonly #random: Random;
  readonly #faultChance: number;
  readonly #workers: { readonly version: Version; readonly worker: PollingWorker }[];
  readonly #keys: JobKey[];
  readonly #pending = new Set<Command>();
  /** The commands whose request id the cluster must know. */
  readonly #repeatable: Command[] = [];
  #resumeAtMs = 0;
  #serial = 0;

  constructor(world: NodeWorld, leases: LeaseChecker, seed: number, disruption: Disruption) {
    this.checker = new JobChecker(world, leases);
    this.#world = world;
    this.#leases = leases;
    this.#random = createRandom(seed, 'jobs');
    this.#faultChance = disruption === 'planned' ? 0 : this.#random.pick([0, 0.02, 0.1]);
    this.#workers = Array.from({ length: WORKERS }, () => this.#startWorker());
    this.#keys = Array.from({ length: ACTIVE_KEYS }, () => this.#createKey());
    this.#act();
  }

  drain(): void {
    this.#phase = 'draining';
  }

  stop(): void {
    this.#phase = 'stopped';
    for (const { worker } of this.#workers) worker.stop();
  }

  findPendingCall(): string | null {
    const [command] = this.#pending;
    return command === undefined ? null : `${JSON.stringify(command)} is not acknowledged`;
  }

  #act(): void {
    if (this.#phase === 'stopped') return;
    const random = this.#random;
    this.#world.queue.after(random.between(1, INTERVAL_MS_MAX), () => this.#act());
    this.#replaceWorkers();
    if (this.#world.nowMs >= this.#resumeAtMs)
      for (const type of this.checker.pauses.keys()) this.#operate('resume-jobs', type);
    if (this.#phase !== 'faulty') return;
    if (random.chance(0.02)) this.#pause();
    if (random.chance(0.2)) this.#enqueueWithoutKey();
    if (random.chance(0.1)) this.#repeatCall();
    const at = random.below(ACTIVE_KEYS);
    if (this.#keys[at]?.callsLeft === 0) this.#keys[at] = this.#createKey();
    this.#useKey(random.pick(this.#keys));
  }

  #replaceWorkers(): void {
    for (const [at, { version, worker }] of this.#workers.entries()) {
      if (!(this.#phase === 'faulty' ? this.#random.chance(0.02) : version === 'old')) continue;
      this.counts.deploys += 1;
      if (this.#random.chance(this.#faultChance)) worker.crash();
      else worker.stop();
      this.#workers[at] = this.#startWorker();
    }
  }

  #startWorker(): { readonly version: Version; readonly worker: PollingWorker } {
    const version = this.#phase === 'faulty' && this.#random.chance(0.5) ? 'old' : 'new';
    const worker = new PollingWorker({
      ...{ world: this.#world, checker: this.#leases, random: this.#random },
      ...{ receiver: APP, id: `${version}${this.#nextSerial()}` },
      faultChance: () => (this.#phase === 'faulty' ? this.#faultChance : 0),
      app: {
        jobs: JOB_TYPES[version],
        accepts: ({ body }) => version === 'new' || !this.checker.findCall(body).isNewFormat,
        onStarted: (job) => this.checker.onHandlerStarted(job),
      },
    });
    return { version, worker };
  }

  #pause(): void {
    this.counts.jobPauses += 1;
    this.#resumeAtMs = this.#world.nowMs + this.#random.between(0, PAUSE_MS_MAX);
    this.#operate('pause-jobs', this.#random.pick([null, ...JOB_TYPES.new]));
  }

  #operate(type: 'pause-jobs' | 'resume-jobs', job: string | null): void {
    const { leader } = this.#world;
    leader?.now(() =>
      leader.process?.node
        .operate({ type, app: APP, ...(job !== null && { job }) }, { by: 'polling' }, null)
        .catch((error: unknown) => (this.#world.violation ??= error)),
    );
  }

  #nextSerial(): number {
    this.#serial += 1;
    return this.#serial;
  }

  #createKey(): JobKey {
    const type = this.#random.pick(JOB_TYPES.new);
    const callsLeft = 1 + this.#random.below(CALLS_PER_KEY_MAX);
    return { type, name: `${APP}:${type}:${this.#nextSerial()}`, instants: [], callsLeft, isBusy: false, taskId: null };
  }

  #useKey(key: JobKey): void {
    if (key.isBusy || key.callsLeft === 0 || this.#phase !== 'faulty') return;
    key.isBusy = true;
    key.callsLeft -= 1;
    const onDone = (taskId: TaskId | null): void => {
      Object.assign(key, { taskId, isBusy: false });
      // An immediate call races with the claim, the delivery and the result of the previous one.
      if (this.#random.chance(0.4)) this.#world.queue.after(this.#random.between(0, 40), () => this.#useKey(key));
    };
    if (key.taskId === null || this.#random.chance(0.85)) {
      this.#enqueueWithKey(key, onDone);
      return;
    }
    this.counts.keyCancellations += 1;
    this.#submit({ type: 'CancelTask', taskId: key.taskId, version: null }, () => onDone(null));
  }

  #enqueueWithKey({ type, name, instants }: JobKey, onDone: (taskId: TaskId | null) => void): void {
    const random = this.#random;
    const timing = random.pick(['now', 'now', 'delay', 'capped delay', 'at', 'at', 'at'] as const);
    const atMs = timing === 'at' ? this.#pickInstant(instants) : null;
    const call = this.#createCall(type, name, atMs);
    const relative = timing === 'now' ? 'now' : 'in 1s';
    const { draft, idempotency } = buildJob(call, atMs === null ? relative : new Date(atMs).toISOString());
    const command: Command = {
      type: 'EnqueueJob',
      draft: { ...draft, key: name, overlap: 'queue' },
      idempotency,
      ...(timing === 'capped delay' && { maxWaitMs: 1_200 }),
    };
    this.#enqueue(call, command, onDone);
  }

  #pickInstant(earlier: number[]): number {
    if (earlier.length > 0 && this.#random.chance(0.5)) return this.#random.pick(earlier);
    const atMs = Math.round(this.#world.nowMs + this.#random.between(-1_000, 1_000));
    earlier.push(atMs);
    return atMs;
  }

  #enqueueWithoutKey(): void {
    const call = this.#createCall(this.#random.pick(JOB_TYPES.new), null, null);
    this.#enqueue(call, buildJob(call, 'now'), () => {});
  }

  #createCall(type: string, key: string | null, atMs: number | null): JobCall {
    return { serial: this.#nextSerial(), type, key, atMs, isNewFormat: this.#random.chance(0.2) };
  }

  #enqueue(call: JobCall, command: Command, onDone: (taskId: TaskId | null) => void): void {
    this.counts.jobCalls += 1;
    this.checker.onCalled(call);
    this.#submit(command, (taskId) => {
      this.checker.onAcknowledged(call);
      if (this.checker.hasTakenEffect(call)) this.#repeatable.push(command);
      onDone(taskId);
    });
  }

  /** A copy of a recent request arrives late, possibly after further calls of its key. */
  #repeatCall(): void {
    if (this.#repeatable.length === 0) return;
    this.counts.repeatedCalls += 1;
    this.#submit({ ...this.#random.pick(this.#repeatable.slice(-CALLS_PER_KEY_MAX)) }, () => {});
  }

  /** Sends the command to random nodes until one responds with its outcome. */
  #submit(command: Command, onDone: (taskId: TaskId | null) => void): void {
    const world = this.#world;
    const host = this.#random.pick(world.hosts);
    const { process, incarnation } = host;
    let isOpen = true;
    const retry = (): void => {
      if (isOpen) this.#submit(command, onDone);
      isOpen = false;
    };
    this.#pending.add(command);
    world.queue.after(process === null ? RETRY_MS : RESPONSE_TIMEOUT_MS, retry);
    host.now(() =>
      process?.node
        .submit(command, { by: 'polling' })
        .then((response) => {
          if (!isOpen || incarnation !== host.incarnation) return;
          const isKnown = response.outcome === 'committed' || response.outcome === 'refused';
          if (!isKnown || this.#random.chance(this.#faultChance)) return world.queue.after(RETRY_MS, retry);
          assertRule(
            response.outcome === 'committed' || command.type === 'CancelTask',
            'Latest Payload Runs',
            () => `${JSON.stringify(response)} is the response to ${JSON.stringify(command)}`,
          );
          isOpen = false;
          this.#pending.delete(command);
          onDone(response.outcome === 'committed' ? response.task.taskId : null);
        })
        .catch((error: unknown) => (world.violation ??= error)),
    );
  }
}

const buildJob = ({ serial, type }: JobCall, schedule: string): CreateTask => ({
  ...buildCreateTask(`${APP}:${type}`, schedule, {
    callback: { url: `xcron://${APP}/${type}`, method: 'POST', headers: {}, body: String(serial) },
    retry: { attempts: 3, backoffMs: 100, backoffMaxMs: 500 },
    delivery: type === AT_MOST_ONCE_TYPE ? 'at_most_once' : 'at_least_once',
    ifPast: 'run',
    timeoutMs: 3_000,
    deadlineMs: 10_000,
  }),
  idempotency: { key: `call-${serial}`, fingerprint: String(serial) },
});
