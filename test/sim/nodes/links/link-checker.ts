import type { TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import type { SimulationRule } from '../../checks/rule.ts';
import type { NodeWorld } from '../node-world.ts';
import { TaskModel } from './task-model.ts';

/** A decision that has taken effect. */
export interface AppliedDecision {
  readonly events: readonly TaskEvent[];
  readonly by: string;
  readonly atMs: number;
  readonly index: number;
  /** How many earlier decisions of the same client request were rejected. */
  readonly conflicts: number;
}

/** Something that a stable leader must do soon, unless its reason goes away. */
export interface Obligation {
  readonly rule: SimulationRule;
  /** Identifies the obligation, so it must not change with time. */
  readonly text: string;
  /** How much longer than a decision it may take. */
  readonly extraMs?: number;
}

export abstract class InvariantChecker {
  abstract readonly counts: Readonly<Record<string, number>>;
  protected readonly world: NodeWorld;
  protected readonly model: TaskModel;

  constructor(world: NodeWorld, model: TaskModel) {
    this.world = world;
    this.model = model;
  }

  /** Called before the model has the event. */
  abstract beforeEvent(event: TaskEvent, decision: AppliedDecision): void;
  afterDecision(_decision: AppliedDecision): void {}
  afterEntry(_atMs: number): void {}
  abstract listObligations(): readonly Obligation[];
}

/** Feeds the committed decisions to the model and to the checkers of the invariants in decision 0045. */
export class LinkChecker {
  readonly model = new TaskModel();
  readonly #checkers: readonly InvariantChecker[];
  readonly #conflicts = new Map<string, number>();

  constructor(world: NodeWorld, checkers: readonly (new (world: NodeWorld, model: TaskModel) => InvariantChecker)[]) {
    this.#checkers = checkers.map((Checker) => new Checker(world, this.model));
    world.onEntryCommitted = ({ index }, { pairs, atMs }, results) => {
      for (const [at, { events, by }] of pairs.entries()) {
        const conflicts = this.#conflicts.get(by) ?? 0;
        if (results[at]?.applied === true) this.#apply({ events, by, atMs, index, conflicts });
        else if (by !== 'schedule') this.#conflicts.set(by, conflicts + 1);
      }
      for (const checker of this.#checkers) checker.afterEntry(atMs);
    };
  }

  get counts(): Readonly<Record<string, number>> {
    return Object.assign({}, ...this.#checkers.map(({ counts }) => counts));
  }

  listObligations(): readonly Obligation[] {
    return this.#checkers.flatMap((checker) => checker.listObligations());
  }

  #apply(decision: AppliedDecision): void {
    for (const event of decision.events) {
      for (const checker of this.#checkers) checker.beforeEvent(event, decision);
      this.model.apply(event, decision.atMs);
    }
    this.model.linkSteps(decision.events);
    for (const checker of this.#checkers) checker.afterDecision(decision);
  }
}
