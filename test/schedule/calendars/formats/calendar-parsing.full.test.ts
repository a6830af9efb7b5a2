import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { parseCalendar } from '../../../../src/schedule/calendars/formats/parse-calendar.ts';
import { randomizedTest } from '../../../support/randomized.ts';

const DAY_MS = 86_400_000;
const NOW_MS = Date.parse('2026-12-22T12:00:00Z');
const dateOf = (day: number): string => new Date(day * DAY_MS).toISOString().slice(0, 10);
const dayOf = (date: string): number => Date.parse(date) / DAY_MS;

/** Parses a calendar and returns its days as ISO dates and ranges, or the error message. */
async function read(sent: string | Uint8Array, nowMs = NOW_MS): Promise<readonly string[] | string> {
  const days = await parseCalendar(typeof sent === 'string' ? Buffer.from(sent) : sent, nowMs);
  if (!days.ok) return days.error.message;
  return days.value.daysOff.map(({ fromDay, throughDay }) =>
    fromDay === throughDay ? dateOf(fromDay) : `${dateOf(fromDay)}/${dateOf(throughDay)}`,
  );
}

const calendar = (...lines: readonly string[]): string =>
  ['BEGIN:VCALENDAR', ...lines, 'END:VCALENDAR', ''].join('\r\n');
const event = (...lines: readonly string[]): string => calendar('BEGIN:VEVENT', ...lines, 'END:VEVENT');
const CHRISTMAS = ['2027-12-25'];

