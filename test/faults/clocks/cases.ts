/** One test case of a temporarily wrong clock. */
export interface ClockCase {
  readonly name: string;
  /** The clock offset: positive if the clock is ahead, negative if it is behind. */
  readonly byMs: number;
  /** When the clock becomes wrong, and when it is corrected: before the node starts, or while it runs. */
  readonly wrong: ClockChangeTiming;
  readonly right: ClockChangeTiming;
}

export type ClockChangeTiming = 'at a start' | 'while it runs';

const HOUR_MS = 3_600_000;
/** Not a multiple of ten minutes, so that intervals cannot be correct by chance. */
const TEN_YEARS_MS = 3_652 * 24 * HOUR_MS + 247_000;

const OFFSETS = [
  ['an hour ahead', HOUR_MS],
  ['an hour behind', -HOUR_MS],
  ['ten years ahead', TEN_YEARS_MS],
  ['ten years behind', -TEN_YEARS_MS],
] as const;

/**
 * Eight cases in which the clock is corrected while the node runs, as NTP does, followed by the same eight with the
 * correction before the next start.
 */
const CASES: readonly ClockCase[] = (['while it runs', 'at a start'] as const).flatMap((right) =>
  (['at a start', 'while it runs'] as const).flatMap((wrong) =>
    OFFSETS.map(([label, byMs]) => ({ name: `${label}, wrong ${wrong}, right ${right}`, byMs, wrong, right })),
  ),
);

/** Returns the case for a round. Rounds are numbered from 1. */
export function clockCaseOfRound(round: number): ClockCase {
  const found = CASES[(round - 1) % CASES.length];
  if (found === undefined) throw new Error(`there is no round ${round}`);
  return found;
}
