/** Statistics of one target's slow responses. */
export interface SlowTarget {
  readonly target: string;
  readonly answers: number;
  readonly meanMs: number;
  readonly maxMs: number;
}

/**
 * A response that takes at least this long counts as slow. Faster responses are not counted, so they cost nothing and
 * do not dilute the statistics.
 */
export const SLOW_RESPONSE_THRESHOLD_MS = 1_000;
const TARGETS_MAX = 50;
const REPORTED_TARGETS_MAX = 5;

/** Counts slow responses by target. If there are too many targets, the slowest are kept. */
export class SlowResponseCounter {
  readonly #byTarget = new Map<string, SlowTarget>();

  add(target: string, tookMs: number): void {
    this.#mergeTarget({ target, answers: 1, meanMs: tookMs, maxMs: tookMs });
  }

  merge(other: SlowResponseCounter): void {
    for (const entry of other.#byTarget.values()) this.#mergeTarget(entry);
  }

  /** Returns the targets with the highest total wait time, in descending order. */
  targets(): readonly SlowTarget[] {
    return [...this.#byTarget.values()]
      .sort((one, other) => totalWaitMs(other) - totalWaitMs(one))
      .slice(0, REPORTED_TARGETS_MAX);
  }

  #mergeTarget({ target, answers, meanMs, maxMs }: SlowTarget): void {
    const known = this.#byTarget.get(target) ?? { answers: 0, meanMs: 0, maxMs: 0 };
    const count = known.answers + answers;
    const sumMs = known.answers * known.meanMs + answers * meanMs;
    this.#byTarget.set(target, { target, answers: count, meanMs: sumMs / count, maxMs: Math.max(known.maxMs, maxMs) });
    if (this.#byTarget.size <= TARGETS_MAX) return;
    const fastest = this.#byTarget
      .values()
      .reduce((one, other) => (totalWaitMs(other) < totalWaitMs(one) ? other : one));
    this.#byTarget.delete(fastest.target);
  }
}

const totalWaitMs = ({ answers, meanMs }: SlowTarget): number => answers * meanMs;