describe('parsing calendars in JSON and list format', () => {
  const BOTH = ['2027-01-01', '2027-12-24/2027-12-31'];
  const VALID_CALENDARS: Readonly<Record<string, string>> = {
    'parses an unsorted JSON array': '["2027-12-24/2027-12-31", "2027-01-01"]',
    'parses a JSON object with a days field': '{"name": "de", "days": ["2027-01-01", "2027-12-24/2027-12-31"]}',
    'parses a list with labels and comments':
      '# Days off\n2027-01-01 New Year\n\n2027-12-24/2027-12-31, closed # was 2027-12-27',
    'parses a list with CR line endings': '2027-01-01\r2027-12-24/2027-12-31',
    'parses CSV with a heading, quotes and empty rows':
      '\ufeffDate;Name\r\n"2027-01-01";"Neujahr"\r\n;\r\n"2027-12-24/2027-12-31";',
    'parses CSV with a title and the name column first':
      'Holidays 2027\n\nName,Date\nNew Year,2027-01-01\nClosed,2027-12-24/2027-12-31',
    'merges overlapping ranges': '2027-12-24/2027-12-28\n2027-12-27/2027-12-31\n2027-01-01',
    'parses dates with Unicode dashes, slashes and single digits': '2027/1/1\n2027‑12‑24 – 2027‑12‑31',
    'parses dates with a midnight timestamp': '2027-01-01 00:00:00\n2027-12-24T00:00:00Z/2027-12-31T00:00:00Z',
    'drops days from long ago': '2020-01-01\n2027-01-01\n2027-12-24/2027-12-31',
    'parses a label that starts with a number': '2027-01-01 - 1. Feiertag\n2027-12-24/2027-12-31 2 weeks',
  };
  for (const [name, text] of Object.entries(VALID_CALENDARS))
    test(name, async () => assert.deepEqual(await read(text), BOTH));

  test('the calendar parser reads UTF-16 with a byte-order mark, or if that encoding is given', async () => {
    const text = '2027-01-01 Año Nuevo\n2027-12-24/2027-12-31';
    const unmarked = Buffer.from(text, 'utf16le');
    assert.match(JSON.stringify(parseCalendar(unmarked, 0)), /not UTF-8.*--encoding/);
    assert.ok(parseCalendar(unmarked, 0, undefined, false, 'utf-16le').ok);
    assert.deepEqual(await read(Buffer.from(`\ufeff${text}`, 'utf16le').swap16()), BOTH);
  });

  test('the calendar parser tolerates Latin-1 in labels and headings', async () => {
    const text = 'Tag;Grund für alle\n2027-01-01;Año Nuevo\n2027-12-24/2027-12-31;Weihnachten für alle';
    assert.deepEqual(await read(Buffer.from(text, 'latin1')), BOTH);
  });

  test('the calendar parser refuses garbled text that could hide a workday or a match of a pattern', () => {
    const gbk = Buffer.concat([Buffer.from('2027-05-08 '), Buffer.from('b2b9b0e0', 'hex')]);
    assert.match(JSON.stringify(parseCalendar(gbk, 0)), /"ok":false.*line 1 is not UTF-8/);
    assert.ok(parseCalendar(gbk, 0, undefined, false, 'gbk').ok);
    const latin1 = Buffer.from('2027-08-15 Mariä Himmelfahrt', 'latin1');
    assert.equal(parseCalendar(latin1, 0, { include: [], exclude: ['mariä'] }).ok, false);
  });

  for (const [encoding, hex] of [
    ['gbk', 'c9cfb0e0'], // 上班
    ['big5', 'b8c9af5a'], // 補班
    ['big5', 'a457af5a'], // 上班
    ['shift_jis', '8f6f8bce93fa'], // 出勤日
    ['windows-1250', Buffer.from('áthelyezett munkanap', 'latin1').toString('hex')],
  ] as const)
    test(`the workday label ${hex} in ${encoding} never becomes a day off`, () => {
      const file = Buffer.concat([Buffer.from('2027-05-08 '), Buffer.from(hex, 'hex')]);
      const [garbled, decoded] = ['utf-8', encoding].map((one) => parseCalendar(file, 0, undefined, false, one));
      assert.equal(decoded?.ok && decoded.value.workdays.length, 1);
      assert.deepEqual(garbled?.ok ? garbled.value.daysOff : [], []);
    });

  test('the calendar parser reads an export whose stored names are garbled', async () => {
    const events = [{ name: '\uFFFD\uFFFD', kind: 'day_off', days: ['2027-01-01'] }];
    assert.deepEqual(await read(JSON.stringify({ days: BOTH, events })), BOTH);
  });

  test('the calendar parser drops days before last year', async () => {
    assert.deepEqual(await read('2024-12-20/2025-01-06\n2024-05-01\n2027-01-01'), [
      '2025-01-01/2025-01-06',
      '2027-01-01',
    ]);
  });
});

