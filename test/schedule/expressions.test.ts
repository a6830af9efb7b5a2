import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { describeSchedule } from '../../src/schedule/describe.ts';
import { countFiresByMinute } from '../../src/schedule/fires-by-minute.ts';
import { latestFireMs, nextFireMs } from '../../src/schedule/next-fire.ts';
import { gapDelayMs, listOccurrences, nominalTimeMs } from '../../src/schedule/occurrences.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import { previewFires } from '../../src/schedule/preview.ts';
import { listScheduleWarnings } from '../../src/schedule/schedule-warnings.ts';
import { DST_POLICIES, type Schedule } from '../../src/schedule/types.ts';
import { randomizedTest } from '../support/randomized.ts';
import { createScheduleContext, listFires, mustParseSchedule, mustRejectSchedule } from './schedule-fixtures.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** Changes of an hour, of half an hour, and at midnight, in both directions. */
const CLOCK_CHANGES = [
  ['Europe/Berlin', '2027-03-28T01:00:00Z'],
  ['Europe/Berlin', '2027-10-31T01:00:00Z'],
  ['Australia/Lord_Howe', '2027-04-03T15:00:00Z'],
  ['Australia/Lord_Howe', '2027-10-02T15:30:00Z'],
  ['America/Santiago', '2027-04-04T03:00:00Z'],
  ['America/Santiago', '2027-09-05T04:00:00Z'],
] as const;

const anyExpression = fc
  .tuple(
    fc.constantFrom('0', '0', '30'),
    fc.constantFrom('0', '30', '15,45', '*/20', '10-12', 'H', '*/7'),
    fc.constantFrom('*', '0', '1', '2', '3', '23', '1-3', '*/2', '0,23'),
    fc.constantFrom('* * *', '* * *', '* * 0', '* * 6', '* * 1-5'),
  )
  .map((fields) => fields.join(' '));

const anyCase = fc.record({
  expressions: fc.array(anyExpression, { minLength: 2, maxLength: 5 }),
  change: fc.constantFrom(...CLOCK_CHANGES),
  dst: fc.constantFrom(...DST_POLICIES),
  minutesBefore: fc.oneof(fc.integer({ min: -90, max: 90 }), fc.integer({ min: 0, max: 3_000 })),
  minutes: fc.oneof(fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: 7_000 })),
  jitterMs: fc.constantFrom(1_000, 20 * MINUTE_MS, DAY_MS),
});

/** In the second pass of the hour, only the first expression fires. */
const REPEATED_HOUR = {
  expressions: ['*/20 * * * *', '10,30 2 * * *'],
  change: CLOCK_CHANGES[1],
  dst: 'once' as const,
  minutesBefore: 0,
  minutes: 60,
  jitterMs: 1_000 as const,
};

function listFiresMs(schedule: Schedule, fromMs: number, throughMs: number): number[] {
  const fires: number[] = [];
  for (let at = nextFireMs(schedule, fromMs - 1); at !== null && at <= throughMs; at = nextFireMs(schedule, at))
    fires.push(at);
  return fires;
}

randomizedTest('joined expressions fire at the union of their times, also around clock changes', async () => {
  await fc.assert(
    fc.property(anyCase, ({ expressions, change: [timezone, changeAt], dst, minutesBefore, minutes, jitterMs }) => {
      const parse = (text: string, within = {}): Schedule => {
        const parsed = parseSchedule(text, { ...createScheduleContext(timezone), dst, within });
        return parsed.ok ? parsed.value : assert.fail(parsed.error.message);
      };
      const fromMs = Date.parse(changeAt) - minutesBefore * MINUTE_MS;
      const throughMs = fromMs + minutes * MINUTE_MS - 1;
      const joined = parse(expressions.join('; '));
      const all = expressions.flatMap((one) => listFiresMs(parse(one), fromMs, throughMs));
      const union = [...new Set(all)].sort((one, other) => one - other);
      assert.deepEqual(listFiresMs(joined, fromMs, throughMs), union);
      const [firstMs] = union;
      if (firstMs === undefined) return;
      assert.equal(latestFireMs(joined, firstMs, throughMs), union.at(-1));

      let listed = 0;
      for (const span of listOccurrences(joined, fromMs, throughMs)) {
        const expected = union.slice(listed, listed + span.count);
        listed += span.count;
        assert.deepEqual([span.fromMs, span.throughMs], [expected[0], expected.at(-1)]);
        const steps = new Set(expected.slice(1).map((atMs, at) => atMs - (expected[at] ?? 0)));
        assert.ok(span.isApproximate === true || steps.size <= 1, 'an exact span is equally spaced');
      }
      assert.equal(listed, union.length);

      const counted: (readonly [number, number])[] = [];
      countFiresByMinute(joined, firstMs, throughMs, (minuteMs, fires) => counted.push([minuteMs, fires]));
      const byMinute = Map.groupBy(union, (atMs) => atMs - (atMs % MINUTE_MS));
      assert.deepEqual(
        counted,
        [...byMinute].map(([minuteMs, fires]) => [minuteMs, fires.length]),
      );

      const jittered = parse(expressions.join('; '), { jitterMs });
      const delayed = listFiresMs(jittered, firstMs, (union.slice(0, 30).at(-1) ?? 0) - 1);
      assert.deepEqual(
        delayed.map((atMs) => nominalTimeMs(jittered, atMs)),
        union.slice(0, 30).slice(0, -1),
      );
    }),
    { examples: [[REPEATED_HOUR]] },
  );
});

