import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TARGET_QUEUED_CLAIMS_PER_SLOT } from '../../../../src/node/scheduler/limits.ts';
import { createPools, key } from './pool-fixture.ts';

const a = key('http://a');
const targets = { 'http://a': { concurrency: 4 } };
const WITH_QUEUE = 4 + 4 * TARGET_QUEUED_CLAIMS_PER_SLOT;
const request = (to = a, nodeId = 'n1') => ({ key: to, nodeId, dueAtMs: 0, isPreclaim: false });

test('a released slot is free again, and wakes its lane', () => {
  const { httpPool, usage, freed } = createPools({ targets });
  const slot = httpPool.acquire(request());
  assert.deepEqual([httpPool.free(a), httpPool.free({ ...a, needsFreeSlot: true })], [WITH_QUEUE - 1, 3]);
  httpPool.release(slot, true);
  assert.deepEqual([httpPool.free(a), freed, usage.lanes.size], [WITH_QUEUE, ['http://a'], 0]);
});

test('a target that may move to another sender gets a local queue only while it responds quickly', () => {
  const { httpPool } = createPools({ targets, assigner: { mayChangeSender: () => true } });
  const [first, second] = [1, 2, 3].map(() => httpPool.acquire(request()));
  assert.equal(httpPool.free(a), 1);
  httpPool.release(first, true);
  assert.equal(httpPool.free(a), WITH_QUEUE - 2);
  httpPool.release(second, false);
  assert.equal(httpPool.free(a), 3);
});

test('a claim that moves to the slow lane leaves its slot to the fast paths', () => {
  const { httpPool, freed } = createPools({ targets });
  const slow = { ...a, lane: 'slow paths', needsFreeSlot: true } as const;
  const before = httpPool.free(slow);
  httpPool.moveToSlowLane(httpPool.acquire(request()));
  assert.deepEqual([httpPool.free(a), httpPool.free(slow), freed], [WITH_QUEUE, before - 1, ['http://a']]);
});

test('D1: the lanes of a target take turns for its slots while another node holds claims', () => {
  const { httpPool, freed } = createPools({ targets });
  const limited = { ...a, limit: 'mail' };
  const former = httpPool.acquire(request(a, 'n2'));
  assert.deepEqual([httpPool.free(a), httpPool.free(limited), httpPool.isContended(a)], [3, 3, true]);
  httpPool.release(former, null);
  assert.ok(freed.includes('http://a|mail'));
  httpPool.pruneContenders();
  assert.deepEqual([httpPool.free(a), httpPool.isContended(a)], [WITH_QUEUE, false]);
});