describe('rejecting invalid calendars', () => {
  const REFUSED: readonly (readonly [text: string, message: RegExp])[] = [
    ['', /is empty/],
    [' \n\n', /is empty/],
    ['[]', /has no days/],
    ['Date,Name\n', /has no days/],
    ['<!DOCTYPE html><title>Log in</title>', /a web page/],
    ['PK\u0003\u0004\u0014\0\0', /not a text file: unpack an archive/],
    ['{"error": "not found"}', /no list of days/],
    ['// off\n["2027-01-01", "2027-01-02"]', /line 1, column 1\): a comment, which JSON does not have: remove it/],
    ['["2027-01-01",]', /line 1, column 14\): a trailing comma/],
    ['["2027-01-01",\n 20270102]', /^20270102 in line 2 is not a date: write it as "2027-12-24"/],
    ['{"days": [\n"2027-01-01",\n"2027-02-30"]}', /^2027-02-30 in line 3 does not exist/],
    ['2027-01-01\n2027-02-30', /^2027-02-30 in line 2 does not exist/],
    ['2027-01-01\n2027-12-31/2027-12-24', /line 2 runs backwards: write 2027-12-24\/2027-12-31/],
    ['Closed 24.12.2027', /^24.12.2027 in line 1 has the year last: write 2027-12-24$/],
    ['Closed 12/24/2027', /write 2027-12-24$/],
    ['Date\n02/01/2027', /line 2 is ambiguous: write 2027-01-02 or 2027-02-01/],
    ['31.02.2027', /does not exist/],
    ['2027-01-01\n24 December', /^line 2 has no date: write it as 2027-12-24/],
    ['2027-01-01\n46388', /^line 2 has no date/],
    ['1 May\n2027-01-01', /^line 1 has no date/],
    ['2027-01-01 09:00 Team lunch', /^2027-01-01 in line 1 has a time of day: only full days are supported$/],
    ['2027-12-24,2027-12-31', /^line 1 has more than one day: write a range as/],
    ['2027-12-24/31', /more than one day/],
    ['2027-01-01\n2027-12-2', /^line 2 has no date/],
    ['2027-12-24/2027-12-3', /more than one day/],
    ['2027-12-24/P7D', /more than one day/],
    ['2027-12-24 bis 31.12.', /more than one day/],
    [
      '2024-12-24/2024-12-26',
      /^all days of the calendar are in the past: the last one was 2024-12-26, so send a newer calendar$/,
    ],
    ['2027-01-01\n'.repeat(5_001), /more than 5000 lines/],
    ['#'.repeat(1_024 * 1_024 + 1), /larger than 1 MiB/],
  ];
  for (const [text, message] of REFUSED)
    test(JSON.stringify(text.slice(0, 60)), async () => assert.match(String(await read(text)), message));

  test('a calendar with more than 1,000 separate days is rejected', async () => {
    const days = Array.from({ length: 1_001 }, (_, index) => dateOf(dayOf('2027-01-01') + 2 * index));
    assert.match(String(await read(days.join('\n'))), /1001 separate days or ranges, and at most 1000/);
    assert.equal((await read(days.slice(1).join('\n'))).length, 1_000);
  });

  test('a calendar is not rejected as past until its last day has ended in every time zone', async () => {
    assert.deepEqual(await read('2026-12-25', Date.parse('2026-12-26T11:59:59Z')), ['2026-12-25']);
    assert.match(String(await read('2026-12-25', Date.parse('2026-12-26T12:00:00Z'))), /in the past/);
  });
});

