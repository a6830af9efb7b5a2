import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { generateToken } from '../../../src/api/http/auth/authenticate.ts';
import { TOKEN_POLL_INTERVAL_MS } from '../../../src/api/http/limits.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';
import { createTestServer } from './test-server.ts';

const NODE_TOKEN = 'token-of-the-node';
const PROXY_LOGIN = `Basic ${btoa('ada:password')}`;

async function connectWorker(t: TestContext, login: Readonly<Record<string, string>>) {
  const clock = createSteppedClock(0);
  const close = t.mock.fn();
  let isAllowed: () => boolean = assert.fail;
  const { http, node } = createTestServer({
    clock,
    token: NODE_TOKEN,
    receivers: {
      hasCapacityFor: () => true,
      isClosed: false,
      join(_receiver, socket, check) {
        t.after(() => socket.destroy());
        isAllowed = check;
        return close;
      },
    },
  });
  const verdict = { kind: 'good', why: 'no_leader', token: { name: 'worker', role: 'admin' } };
  t.mock.method(node.tokens, 'check', () => verdict);
  t.mock.method(node.tokens, 'isValid', () => verdict.kind === 'good');
  const { port } = await http.listen('127.0.0.1', 0);
  t.after(http.stopAccepting);
  const headers = { ...login, connection: 'upgrade', upgrade: 'xcron' };
  const sent = request(`http://127.0.0.1:${port}/v1/receivers/billing`, { headers, agent: false }).end();
  const [response, socket] = await Promise.race([once(sent, 'upgrade'), once(sent, 'response')]);
  t.after(() => (socket ?? response).destroy());
  assert.equal(response.statusCode, 101);

  async function pollWith(kind: string) {
    verdict.kind = kind;
    clock.pass(TOKEN_POLL_INTERVAL_MS);
    await nextTurn();
    return { getsCallbacks: isAllowed(), isClosed: close.mock.callCount() > 0 };
  }
  return { pollWith };
}

for (const [name, login] of Object.entries({
  Authorization: { authorization: `Bearer ${generateToken()}` },
  'xcron-token': { 'xcron-token': generateToken() },
  'xcron-token, beside a valid bearer token,': {
    'xcron-token': generateToken(),
    authorization: `Bearer ${NODE_TOKEN}`,
  },
}))
  test(`a worker with its token in ${name} is disconnected once that is revoked or has expired`, async (t) => {
    for (const kind of ['unknown', 'expired']) {
      const { pollWith } = await connectWorker(t, login);
      assert.deepEqual(await pollWith('good'), { getsCallbacks: true, isClosed: false });
      assert.deepEqual(await pollWith('unsure'), { getsCallbacks: false, isClosed: false });
      assert.deepEqual(await pollWith(kind), { getsCallbacks: false, isClosed: true });
    }
  });

test('xcron-token decides whether /readyz names peers, unless it is empty', async () => {
  const { inject, node } = createTestServer({ token: NODE_TOKEN });
  node.setHealth({ ready: false, state: 'recovering', reason: 'waiting for peer-a', warnings: [] });
  for (const [token, authorization, namesPeer] of [
    [NODE_TOKEN, PROXY_LOGIN, true],
    ['wrong', `Bearer ${NODE_TOKEN}`, false],
    ['', `Bearer ${NODE_TOKEN}`, true],
    ['', PROXY_LOGIN, false],
  ] as const) {
    const { json } = await inject('GET', '/readyz', { headers: { 'xcron-token': token, authorization } });
    assert.equal(json.reason.includes('peer-a'), namesPeer, `"${token}" with ${authorization}`);
  }
});

test('every rejection of an xcron-token is a 403, so that a browser keeps its proxy login', async () => {
  const metricsToken = 'token-for-metrics';
  const { inject } = createTestServer({ token: NODE_TOKEN, metricsToken });
  for (const token of ['', 'wrong', metricsToken, generateToken(), `Bearer ${NODE_TOKEN}`]) {
    const headers = { 'xcron-token': token, authorization: PROXY_LOGIN };
    const { status, json } = await inject('GET', '/v1/tasks', { headers });
    assert.deepEqual([status, json.code], [403, 'sign_in_required'], token);
  }
});
