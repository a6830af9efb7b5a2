import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CRON_FIELD_RULES,
  type CronFieldRule,
  DAY_OF_WEEK_RULE,
  expandCronField,
} from '../../../src/schedule/cron/cron-fields.ts';
import { nextFireMs } from '../../../src/schedule/next-fire.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { isThorough } from '../../support/thorough.ts';

/** Enumerates the values from `first` to `last`. Sunday is always 0. */
function enumerateValues(rule: CronFieldRule, first: number, last: number, step: number): readonly number[] {
  const values: number[] = [];
  for (let value = first; value <= last; value += step) values.push(rule === DAY_OF_WEEK_RULE ? value % 7 : value);
  return [...new Set(values)];
}

randomizedTest('every cron field item expands to the same values as a simple enumeration', () => {
  for (const rule of CRON_FIELD_RULES) {
    const check = (item: string, first: number, last: number, step: number): void =>
      assert.deepEqual(expandCronField(rule, item), enumerateValues(rule, first, last, step), `${rule.name} ${item}`);
    const stepMax = rule.cycleMax - rule.min + 1;
    const steps = Array.from({ length: stepMax }, (_, index) => index + 1);
    check('*', rule.min, rule.cycleMax, 1);
    for (const step of steps) check(`*/${step}`, rule.min, rule.cycleMax, step);
    for (let first = rule.min; first <= rule.max; first += 1) {
      check(`${first}`, first, first, 1);
      // A weekday with an open step is never stored.
      if (rule !== DAY_OF_WEEK_RULE) for (const step of steps) check(`${first}/${step}`, first, rule.max, step);
      for (let last = first; last <= rule.max; last += 1)
        for (const step of isThorough ? steps : [1, 1 + ((first * last) % stepMax)])
          check(`${first}-${last}/${step}`, first, last, step);
    }
  }
});

test('cron field expansion keeps the order of a list, and leaves month-dependent items such as 5L as text', () => {
  assert.deepEqual(expandCronField(DAY_OF_WEEK_RULE, '6-7,2,5L,1#3'), [6, 0, 2, '5L', '1#3']);
});

test('a stored schedule with malformed fields never fires', () => {
  const never = ['', '0 9 * * *', '0 0 9 ? * *', '0 H 9 * * *', '0 0 9 * * MON', '0 0 9 1,,2 * *', '0 0 24 * * *'];
  for (const fields of never)
    assert.equal(nextFireMs({ kind: 'cron', format: '', fields, timezone: 'UTC', dst: 'once' }, 0), null, fields);
});
