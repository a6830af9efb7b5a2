import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeFeedEntry, toFeedEvents } from '../../../../src/node/observability/events/feed-event.ts';
import type { ClusterId } from '../../../../src/raft/types.ts';
import { encodeEntry } from '../../../../src/tasks/log/entry-codec.ts';
import { ENTRY_VERSION } from '../../../../src/tasks/log/entry-version.ts';

test('the TargetSet event has a health_check field only if a health check changed', () => {
  const settings = { target: 'http://a', concurrency: 400 };
  const healthCheck = { prefix: 'http://a/b', url: null };
  const event = { type: 'TargetSet', ...settings } as const;
  const pairs = [{ requires: [], events: [event, { ...event, healthCheck }], by: 'test' }];
  const data = encodeEntry({ v: ENTRY_VERSION, atMs: 0, pairs });
  const entry = decodeFeedEntry({ index: 1, term: 1, kind: 'events', data }, []);
  assert.ok(entry !== null);
  const details = toFeedEvents('c' as ClusterId, entry).map(({ text }) => {
    const { id: _id, at: _at, by: _by, ...rest } = JSON.parse(text) as Readonly<Record<string, unknown>>;
    return rest;
  });
  const expected = { kind: 'TargetSet', ...settings };
  assert.deepEqual(details, [expected, { ...expected, health_check: healthCheck }]);
});