test('every dialect can be joined, and a zone before or after applies to all expressions', () => {
  const expected = ['2027-01-01T08:00:00Z', '2027-01-02T10:00:00Z', '2027-01-02T23:00:00Z', '2027-01-04T08:00:00Z'];
  for (const text of [
    'CRON_TZ=Europe/Berlin 0 9 * * 1-5; 0 11 * * 6; @weekly',
    '@weekly;cron(0 9 ? * MON-FRI *) ;0 0 11 ? * SAT Europe/Berlin',
    '# a; comment\n"TZ=Europe/Berlin 0 9 * * 1-5; 0 11 * * 6; 0 9 * * 5; 0 0 * * 0"',
  ])
    assert.deepEqual(listFires(mustParseSchedule(text), '2027-01-01T00:00:00Z', 4), expected, text);
});

test('a mistake in joined expressions is refused at its position', () => {
  for (const [text, position, message] of [
    ['0 9 * * 1-5;', 11, /must stand between/],
    ['; @daily', 0, /must stand between/],
    ['@daily; 0 25 * * *', 10, /hour/i],
    ['@daily; @every 1h', 8, /Only cron expressions/],
    ['@daily; @manual', 8, /Only cron expressions/],
    ['@daily; 2030-01-01T00:00:00Z', 8, /Only cron expressions/],
    ['@daily; */5 * * * * *', 8, /at most once a minute/],
    ['@daily; CRON_TZ=Asia/Tokyo 0 9 * * *', 8, /one time zone/],
    ['0 9 * * * Asia/Tokyo; @daily', 0, /one time zone/],
    [Array(11).fill('@daily').join(';'), 70, /at most 10/],
    ['@manual now', 8, /takes no arguments/],
  ] as const) {
    const refusal = mustRejectSchedule(text);
    assert.match(refusal.message, message, text);
    assert.equal(refusal.position, position, text);
  }
  const moved = { ...createScheduleContext('UTC'), within: { otherwise: 'next_workday' } } as const;
  assert.equal(mustRejectSchedule('@daily; 0 9 * * *', moved).part, 'otherwise');
});

test('a wrong separator is refused with the schedule that was meant', () => {
  for (const [text, meant] of [
    ['0 9 * * 1;6', '0 9 * * 1,6'],
    ['0 9;11 * * MON;SAT', '0 9,11 * * MON,SAT'],
    ['0 9 * * 1-5;', '0 9 * * 1-5'],
    ['@daily; 0 9 * * 1-5; ', '@daily; 0 9 * * 1-5'],
    ['@manual;', '@manual'],
    ['0 9 * * 1-5\n0 11 * * 6\n', '0 9 * * 1-5; 0 11 * * 6'],
    ['0 9 * * 1-5, 0 11,12 * * 6', '0 9 * * 1-5; 0 11,12 * * 6'],
    ['0 9 * * 1-5 | @weekly', '0 9 * * 1-5; @weekly'],
    ['0 9 * * Mon, Wed', '0 9 * * Mon,Wed'],
  ] as const)
    assert.deepEqual(mustRejectSchedule(text).instead, [meant], text);
});

test('a suggestion or a warning for one expression keeps the others', () => {
  assert.deepEqual(mustRejectSchedule('@daily; 0 9 * * MONDAY').instead, ['@daily; 0 9 * * MON']);
  assert.equal(mustRejectSchedule('@daily; cron(0 9 1 1 ? 2030)').instead, undefined);
  const [step, day] = listScheduleWarnings(mustParseSchedule('* */6 * * *; 0 19 1-7 * 3'));
  assert.match(step ?? '', /write "0 \*\/6 \* \* \*; 0 19 1-7 \* 3"$/);
  assert.match(day ?? '', /write "\* \*\/6 \* \* \*; 0 19 1-7 \* \+3"$/);
});

test('joined expressions are described one by one, and a fire has the clock note of its own expression', () => {
  const schedule = mustParseSchedule('0 9 * * 1-5; 30 2 * * 0', 'Europe/Berlin');
  assert.equal(describeSchedule(schedule), 'At 09:00 on Monday to Friday; At 02:30 on Sunday (Europe/Berlin)');
  const [sunday, monday] = previewFires(schedule, Date.parse('2027-03-27T00:00:00Z'), 2);
  assert.match(sunday?.note ?? '', /fires right after the gap/);
  assert.deepEqual(monday, { atMs: Date.parse('2027-03-29T07:00:00Z'), local: '2027-03-29T09:00:00+02:00' });
});

test('a time that the clock skips has the delay that it has in a single expression', () => {
  const delayOf = (text: string): number =>
    gapDelayMs(mustParseSchedule(text, 'Europe/Berlin'), Date.parse('2027-03-28T01:00:00Z')) / MINUTE_MS;
  assert.equal(delayOf('0 9 * * *; 30 2 * * *'), 30);
  assert.equal(delayOf('45 2 * * *; 15 2 * * *'), delayOf('15,45 2 * * *'));
  assert.equal(delayOf('0 2 * * *; 0 3 * * *'), delayOf('0 2,3 * * *'));
});

test('@manual has no times, and accepts restrictions that leave none', () => {
  const within = { endsAtMs: 1_000, jitterMs: MINUTE_MS, otherwise: 'next_workday' } as const;
  const parsed = parseSchedule('@manual', { ...createScheduleContext('Europe/Berlin'), within });
  assert.ok(parsed.ok);
  assert.equal(nextFireMs(parsed.value, 0), null);
  assert.deepEqual(listOccurrences(parsed.value, 0, Date.UTC(2030, 0)), []);
  assert.equal(describeSchedule(parsed.value), 'Only when started by hand');
});
