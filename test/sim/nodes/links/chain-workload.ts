import type { Random } from '../../../../src/sim/random.ts';
import { createTestServer, type TestServer } from '../../../api/http/test-server.ts';
import { assertRule } from '../../checks/rule.ts';
import type { NodeProcess } from '../node-process.ts';
import type { NodeWorld } from '../node-world.ts';
import { flushPromises } from '../simulate-nodes.ts';
import {
  formatTask,
  listGatedRuns,
  listRuns,
  listScheduledRuns,
  type ModelRun,
  type ModelTask,
  type TaskModel,
} from './task-model.ts';

/** Simulates users who try and repair chains. They use the HTTP API, because it selects the steps. */

const ACTIONS = ['trial', 'trial', 'repair', 'repair', 'retry'] as const;
const REPAIRED_RUNS_MAX = 4;
const PAUSE_DELAY_MS_MAX = 100;
const PAUSE_MS = 700;
/** An injected request reaches its handler within this many turns of the event loop. */
const TURNS_PER_REQUEST = 8;

interface Request {
  readonly task: ModelTask;
  readonly route: string;
  readonly body?: object;
}

interface RepairResponse {
  readonly done?: number;
  readonly steps?: readonly { readonly id: string }[];
}

export class ChainWorkload {
  readonly counts = { chainRequests: 0, refusedChainRequests: 0, retriesOfRepairedRuns: 0 };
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
    const preferred = action === 'trial' ? roots : failing;
    const task = random.pick(preferred.length > 0 && random.chance(0.6) ? preferred : live);
    const request = action === 'retry' ? this.#buildRetry() : this.#buildChainRequest(action, task);
    if (request === null) return;
    this.#unsent.push(request);
    if (action === 'trial' && this.#pausesTrials)
      this.#world.queue.after(random.between(0, PAUSE_DELAY_MS_MAX), () => this.#pauseWaitingStep());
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
    this.#unsent.push({ task, route: 'pause' });
    this.#world.queue.after(PAUSE_MS, () => this.#unsent.push({ task, route: 'resume' }));
  }

  #buildChainRequest(action: 'trial' | 'repair', task: ModelTask): Request {
    if (action === 'trial') return { task, route: 'run', body: { chain: true } };
    const oldest = listScheduledRuns(task).slice(-this.#random.between(1, REPAIRED_RUNS_MAX))[0];
    const from = new Date(oldest?.dueAtMs ?? task.epochs.at(-1)?.fromMs ?? 0).toISOString();
    return { task, route: 'backfill', body: { chain: true, from, failed: this.#random.chance(0.85) } };
  }

  #buildRetry(): Request | null {
    const requests = this.#model.live.flatMap((task) =>
      listRuns(task)
        .filter(({ isRepaired }) => isRepaired)
        .map(({ run }) => ({ task, route: `executions/${run}/retry` })),
    );
    if (requests.length === 0) return null;
    this.counts.retriesOfRepairedRuns += 1;
    return this.#random.pick(requests);
  }

  async #getServer(process: NodeProcess): Promise<TestServer> {
    const server = this.#servers.get(process) ?? createTestServer({ node: process.node, clock: process.clock });
    this.#servers.set(process, server);
    await server.inject('GET', '/livez');
    return server;
  }

  async #send(server: TestServer, { task, route, body }: Request): Promise<void> {
    this.counts.chainRequests += 1;
    const known = this.#model.chainRequests.length;
    const { status, text, json } = await server.inject('POST', `/v1/tasks/${task.taskId}/${route}`, { json: body });
    const label = `${route} of ${formatTask(task)} gets ${status} ${text}`;
    assertRule(status !== 500, 'Chain Starts As One', () => label);
    if (status >= 300) this.counts.refusedChainRequests += 1;
    const { done = 0, steps = [] } = json as RepairResponse;
    if (status >= 300 || route !== 'backfill' || done === 0) return;
    const promised = steps.map(({ id }) => id).join();
    assertRule(
      this.#model.chainRequests.slice(known).some((tasks) => tasks.map(({ taskId }) => taskId).join() === promised),
      'Chain Starts As One',
      () => `${label}, and no decision has exactly these steps`,
    );
  }
}

const isDeadLetter = ({ state, trigger, isRepaired }: ModelRun): boolean =>
  state === 'failed' && trigger !== 'manual' && !isRepaired;
