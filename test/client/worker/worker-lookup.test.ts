import assert from 'node:assert/strict';
import type { LookupFunction } from 'node:net';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createHostLookup } from '../../../src/client/worker/worker-lookup.ts';

test('connections share a lookup, and use the previous address only while it is slow', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const pending: Parameters<LookupFunction>[2][] = [];
  const lookup = createHostLookup((_host, _options, done) => pending.push(done));
  async function resolveTwice(tookMs: number, error: Error | null, address: string): Promise<unknown[]> {
    const resolveOnce = () => new Promise((resolve) => lookup('n1', {}, (failure, found) => resolve(failure ?? found)));
    const results = Promise.all([resolveOnce(), resolveOnce()]);
    assert.equal(pending.length, 1);
    t.mock.timers.tick(tookMs);
    pending.pop()?.(error, address, 4);
    await nextTurn();
    return results;
  }
  const unknown = new Error('unknown');
  assert.deepEqual(await resolveTwice(5_000, null, 'a'), ['a', 'a']);
  assert.deepEqual(await resolveTwice(5_000, null, 'b'), ['a', 'a']);
  assert.deepEqual(await resolveTwice(5_000, null, 'b'), ['b', 'b']);
  assert.deepEqual(await resolveTwice(10, null, 'c'), ['c', 'c']);
  assert.deepEqual(await resolveTwice(10, unknown, ''), [unknown, unknown]);
  assert.deepEqual(await resolveTwice(5_000, null, 'd'), ['d', 'd']);
});
