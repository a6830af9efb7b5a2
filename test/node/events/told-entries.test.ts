import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ToldEntries, type ToldEntriesOptions } from '../../../src/node/events/event-reader.ts';

test('what a compaction took from the log is forgotten before consensus has heard of it', () => {
  const log = { base: { index: 0 } };
  const told = new ToldEntries({
    core: { log: { base: { index: 3 } } },
    log,
    projection: { rejectedDecisions: { knownAfter: 1 } },
  } as unknown as ToldEntriesOptions);
  assert.equal(told.forgottenThrough, 3);
  log.base = { index: 9 };
  assert.equal(told.forgottenThrough, 9);
});
