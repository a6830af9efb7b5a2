import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  EntryEventCache,
  type EntryEventCacheOptions,
} from '../../../../src/node/observability/events/subscription.ts';

test('the event cache treats compacted entries as unavailable before the Raft core learns of the compaction', () => {
  const log = { base: { index: 0 } };
  const cache = new EntryEventCache({
    core: { log: { base: { index: 3 } } },
    log,
    projection: { rejectedDecisions: { knownAfter: 1 } },
  } as unknown as EntryEventCacheOptions);
  assert.equal(cache.compactedThrough, 3);
  log.base = { index: 9 };
  assert.equal(cache.compactedThrough, 9);
});
