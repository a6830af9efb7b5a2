import type { Period } from '../../../../src/tasks/cluster/cluster-history.ts';

export const lengthOf = ({ fromMs, untilMs }: Period): number => untilMs - fromMs;

export const overlapOf = (one: Period, other: Period): number =>
  Math.max(0, Math.min(one.untilMs, other.untilMs) - Math.max(one.fromMs, other.fromMs));

/** Whether the time is in the period, and further than the margin from both of its ends. */
export const isWellInside = (atMs: number, { fromMs, untilMs }: Period, marginMs: number): boolean =>
  atMs > fromMs + marginMs && atMs < untilMs - marginMs;

/** The periods in which a condition held. They do not overlap. */
export class Timeline {
  readonly periods: Period[] = [];

  /** Periods must be added in the order of their ends. Those that touch are merged. */
  add({ fromMs, untilMs }: Period): void {
    const touched = this.periods.splice(this.periods.findLastIndex((one) => one.untilMs < fromMs) + 1);
    this.periods.push({ fromMs: Math.min(fromMs, touched[0]?.fromMs ?? fromMs), untilMs });
  }

  coveredMs(period: Period): number {
    return this.periods.reduce((sum, one) => sum + overlapOf(one, period), 0);
  }
}
