import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logContainsAppliedPosition } from '../../../src/store/log/log-store.ts';

/** A log with entries 5 to 8. Entries 5 and 6 have term 1, and entries 7 and 8 have term 2. */
const log = {
  baseIndex: 4,
  lastIndex: 8,
  termAt: (index: number) => (index < 4 || index > 8 ? undefined : index < 7 ? 1 : 2),
};
const end = (index: number, term: number) => ({ index, term, configuration: null });

test('logContainsAppliedPosition requires the log to have the state’s last entry with the same term', () => {
  assert.equal(logContainsAppliedPosition(log, 7, end(7, 2)), true);
  assert.equal(logContainsAppliedPosition(log, 4, end(4, 1)), true, 'its base');
  assert.equal(logContainsAppliedPosition(log, 7, end(7, 3)), false, 'long enough, but that entry was replaced');
  assert.equal(logContainsAppliedPosition(log, 9, end(9, 2)), false, 'too short');
  assert.equal(logContainsAppliedPosition(log, 7, null), true, 'an old state that does not record its last entry');
  assert.equal(logContainsAppliedPosition(log, 7, end(6, 3)), true, 'the recorded last entry is not the applied index');
});
