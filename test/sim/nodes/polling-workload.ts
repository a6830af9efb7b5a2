import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { Command } from '../../../src/tasks/decide/command.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { assertRule } from '../checks/rule.ts';
import type { Disruption, LeaseChecker } from './lease-checker.ts';
import type { NodeWorld } from './node-world.ts';
import { POISON_PATH, PollingWorker } from './polling-worker.ts';
import { buildCreateTask } from './random-actor.ts';

const TASK_NAME = 'job';
const RECEIVERS = ['images', 'images', 'reports'];
const INTERVAL_MS_MAX = 400;
const LEASES_MS = [3_000, 3_000, 600];
const DEADLINES_MS = [10_000, 10_000, 2_500];
const ATTEMPTS = 3;
const BURST_MAX = 12;
const LEADER_PAUSE_CHANCE = 0.015;
const LEADER_PAUSE_MS_MAX = 7_000;
const RESTART_MS_MAX = 2_000;

/** Creates, edits and cancels tasks for polling workers, and crashes and replaces those workers. */
export class PollingWorkload {
  readonly counts = {
    tasks: 0,
    edits: 0,
    cancellations: 0,
    crashes: 0,
    replacements: 0,
    deadLetters: 0,
    poisonedNodes: 0,
    leaderPauses: 0,
  };
  /** While `draining`, there are no new tasks or faults, and only exited workers are replaced. */
  #phase: 'faulty' | 'draining' | 'stopped' = 'faulty';
  readonly #world: NodeWorld;
  readonly #checker: LeaseChecker;
  readonly #random: Random;
  readonly #disruption: Disruption;
  readonly #faultChance: number;
  readonly #workers: PollingWorker[];
  readonly #poisoned: TaskId[] = [];
  /** The tasks with a change whose outcome is not known. They get no further change, which could overtake it. */
  readonly #changing = new Set<TaskId>();
  #workerCount = 0;
  #hasRateLimit = false;

  constructor(world: NodeWorld, checker: LeaseChecker, seed: number, disruption: Disruption) {
    this.#disruption = disruption;
    this.#world = world;
    this.#checker = checker;
    this.#random = createRandom(seed, 'polling workers');
    this.#faultChance = this.#random.pick([0, 0.02, 0.1]);
    this.#workers = RECEIVERS.map((receiver) => this.#startWorker(receiver));
    this.#act();
  }

  drain(): void {
    this.#phase = 'draining';
  }

