import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseTzif } from '../../../src/schedule/zones/zone-file.ts';
import { buildTzif } from './tzif-fixture.ts';

/** The offsets according to Intl, whose data comes from the same source. */
function offsetsOf(timezone: string): (atMs: number) => number {
  const clock = new Intl.DateTimeFormat('sv-SE', { timeZone: timezone, dateStyle: 'short', timeStyle: 'medium' });
  return (atMs) => (Date.parse(`${clock.format(atMs).replace(' ', 'T')}Z`) - atMs) / 1_000;
}

/** The footer rules of real files: both hemispheres, a zone with negative DST, and hours below 0 and above 24. */
const RULES: readonly (readonly [string, string])[] = [
  ['Europe/Berlin', 'CET-1CEST,M3.5.0,M10.5.0/3'],
  ['America/New_York', 'EST5EDT,M3.2.0,M11.1.0'],
  ['America/Santiago', '<-04>4<-03>,M9.1.6/24,M4.1.6/24'],
  ['Australia/Lord_Howe', '<+1030>-10:30<+11>-11,M10.1.0,M4.1.0'],
  ['Europe/Dublin', 'IST-1GMT0,M10.5.0,M3.5.0/1'],
  ['America/Nuuk', '<-02>2<-01>,M3.5.0/-1,M10.5.0/0'],
  ['Asia/Gaza', 'EET-2EEST,M3.4.4/50,M10.4.4/50'],
  ['Asia/Kolkata', 'IST-5:30'],
];

test('the POSIX rule in a TZif footer yields the same offsets as Intl', () => {
  for (const [timezone, rule] of RULES) {
    const offsetSecAt = parseTzif(buildTzif(0, [], rule));
    assert.ok(offsetSecAt !== null, rule);
    const expectedAt = offsetsOf(timezone);
    for (let atMs = Date.UTC(2027, 0, 1); atMs < Date.UTC(2029, 0, 1); atMs += 17 * 3_600_000)
      assert.equal(offsetSecAt(atMs / 1_000), expectedAt(atMs), `${timezone} ${new Date(atMs).toISOString()}`);
  }
});

test('a TZif file’s transition times determine the offsets before its footer rule applies', () => {
  const changes = [
    ['2026-03-01T00:00:00Z', 7_200],
    ['2027-06-01T12:00:00Z', 10_800],
  ] as const;
  const offsetSecAt = parseTzif(buildTzif(3_600, changes, '<+03>-3'));
  const offsets = ['2026-02-28T23:59:59Z', '2026-03-01T00:00:00Z', '2027-06-01T11:59:59Z', '2027-06-01T12:00:00Z'];
  assert.deepEqual(
    offsets.map((at) => offsetSecAt?.(Date.parse(at) / 1_000)),
    [3_600, 7_200, 7_200, 10_800],
  );
});

test('Julian and zero-based days in a POSIX rule handle leap years', () => {
  const at = (rule: string, day: string) => parseTzif(buildTzif(0, [], rule))?.(Date.parse(`${day}T12:00:00Z`) / 1_000);
  // J60 is 1 March in every year. 59 is 1 March only in a year that is not a leap year.
  for (const [rule, day, offsetSec] of [
    ['AAA0BBB,J60,J300', '2028-02-29', 0],
    ['AAA0BBB,J60,J300', '2028-03-01', 3_600],
    ['AAA0BBB,59,J300', '2028-02-29', 3_600],
  ] as const)
    assert.equal(at(rule, day), offsetSec, `${rule} ${day}`);
});

test('an invalid or truncated TZif file is rejected', () => {
  const whole = buildTzif(0, [['2027-06-01T12:00:00Z', 3_600]], 'CET-1');
  for (const length of [0, 3, 43, 60, 100]) assert.equal(parseTzif(whole.subarray(0, length)), null, `${length}`);
  assert.equal(parseTzif(Buffer.from('# version 2027a\n'.repeat(10))), null);
});
