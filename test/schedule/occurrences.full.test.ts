import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nextFireMs } from '../../src/schedule/next-fire.ts';
import {
  deferToWorkdayMs,
  firstFireFromNominalMs,
  listOccurrences,
  nominalTimeMs,
} from '../../src/schedule/occurrences.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import type { OccurrenceSpan, Schedule, ScheduleRestrictionsInput } from '../../src/schedule/types.ts';
import { createSeededRandom } from '../store/log-image.ts';

const DAY = 86_400_000;
const START = Date.UTC(2027, 0, 1);
const day = (date: string) => ({ fromDay: Date.parse(date) / DAY, throughDay: Date.parse(date) / DAY });

function parse(text: string, timezone: string, within: ScheduleRestrictionsInput = {}): Schedule {
  const parsed = parseSchedule(text, { timezone, dst: 'once', nowMs: START, seed: '42', within });
  assert.ok(parsed.ok, JSON.stringify(parsed));
  return parsed.value;
}

function listFires(schedule: Schedule, fromMs: number, throughMs: number): number[] {
  const fires = [];
  for (let at = nextFireMs(schedule, fromMs - 1); at !== null && at <= throughMs; at = nextFireMs(schedule, at))
    fires.push(at);
  return fires;
}

const expand = ({ fromMs, throughMs, count }: OccurrenceSpan): number[] =>
  Array.from({ length: count }, (_, at) => fromMs + (at === 0 ? 0 : (at * (throughMs - fromMs)) / (count - 1)));

test('a moved and delayed fire keeps its nominal time after the calendar changes', () => {
  // Jitter carries the run of 31 March over midnight, and the clock changes before the nominal day.
  const within = { otherwise: 'next_workday', jitterMs: 6 * 3_600_000 } as const;
  const before = parse('59 23 L * *', 'Europe/Berlin', { ...within, except: [day('2027-03-31')] });
  const after = parse('59 23 L * *', 'Europe/Berlin', within);
  const nominalMs = Date.parse('2027-03-31T23:59:00+02:00');
  const fireMs = firstFireFromNominalMs(before, nominalMs) ?? 0;
  assert.ok(fireMs > Date.parse('2027-04-02T00:00:00+02:00'));
  assert.equal(nominalTimeMs(before, fireMs), nominalMs);
  assert.equal(nominalTimeMs(after, fireMs), nominalMs);
});

test('a run that is deferred to a workday keeps its local time across a clock change', () => {
  const schedule = parse('0 9 * * *', 'Europe/Berlin', { otherwise: 'next_workday' });
  const deferredMs = deferToWorkdayMs(schedule, Date.parse('2027-03-27T09:00:00+01:00'));
  assert.equal(deferredMs, Date.parse('2027-03-29T09:00:00+02:00'));
});

test('a year of a schedule that fires every second is one span', () => {
  const spans = listOccurrences(parse('* * * * * *', 'Europe/Berlin'), START, START + 365 * DAY - 1);
  assert.deepEqual(spans, [{ fromMs: START, throughMs: START + 365 * DAY - 1_000, count: 365 * 86_400 }]);
});

test('listed occurrences and the search by nominal time agree with a walk over the fires', () => {
  const below = createSeededRandom(56);
  const pick = <T>(values: readonly T[]): T => values[below(values.length)] as T;
  const expressions = [
    '0 9,12,17 * * *',
    '*/20 * * * *',
    '0,10,15,30 * * * 1',
    '30 2 * * *',
    '0 9,17 15,L * *',
    '@every 3d',
  ];
  for (let round = 0; round < 200; round += 1) {
    const fromMs = START + below(330 * 24) * 3_600_000;
    const firstOff = Math.floor(fromMs / DAY) + below(20);
    const otherwise = pick([undefined, 'next_workday', 'previous_workday'] as const);
    const schedule = parse(
      pick(expressions),
      pick(['UTC', 'Europe/Berlin', 'America/Santiago', 'Australia/Lord_Howe']),
      {
        except: [{ fromDay: firstOff, throughDay: firstOff + below(5) }],
        jitterMs: pick([0, 0, 3_000_000]),
        ...(otherwise === undefined ? {} : { otherwise }),
      },
    );
    const throughMs = fromMs + below(45 * 24) * 3_600_000;
    const fires = listFires(schedule, fromMs, throughMs);
    const nominals = fires.map((fireMs) => nominalTimeMs(schedule, fireMs));
    let at = 0;
    for (const span of listOccurrences(schedule, fromMs, throughMs)) {
      const wanted = nominals.slice(at, at + span.count);
      at += span.count;
      if (span.isApproximate) assert.deepEqual([span.fromMs, span.throughMs], [wanted[0], wanted.at(-1)]);
      else assert.deepEqual(expand(span), wanted, `round ${round}`);
    }
    assert.equal(at, fires.length, `round ${round}`);
    if (fires.length === 0) continue;
    const position = nominals.indexOf(pick(nominals));
    if (position > 0)
      assert.equal(firstFireFromNominalMs(schedule, (nominals[position - 1] ?? 0) + 1), fires[position]);
  }
});
