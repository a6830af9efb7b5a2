import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Compile } from 'typebox/compile';
import { listTargetsOperation } from '../../../../../src/api/admin/target-operations.ts';
import type { TargetList } from '../../../../../src/client/types.ts';
import { estimateJsonBytes } from '../../../../../src/node/rpc/messages.ts';
import type { AttemptResult } from '../../../../../src/node/scheduler/breaker/target-health.ts';
import { ROUTE_DOWN_FAILURES } from '../../../../../src/node/scheduler/limits.ts';
import { TARGET_LIST_BYTES_MAX, TARGET_LIST_MAX } from '../../../../../src/node/service/limits.ts';
import { QUEUES_LISTED_MAX } from '../../../../../src/node/service/target-queries.ts';
import type { Task, TaskId } from '../../../../../src/tasks/task.ts';
import { createQueueStats } from '../../../../support/queue-stats-fixture.ts';
import { InMemoryEntities } from '../../../../tasks/in-memory-entities.ts';
import { draft, Scenario } from '../../../../tasks/scenario.ts';
import { assertProblem, createTestServer, type TestServer } from '../../test-server.ts';

const BAD_GATEWAY: AttemptResult = { kind: 'unavailable', reason: '502' };
let tasks = 0;

/** Records a failed request of a new task for this URL. */
function recordFailure({ node, clock }: TestServer, url: string, result: AttemptResult): Task {
  const scenario = new Scenario().at(clock.nowMs());
  scenario.create({ callback: { ...draft().callback, url } }).when({ type: 'RunTask', version: null });
  tasks += 1;
  const task = { ...scenario.task, taskId: String(tasks) as TaskId };
  node.targetHealth.record(task, scenario.run(1), result, clock.nowMs());
  return task;
}

/** Opens the circuit breaker of the URL's route with gateway errors, and sets its backlog to `waiting` runs. */
function openBreaker(server: TestServer, url: string, waiting: number): void {
  const failed = Array.from({ length: ROUTE_DOWN_FAILURES }, () => recordFailure(server, url, BAD_GATEWAY));
  const use = server.node.targetHealth.namespaceRouteOf(failed[0]?.definition ?? assert.fail('no task'));
  assert.ok(use !== undefined);
  use.gate.waiting = waiting;
  use.gate.oldestScheduledAtMs = server.clock.nowMs() - waiting;
}

const itemsOf = (json: unknown) =>
  (json as { readonly items: readonly { readonly target: string; readonly waiting: number }[] }).items;

test('/v1/targets lists down targets with their backlogs, and targets with a custom concurrency', async () => {
  const server = createTestServer();
  const { inject, clock } = server;
  assert.deepEqual((await inject('GET', '/v1/targets')).json, { items: [], more: false });
  await inject('PUT', '/v1/targets', { json: { url: 'https://api.example', concurrency: 400 } });
  openBreaker(server, 'https://api.example/billing/17?a=b', 1);
  openBreaker(server, 'http://hooks.example/in', 2);
  const since = new Date(clock.nowMs()).toISOString();
  const oldest = (ms: number) => new Date(clock.nowMs() - ms).toISOString();
  const down = { state: 'down', since, reason: '502', concurrency: null, queued: 0, queues: [] };
  assert.deepEqual((await inject('GET', '/v1/targets')).json, {
    items: [
      { target: 'http://hooks.example/in', ...down, waiting: 2, oldest_scheduled_at: oldest(2) },
      { target: 'https://api.example/billing/*', ...down, waiting: 1, oldest_scheduled_at: oldest(1) },
      {
        ...{ target: 'https://api.example', state: 'up', since: null, reason: null },
        ...{ waiting: 0, oldest_scheduled_at: null, concurrency: 400, queued: 0, queues: [] },
      },
    ],
    more: false,
  });
});

test('/v1/targets is truncated when there are too many targets or their names are too long', async () => {
  const server = createTestServer();
  openBreaker(server, `https://long.example/${'a/'.repeat(100_000)}`, 200);
  for (let at = 1; at <= 110; at += 1) openBreaker(server, `https://t${at}.example/in`, at);
  const { json } = await server.inject('GET', '/v1/targets');
  assert.deepEqual([itemsOf(json).length, itemsOf(json)[0]?.waiting], [99, 110]);
  assert.equal((json as { readonly more: boolean }).more, true);
});