describe('parsing iCalendar files', () => {
  const ONE_DAY: Readonly<Record<string, readonly string[]>> = {
    'parses an event with an exclusive end': [
      'DTSTART;VALUE=DATE:20271225',
      'DTEND;VALUE=DATE:20271226',
      'TRANSP:TRANSPARENT',
    ],
    'parses an event without an end': ['DTSTART;VALUE=DATE:20271225'],
    'parses an event that ends on its start day': ['DTSTART;VALUE=DATE:20271225', 'DTEND;VALUE=DATE:20271225'],
    'parses an event with a duration': ['DTSTART;VALUE=DATE:20271225', 'DURATION:P1D'],
    'parses an all-day event from Outlook': [
      'DTSTART;TZID="(UTC+01:00) Amsterdam, Berlin":20271225T000000',
      'DTEND;TZID="(UTC+01:00) Amsterdam, Berlin":20271226T000000',
    ],
    'parses an event that ends at 23:59:59': ['DTSTART:20271225T000000', 'DTEND:20271225T235959'],
    'parses lowercase properties without VALUE': ['dtstart:20271225', 'status:confirmed'],
    'parses folded lines': [
      'DTSTART;VALUE=',
      ' DATE:2027',
      '\t1225',
      'DESCRIPTION:closed,',
      'all day',
      '',
      'and night',
    ],
    'parses an event with an alarm': [
      'DTSTART:20271225',
      'BEGIN:VALARM',
      'TRIGGER:-PT15M',
      'DURATION:PT5M',
      'END:VALARM',
    ],
  };
  for (const [name, lines] of Object.entries(ONE_DAY))
    test(name, async () => {
      assert.deepEqual(await read(event(...lines)), CHRISTMAS);
      assert.deepEqual(await read(event(...lines).replaceAll('\r\n', '\n')), CHRISTMAS);
    });

  test('the iCalendar parser reads multi-day events and ignores cancelled events and other components', async () => {
    const text = calendar(
      ...[
        'BEGIN:VTIMEZONE',
        'BEGIN:STANDARD',
        'DTSTART:19701025T030000',
        'RRULE:FREQ=YEARLY',
        'END:STANDARD',
        'END:VTIMEZONE',
      ],
      ...['BEGIN:VEVENT', 'DTSTART:20271224', 'DTEND:20280101', 'END:VEVENT'],
      ...['BEGIN:VEVENT', 'DTSTART:20270501T090000', 'STATUS:CANCELLED', 'END:VEVENT'],
      ...['BEGIN:VTODO', 'DTSTART:20270601', 'END:VTODO'],
    );
    assert.deepEqual(await read(text), ['2027-12-24/2027-12-31']);
  });

  test('the iCalendar parser tolerates Latin-1 and lines folded inside a UTF-8 character', async () => {
    const text = event('SUMMARY:Weihnachten für alle', 'DTSTART:20271225');
    assert.deepEqual(await read(Buffer.from(text, 'latin1')), CHRISTMAS);
    const [before, after] = Buffer.from(text).toString('latin1').split('¼');
    assert.deepEqual(await read(Buffer.from(`${before}\r\n ¼${after}`, 'latin1')), CHRISTMAS);
  });

  const REFUSED: readonly (readonly [text: string, message: RegExp])[] = [
    [
      event('SUMMARY:Team lunch', 'DTSTART:20271225T120000'),
      /^"Team lunch" in line 4 has a time of day: only all-day events are supported, so remove this event/,
    ],
    [event('DTSTART:20271225T000000'), /^the event in line 3 has a time of day/],
    [event('DTSTART;VALUE=DATE:20271225T120000'), /has a time of day/],
    [event('DTSTART:20271225T000000', 'DTEND:20271225T120000'), /line 4 has a time of day/],
    [event('DTSTART:20271225T000000', 'DURATION:PT36H'), /line 4 has a time of day/],
    [event('DTSTART:20271225', 'RRULE:FREQ=SECONDLY'), /line 4 has a time of day/],
    [event('DTSTART:20271225', 'RRULE:FREQ=DAILY;BYHOUR=9'), /line 4 has a time of day/],
    [event('DTSTART:20271225', 'RDATE:20271227T090000'), /line 4 has a time of day/],
    [event('SUMMARY:A\\, B', 'DTSTART:20270230'), /^"A, B" in line 4 has DTSTART:20270230, which cannot be read/],
    [event('DTSTART:20271225', 'DTEND:20271224'), /line 4 ends before it begins/],
    [event('DTSTART:20271225', 'RRULE:FREQ=YEARLY;BYWEEKNO=20'), /BYWEEKNO=20, which cannot be read/],
    [event('DTSTART:20271225', 'RRULE:FREQ=YEARLY;UNTIL=soon'), /UNTIL=soon, which cannot be read/],
    [event('DTSTART:20271225', 'RECURRENCE-ID;RANGE=THISANDFUTURE:20271225'), /THISANDFUTURE/],
    [event('DTSTART:20271225', 'DURATION:P99999999D'), /lasts more than ten years/],
    [event('DTSTART:20271225').replace(/\s+/g, ''), /line breaks are missing: curl keeps them with --data-binary/],
    [event('SUMMARY:No day'), /no DTSTART/],
    [calendar(), /has no days/],
    [event('DTSTART:20271225').slice(0, -16), /^the file is truncated: VCALENDAR in line 1 is still open/],
    [
      'BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART:20271225\nBEGIN:VEVENT\n',
      /truncated: VEVENT in line 2 is still open at line 4/,
    ],
    ['BEGIN:VEVENT\nDTSTART:20271225\nEND:VEVENT\nEND:VCALENDAR', /the END in line 4 has no matching BEGIN/],
    [
      event('DTSTART:20151225', 'RRULE:FREQ=YEARLY;UNTIL=20201225'),
      /^all days of the calendar are in the past: the last one was 2020-12-25/,
    ],
  ];
  for (const [text, message] of REFUSED)
    test(`the iCalendar parser rejects ${text.replace(/^BEGIN:VCALENDAR\s+BEGIN:VEVENT\s+/, '').split(/\s*END:/)[0]}`, async () =>
      assert.match(String(await read(text)), message));
});

