import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { nextFireMs } from '../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import {
  createScheduleContext,
  formatIsoSeconds,
  listFires,
  mustParseSchedule,
  mustRejectSchedule,
} from './schedule-fixtures.ts';

const NEW_YORK = 'America/New_York';

describe('schedule edge cases that users rely on', () => {
  test('`30 2 * * *` in New York fires once, right after the DST gap on 2027-03-14', () => {
    const schedule = mustParseSchedule('30 2 * * *', NEW_YORK);
    const fires = listFires(schedule, '2027-03-13T00:00:00-05:00', 3);
    assert.deepEqual(fires, ['2027-03-13T07:30:00Z', '2027-03-14T07:00:00Z', '2027-03-15T06:30:00Z']);
  });

  test('`30 1 * * *` in New York fires once in the repeated hour on 2027-11-07', () => {
    const schedule = mustParseSchedule('30 1 * * *', NEW_YORK);
    assert.deepEqual(listFires(schedule, '2027-11-07T00:00:00-04:00', 2), [
      '2027-11-07T05:30:00Z',
      '2027-11-08T06:30:00Z',
    ]);
    for (const betweenOrInSecondPass of ['2027-11-07T05:45:00Z', '2027-11-07T06:15:00Z', '2027-11-07T06:30:00Z']) {
      assert.deepEqual(listFires(schedule, betweenOrInSecondPass, 1), ['2027-11-08T06:30:00Z']);
    }
  });

  test('`*/30 * * * *` in New York fires every real half hour, so twice at 01:30 on 2027-11-07', () => {
    const fires = listFires(mustParseSchedule('*/30 * * * *', NEW_YORK), '2027-11-07T05:00:00Z', 5);
    assert.deepEqual(
      fires.map((fire) => fire.slice(11, 16)),
      ['05:30', '06:00', '06:30', '07:00', '07:30'],
    );
  });

  test('`0 0 29 2 *` skips the year 2100 and fires on 2104-02-29', () => {
    assert.deepEqual(listFires(mustParseSchedule('0 0 29 2 *'), '2096-03-01T00:00:00Z', 1), ['2104-02-29T00:00:00Z']);
  });

  test('`0 0 31 * *` skips February and fires on 2027-03-31', () => {
    assert.deepEqual(listFires(mustParseSchedule('0 0 31 * *'), '2027-01-31T00:00:00Z', 1), ['2027-03-31T00:00:00Z']);
  });

  test('`0 0 13 * 5` fires on the 13th and on every Friday', () => {
    const fires = listFires(mustParseSchedule('0 0 13 * 5'), '2027-01-01T00:00:00Z', 6).map((fire) =>
      fire.slice(5, 10),
    );
    assert.deepEqual(fires, ['01-08', '01-13', '01-15', '01-22', '01-29', '02-05']);
  });

  test('`0 0 */2 * 1` fires only on Mondays with an odd date', () => {
    const fires = listFires(mustParseSchedule('0 0 */2 * 1'), '2026-12-31T23:59:59Z', 3).map((fire) =>
      fire.slice(0, 10),
    );
    assert.deepEqual(fires, ['2027-01-11', '2027-01-25', '2027-02-01']);
  });

  test('an instant 30 days ahead fires once, at that time', () => {
    const now = Date.parse('2027-01-01T00:00:00Z');
    const schedule = mustParseSchedule(String(now / 1_000 + 30 * 86_400));
    assert.equal(formatIsoSeconds(nextFireMs(schedule, now) ?? 0), '2027-01-31T00:00:00Z');
    assert.equal(nextFireMs(schedule, now + 30 * 86_400_000), null);
  });

  test('the parser accepts an instant in the past and leaves the decision to the caller', () => {
    assert.deepEqual(mustParseSchedule('1000000000'), { kind: 'once', format: '1000000000', atMs: 1_000_000_000_000 });
  });

  test('`0 0 30 2 *` can never fire, and is rejected with a position and a reason', () => {
    const refusal = mustRejectSchedule('0 0 30 2 *');
    assert.equal(refusal.code, 'schedule_never_fires');
    assert.equal(refusal.position, 4);
    assert.match(refusal.message, /never fires/);
  });

  test('@reboot is rejected with a specific reason', () => {
    const refusal = mustRejectSchedule('@reboot');
    assert.equal(refusal.code, 'schedule_macro');
    assert.match(refusal.message, /not supported/);
  });
});

