import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { parseSchedule } from '../../../src/schedule/parse.ts';
import { findZone } from '../../../src/schedule/zones/time-zone.ts';
import { findZonesByAlias } from '../../../src/schedule/zones/zone-aliases.ts';
import { createScheduleContext, mustParseSchedule, mustRejectSchedule } from '../schedule-fixtures.ts';

/** Schedules with a trailing time zone, each with its prefix form. */
const TRAILING_ZONES: readonly (readonly [string, string])[] = [
  ['0 9 * * 1-5 Europe/Berlin', 'CRON_TZ=Europe/Berlin 0 9 * * 1-5'],
  ['0 9 * * 1-5 europe/berlin', 'CRON_TZ=Europe/Berlin 0 9 * * 1-5'],
  ['0 9 * * MON-FRI  America/New York ', 'CRON_TZ=America/New_York 0 9 * * MON-FRI'],
  ['0 0 9 * * SAT UTC', 'CRON_TZ=UTC 0 0 9 * * SAT'],
  ['0 9 * * 1-5 (Europe/Berlin)', 'CRON_TZ=Europe/Berlin 0 9 * * 1-5'],
  ['0 9 * * 1-5 # Europe/Berlin', 'CRON_TZ=Europe/Berlin 0 9 * * 1-5'],
  ['0 9 * * 1-5 TZ=Europe/Berlin', 'CRON_TZ=Europe/Berlin 0 9 * * 1-5'],
  ['H H * * * Asia/Tokyo', 'CRON_TZ=Asia/Tokyo H H * * *'],
  ['@daily Europe/Berlin', 'CRON_TZ=Europe/Berlin @daily'],
  ['@every 2w Europe/Berlin', 'CRON_TZ=Europe/Berlin @every 2w'],
  ['cron(0 9 ? * MON-FRI *) Asia/Tokyo', 'CRON_TZ=Asia/Tokyo cron(0 9 ? * MON-FRI *)'],
  ['2027-07-01T09:00 Europe/Berlin', 'CRON_TZ=Europe/Berlin 2027-07-01T09:00'],
];

const REJECTED_TRAILING_ZONES: readonly (readonly [string, RegExp])[] = [
  ['0 9 * * 1-5 Europe/Nowhere', /Unknown time zone "Europe\/Nowhere": write a name such as Europe\/Berlin or UTC\.$/],
  ['@daily europe/nowhere', /Unknown time zone "europe\/nowhere"/],
  ['0 0 9 * * 1-5 XYZT', /Unknown time zone "XYZT"/],
  ['0 9 * * 1-5 Berlin', /Unknown time zone "Berlin"\. Write Europe\/Berlin\.$/],
  ['0 9 * * 1-5 Eastern Standard Time', /Unknown time zone "Eastern Standard Time"\. Write America\/New_York\.$/],
  [
    '0 9 * * 1-5 EST',
    /does not observe daylight saving time\. Write "0 9 \* \* 1-5 America\/New_York" or "CRON_TZ=EST 0 9 \* \* 1-5"\.$/,
  ],
  ['0 9 * * 1-5 UTC+2', /Unknown time zone "UTC\+2"\. Write an IANA time zone name/],
  ['CRON_TZ=Eastern Standard Time 0 9 * * *', /Unknown time zone "Eastern Standard Time"\. Write America\/New_York\.$/],
  ['CRON_TZ=America/New York 0 9 * * *', /Unknown time zone "America\/New York"\. Write America\/New_York\.$/],
  [
    'CRON_TZ=Asia/Tokyo 0 9 * * * UTC',
    /two time zones\. Write "CRON_TZ=Asia\/Tokyo 0 9 \* \* \*" or "0 9 \* \* \* UTC"\.$/,
  ],
  ['0 9 * * * Asia/Tokyo UTC', /two time zones\. Write "0 9 \* \* \* Asia\/Tokyo" or "0 9 \* \* \* UTC"\.$/],
  ['0 9 * * MONDAY Asia/Tokyo', /too long:.* Write "0 9 \* \* MON Asia\/Tokyo"\.$/],
  ['0 9 * * Mon, Wed Asia/Tokyo', /must not contain spaces\. Write "0 9 \* \* Mon,Wed Asia\/Tokyo"\.$/],
  ['0 9 * * Sun,Wed * Asia/Tokyo', /no year.* Write "0 9 \* \* Sun,Wed Asia\/Tokyo"\.$/],
  ['1805007600 Asia/Tokyo', /does not need "Asia\/Tokyo".* Write "1805007600"\.$/],
  ['0 9 * * * /bin/backup --zone Asia/Tokyo', /not part of a schedule.* Write "0 9 \* \* \*"\.$/],
];