describe('expanding recurring events', () => {
  const fromRule = async (start: string, ...lines: readonly string[]): Promise<readonly string[]> => {
    const days = await read(event(`DTSTART;VALUE=DATE:${start}`, ...lines));
    assert.ok(typeof days !== 'string', String(days));
    return days;
  };

  test('a recurring event is expanded from last year to ten years ahead', async () => {
    const days = await fromRule('19001225', 'RRULE:FREQ=YEARLY');
    assert.deepEqual([days[0], days.at(-1), days.length], ['2025-12-25', '2035-12-25', 11]);
  });

  test('BYDAY rules yield the dates of floating holidays', async () => {
    const cases = {
      'FREQ=YEARLY;BYMONTH=11;BYDAY=4TH': ['20201126', '2027-11-25'],
      'FREQ=YEARLY;BYMONTH=5;BYDAY=-1MO': ['20200525', '2027-05-31'],
      'FREQ=YEARLY;BYMONTH=11;BYDAY=WE;BYMONTHDAY=16,17,18,19,20,21,22': ['20201118', '2027-11-17'],
    };
    for (const [rule, [start = '', day = '']] of Object.entries(cases))
      assert.ok((await fromRule(start, `RRULE:${rule}`)).includes(day), rule);
  });

  test('a yearly event on 29 February occurs only in leap years', async () => {
    assert.deepEqual(await fromRule('20240229', 'RRULE:FREQ=YEARLY'), ['2028-02-29', '2032-02-29', '2036-02-29']);
  });

  test('a biweekly rule starts its weeks on Monday unless WKST is Sunday', async () => {
    const rule = 'RRULE:FREQ=WEEKLY;INTERVAL=2;COUNT=4;BYDAY=TU,SU';
    const onward = 'RDATE:20270101';
    const monday = await fromRule('20250805', rule, onward);
    const sunday = await fromRule('20250805', `${rule};WKST=SU`, onward);
    assert.deepEqual(monday, ['2025-08-05', '2025-08-10', '2025-08-19', '2025-08-24', '2027-01-01']);
    assert.deepEqual(sunday, ['2025-08-05', '2025-08-17', '2025-08-19', '2025-08-31', '2027-01-01']);
  });

  test('a recurring calendar event that overlaps the start of the expansion range (1 January of last year) is clipped to that day', async () => {
    const [first] = await fromRule('20201224', 'DTEND:20210103', 'RRULE:FREQ=YEARLY');
    assert.equal(first, '2025-01-01/2025-01-02');
  });

  test('EXDATE removes occurrences and RDATE adds them', async () => {
    const lines = ['RRULE:FREQ=YEARLY;COUNT=4', 'EXDATE;VALUE=DATE:20271225,20261225', 'RDATE;VALUE=DATE:20271227'];
    assert.deepEqual(await fromRule('20251225', ...lines), ['2025-12-25', '2027-12-27', '2028-12-25']);
  });

  test('RECURRENCE-ID moves or cancels a single occurrence', async () => {
    const text = calendar(
      ...['BEGIN:VEVENT', 'UID:a', 'DTSTART:20260501', 'RRULE:FREQ=YEARLY;COUNT=4', 'END:VEVENT'],
      ...['BEGIN:VEVENT', 'UID:a', 'RECURRENCE-ID:20270501', 'DTSTART:20270503', 'END:VEVENT'],
      ...['BEGIN:VEVENT', 'UID:a', 'RECURRENCE-ID:20280501', 'DTSTART:20280501', 'STATUS:CANCELLED', 'END:VEVENT'],
      ...['BEGIN:VEVENT', 'UID:b', 'DTSTART:20280502', 'END:VEVENT'],
    );
    assert.deepEqual(await read(text), ['2026-05-01', '2027-05-03', '2028-05-02', '2029-05-01']);
  });

  test('Outlook’s UTC values for UNTIL and EXDATE map to the local day in western and eastern zones', async () => {
    // Midnight of 25 December in Honolulu, New York, Berlin and Auckland.
    for (const midnight of ['25T100000Z', '25T050000Z', '24T230000Z', '24T110000Z']) {
      const lines = [
        'DTEND;TZID=Home:20251226T000000',
        `EXDATE:202612${midnight}`,
        `RRULE:FREQ=YEARLY;UNTIL=202712${midnight}`,
      ];
      const text = event('DTSTART;TZID=Home:20251225T000000', ...lines);
      assert.deepEqual(await read(text), ['2025-12-25', '2027-12-25'], midnight);
    }
    // The last second of 24 December in Berlin.
    assert.deepEqual(await fromRule('20251225', 'RRULE:FREQ=YEARLY;UNTIL=20271224T225959Z'), [
      '2025-12-25',
      '2026-12-25',
    ]);
  });

  test('recurrence rule expansion stays bounded for huge intervals, impossible dates and huge counts', async () => {
    for (const rule of [
      'FREQ=DAILY;INTERVAL=2000000000',
      'FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30',
      'FREQ=YEARLY;BYMONTH=2;BYMONTHDAY=30',
    ])
      assert.deepEqual(await fromRule('20270101', `RRULE:${rule}`), ['2027-01-01'], rule);
    const old = ['BEGIN:VEVENT', 'DTSTART:01000101', 'RRULE:FREQ=DAILY;COUNT=999999999', 'END:VEVENT'];
    assert.match(String(await read(calendar(...old))), /too many recurring events/);
  });

  randomizedTest('expansion of random rules matches a brute-force reference implementation', async () => {
    const some = <T>(values: readonly T[], maxLength = 3) =>
      fc.uniqueArray(fc.constantFrom(...values), { minLength: 1, maxLength });
    const numbers = (through: number) => some([...Array(through).keys()].flatMap((index) => [index + 1, -index - 1]));
    const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 1 });
    const rules = fc.record({
      FREQ: fc.constantFrom('DAILY', 'WEEKLY', 'MONTHLY', 'YEARLY'),
      INTERVAL: fc.integer({ min: 1, max: 5 }),
      WKST: fc.constantFrom('SU', 'MO'),
      BYMONTH: maybe(some([1, 2, 5, 12])),
      BYMONTHDAY: maybe(numbers(31)),
      BYDAY: maybe(some(['MO', 'TU', 'SA', 'SU', '1MO', '-1FR', '3TH'])),
      BYSETPOS: maybe(some([1, 2, -1])),
      COUNT: maybe(fc.integer({ min: 1, max: 20 })),
    });
    const starts = fc.integer({ min: dayOf('2019-01-01'), max: dayOf('2028-01-01') });
    await fc.assert(
      fc.property(rules, starts, async (parts, startDay) => {
        const rule = Object.entries(parts).flatMap(([name, value]) =>
          value === undefined ? [] : [`${name}=${value}`],
        );
        // The RDATE keeps the calendar from being rejected as entirely in the past.
        const text = event(
          `DTSTART:${dateOf(startDay).replaceAll('-', '')}`,
          `RRULE:${rule.join(';')}`,
          'RDATE:20990101',
        );
        const days = await read(text);
        const expected = [...expandByBruteForce(parts, startDay), '2099-01-01'].filter((date) => date >= '2025-01-01');
        if (typeof days === 'string') assert.match(days, /separate days/);
        else assert.deepEqual(days.flatMap(expandRange), expected, text);
      }),
      { numRuns: 100, ...fc.readConfigureGlobal() },
    );
  });
});

