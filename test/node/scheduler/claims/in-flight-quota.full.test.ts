import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SchedulerSimulator } from '../../../support/scheduler-simulator.ts';
import { START_MS } from '../../../tasks/scenario.ts';

/** Invariant I14. The simulator also checks that no queue is forgotten, no turn spins, and recorded waits are true. */

const dueAt = (ms: number, url = 'https://a.example/') =>
  ({
    schedule: new Date(START_MS + ms).toISOString(),
    callback: { url, method: 'POST', headers: {}, body: null },
  }) as const;

for (const seed of [1, 2, 3])
  test(`requests stay within the quota across targets, limits, retries and failovers (seed ${seed})`, () => {
    const world: SchedulerSimulator = new SchedulerSimulator({
      seed,
      nodes: 3,
      respond: ({ attempt, namespace }) =>
        namespace === 'mail' && attempt === 1 && world.random.next() < 0.2 ? 500 : 200,
      tookMs: () => world.random.between(200, 2_000),
    });
    world.setQuota('mail', { inFlight: 3 });
    world.setLimit('shared', { concurrency: 20, rate: { count: 20, perMs: 1_000 } });
    const create = (namespace: string, index: number, atMs: number) =>
      world.create({
        ...dueAt(atMs, `https://host${index % 20}.example/`),
        namespace,
        ...(index % 3 === 0 ? { limit: 'shared' } : {}),
        ...(index % 4 === 0 ? { overlap: 'queue' as const } : {}),
      });
    const taskIds = Array.from({ length: 80 }, (_, index) => [
      create('mail', index, 1_000 + Math.floor(world.random.between(0, 3_000))),
      create('shop', index, 1_000 + 300 * index),
    ]).flat();
    for (const leader of [1, 2, 0]) world.at(world.random.between(2_000, 30_000), () => world.lead(leader));
    world.advance(200_000);

    const mail = world.sent.filter(({ namespace }) => namespace === 'mail');
    const peaks = mail.map(({ atMs }) => mail.filter((other) => other.atMs <= atMs && atMs < other.endedAtMs).length);
    assert.equal(Math.max(...peaks), 3);
    for (const taskId of taskIds) assert.equal(world.state.execution(taskId, 1)?.state, 'succeeded');
    for (const { namespace, wallMs, scheduledAtMs } of world.sent)
      if (namespace === 'shop') assert.ok(wallMs - scheduledAtMs < 500, `shop waited ${wallMs - scheduledAtMs} ms`);
  });

test('a queued run names the quota, starts when the quota is removed, and records its wait', () => {
  const world = new SchedulerSimulator({ respond: () => 200, tookMs: () => 25_000 });
  world.setQuota('mail', { inFlight: 1 });
  world.create({ ...dueAt(1_000), namespace: 'mail' });
  const taskId = world.create({ ...dueAt(1_000), namespace: 'mail' });
  world.advance(11_000);
  const causes = world.leaderNode?.scheduler.status.waitCausesOf([{ taskId, run: 0 }]);
  assert.deepEqual(causes, [{ reason: 'namespace_quota', name: null }]);
  world.setQuota('mail', null);
  world.advance(1_000);
  const waits = world.state.execution(taskId, 1)?.attempts[0]?.waits ?? [];
  assert.deepEqual(
    waits.map(([reason, ms]) => [reason, Math.round(ms / 1_000)]),
    [['namespace_quota', 10]],
  );
});
