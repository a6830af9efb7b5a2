import { formatTime } from './alert-model.ts';
import { DAY_MS, formatDay } from './naive-occurrences.ts';
import type { TrackedOccurrence } from './occurrence-model.ts';

/** Compares the days of a task's report with the model's occurrences. */

export interface ReportDay {
  readonly date: string;
  readonly missed: number;
  readonly outcomes: Readonly<Record<string, number>>;
}

/** Lists the outcomes that the report may show for an occurrence. Null means that it is absent or pending. */
function listAllowedOutcomes({ state, isOptional }: TrackedOccurrence): readonly (string | null)[] {
  // A hanging run is in flight, and counts as succeeded here.
  if (state === 'succeeded' || state === 'failed') return [state];
  if (state === 'pending') return isOptional ? [null, 'excluded', 'paused', 'missed'] : [null];
  if (state === 'overdue') return [null, 'paused', 'missed', 'excluded'];
  if (state === 'unsent') return ['paused', 'missed', 'excluded', ...(isOptional ? [null] : [])];
  const outcome = {
    missed: 'missed',
    calendar_changed: 'missed',
    skipped: 'manual',
    paused: 'paused',
    excluded: 'excluded',
  }[state];
  return [outcome, ...(isOptional ? [null, 'excluded', 'paused', 'missed'] : [])];
}

function canMatch([allowed, ...others]: readonly (readonly (string | null)[])[], reported: readonly string[]): boolean {
  if (allowed === undefined) return reported.length === 0;
  return allowed.some((outcome) =>
    outcome === null
      ? canMatch(others, reported)
      : reported.includes(outcome) && canMatch(others, reported.toSpliced(reported.indexOf(outcome), 1)),
  );
}

/** `days` are UTC days of nominal times, and the report ends at `nowMs`. */
export function checkReport(
  occurrences: readonly TrackedOccurrence[],
  days: readonly ReportDay[],
  nowMs: number,
): readonly string[] {
  const past = occurrences.filter(({ nominalMs }) => nominalMs <= nowMs);
  const byDate = Map.groupBy(past, ({ nominalMs }) => formatDay(Math.floor(nominalMs / DAY_MS)));
  return [...new Set([...byDate.keys(), ...days.map(({ date }) => date)])].flatMap((date) => {
    const { missed = 0, outcomes = {} } = days.find((day) => day.date === date) ?? {};
    const { succeeded = 0, in_flight = 0, failed = 0, manual = 0, paused = 0, excluded = 0 } = outcomes;
    const counts = { succeeded: succeeded + in_flight, failed, missed, manual, paused, excluded };
    const reported = Object.entries(counts).flatMap(([outcome, count]) => Array<string>(count).fill(outcome));
    const expected = byDate.get(date) ?? [];
    if (canMatch(expected.map(listAllowedOutcomes), reported)) return [];
    const states = expected.map(({ nominalMs, state }) => `${formatTime(nominalMs)} ${state}`);
    return [
      `the report differs; on ${date} it has ${JSON.stringify(outcomes)}, and the model has [${states.join(', ')}]`,
    ];
  });
}
