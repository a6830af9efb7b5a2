import { toLocalEpochDay } from './calendars/days-off.ts';
import { firesOnDay } from './cron/cron-fires.ts';
import type { ZonedCron } from './next-fire.ts';
import { DAY_SEC } from './zones/time-zone.ts';

/** Counts the fires of several expressions, each of which fires at most once a minute. */

export interface FireCount {
  readonly count: number;
  /** Whether the fires are equally spaced. */
  readonly isEven: boolean;
}

/** Counts the fires between two fires of one day, both included. Returns null if a clock change affects them. */
export type FireCounter = (firstMs: number, lastMs: number) => FireCount | null;

/** Days on which the same expressions fire are counted only once. */
export function createJoinedCounter(expressions: readonly ZonedCron[]): FireCounter {
  const counts = new Map<string, FireCount>();
  return (firstMs, lastMs) => {
    const zone = expressions[0]?.zone;
    if (firstMs === lastMs || zone === undefined) return { count: 1, isEven: true };
    const offsetSec = zone.offsetSecAt(lastMs / 1_000);
    // In a repeated hour, only some of the expressions fire again.
    const repeatedSec = Math.max(0, zone.offsetSecAt(firstMs / 1_000 - DAY_SEC) - offsetSec);
    if (zone.offsetSecAt(firstMs / 1_000 - repeatedSec) !== offsetSec) return null;
    const day = toLocalEpochDay(zone, lastMs);
    const toSecondOfDay = (atMs: number): number => atMs / 1_000 + offsetSec - day * DAY_SEC;
    const firstSec = toSecondOfDay(firstMs);
    const lastSec = toSecondOfDay(lastMs);
    const firing = expressions.filter(({ line }) => firesOnDay(line, day));
    const key = `${firing.map((one) => expressions.indexOf(one))} ${firstSec} ${lastSec}`;
    return counts.getOrInsertComputed(key, () => countTimes(firing, firstSec, lastSec));
  };
}

/** `firstSec` is a fire, although it may be the end of a DST gap instead of a time of an expression. */
function countTimes(expressions: readonly ZonedCron[], firstSec: number, lastSec: number): FireCount {
  const times = new Set([firstSec]);
  for (const { line } of expressions)
    for (const hour of line.hours.filter((one) => one * 3_600 <= lastSec && firstSec < (one + 1) * 3_600))
      for (const minute of line.minutes) {
        const sec = hour * 3_600 + minute * 60 + (line.seconds[0] ?? 0);
        if (firstSec < sec && sec <= lastSec) times.add(sec);
      }
  const stepSec = (lastSec - firstSec) / (times.size - 1);
  const isEven = Number.isInteger(stepSec) && times.values().every((sec) => (sec - firstSec) % stepSec === 0);
  return { count: times.size, isEven };
}
