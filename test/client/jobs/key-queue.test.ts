import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { createKeyQueue } from '../../../src/client/jobs/key-queue.ts';

test('a write that waits for its key is sent in the trace of its own caller', async () => {
  const [inOrder, trace] = [createKeyQueue(), new AsyncLocalStorage<string>()];
  const writes = ['a', 'b', 'c'].map((id) => trace.run(id, () => inOrder('key', async () => trace.getStore(), 'now')));
  assert.deepEqual(await Promise.all(writes), ['a', 'c', 'c']);
});