async function readTargets({ inject }: TestServer): Promise<TargetList> {
  const { json, text } = await inject('GET', '/v1/targets');
  assert.ok(Compile(listTargetsOperation.output).Check(json), text.slice(0, 1_000));
  return json as TargetList;
}

test('/v1/targets has one entry per target with its queues, and lists overflow queues separately', async () => {
  const server = createTestServer();
  await server.inject('PUT', '/v1/targets', { json: { url: 'https://idle.example', concurrency: 5 } });
  await server.inject('PUT', '/v1/targets', { json: { url: 'https://api.example', concurrency: 400 } });
  openBreaker(server, 'https://api.example/billing', 2);
  server.node.queues.push(
    createQueueStats({ depth: 3 }),
    createQueueStats({ target: 'https://api.example/billing', kind: 'circuit_breaker', depth: 2 }),
    createQueueStats({ target: null, depth: 7, blockedBy: null }),
    createQueueStats({ target: 'xcron://mail', depth: 50 }),
    createQueueStats({ namespace: 'shop', limit: 'crm', kind: 'retry', isSlowPath: true, depth: 9 }),
  );
  const { items, overflow, more } = await readTargets(server);
  assert.deepEqual(
    items.map(({ target, state, waiting, queued, queues }) => [target, state, waiting, queued, queues?.length]),
    [
      ['https://api.example/billing', 'down', 2, 2, 1],
      ['xcron://mail', 'up', 0, 50, 1],
      ['https://api.example', 'up', 0, 12, 2],
      ['https://idle.example', 'up', 0, 0, 0],
    ],
  );
  assert.deepEqual([items[2]?.concurrency, items[2]?.oldest_scheduled_at, more], [400, null, false]);
  assert.deepEqual(items[2]?.queues?.[0], {
    namespace: 'shop',
    limit: 'crm',
    kind: 'retry',
    slow_path: true,
    depth: 9,
    oldest_scheduled_at: '1970-01-01T00:00:00.000Z',
    blocked_by: 'target_concurrency',
  });
  assert.deepEqual([overflow?.queued, overflow?.queues.map(({ blocked_by }) => blocked_by)], [7, [null]]);
});

test('with 20,000 queues, /v1/targets is truncated, but has correct totals and still lists the configured targets', async () => {
  const server = createTestServer();
  await server.inject('PUT', '/v1/targets', { json: { url: 'https://idle.example', concurrency: 5 } });
  for (let depth = 1; depth <= 1_000; depth += 1)
    for (let team = 0; team < 20; team += 1) {
      const names = { namespace: `${team}`.padEnd(63, 'n'), limit: 'l'.repeat(100) };
      server.node.queues.push(createQueueStats({ target: `https://t${depth}.example`, depth, ...names }));
    }
  const { items, more } = await readTargets(server);
  assert.deepEqual([items.length, items.at(-1)?.target, more], [TARGET_LIST_MAX + 1, 'https://idle.example', true]);
  assert.deepEqual([items[0]?.queued, items[0]?.queues?.length], [20_000, QUEUES_LISTED_MAX]);
  assert.deepEqual([items.at(-2)?.queued, items.at(-2)?.queues], [901 * 20, []]);
  // The budget does not count the commas between the values.
  assert.ok(estimateJsonBytes(await server.node.view('targets')) < TARGET_LIST_BYTES_MAX * 1.01);
});

test('a truncated /v1/targets response does not report an omitted down target as up, even if that target has a queue', async () => {
  const server = createTestServer();
  for (let at = 1; at <= TARGET_LIST_MAX + 1; at += 1) openBreaker(server, `https://t${at}.example/in`, at);
  server.node.queues.push(createQueueStats({ target: 'https://t1.example/in', kind: 'circuit_breaker' }));
  const { items, more } = await readTargets(server);
  assert.deepEqual([items.filter(({ state }) => state === 'up'), more], [[], true]);
});

test('/v1/targets omits the queue fields if the leader’s version does not report queues', async () => {
  const server = createTestServer();
  const target = { target: 'https://api.example', state: 'up', reason: null, waiting: 0, concurrency: 5 } as const;
  const targets = [{ ...target, sinceMs: null, oldestDueAtMs: null }];
  const { view } = server.node;
  server.node.view = (name) => (name === 'targets' ? { ok: true, value: { targets, isCut: false } } : view(name));
  const items = [{ ...target, since: null, oldest_scheduled_at: null }];
  assert.deepEqual(await readTargets(server), { items, more: false });
});

