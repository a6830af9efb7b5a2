import type { BulkItemOutcome } from '../../../src/node/rpc/outcomes.ts';
import { assertRule } from '../checks/rule.ts';
import type { NodeWorld } from './node-world.ts';
import { buildCreateTask, type RandomActor, startRandomActor } from './random-actor.ts';

/**
 * Simulates clients that create tasks in bulk, on any node, and checks that each item's result is true. Duplicate
 * creation is checked by name for all tasks elsewhere.
 */

/** Keeps bulk requests rare, so that their tasks do not crowd out those of the other workloads. */
const SHARE = 0.3;
const TASKS_MAX = 8;

export class BulkCreateWorkload {
  readonly counts = { togetherAsked: 0, togetherCreated: 0 };
  readonly #world: NodeWorld;
  readonly #actor: RandomActor;
  readonly #rejected = new Set<string>();
  readonly #created = new Set<string>();
  #requests = 0;

  constructor(world: NodeWorld, seed: number) {
    this.#world = world;
    this.#actor = startRandomActor(world, seed, 'many at once', () => this.#act());
    const { onCommitted } = world;
    world.onCommitted = (event) => {
      onCommitted(event);
      if (event.type !== 'TaskCreated') return;
      const name = event.definition.name ?? '';
      this.#created.add(name);
      assertRule(
        !this.#rejected.has(name),
        'Acknowledged Is Committed',
        () => `${name} is created, and was said not to be`,
      );
    };
  }

  stop(): void {
    this.#actor.stop();
  }

  #act(): void {
    const { random } = this.#actor;
    const running = this.#world.hosts.filter(({ process }) => process !== null);
    if (running.length === 0 || !random.chance(SHARE)) return;
    const host = random.pick(running);
    const { process, incarnation } = host;
    this.#requests += 1;
    const commands = Array.from({ length: random.between(2, TASKS_MAX) }, (_, at) => {
      // Each task runs once, so it finishes soon. A time in the past is rejected.
      const atMs = Math.round(this.#world.nowMs + random.between(-300, 6_000));
      return buildCreateTask(`m${this.#requests}-${at}`, new Date(atMs).toISOString());
    });
    this.counts.togetherAsked += commands.length;
    process?.node.submitMany(commands, { by: 'many' }).then(
      (outcomes) => {
        if (incarnation !== host.incarnation) return;
        this.#world.note(host, 'many', outcomes.length, 0, () => ({ commands, outcomes }));
        this.#world.check(() => {
          for (const [at, outcome] of outcomes.entries()) this.#checkResult(commands[at]?.draft.name ?? '', outcome);
        });
      },
      (error: unknown) =>
        this.#world.check(() => {
          throw error;
        }),
    );
  }

  #checkResult(name: string, outcome: BulkItemOutcome): void {
    if (outcome.outcome === 'unknown') return;
    if (outcome.outcome === 'committed') {
      this.counts.togetherCreated += 1;
      const task = this.#world.committed.task(outcome.taskId);
      const actualName = task?.definition.name;
      assertRule(
        actualName === name,
        'Acknowledged Is Committed',
        () => `${name} is acknowledged as ${outcome.taskId}, which is ${actualName}`,
      );
      return;
    }
    this.#rejected.add(name);
    assertRule(
      !this.#created.has(name),
      'Acknowledged Is Committed',
      () => `${name} is ${outcome.outcome}, and exists`,
    );
  }
}
