import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DOWN_LOOK_MS } from '../../../src/node/limits.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { called } from '../../node/due/target-world.ts';
import { type Serving, serving } from '../serving.ts';

const NO_ANSWER = { reason: '502', startedAtMs: 0, nextAtMs: null };

/** This URL has not answered ten times, and since then `waiting` runs wait for it. */
function fall({ node, clock }: Serving, url: string, waiting: number): void {
  const nowMs = clock.nowMs();
  for (let run = 1; run <= 10; run += 1)
    node.outages.failed({ taskId: '1' as TaskId, run }, called(url), NO_ANSWER, nowMs);
  // Otherwise the whole origin would be away with the second path.
  node.outages.answered(
    { taskId: '3' as TaskId, run: 1 },
    called(new URL('/healthy', url).href),
    { isBack: true, isEnd: true, claimedAtMs: nowMs },
    nowMs,
  );
  const line = node.outages.of(called(url))?.line;
  assert.ok(line !== undefined);
  for (let run = 1; run <= waiting; run += 1)
    line.add({
      position: { taskId: '2' as TaskId, run, dueAtMs: nowMs },
      scheduledAtMs: nowMs - run,
      triedAtMs: 0,
      url,
      path: url,
      isOnce: false,
      untilMs: Number.POSITIVE_INFINITY,
    });
}

const itemsOf = (json: unknown) =>
  (json as { readonly items: readonly { readonly target: string; readonly waiting: number }[] }).items;

test('targets that are away are listed with the runs that wait, and those with a concurrency', async () => {
  const served = serving();
  const { ask, clock } = served;
  assert.deepEqual((await ask('GET', '/v1/targets')).json, { items: [], more: false });
  await ask('PUT', '/v1/targets', { json: { url: 'https://api.example', concurrency: 400 } });
  fall(served, 'https://api.example/billing/17?a=b', 1);
  fall(served, 'http://hooks.example/in', 2);
  const since = new Date(clock.nowMs()).toISOString();
  const oldest = (ms: number) => new Date(clock.nowMs() - ms).toISOString();
  const away = { state: 'down', since, reason: '502', concurrency: null };
  assert.deepEqual((await ask('GET', '/v1/targets')).json, {
    items: [
      { target: 'http://hooks.example/in', ...away, waiting: 2, oldest_scheduled_at: oldest(2) },
      { target: 'https://api.example/billing/*', ...away, waiting: 1, oldest_scheduled_at: oldest(1) },
      {
        ...{ target: 'https://api.example', state: 'up', since: null, reason: null },
        ...{ waiting: 0, oldest_scheduled_at: null, concurrency: 400 },
      },
    ],
    more: false,
  });
});

test('a list of very many targets, or of very long ones, is cut', async () => {
  const served = serving();
  fall(served, `https://long.example/${'a/'.repeat(100_000)}`, 200);
  for (let at = 1; at <= 110; at += 1) fall(served, `https://t${at}.example/in`, at);
  const { json } = await served.ask('GET', '/v1/targets');
  assert.deepEqual([itemsOf(json).length, itemsOf(json)[0]?.waiting], [99, 110]);
  assert.equal((json as { readonly more: boolean }).more, true);
});

test('a target is tried at once by whatever name a person has for it', async () => {
  const served = serving();
  const { ask, node, clock } = served;
  const url = 'https://api.example/billing/17';
  fall(served, url, 3);
  fall(served, 'https://api.example/mail', 1);
  fall(served, 'https://api.example.org/billing/17', 1);
  // Each is tried when it has fallen. The next try has its time.
  while ((node.outages.nextAtMs(clock.nowMs()) ?? 0) <= clock.nowMs()) {
    assert.ok(node.outages.take(clock.nowMs()));
    clock.advance(10);
  }

  const isTried = () => {
    clock.advance(DOWN_LOOK_MS);
    return (node.outages.nextAtMs(clock.nowMs()) ?? 0) <= clock.nowMs();
  };
  const tried = async (name: string) => {
    const { status, json, text } = await ask('POST', '/v1/targets/retry', { json: { url: name } });
    assert.equal(status, 200, text);
    return itemsOf(json).map(({ target }) => target);
  };
  for (const none of ['https://api.exampel', 'http://api.example', 'https://api.example/bill', 'not a URL'])
    assert.deepEqual(await tried(none), [], none);
  assert.equal(isTried(), false);

  const billing = 'https://api.example/billing/*';
  for (const name of [billing, 'api.example/billing/*', url, `${url}?a=b`, 'https://API.example/billing/'])
    assert.deepEqual(await tried(name), [billing], name);
  assert.equal(isTried(), true);
  for (const name of ['https://api.example', 'api.example', 'https://api.example/'])
    assert.deepEqual(await tried(name), [billing, 'https://api.example/mail'], name);

  // Two paths fail one after the other, and none answers in between.
  for (let run = 1; run <= 10; run += 1)
    node.outages.failed({ taskId: '1' as TaskId, run }, called(`http://app.example/${'ab'[run % 2]}`), NO_ANSWER, 0);
  assert.deepEqual(await tried('http://app.example/c'), ['http://app.example']);
});

test('a concurrency holds for a whole target, and whoever gives a path is told so', async () => {
  const { ask, node } = serving();
  const set = (url: string, concurrency: unknown = 400) => ask('PUT', '/v1/targets', { json: { url, concurrency } });
  assert.deepEqual((await set('https://API.example:443/')).json, { changed: true });
  const { json } = await set('https://api.example/billing?a=b', null);
  assert.match(JSON.stringify(json), /this holds for all of https:\/\/api\.example, /);
  const operations = node.operations().map(({ operation }) => operation);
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