test('/v1/targets/retry matches a target by its pattern, URL, origin or host name', async () => {
  const server = createTestServer();
  const { inject } = server;
  const url = 'https://api.example/billing/17';
  openBreaker(server, url, 3);
  openBreaker(server, 'https://api.example/mail', 1);
  openBreaker(server, 'https://api.example.org/billing/17', 1);
  const retriedTargets = async (name: string) => {
    const { status, json, text } = await inject('POST', '/v1/targets/retry', { json: { url: name } });
    assert.equal(status, 200, text);
    return itemsOf(json).map(({ target }) => target);
  };
  for (const none of ['https://api.exampel', 'http://api.example', 'https://api.example/bill', 'not a URL'])
    assert.deepEqual(await retriedTargets(none), [], none);

  const billing = 'https://api.example/billing/*';
  for (const name of [billing, 'api.example/billing/*', url, `${url}?a=b`, 'https://API.example/billing/'])
    assert.deepEqual(await retriedTargets(name), [billing], name);
  for (const name of ['https://api.example', 'api.example', 'https://api.example/'])
    assert.deepEqual(await retriedTargets(name), [billing, 'https://api.example/mail'], name);

  // Failures on two routes do not open the breaker of a third.
  for (const path of ['a', 'b']) openBreaker(server, `http://app.example/${path}`, 1);
  assert.deepEqual(await retriedTargets('http://app.example/c'), []);
});

test('/v1/targets/retry with a URL immediately probes that URL’s unreachable origin, and no other origin', async () => {
  const server = createTestServer();
  const { inject, node, clock } = server;
  const { targetHealth } = node;
  targetHealth.start({ wakeGate: () => {}, wakeRetries: () => {} }, new InMemoryEntities().meta(), clock.nowMs());
  const origins = ['https://api.example', 'https://api.example.org'];
  for (const origin of origins) recordFailure(server, `${origin}/a`, { kind: 'unreachable', reason: 'dns_failed' });
  const probeDue = (): readonly string[] => {
    const probed: string[] = [];
    targetHealth.sweep(clock.nowMs(), (breaker) => {
      probed.push(breaker.name);
      breaker.probedAtMs = clock.nowMs();
      targetHealth.onProbed(breaker, 'dns_failed', clock.nowMs());
    });
    return probed;
  };
  const retry = async (url: string) =>
    itemsOf((await inject('POST', '/v1/targets/retry', { json: { url } })).json).map(({ target }) => target);
  assert.deepEqual(probeDue(), origins);
  assert.deepEqual([await retry('https://api.exampel'), probeDue()], [[], []]);
  assert.deepEqual([await retry('https://api.example/c'), probeDue()], [[origins[0]], [origins[0]]]);
});

test('a target’s concurrency applies to the entire origin, and a URL with a path is refused', async () => {
  const { inject, node } = createTestServer();
  const set = (url: string, concurrency: unknown = 400) => inject('PUT', '/v1/targets', { json: { url, concurrency } });
  assert.deepEqual((await set('https://API.example:443/')).json, { changed: true });
  for (const [url, concurrency] of [
    ['https://api.example/billing', 2],
    ['https://api.example/billing', null],
    ['https://api.example?a=b', 2],
  ] as const) {
    const refusal = await set(url, concurrency);
    assertProblem(refusal, 'validation_failed');
    assert.match(refusal.text, /a concurrency applies to all of https:\/\/api\.example, /);
  }
  await set('https://api.example', null);
  const operations = node.view('operations').map(({ operation }) => operation);
  const operation = { type: 'set-target', target: 'https://api.example' };
  assert.deepEqual(operations, [
    { ...operation, concurrency: 400 },
    { ...operation, concurrency: null },
  ]);
  for (const [url, concurrency] of [
    ['api.example', 400],
    ['https://', 400],
    ['https://api.example', 10_001],
    ['https://api.example', 0],
    ['https://api.example', '400'],
  ]) {
    const { status, json } = await set(String(url), concurrency);
    assert.equal(status, 400, JSON.stringify(json));
  }
});
