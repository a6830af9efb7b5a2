import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRejectedDecisions, REJECTED_DECISIONS_MAX } from '../../../src/store/log/rejected-decisions.ts';

test('the record of rejected conditional writes survives serialization when the applied index is unchanged', () => {
  const rejections = createRejectedDecisions(null, 7);
  rejections.add(9, [0, 3]);
  rejections.add(10, []);
  const again = createRejectedDecisions(rejections.serialize(12), 12);
  assert.deepEqual([again.knownAfter, again.at(9), again.at(10)], [7, [0, 3], []]);
});

for (const [what, text] of [
  ['no text', null],
  ['no JSON', 'x'],
  ['an incomplete record', '{"through":12,"knownAfter":7}'],
  ['a record that an older xcron left stale', createRejectedDecisions(null, 7).serialize(11)],
] as const) {
  test(`loaded from ${what}, the record of rejected conditional writes reports the outcome of all earlier entries as unknown`, () => {
    assert.equal(createRejectedDecisions(text, 12).knownAfter, 12);
  });
}

test('above its limit, the record of rejected conditional writes evicts the oldest and advances knownAfter', () => {
  const rejections = createRejectedDecisions(null, 0);
  for (let index = 1; index <= REJECTED_DECISIONS_MAX / 2 + 10; index += 1) rejections.add(index, [0, 1]);
  assert.deepEqual([rejections.knownAfter, rejections.at(10), rejections.at(11)], [10, [], [0, 1]]);
});
