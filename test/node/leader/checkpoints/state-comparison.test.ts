import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareStates } from '../../../../src/node/leader/checkpoints/state-comparison.ts';

/** The outcomes are those of each member, followed by that of the problem without a subject. */
const CASES: readonly (readonly [what: string, hashes: (string | null)[], outcomes: string, named?: number])[] = [
  ['equal states are no problem', ['a', 'a', 'a'], 'ok ok ok ok'],
  ['a minority is named', ['b', 'a', 'a', 'c', 'a'], 'failed ok ok failed ok ok'],
  ['neither of two members is named', ['a', 'b'], 'ok ok failed'],
  ['half of the members are no majority', ['a', 'a', 'b', 'c'], 'ok ok ok ok failed'],
  ['a missing hash ends no problem', ['a', 'a', null], 'ok ok unknown unknown'],
  ['one hash shows nothing', ['a', null], 'unknown unknown unknown'],
  ['silent members count toward the size', ['a', 'a', 'b', null], 'unknown unknown unknown unknown failed'],
  ['a named member causes no second problem', ['a', 'b', null], 'unknown unknown unknown unknown', 1],
  ['a member is no longer named once the majority is gone', ['a', 'b'], 'ok ok failed', 1],
];

for (const [what, hashes, outcomes, named] of CASES)
  test(what, () => {
    const checks = compareStates(hashes.map((hash, at) => ({ nodeId: `n${at}`, hash, isNamed: at === named })));
    assert.equal(checks.map(({ state }) => state).join(' '), outcomes);
  });
