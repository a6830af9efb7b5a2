import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type TestContext, test } from 'node:test';
import { ERROR_CATALOGUE } from '../../../src/api/http/responses/error-catalogue.ts';
import { connect } from '../../../src/client/client.ts';
import { startNode } from '../../../src/embedded/embedded.ts';
import { problemResponse, sampleTaskJson, startFakeNode } from '../../cli/cli-harness.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';

const TASK = { schedule: DISTANT_CRON, callback: { url: 'http://127.0.0.1:9000/run' } };

/** Connects through a proxy that forwards every request, but can replace the next response with a 503. */
async function connectThroughProxy(t: TestContext) {
  const node = await startNode({ dataDir: null, settings: { insecure_open: true }, log: () => {} });
  t.after(node.stop);
  let replacement: string | null = null;
  const proxy = await startFakeNode(t, async ({ method, url, body, headers: received }) => {
    const headers = Object.entries(received).flatMap(([name, value]) =>
      name === 'content-type' || name.startsWith('xcron-') ? [[name, String(value)]] : [],
    );
    const response = await fetch(node.url + url, { method, headers, body: body || null });
    const forwarded = { status: response.status, body: await response.text() };
    const lost = replacement;
    replacement = null;
    return lost === null ? forwarded : { status: 503, body: lost };
  });
  const loseNextResponse = (body = 'upstream connect error'): void => {
    replacement = body;
  };
  return { direct: node.client, proxy, xcron: connect({ url: proxy.url }), loseNextResponse };
}

test('skip is not repeated after a 503 from a proxy, even if the body has a code', async (t) => {
  const { direct, proxy, xcron, loseNextResponse } = await connectThroughProxy(t);
  const { id } = await direct.create(TASK);
  for (const body of ['upstream connect error', '{"code":"UNAVAILABLE"}']) {
    loseNextResponse(body);
    await assert.rejects(xcron.skip(id), { status: 503 });
    assert.equal(proxy.requests.splice(0).length, 1);
  }
  loseNextResponse();
  assert.equal((await xcron.get(id))?.id, id);
});

test('skip is repeated after every 503 code of a node', async (t) => {
  const codes = Object.entries(ERROR_CATALOGUE).flatMap(([code, { status }]) => (status === 503 ? [code] : []));
  const counts = codes.map(async (code) => {
    const node = await startFakeNode(t, () =>
      node.requests.length === 1 ? problemResponse(503, code, 'unavailable') : { status: 200, body: '{}' },
    );
    await connect({ url: node.url }).skip('1');
    return node.requests.length;
  });
  assert.deepEqual(new Set(await Promise.all(counts)), new Set([2]));
});

test('pause and resume report a conflict only if their own retry cannot have caused it', async (t) => {
  const { direct, xcron, loseNextResponse } = await connectThroughProxy(t);
  const { id, state } = await direct.create(TASK);
  loseNextResponse();
  assert.equal((await xcron.pause(id)).state, 'paused');
  await assert.rejects(xcron.pause(id), { code: 'task_paused' });
  loseNextResponse('{"code":"no_leader"}');
  await assert.rejects(xcron.pause(id), { code: 'task_paused' });
  loseNextResponse();
  assert.equal((await xcron.resume(id)).state, state);
  await assert.rejects(xcron.resume(id), { code: 'task_not_paused' });
});

/** Creates tasks in one tick under a tracer that instruments `fetch`, and returns `traceparent: names` per request. */
async function createInTraces(t: TestContext, traces: AsyncLocalStorage<string>, names: readonly string[]) {
  const inject = (message: unknown): void => {
    const { request } = message as { request: { addHeader(name: string, value: string): void } };
    request.addHeader('traceparent', traces.getStore() ?? 'none');
  };
  subscribe('undici:request:create', inject);
  t.after(() => unsubscribe('undici:request:create', inject));
  const item = `{"task":${sampleTaskJson()}}`;
  const node = await startFakeNode(t, ({ url }) => ({
    status: 200,
    body: url.endsWith('/bulk') ? `{"items":[${item},${item}]}` : sampleTaskJson(),
  }));
  const xcron = connect({ url: node.url });
  await Promise.all(names.map((name) => traces.run(name, () => xcron.create({ ...TASK, name }))));
  const namesIn = (body: string) => [...body.matchAll(/"name":"(\w+)"/g)].map(([, name]) => name);
  return node.requests.map(({ headers, body }) => `${headers.traceparent}: ${namesIn(body)}`).sort();
}

test('creates in one tick share a request only within one OpenTelemetry context', async (t) => {
  const traces = new AsyncLocalStorage<string>();
  const api = Symbol.for('opentelemetry.js.api.1');
  Reflect.set(globalThis, api, { context: { active: () => traces.getStore() } });
  t.after(() => Reflect.deleteProperty(globalThis, api));
  assert.deepEqual(await createInTraces(t, traces, ['a', 'b', 'c', 'b']), ['a: a', 'b: b,b', 'c: c']);
});

test('creates in one tick keep their own traceparent under any other tracer', async (t) => {
  const names = [...'abcdefghij'];
  assert.deepEqual(
    await createInTraces(t, new AsyncLocalStorage(), names),
    names.map((name) => `${name}: ${name}`),
  );
});

test('a write that may have taken effect is not reported as refused', async (t) => {
  const statuses = [408, 408, 401, 401];
  const node = await startFakeNode(t, () => problemResponse(statuses.shift() ?? 500, 'refused', 'refused'));
  const xcron = connect({ url: node.url });
  await assert.rejects(xcron.skip('1'), { code: 'not_reached', status: null });
  assert.equal(node.requests.length, 1);
  await assert.rejects(xcron.cancel('1'), { code: 'not_reached', status: null });
  await assert.rejects(xcron.cancel('1'), { status: 401 });
});