describe('accepted schedule syntax', () => {
  test('weekday `7` is Sunday, alone and in ranges and lists', () => {
    for (const field of ['7', '0', 'SUN', 'sun', '0,7', '7-7', '7,0', '0/7']) {
      const [fire] = listFires(mustParseSchedule(`0 0 * * ${field}`), '2027-01-01T00:00:00Z', 1);
      assert.equal(fire, '2027-01-03T00:00:00Z', field);
    }
    for (const field of ['5-7', 'FRI-SUN', '0,5-6', '0,5-7', '7,5-7,SUN']) {
      const fires = listFires(mustParseSchedule(`0 0 * * ${field}`), '2027-01-01T00:00:00Z', 3);
      assert.deepEqual(
        fires.map((fire) => fire.slice(8, 10)),
        ['02', '03', '08'],
        field,
      );
    }
  });

  test('a weekday step without a range end, such as 1/2, stops at Saturday', () => {
    const fires = listFires(mustParseSchedule('0 0 * * 1/2'), '2027-01-03T00:00:00Z', 4);
    assert.deepEqual(
      fires.map((fire) => fire.slice(8, 10)),
      ['04', '06', '08', '11'],
    );
    assert.deepEqual(
      listFires(mustParseSchedule('0 0 * * 6/1'), '2027-01-01T00:00:00Z', 2).map((fire) => fire.slice(8, 10)),
      ['02', '09'],
    );
  });

  test('`L` is the last day of the month, `5L` the last Friday, and `5#2` the second Friday', () => {
    const dates = (format: string): readonly string[] =>
      listFires(mustParseSchedule(format), '2027-01-01T00:00:00Z', 3).map((fire) => fire.slice(5, 10));
    assert.deepEqual(dates('0 0 L * *'), ['01-31', '02-28', '03-31']);
    assert.deepEqual(dates('0 0 * * 5L'), ['01-29', '02-26', '03-26']);
    assert.deepEqual(dates('0 0 * * friL'), ['01-29', '02-26', '03-26']);
    assert.deepEqual(dates('0 0 * * 5#2'), ['01-08', '02-12', '03-12']);
    assert.deepEqual(dates('0 0 * * 5#5'), ['01-29', '04-30', '07-30']);
    assert.deepEqual(dates('0 0 ? * 1,3L'), ['01-04', '01-11', '01-18']);
  });

  test('every macro fires at the same times as its cron expression', () => {
    const lines: readonly (readonly [string, string])[] = [
      ['@yearly', '0 0 1 1 *'],
      ['@annually', '0 0 1 1 *'],
      ['@monthly', '0 0 1 * *'],
      ['@weekly', '0 0 * * 0'],
      ['@daily', '0 0 * * *'],
      ['@midnight', '0 0 * * *'],
      ['@hourly', '0 * * * *'],
      ['@minutely', '* * * * *'],
      ['@secondly', '* * * * * *'],
      ['@weekdays', '0 0 * * 1-5'],
      ['@weekends', '0 0 * * 6,7'],
      [' @Daily\n', '0 0 * * *'],
    ];
    for (const [macro, line] of lines) {
      const from = '2027-01-01T00:00:00Z';
      assert.deepEqual(
        listFires(mustParseSchedule(macro), from, 5),
        listFires(mustParseSchedule(line), from, 5),
        macro,
      );
    }
  });

  test('`@every` fires at whole multiples of the interval after its start time', () => {
    const schedule = mustParseSchedule('@every 1h30m');
    assert.deepEqual(listFires(schedule, '2020-01-01T00:00:00Z', 1), ['2027-01-01T01:30:00Z']);
    assert.deepEqual(listFires(schedule, '2027-01-01T01:30:00Z', 2), ['2027-01-01T03:00:00Z', '2027-01-01T04:30:00Z']);
    const lengths = {
      '1s': 1_000,
      '90s': 90_000,
      '5m': 300_000,
      '2h': 7_200_000,
      '1s500ms': 1_500,
      '8784h': 31_622_400_000,
    };
    for (const [text, everyMs] of Object.entries(lengths)) {
      assert.deepEqual(mustParseSchedule(`@every ${text}`), {
        kind: 'every',
        format: `@every ${text}`,
        settings: { timezone: 'UTC', dst: 'once' },
        everyMs,
        anchorMs: Date.parse('2027-01-01T00:00:00Z'),
      });
    }
  });

  test('a CRON_TZ or TZ prefix overrides the task’s time zone', () => {
    for (const prefix of ['CRON_TZ', 'TZ']) {
      const schedule = mustParseSchedule(`${prefix}=Asia/Tokyo 0 9 * * *`, NEW_YORK);
      assert.equal(schedule.kind === 'cron' && schedule.timezone, 'Asia/Tokyo');
      assert.deepEqual(listFires(schedule, '2027-01-01T00:00:00Z', 1), ['2027-01-02T00:00:00Z']);
    }
  });

  test('a zone name is stored as written, with only its case corrected', () => {
    for (const [given, kept] of [
      ['europe/berlin', 'Europe/Berlin'],
      ['utc', 'UTC'],
      ['Asia/Kolkata', 'Asia/Kolkata'],
    ] as const) {
      const schedule = mustParseSchedule('0 9 * * *', given);
      assert.equal(schedule.kind === 'cron' && schedule.timezone, kept);
    }
  });

  test('an instant can be given in Unix seconds, milliseconds or ISO 8601', () => {
    const expected = Date.parse('2027-03-14T07:00:00Z');
    const formats = [
      '1805007600',
      '1805007600000',
      '2027-03-14T07:00:00Z',
      '2027-03-14T03:00:00-04:00',
      '2027-03-14T12:30+05:30',
      '2027-03-14t07:00:00.000z',
    ];
    for (const format of formats) assert.deepEqual(mustParseSchedule(format), { kind: 'once', format, atMs: expected });
    const cut = mustParseSchedule('2027-03-14T07:00:00.1239Z');
    assert.equal(cut.kind === 'once' && cut.atMs, expected + 123);
    assert.equal(parseSchedule('0001-01-01T00:00:00Z', createScheduleContext('UTC')).ok, true);
  });
});
