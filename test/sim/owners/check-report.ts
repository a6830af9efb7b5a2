import { formatTime } from './alert-model.ts';
import { DAY_MS, formatDay } from './naive-occurrences.ts';
import type { TrackedOccurrence } from './occurrence-model.ts';

/** Compares the days of a task's report with the model's occurrences. */

export interface ReportDay {
  readonly date: string;
  readonly missed: number;
  readonly outcomes: Readonly<Record<string, number>>;
}

/** Null means that an occurrence is absent from the report, or has not started. */
type Outcome = string | null;

/** Lists the outcomes that the report may show for an occurrence. */
function listAllowedOutcomes({ state, isOptional, mayBeReplaced }: TrackedOccurrence): readonly Outcome[] {
  const replaced = mayBeReplaced ? ['replaced'] : [];
  const causes = ['paused', 'missed', 'excluded', 'overlap', ...replaced];
  // A hanging run is in flight, and counts as succeeded here.
  if (state === 'succeeded' || state === 'failed' || state === 'replaced') return [state, ...replaced];
  if (state === 'pending' || state === 'queued') return isOptional ? [null, ...causes] : [null];
  if (state === 'overdue') return [null, ...causes];
  if (state === 'unsent') return [...causes, ...(isOptional ? [null] : [])];
  const outcome = {
    missed: 'missed',
    calendar_changed: 'missed',
    skipped: 'manual',
    overlap: 'overlap',
    paused: 'paused',
    excluded: 'excluded',
  }[state];
  return [outcome, ...(isOptional ? [null, ...causes] : [])];
}

/** Whether each occurrence can get one of its allowed outcomes so that the counts result (Kuhn's matching algorithm). */
function canMatch(allowed: readonly (readonly Outcome[])[], counts: Readonly<Record<string, number>>): boolean {
  const absent = allowed.length - Object.values(counts).reduce((sum, count) => sum + count, 0);
  const assigned = new Map<Outcome, (readonly Outcome[])[]>();
  const assign = (occurrence: readonly Outcome[], tried: Set<Outcome>): boolean =>
    occurrence.some((outcome) => {
      if (tried.has(outcome)) return false;
      tried.add(outcome);
      const holders = assigned.get(outcome) ?? [];
      const isFull = holders.length >= (outcome === null ? absent : (counts[outcome] ?? 0));
      const at = isFull ? holders.findIndex((holder) => assign(holder, tried)) : holders.length;
      if (at !== -1) assigned.set(outcome, holders.toSpliced(at, 1, occurrence));
      return at !== -1;
    });
  return absent >= 0 && allowed.every((occurrence) => assign(occurrence, new Set()));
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
    const { overlap = 0, replaced = 0 } = outcomes;
    const counts = { succeeded: succeeded + in_flight, failed, missed, manual, paused, excluded, overlap, replaced };
    const expected = byDate.get(date) ?? [];
    if (canMatch(expected.map(listAllowedOutcomes), counts)) return [];
    const states = [...Map.groupBy(expected, ({ state }) => state)].map(
      ([state, some]) => `${some.length} ${state} (${some.slice(-3).map(({ nominalMs }) => formatTime(nominalMs))})`,
    );
    return [
      `the report differs; on ${date} it has ${JSON.stringify(outcomes)}, and the model has [${states.join(', ')}]`,
    ];
  });
}
