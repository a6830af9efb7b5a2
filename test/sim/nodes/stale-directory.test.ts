import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { openMemoryLogStore } from '../memory/memory-log-store.ts';
import { clusterShapeOf } from './node-shape.ts';
import { NodeWorld } from './node-world.ts';

test('a fenced node whose disk write fails rejoins only after it has marked its log as lost', async () => {
  let seed = 1;
  // With fewer voters every vote is needed, so a stale node keeps its vote.
  while (clusterShapeOf(seed).voters < 3) seed += 1;
  const world = new NodeWorld({ seed, file: null });
  const [host] = world.hosts;
  assert.ok(host);
  world.startAll();
  host.isOutdated = true;
  host.disk.log.failNextWrite('EIO', 'lost');
  world.fence(host);
  while (host.isOutdated && world.queue.nowMs < 10_000) {
    await setImmediate();
    if (host.isOutdated) world.step();
  }
  assert.equal(world.counts.failStops, 1);
  assert.equal(host.isOutdated, false);
  assert.equal(openMemoryLogStore(host.disk.log).lostTail, true);
});
