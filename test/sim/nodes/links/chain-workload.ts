import type { Random } from '../../../../src/sim/random.ts';
import type { DueSpan } from '../../../../src/tasks/task.ts';
import { createTestServer, type TestServer } from '../../../api/http/test-server.ts';
import { assertRule } from '../../checks/rule.ts';
import type { NodeProcess } from '../node-process.ts';
import type { NodeWorld } from '../node-world.ts';
import { flushPromises } from '../simulate-nodes.ts';
import { findPendingBackfillRun, hasChangedSince } from './live-runs.ts';
import {
  formatRun,
  formatTask,
  inheritsSchedule,
  isDeadLetter,
  isOpen,
  listGatedRuns,
  listRuns,
  listScheduledRuns,
  type ModelRun,
  type ModelTask,
  type TaskModel,
} from './task-model.ts';

/** Simulates users who try, repair and repeat chains, and stop backfills. They use the HTTP API, because it selects the steps. */

const ACTIONS = [
  ...['trial', 'trial', 'trial', 'repair', 'repair', 'repair', 'repeat', 'repeat', 'backfill', 'backfill'],
  ...['retry', 'retry', 'stop'],
] as const;
type Action = (typeof ACTIONS)[number];
const STOP_CHANCE = 0.3;
const STOP_DELAY_MS_MAX = 60;
const REPAIRED_RUNS_MAX = 4;
const PAUSE_DELAY_MS_MAX = 100;
const PAUSE_MS = 700;
/** An injected request reaches its handler within this many turns of the event loop. */
const TURNS_PER_REQUEST = 8;

interface Request {
  readonly task: ModelTask;
  readonly method?: 'DELETE';
  readonly route: string;
  readonly body?: object;
  /** For a repetition of a chain: the due times of its first step. */
  readonly repeated?: DueSpan;
}

interface StepRun {
  readonly step: ModelTask;
  readonly run: ModelRun;
}

interface RepairResponse {
  readonly done?: number;
  readonly steps?: readonly { readonly id: string }[];
}

export class ChainWorkload {
  readonly counts = { chainRequests: 0, refusedChainRequests: 0, retriesOfRepairedRuns: 0, busyRepetitions: 0 };
  readonly #world: NodeWorld;
  readonly #model: TaskModel;
  readonly #random: Random;
  /** Only some runs pause their trials, so that most trials finish. */
  readonly #pausesTrials: boolean;
  readonly #servers = new WeakMap<NodeProcess, TestServer>();
  readonly #unsent: Request[] = [];

  constructor(world: NodeWorld, model: TaskModel, random: Random, pausesTrials: boolean) {
    this.#world = world;
    this.#model = model;
    this.#random = random;
    this.#pausesTrials = pausesTrials;
  }

  act(): void {
    const random = this.#random;
    const { live } = this.#model;
    if (live.length === 0) return;
    const failing = live.filter((one) => listRuns(one).some(isDeadLetter));
    const roots = live.filter(({ definition }) => definition.after === undefined);
    const action = random.pick(ACTIONS);
    const preferred = action === 'trial' || action === 'repeat' ? roots : failing;
    const task = random.pick(preferred.length > 0 && random.chance(0.6) ? preferred : live);
    const request = this.#buildRequest(action, task);
    if (request === null) return;
    this.#unsent.push(request);
    if (action === 'trial' && this.#pausesTrials)
      this.#world.queue.after(random.between(0, PAUSE_DELAY_MS_MAX), () => this.#pauseWaitingStep());
    if (request.route === '/backfill' && request.body !== undefined && random.chance(STOP_CHANCE))
      this.#world.queue.after(random.between(0, STOP_DELAY_MS_MAX), () => this.#unsent.push(buildStop(task)));
    // A double click.
    if (random.chance(0.2)) this.#unsent.push(request);
  }

  /** Call it between two steps of the world. Starting a server takes real time, which must not become simulated time. */
  async sendRequests(): Promise<void> {
    for (const request of this.#unsent.splice(0)) {
      const running = this.#world.hosts.filter(({ process, isPaused }) => process !== null && !isPaused);
      const process = running.length === 0 ? null : this.#random.pick(running).process;
      if (process === null) continue;
      this.#send(await this.#getServer(process), request).catch((error: unknown) => (this.#world.violation ??= error));
      for (let turn = 0; turn < TURNS_PER_REQUEST; turn += 1) await flushPromises();
    }
  }

  #pauseWaitingStep(): void {
    const task = this.#model.live.findLast((one) => listGatedRuns(one).some(({ chain }) => chain === 'trial'));
    if (task === undefined) return;
    this.#unsent.push({ task, route: '/pause' });
    this.#world.queue.after(PAUSE_MS, () => this.#unsent.push({ task, route: '/resume' }));
  }

