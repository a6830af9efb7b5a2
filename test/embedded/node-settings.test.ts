import assert from 'node:assert/strict';
import { test } from 'node:test';
import { resolveEmbeddedSettings } from '../../src/embedded/node-settings.ts';

test('an embedded node waits 35 seconds for its callbacks, unless stop_timeout is set', () => {
  assert.equal(resolveEmbeddedSettings({}).values.stopTimeout, 35_000);
  assert.equal(resolveEmbeddedSettings({ settings: { stop_timeout: '5m' } }).values.stopTimeout, 300_000);
});
