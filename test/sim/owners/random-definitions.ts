import type { Random } from '../../../src/sim/random.ts';
import { DAY_MS, type Definition, formatDay, HOUR_MS, MINUTE_MS } from './naive-occurrences.ts';

/** Random task definitions and edits. The expressions share times, so that many edits keep some occurrences. */

export const CALENDAR_NAMES = ['office', 'bank'];

const TIMES = ['0 9', '0 9', '0 9,17', '0 17', '30 2', '0 0', '30 23', '0 */8'];
const DAYS = [
  '* * *',
  '* * 1-5',
  '* * 1',
  '* * 0',
  '* * 5',
  '* * 2,6',
  'L * *',
  '1,15 * *',
  '*/3 * *',
  '5,6,20,21 * *',
];
const ZONES = ['UTC', 'Europe/Berlin', 'Europe/Paris', 'America/New_York', 'America/Santiago', 'Australia/Lord_Howe'];
/** No deadline falls on a nominal time, because the order of simultaneous events is unspecified. */
const EXPECTATIONS = [null, { within: '47m' }, { within: '127m' }, { within: '727m' }, { succeeded_by: '07:13' }];

/** Picks some of the days around `day`. */
const pickDaysAround = (random: Random, day: number): readonly string[] =>
  [-3, -2, -1, 0, 1, 2, 3].filter((by) => random.chance(by === 0 ? 0.5 : 0.25)).map((by) => formatDay(day + by));

/** Picks a calendar's days off and extra workdays around `day`. They may overlap. */
export const pickCalendarDays = (random: Random, day: number): readonly string[] => [
  ...pickDaysAround(random, day),
  ...(random.chance(0.6) ? pickDaysAround(random, day).map((date) => `+${date}`) : []),
];

type FieldGenerators = { readonly [F in keyof Definition]: () => Definition[F] };

function createGenerators(random: Random, current: Definition | null, nowMs: number): FieldGenerators {
  const maybe = <T>(chance: number, value: T): T | null => (random.chance(chance) ? value : null);
  const instant = (fromMs: number, toMs: number): string =>
    new Date(
      Math.round((nowMs + random.between(fromMs, toMs)) / HOUR_MS) * HOUR_MS + random.pick([0, 10 * MINUTE_MS]),
    ).toISOString();
  return {
    schedule() {
      const fields = current?.schedule.split(' ');
      const kept = fields === undefined ? null : random.pick(['time', 'days', null]);
      const time = kept === 'time' ? fields?.slice(0, 2).join(' ') : random.pick(TIMES);
      return `${time} ${kept === 'days' ? fields?.slice(2).join(' ') : random.pick(DAYS)}`;
    },
    timezone: () => random.pick(ZONES),
    dst: () => random.pick(['once', 'skip', 'both']),
    jitter: () => maybe(0.6, random.pick(['5m', '50m', '600m'])),
    except() {
      const days = random.chance(0.5) ? pickDaysAround(random, Math.floor(nowMs / DAY_MS)) : [];
      const items = [...(random.chance(0.8) ? [random.pick(CALENDAR_NAMES)] : []), ...days];
      return items.length === 0 ? null : items;
    },
    otherwise: () => random.pick(['skip', 'next_workday', 'next_workday', 'previous_workday', 'previous_workday']),
    workdays: () => maybe(0.4, random.pick(['sun-thu', 'mon-sat'] as const)),
    starts_at: () => maybe(0.4, instant(-3 * DAY_MS, 2 * DAY_MS)),
    ends_at: () => maybe(0.4, instant(0, random.pick([3, 40]) * DAY_MS)),
    max_runs: () => maybe(0.4, 1 + random.below(12)),
    expect: () => random.pick(EXPECTATIONS),
    misfire: () => random.pick(['latest', 'skip', 'all']),
  };
}

/** `workdays` is only valid together with a workday shift. */
const normalize = (definition: Definition): Definition =>
  definition.otherwise === 'skip' ? { ...definition, workdays: null } : definition;

export function createRandomDefinition(random: Random, nowMs: number): Definition {
  const entries = Object.entries(createGenerators(random, null, nowMs)).map(([field, pick]) => [field, pick()]);
  return normalize(Object.fromEntries(entries));
}

/** Changes one field, or sometimes several. */
export function editRandomly(random: Random, current: Definition, nowMs: number): Definition {
  const generators = createGenerators(random, current, nowMs);
  const fields = [...Object.keys(generators), 'schedule', 'jitter', 'except', 'except'] as (keyof Definition)[];
  const changed = Array.from({ length: random.pick([1, 1, 1, 2, 3]) }, () => random.pick(fields));
  return normalize({ ...current, ...Object.fromEntries(changed.map((field) => [field, generators[field]()])) });
}
