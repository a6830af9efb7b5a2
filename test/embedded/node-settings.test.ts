import assert from 'node:assert/strict';
import { test } from 'node:test';
import { movableClock } from '../../src/embedded/embedded.ts';
import { resolveEmbeddedSettings } from '../../src/embedded/node-settings.ts';

test('an embedded node waits 35 seconds for its callbacks, unless stop_timeout is set', () => {
  assert.equal(resolveEmbeddedSettings({ dataDir: null }).values.stopTimeout, 35_000);
  assert.equal(
    resolveEmbeddedSettings({ dataDir: null, settings: { stop_timeout: '5m' } }).values.stopTimeout,
    300_000,
  );
});

test('only null or a test clock selects a temporary data directory', () => {
  for (const options of [{}, { dataDir: undefined }, { dataDir: '' }, { dataDir: '', clock: movableClock() }])
    assert.throws(
      () => resolveEmbeddedSettings(options),
      /^TypeError: dataDir is (missing|empty): [^\n]* null [^\n]*$/,
    );
  for (const options of [{ dataDir: null }, { dataDir: undefined, clock: movableClock() }])
    assert.doesNotThrow(() => resolveEmbeddedSettings(options));
});
