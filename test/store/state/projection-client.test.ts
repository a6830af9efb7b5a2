import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRepairingClient, type ProjectionClient } from '../../../src/store/state/projection-client.ts';

test('a state copy that is aborted because a snapshot replaces the state is retried on the new state', async () => {
  const client = createRepairingClient({} as ProjectionClient);
  const copies = [Promise.withResolvers<string>(), Promise.withResolvers<string>()];
  let attempts = 0;
  const copied = client.retryOnCorruption(() => {
    attempts += 1;
    return copies[attempts - 1]?.promise ?? Promise.reject(new Error('asked too often'));
  });
  const replacement = Promise.withResolvers<void>();
  const replaced = client.withReplacement(() => replacement.promise);
  copies[0]?.reject(new Error('the projection was closed while it was being copied'));
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(attempts, 1, 'the new one is not there yet');
  replacement.resolve();
  await replaced;
  copies[1]?.resolve('copied');
  assert.equal(await copied, 'copied');
  assert.equal(attempts, 2);
});