  stop(): void {
    this.#phase = 'stopped';
    for (const worker of this.#workers) worker.stop();
  }

  /** Checks that each job that always kills its worker has ended as a dead letter, after a limited number of attempts. */
  checkDeadLetters(): void {
    for (const taskId of this.#poisoned) {
      const { state = 'cancelled' } = this.#world.committed.execution(taskId, 1) ?? {};
      if (state === 'cancelled') continue;
      this.counts.deadLetters += 1;
      assertRule(state === 'failed', 'Attempt Count', () => `task ${taskId} kills its workers, and is ${state}`);
    }
  }

  #startWorker(receiver: string): PollingWorker {
    this.#workerCount += 1;
    return new PollingWorker({
      ...{ world: this.#world, checker: this.#checker, random: this.#random, receiver, id: `w${this.#workerCount}` },
      faultChance: () => (this.#phase === 'faulty' && this.#disruption !== 'planned' ? this.#faultChance : 0),
      onPoisoned: () => this.#crashLeader(),
    });
  }

  /** A poison job kills the leader too, as if both ran in an embedded application. */
  #crashLeader(): void {
    const world = this.#world;
    const { leader } = world;
    if (leader === null || this.#disruption !== 'faults') return;
    this.counts.poisonedNodes += 1;
    world.stop(leader, 0);
    world.queue.after(this.#random.between(1, RESTART_MS_MAX), () => world.start(leader));
  }

  #pauseLeader(): void {
    const { leader, queue } = this.#world;
    if (leader === null) return;
    this.counts.leaderPauses += 1;
    leader.pause();
    queue.after(this.#random.between(1, LEADER_PAUSE_MS_MAX), () => leader.resume());
  }

  #act(): void {
    if (this.#phase === 'stopped') return;
    const random = this.#random;
    this.#world.queue.after(random.between(1, INTERVAL_MS_MAX), () => this.#act());
    for (const [at, worker] of this.#workers.entries()) {
      if (this.#phase === 'faulty' && random.chance(this.#faultChance / 4)) {
        const isCrash = random.chance(0.4);
        this.counts[isCrash ? 'crashes' : 'replacements'] += 1;
        if (isCrash) worker.crash();
        else worker.stop();
      }
      if (worker.state !== 'working' && random.chance(0.3)) this.#workers[at] = this.#startWorker(RECEIVERS[at] ?? '');
    }
    if (this.#phase !== 'faulty') return;
    if (this.#disruption === 'faults' && random.chance(LEADER_PAUSE_CHANCE)) this.#pauseLeader();
    if (!this.#hasRateLimit && random.chance(0.1)) this.#setRateLimit();
    if (random.chance(0.3)) this.#change();
    else for (let left = random.chance(0.1) ? random.below(BURST_MAX) : 1; left > 0; left -= 1) this.#create();
  }

  #setRateLimit(): void {
    const { leader } = this.#world;
    const limit = { rate: { count: this.#random.pick([2, 20]), perMs: 1_000 } };
    leader?.now(() =>
      leader.process?.node.operate({ type: 'set-limit', name: 'paced', limit }, { by: 'polling' }, null).then(
        ({ outcome }) => (this.#hasRateLimit ||= outcome === 'done'),
        (error: unknown) => (this.#world.violation ??= error),
      ),
    );
  }

  #create(): void {
    const random = this.#random;
    const isPoison = random.chance(0.015);
    const url = `xcron://${random.pick(RECEIVERS)}${isPoison ? POISON_PATH : '/'}`;
    const command = buildCreateTask(TASK_NAME, random.pick(['now', 'now', 'in 2s']), {
      callback: { url, method: 'POST', headers: {}, body: '0' },
      retry: { attempts: ATTEMPTS, backoffMs: 100, backoffMaxMs: 500 },
      delivery: isPoison || random.chance(0.6) ? 'at_least_once' : 'at_most_once',
      ...(this.#hasRateLimit && random.chance(0.2) && { limit: 'paced' }),
      timeoutMs: random.pick(LEASES_MS),
      deadlineMs: random.pick(DEADLINES_MS),
    });
    this.#submit(command, (taskId) => {
      this.counts.tasks += 1;
      if (isPoison) this.#poisoned.push(taskId);
    });
  }

  #change(): void {
    const { committed } = this.#world;
    const candidates = committed
      .liveTaskIds()
      .filter((taskId) => committed.task(taskId)?.definition.name === TASK_NAME && !this.#changing.has(taskId));
    const task = candidates.length === 0 ? undefined : committed.task(this.#random.pick(candidates));
    if (task === undefined) return;
    const { taskId, definition } = task;
    const isCancel = this.#random.chance(0.4);
    const body = isCancel ? Infinity : Number(definition.callback.body) + 1;
    const changes = {
      callback: { ...definition.callback, body: String(body) },
      timeoutMs: this.#random.pick(LEASES_MS),
    };
    const target = { taskId, version: null };
    this.#changing.add(taskId);
    this.#submit(isCancel ? { type: 'CancelTask', ...target } : { type: 'UpdateTask', ...target, changes }, () => {
      this.counts[isCancel ? 'cancellations' : 'edits'] += 1;
      this.#changing.delete(taskId);
      this.#checker.expectBody(taskId, body);
    });
  }

  #submit(command: Command, onCommitted: (taskId: TaskId) => void): void {
    const host = this.#random.pick(this.#world.hosts);
    const { process, incarnation } = host;
    host.now(() =>
      process?.node.submit(command, { by: 'polling' }).then(
        (response) => {
          if (response.outcome === 'committed' && incarnation === host.incarnation) onCommitted(response.task.taskId);
        },
        (error: unknown) => (this.#world.violation ??= error),
      ),
    );
  }
}