function expandRange(text: string): readonly string[] {
  const [from = '', through = from] = text.split('/');
  return Array.from({ length: dayOf(through) - dayOf(from) + 1 }, (_, index) => dateOf(dayOf(from) + index));
}

interface RuleParts {
  readonly FREQ: string;
  readonly INTERVAL: number;
  readonly WKST: string;
  readonly BYMONTH?: readonly number[] | undefined;
  readonly BYMONTHDAY?: readonly number[] | undefined;
  readonly BYDAY?: readonly string[] | undefined;
  readonly BYSETPOS?: readonly number[] | undefined;
  readonly COUNT?: number | undefined;
}

const weekdayOf = (day: number): string => ['TH', 'FR', 'SA', 'SU', 'MO', 'TU', 'WE'][day % 7] ?? '';

/** The reference implementation: checks every day from the start day, without shortcuts. */
function expandByBruteForce(rule: RuleParts, startDay: number): readonly string[] {
  const startsPeriod = (day: number): boolean =>
    rule.FREQ === 'DAILY' ||
    (rule.FREQ === 'WEEKLY' && weekdayOf(day) === rule.WKST) ||
    (rule.FREQ === 'MONTHLY' && dateOf(day).endsWith('-01')) ||
    (rule.FREQ === 'YEARLY' && dateOf(day).endsWith('-01-01'));
  let day = startDay;
  while (!startsPeriod(day)) day -= 1;
  const found = [startDay];
  for (let period = 0; day <= dayOf('2036-12-22'); period += 1) {
    const matching: number[] = [];
    do {
      if (period % rule.INTERVAL === 0 && matchesRule(rule, day, startDay)) matching.push(day);
      day += 1;
    } while (!startsPeriod(day));
    const chosen = matching.filter(
      (_, at) => rule.BYSETPOS?.some((position) => position === at + 1 || position === at - matching.length) !== false,
    );
    found.push(...chosen.filter((one) => one > startDay && one <= dayOf('2036-12-22')));
  }
  return found.slice(0, rule.COUNT).map(dateOf);
}

