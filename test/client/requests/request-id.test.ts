import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRequestId } from '../../../src/client/requests/request-id.ts';

test('request ids are version 7 UUIDs that sort by time, and differ within a millisecond', (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 0 });
  const ids = [0, 9, 1, 6, 65_535, Date.UTC(2027, 0, 1), 1].map((stepMs) => {
    t.mock.timers.tick(stepMs);
    return createRequestId();
  });
  for (const id of ids) assert.match(id, /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
  assert.deepEqual(ids.toSorted(), ids);
  assert.equal(new Set(Array.from({ length: 1_000 }, createRequestId)).size, 1_000);
});
