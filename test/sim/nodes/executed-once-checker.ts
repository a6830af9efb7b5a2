import type { SubmitOutcome } from '../../../src/node/rpc/outcomes.ts';
import { assertRule } from '../checks/rule.ts';

/**
 * Checks that no client request is executed twice, or executed after the client received a rejection. Each request has
 * a unique name, which is stored in the log with its decision. This must hold even while duplicates of the request are
 * in flight.
 */
export class ExecutedOnceChecker {
  readonly #executionCounts = new Map<string, number>();
  readonly #rejected = new Map<string, string>();
  #requestCount = 0;

  /** Returns a unique name for a new request. */
  nextRequestName(): string {
    this.#requestCount += 1;
    return `client-${this.#requestCount}`;
  }

  /** Records that a decision with this request name was applied. */
  recordCommit(name: string): void {
    if (!name.startsWith('client-')) return;
    const count = (this.#executionCounts.get(name) ?? 0) + 1;
    this.#executionCounts.set(name, count);
    assertRule(count === 1, 'Carried Out Once', () => `what ${name} asked for is executed ${count} times`);
    const rejection = this.#rejected.get(name);
    assertRule(
      rejection === undefined,
      'Acknowledged Is Committed',
      () => `what ${name} asked for is done, and was ${rejection}`,
    );
  }

  recordResponse(name: string, { outcome }: SubmitOutcome): void {
    if (outcome !== 'refused' && outcome !== 'unavailable') return;
    this.#rejected.set(name, outcome);
    assertRule(
      !this.#executionCounts.has(name),
      'Acknowledged Is Committed',
      () => `what ${name} asked for is ${outcome}, and done`,
    );
  }
}