function matchesRule({ FREQ, BYMONTH, BYMONTHDAY, BYDAY }: RuleParts, day: number, startDay: number): boolean {
  const date = dateOf(day);
  const start = dateOf(startDay);
  const month = (of: number): string => dateOf(of).slice(0, 7);
  if (BYMONTH?.includes(Number(date.slice(5, 7))) === false) return false;
  if (BYMONTHDAY === undefined && BYDAY === undefined) {
    if (FREQ === 'WEEKLY') return weekdayOf(day) === weekdayOf(startDay);
    if (FREQ === 'YEARLY' && BYMONTH === undefined) return date.slice(5) === start.slice(5);
    return FREQ === 'DAILY' || date.slice(8) === start.slice(8);
  }
  const isMonthDay = (position: number): boolean =>
    position > 0
      ? Number(date.slice(8)) === position
      : month(day - position - 1) === month(day) && month(day - position) !== month(day);
  const scope = (of: number): string => dateOf(of).slice(0, FREQ === 'YEARLY' && BYMONTH === undefined ? 4 : 7);
  const isWeekday = (text: string): boolean => {
    const position = Number.parseInt(text, 10);
    if (weekdayOf(day) !== text.slice(-2)) return false;
    const last = day - 7 * (position - Math.sign(position));
    const beyond = day - 7 * position;
    return Number.isNaN(position) || (scope(last) === scope(day) && scope(beyond) !== scope(day));
  };
  return BYMONTHDAY?.some(isMonthDay) !== false && BYDAY?.some(isWeekday) !== false;
}
