import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parseDurationMs } from '../../../src/client/duration.ts';
import { parseDuration, serializeDuration } from '../../../src/lib/text/duration.ts';
import { DURATION_PATTERN } from '../../../src/lib/text/duration-pattern.ts';
import { parseSchedule } from '../../../src/schedule/parse.ts';
import { randomizedTest } from '../../support/randomized.ts';

const DAY_MS = 86_400_000;
const VALID = {
  '90s': 90_000,
  '1m30s': 90_000,
  '1m 30s': 90_000,
  '1.1s': 1_100,
  '1s250ms': 1_250,
  '1.5h': 5_400_000,
  '5 minutes': 300_000,
  '2d': 2 * DAY_MS,
  '1w1d': 8 * DAY_MS,
  '2 weeks': 14 * DAY_MS,
};

function parseInClient(text: string): number | null {
  try {
    return parseDurationMs(text, 'the delay');
  } catch {
    return null;
  }
}

test('the API, the client and @every read a duration as the same number of milliseconds', () => {
  for (const [text, ms] of Object.entries(VALID)) {
    const every = parseSchedule(`@every ${text}`, { timezone: 'UTC', dst: 'once', nowMs: 0, seed: '' });
    const everyMs = every.ok && every.value.kind === 'every' && every.value.everyMs;
    assert.deepEqual([parseDuration(text), parseInClient(text), everyMs], [ms, ms, ms], text);
  }
});

test('a duration needs a lowercase unit after every number', () => {
  for (const text of ['', '30', '1m30', '1M', '1mo', '1y', '-5s', '.5s', '1,5h', ' 5s', '5s\n', 's'])
    assert.deepEqual([parseDuration(text), parseInClient(text)], [null, null], text);
});

randomizedTest('the parser, the client and the schema pattern agree on any text', async () => {
  const part = fc.constantFrom(...'1|30|1.5|.| |ms|s|sec|m|min|h|hours|d|w|M|x|2d|1m|0.4ms'.split('|'));
  const property = fc.property(fc.array(part, { maxLength: 5 }), (parts) => {
    const text = parts.join('');
    assert.equal(parseInClient(text), parseDuration(text));
    assert.equal(new RegExp(DURATION_PATTERN).test(text), parseDuration(text) !== null);
  });
  await fc.assert(property, { numRuns: 3_000 });
});

test('responses use one unit, and no unit above hours', () => {
  assert.deepEqual([2 * DAY_MS, 90_000, 1_250].map(serializeDuration), ['48h', '90s', '1250ms']);
});
