import assert from 'node:assert/strict';
import { test } from 'node:test';
import { generateToken } from '../../../src/api/http/auth/authenticate.ts';
import { createTestServer } from './test-server.ts';

const NODE_TOKEN = 'token-of-the-node';
const PROXY_LOGIN = `Basic ${btoa('ada:password')}`;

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
