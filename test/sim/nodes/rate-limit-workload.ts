import type { CallbackRequest } from '../../../src/node/rpc/callback-request.ts';
import { SEND_LEASE_EXPIRY_WAIT_MS } from '../../../src/node/scheduler/limits.ts';
import type { NamedLimit } from '../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { assertRule } from '../checks/rule.ts';
import type { NodeWorld } from './node-world.ts';
import { buildCreateTask, type RandomActor, startRandomActor } from './random-actor.ts';

/**
 * Simulates clients whose tasks share a rate limit, which they occasionally change. Checks that, whatever happens to
 * the cluster, no time window has more callbacks than the rate allows.
 */

const PER_MS = 1_000;
const CHANGED_CHANCE = 0.02;
/** A partitioned node may keep using the old rate until its lease expires. */
const PROPAGATION_MS = SEND_LEASE_EXPIRY_WAIT_MS + PER_MS;
/** Together, the tasks stay below the lowest rate. */
const TASKS_MAX = 4;
const SCHEDULE = '*/5 * * * * *';
const COUNTS = [2, 3, 5];

export class RateLimitWorkload {
  readonly counts = { sent: 0, set: 0 };
  readonly #world: NodeWorld;
  readonly #actor: RandomActor;
  readonly #name: string;
  /** The rates that some node may still be using, and until when. */
  #rates: { readonly count: number; untilMs: number }[] = [];
  #created = 0;
  /** Arrival times of the callbacks in the current window. */
  #arrivalsMs: number[] = [];

  constructor(world: NodeWorld, seed: number, name: string) {
    this.#world = world;
    this.#name = name;
    this.#actor = startRandomActor(world, seed, `rated tasks of ${name}`, () => this.#act());
    const { onArrived, onCommitted } = world;
    world.onArrived = (request, status) => {
      onArrived(request, status);
      if (request.limit === name) world.check(() => this.#checkRate(request));
    };
    world.onCommitted = (event) => {
      onCommitted(event);
      if (event.type === 'LimitSet' && event.name === name) this.#onRateChanged(event.limit.rate?.count ?? 0);
    };
  }

  stop(): void {
    this.#actor.stop();
  }

  #act(): void {
    const running = this.#world.hosts.filter(({ process }) => process !== null);
    if (running.length === 0) return;
    const { random } = this.#actor;
    const { process } = random.pick(running);
    if (process === null) return;
    const fail = (error: unknown): void =>
      this.#world.check(() => {
        throw error;
      });
    if (this.#rates.length === 0 || random.chance(CHANGED_CHANCE)) {
      const limit: NamedLimit = { rate: { count: random.pick(COUNTS), perMs: PER_MS } };
      this.counts.set += 1;
      const requestId = `${this.#name}/${this.counts.set}` as CommandId;
      process.node.operate({ type: 'set-limit', name: this.#name, limit }, { by: 'rated' }, requestId).catch(fail);
      return;
    }
    if (this.#created >= TASKS_MAX) return;
    this.#created += 1;
    const delivery = random.pick(['at_least_once', 'at_most_once'] as const);
    const creation = buildCreateTask(`${this.#name}${this.#created}`, SCHEDULE, { delivery, limit: this.#name });
    process.node.submit(creation, { by: 'rated' }).then(() => {}, fail);
  }

  #onRateChanged(count: number): void {
    const { nowMs } = this.#world.queue;
    for (const rate of this.#rates) rate.untilMs = Math.min(rate.untilMs, nowMs + PROPAGATION_MS);
    this.#rates.push({ count, untilMs: Number.POSITIVE_INFINITY });
  }

  #checkRate(request: CallbackRequest): void {
    const { nowMs } = this.#world.queue;
    this.counts.sent += 1;
    this.#rates = this.#rates.filter(({ untilMs }) => untilMs > nowMs);
    const allowed = Math.max(...this.#rates.map(({ count }) => count));
    const inWindow = this.#rates.filter(({ untilMs }) => untilMs - SEND_LEASE_EXPIRY_WAIT_MS > nowMs);
    this.#arrivalsMs = [...this.#arrivalsMs.filter((atMs) => nowMs - atMs < PER_MS), nowMs];
    const { length } = this.#arrivalsMs;
    assertRule(
      inWindow.some(({ count }) => length <= count) ||
        this.#world.exemptions.excuse('oldRateAfterChange', length <= allowed),
      'Never More Than The Rate',
      () =>
        `${request.key} is one of ${length} callbacks of ${this.#name} within ${PER_MS} ms, and ${allowed} may be sent`,
    );
  }
}