  #buildRequest(action: Action, task: ModelTask): Request | null {
    const random = this.#random;
    const runs = listScheduledRuns(task).slice(-random.between(1, REPAIRED_RUNS_MAX));
    const fromMs = runs[0]?.dueAtMs ?? task.epochs.at(-1)?.fromMs ?? 0;
    const from = new Date(fromMs).toISOString();
    switch (action) {
      case 'trial':
        return { task, route: '/run', body: { chain: true } };
      case 'repair':
        return { task, route: '/backfill', body: { chain: true, from, failed: random.chance(0.85) } };
      case 'backfill':
        return { task, route: '/backfill', body: { from, [random.chance(0.75) ? 'failed' : 'again']: true } };
      case 'repeat': {
        // The newest time is often still in progress, so that a range with it is refused.
        const throughMs = Math.min(this.#world.nowMs - 1, runs.at(random.pick([-1, -2, -2]))?.dueAtMs ?? fromMs);
        const to = new Date(throughMs + 1).toISOString();
        return {
          task,
          route: '/backfill',
          body: { chain: true, from, to, again: true },
          repeated: { fromMs, throughMs },
        };
      }
      case 'retry':
        return this.#buildRetry();
      case 'stop':
        return buildStop(this.#model.live.find((one) => listRuns(one).some(({ left }) => left.length > 0)) ?? task);
    }
  }

  #buildRetry(): Request | null {
    const requests = this.#model.live.flatMap((task) =>
      listRuns(task)
        .filter((run) => run.isRepaired || (isDeadLetter(run) && findPendingBackfillRun(task, run.nominalMs)))
        .map(({ run }) => ({ task, route: `/executions/${run}/retry` })),
    );
    if (requests.length === 0) return null;
    this.counts.retriesOfRepairedRuns += 1;
    return this.#random.pick(requests);
  }

  /** Returns the released, open runs in the range, of the task and of the tasks that follow only it and its schedule. */
  #listStartedRuns(first: ModelTask, { fromMs, throughMs }: DueSpan): readonly StepRun[] {
    const follows = (step: ModelTask): boolean =>
      inheritsSchedule(step) && step.definition.after?.join() === first.definition.key;
    const isInRange = ({ dueAtMs }: ModelRun): boolean => fromMs <= dueAtMs && dueAtMs <= throughMs;
    // An edit can move a run to another night.
    const steps = this.#model.live.filter(
      (step) => (step === first || follows(step)) && !this.#model.isJobPaused(step) && !hasChangedSince(step, fromMs),
    );
    return steps.flatMap((step) =>
      listRuns(step)
        .filter((run) => run.trigger !== 'manual' && isOpen(run) && run.state !== 'gated' && isInRange(run))
        .map((run) => ({ step, run })),
    );
  }

  async #getServer(process: NodeProcess): Promise<TestServer> {
    const server = this.#servers.get(process) ?? createTestServer({ node: process.node, clock: process.clock });
    this.#servers.set(process, server);
    await server.inject('GET', '/livez');
    return server;
  }

  async #send(server: TestServer, { task, method, route, body, repeated }: Request): Promise<void> {
    this.counts.chainRequests += 1;
    const known = this.#model.chainRequests.length;
    const sentAtMs = this.#world.nowMs;
    const started = repeated === undefined ? [] : this.#listStartedRuns(task, repeated);
    const path = `/v1/tasks/${task.taskId}${route}`;
    const { status, text, json } = await server.inject(method ?? 'POST', path, { json: body });
    const label = `${route} of ${formatTask(task)} gets ${status} ${text}`;
    assertRule(status !== 500, 'Chain Starts As One', () => label);
    if (status >= 300) this.counts.refusedChainRequests += 1;
    if (repeated !== undefined && text.includes('chain_busy')) this.counts.busyRepetitions += 1;
    const { done = 0, steps = [{ id: task.taskId }] } = json as RepairResponse;
    if (status >= 300 || route !== '/backfill' || done === 0) return;
    // The repetition would omit such a run, which does not follow the repeated steps.
    for (const { step, run } of started)
      assertRule(
        !isOpen(run) ||
          run.isRevived ||
          step.state !== 'scheduled' ||
          Math.max(step.editedAtMs, task.editedAtMs) >= sentAtMs,
        'Chain Starts As One',
        () => `${label}, although ${formatRun(step, run)} is under way`,
      );
    const promised = steps.map(({ id }) => id).join();
    assertRule(
      this.#model.chainRequests.slice(known).some((tasks) => tasks.map(({ taskId }) => taskId).join() === promised),
      'Chain Starts As One',
      () => `${label}, and no decision has exactly these steps`,
    );
  }
}

const buildStop = (task: ModelTask): Request => ({ task, method: 'DELETE', route: '/backfill' });
