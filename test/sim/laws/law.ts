/**
 * A law says that some change to a history must not matter, or that two accounts of one history must agree. It needs no
 * model of the right behaviour, so it covers combinations of features that nobody has thought of. It cannot see a fault
 * that both sides share. The laws are in `families/`, and docs/contributing/simulation.md says how to run them.
 */
import assert from 'node:assert/strict';
import type * as fc from 'fast-check';
import type { Task } from '../../../src/client/responses.ts';
import { type ExceptionName, isExcused } from './exceptions.ts';
import { assertSameFacts, collectFacts, describeWorld, type Excuse, type Fact } from './facts.ts';
import { Play, type Variation } from './play.ts';
import type { Key, Scenario } from './scenario.ts';
import { findRefusal, type Reply } from './world/api.ts';

export interface Law<Choice = unknown> {
  /** What the law varies besides the scenario, such as the kind of edit. */
  readonly choices?: fc.Arbitrary<Choice>;
  /** Turns any scenario into one that the law is about. Applying it twice must change nothing more. */
  readonly narrow?: (scenario: Scenario) => Scenario;
  /** Throws if the law is broken. */
  check(trial: Trial, choice: Choice): Promise<void>;
}

/** An exception covers the whole case, so the law says nothing about it. */
export class ExcusedError extends Error {}

/** One check of a law on one scenario. */
export class Trial {
  readonly scenario: Scenario;
  readonly #print: ((text: string) => void) | undefined;

  /** `print` gets a description of each world that is played. */
  constructor(scenario: Scenario, print?: (text: string) => void) {
    this.scenario = scenario;
    this.#print = print;
  }

  /** Plays the scenario in a new world, and then calls `inspect` while the world is still running. */
  async play<T>(variation: Variation, inspect: (play: Play) => Promise<T>, scenario = this.scenario): Promise<T> {
    const play = new Play(scenario, variation);
    try {
      await play.run();
      return await inspect(play).finally(async () => this.#print?.(await describeWorld(play)));
    } finally {
      await play.world.kill();
    }
  }

  observe(variation: Variation, scenario = this.scenario): Promise<Fact[]> {
    return this.play(variation, collectFacts, scenario);
  }

  /** Plays the scenario without and with the variation, and compares the facts, except those that `mayDiffer`. */
  async assertNoEffect(variation: Variation, mayDiffer?: Excuse, scenario = this.scenario): Promise<void> {
    assertSameFacts(await this.observe({}, scenario), await this.observe(variation, scenario), mayDiffer);
  }

  /** Ends the case without a verdict if the exception applies. */
  excuseIf(exception: ExceptionName, applies: boolean): void {
    if (isExcused(exception, applies)) throw new ExcusedError(exception);
  }
}

/** Also checks the items of a bulk write. */
export function assertAccepted(reply: Reply, what: string): void {
  const refusal = findRefusal(reply);
  assert.ok(refusal === undefined, `${what} is refused: ${JSON.stringify(refusal)}`);
}

export const isActive = (task: Task | null): boolean => task?.state === 'scheduled' || task?.state === 'paused';

/** Makes a hook that acts on each scheduled or paused task. */
export const forActiveTasks =
  (act: (play: Play, key: Key, task: Task) => Promise<unknown>) =>
  async (play: Play): Promise<void> => {
    for (const key of play.keys) {
      const task = await play.readTask(key);
      if (task !== null && isActive(task)) await act(play, key, task);
    }
  };

export const namesOf = <T extends object>(table: T) => Object.keys(table) as (keyof T & string)[];