describe('trailing time zones', () => {
  test('a trailing time zone is parsed and stored in the CRON_TZ form', () => {
    for (const [line, prefixed] of TRAILING_ZONES)
      assert.deepEqual(mustParseSchedule(line), mustParseSchedule(prefixed), line);
  });

  test('errors for a schedule with a trailing time zone explain the problem and keep the zone in suggestions', () => {
    for (const [line, message] of REJECTED_TRAILING_ZONES)
      assert.match(mustRejectSchedule(line).message, message, line);
  });

  test('a trailing time zone is rejected if it differs from the task’s time zone', () => {
    for (const line of ['0 9 * * 1-5', '@daily', '@every 2w']) {
      const written = `${line} Europe/Berlin`;
      assert.deepEqual(mustParseSchedule(written, 'Europe/Berlin'), mustParseSchedule(written), line);
      const { instead, message } = mustRejectSchedule(written, createScheduleContext('America/New_York'));
      assert.match(message, /ends in Europe\/Berlin, but the time zone of the task is America\/New_York/);
      assert.deepEqual(instead, [line, `CRON_TZ=Europe/Berlin ${line}`]);
    }
  });
});

describe('time zone names', () => {
  const SPELLINGS: readonly (readonly [string, string])[] = [
    ['Europe/Berlin ', 'Europe/Berlin'],
    ['"europe/berlin"', 'Europe/Berlin'],
    ['\u200bEurope / Berlin', 'Europe/Berlin'],
    ['America/New York', 'America/New_York'],
    ['america\\new_york', 'America/New_York'],
    ['\tUTC\n', 'UTC'],
  ];
  test('a zone name is accepted regardless of case and whitespace, and stored in canonical form', () => {
    for (const [written, name] of SPELLINGS) {
      assert.deepEqual(mustParseSchedule('0 9 * * *', written), mustParseSchedule('0 9 * * *', name), written);
      const within = { except: [{ fromDay: 20_900, throughDay: 20_900 }] };
      const [one, other] = [written, name].map((zone) =>
        parseSchedule('@every 36h', { ...createScheduleContext(zone), within }),
      );
      assert.deepEqual(one, other, written);
    }
  });

  const SUGGESTIONS: readonly (readonly [string, string])[] = [
    ['Eastern Standard Time', 'America/New_York'],
    ['eastern daylight time', 'America/New_York'],
    ['W. Europe Standard Time', 'Europe/Berlin'],
    ['Russia Time Zone 3', 'Europe/Samara'],
    ['Central Standard Time (Mexico)', 'America/Mexico_City'],
    ['Mountain Standard Time', 'America/Denver or America/Phoenix'],
    ['Berlin', 'Europe/Berlin'],
    ['Germany/Berlin', 'Europe/Berlin'],
    ['new york', 'America/New_York'],
    ['Kolkata', 'Asia/Kolkata'],
    ['Port au Prince', 'America/Port-au-Prince'],
    ['CEST', 'Europe/Berlin'],
    ['PST', 'America/Los_Angeles or Asia/Manila'],
    ['CST', 'America/Chicago or America/Havana or Asia/Shanghai'],
    ['Z', 'UTC'],
    ['UTC+0', 'UTC'],
    ['GMT+1', 'an IANA time zone name, such as Europe/Berlin. Etc/GMT-1 is UTC+1 all year'],
    ['-0500', 'an IANA time zone name, such as Europe/Berlin. Etc/GMT+5 is UTC-5 all year'],
    ['UTC+05:30', 'an IANA time zone name, such as Europe/Berlin'],
  ];
  test('the error for a zone alias, abbreviation or offset suggests the IANA name', () => {
    for (const [written, suggestion] of SUGGESTIONS) {
      const { message, part } = mustRejectSchedule('0 9 * * *', createScheduleContext(written));
      assert.ok(message.endsWith(`. Write ${suggestion}.`), `${written}: ${message}`);
      assert.equal(part, 'timezone');
    }
  });

  test('a time zone name is rejected if its plus sign may have been URL-decoded into a space', () => {
    for (const written of ['Etc/GMT 5', 'UTC 2', 'GMT 1'])
      mustRejectSchedule('0 9 * * *', createScheduleContext(written));
  });

  test('every suggested zone is known to Intl', () => {
    for (const name of ['India', 'Tokyo', 'FLE', 'Greenland', 'Myanmar']) {
      const zones = findZonesByAlias(name);
      assert.ok(zones.length > 0 && zones.every((zone) => findZone(zone) !== null), name);
    }
  });
});
