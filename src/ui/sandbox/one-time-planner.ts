import { ok } from '../../lib/base/result.ts';
import { DAY_MS } from '../../lib/base/time-units.ts';
import type { Schedule } from '../../schedule/types.ts';
import { toSingleSpan } from '../../tasks/evolve/evolve-occurrences.ts';
import type { SchedulePlanner } from '../../tasks/occurrences/due-times.ts';

function nextFireMs(schedule: Schedule, afterMs: number): number | null {
  if (schedule.kind !== 'once') throw new Error('the sandbox has only one-time tasks');
  return schedule.atMs > afterMs ? schedule.atMs : null;
}

/**
 * A planner for schedules that are a single ISO 8601 instant. The node's planner includes the cron parser, which would
 * exceed the size budget of the page.
 */
export const oneTimePlanner: SchedulePlanner = {
  tzdata: 'none',
  parse: (format) => ok({ kind: 'once', format, atMs: Date.parse(format) }),
  nextFireMs,
  latestFireMs: (_schedule, knownFireMs) => knownFireMs,
  movedFireMs: (_before, _after, fireMs) => fireMs,
  offUntilMs: () => null,
  nominalMs: (_schedule, fireMs) => fireMs,
  firstFireFromNominalMs: (schedule, nominalMs) => nextFireMs(schedule, nominalMs - 1),
  listOccurrences(schedule, fromMs, throughMs) {
    const atMs = nextFireMs(schedule, fromMs - 1);
    return atMs === null || atMs > throughMs ? [] : [toSingleSpan(atMs)];
  },
  endOfDayMs: (_schedule, atMs) => atMs - (atMs % DAY_MS) + DAY_MS - 1,
  listClockChangesMs: () => [],
  gapDelayMs: () => 0,
  deferToWorkdayMs: (_schedule, atMs) => atMs,
  listMissingCalendars: () => [],
  resolveCalendars: (schedule) => schedule,
};
