import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EXIT_CODES } from '../../../src/cli/action.ts';
import { serveCluster } from '../../harness/served-cluster.ts';
import { runCliInProcess, startFakeNode } from '../cli-harness.ts';

test('target set sends --concurrency as a number, or as null for "default"', async (t) => {
  const node = await startFakeNode(t, () => ({ status: 200, body: JSON.stringify({ changed: true }) }));
  const url = 'https://api.example';
  for (const [given, concurrency] of [
    ['400', 400],
    ['default', null],
    ['many', 'many'],
  ] as const) {
    const result = await runCliInProcess(['target', 'set', url, '--concurrency', given, '--server', node.url]);
    assert.deepEqual([result.code, result.out, result.err], [0, 'set-target: done', '']);
    const { url: path, body } = node.requests.at(-1) ?? {};
    assert.deepEqual([path, JSON.parse(body ?? '')], ['/v1/cluster/set-target', { url, concurrency }]);
  }
});

const down = {
  target: 'https://api.example/billing/*',
  state: 'down',
  since: '2027-01-01T00:48:10.000Z',
  reason: '502',
  waiting: 329,
  oldest_scheduled_at: '2027-01-01T00:48:00.000Z',
  concurrency: null,
};

test('target list prints the targets that are down, or a short message if there are none', async (t) => {
  let responseBody: object = { items: [], more: false };
  const node = await startFakeNode(t, () => ({ status: 200, body: JSON.stringify(responseBody) }));
  const list = (...more: string[]) => runCliInProcess(['target', 'list', '--server', node.url, ...more]);
  const none = await list();
  assert.deepEqual([none.code, none.out], [0, '']);
  assert.match(none.err, /^no runs are waiting for a target/);
  assert.deepEqual([node.requests[0]?.method, node.requests[0]?.url], ['GET', '/v1/targets']);
  responseBody = { items: [down], more: true };
  const some = await list();
  assert.match(some.out, /^TARGET .*\nhttps:\/\/api\.example\/billing\/\* +down +2027\S+ +502 +329 +2027\S+ +- +- +-$/);
  assert.match(some.err, /more/);
  assert.deepEqual(JSON.parse((await list('--json')).out), responseBody);
});

test('target list prints the queues in a second table', async (t) => {
  const oldest = '2027-01-01T00:00:00.000Z';
  const queue = {
    namespace: 'shop',
    limit: 'crm',
    kind: 'retry',
    slow_path: true,
    depth: 90,
    oldest_scheduled_at: oldest,
    blocked_by: 'rate_limit',
  };
  const shared = { ...queue, namespace: null, limit: null, slow_path: false, blocked_by: null };
  let items = [{ target: 'https://api.example', state: 'up', waiting: 0, queued: 100, queues: [queue] }];
  const overflow = { queued: 90, queues: [shared] };
  const node = await startFakeNode(t, () => ({ status: 200, body: JSON.stringify({ items, overflow, more: false }) }));
  const list = async () => (await runCliInProcess(['target', 'list', '--server', node.url])).out.split('\n');
  assert.deepEqual(await list(), [
    'TARGET               STATE  SINCE  REASON  WAITING  OLDEST  CONCURRENCY  CONNECTED  QUEUED',
    'https://api.example  up     -      -       0        -       -            -          100',
    '',
    'TARGET               NAMESPACE  LIMIT  QUEUE              DEPTH  OLDEST                    BLOCKED BY',
    `https://api.example  shop       crm    retry (slow path)  90     ${oldest}  rate_limit`,
    'https://api.example  -          -      (other queues)     10     -                         -',
    `(overflow)           -          -      retry              90     ${oldest}  -`,
  ]);
  items = [];
  assert.match((await list()).join('\n'), /^TARGET +NAMESPACE .*\n\(overflow\) .*$/);
});

test('target retry reports the state of each target and the number of waiting runs', async (t) => {
  let items: readonly object[] = [];
  const node = await startFakeNode(t, () => ({ status: 200, body: JSON.stringify({ items, more: false }) }));
  const retry = (...more: string[]) =>
    runCliInProcess(['target', 'retry', 'api.example/billing', '--server', node.url, ...more]);
  for (const [targets, out] of [
    [[], 'no runs are waiting for api.example/billing, and it is not known to be down'],
    [[down], 'https://api.example/billing/* has 329 runs waiting; those that may be sent early are retried now'],
    [
      [{ ...down, state: 'up' }],
      'https://api.example/billing/* has 329 runs waiting; those that may be sent early are retried now',
    ],
    [[{ ...down, waiting: 0 }], 'https://api.example/billing/* is down, and no runs are waiting for it'],
    [[{ ...down, state: 'returning' }], 'https://api.example/billing/* has recovered; left to send: 329 runs'],
  ] as const) {
    items = targets;
    const result = await retry();
    assert.deepEqual([result.code, result.out], [0, out]);
    assert.equal(result.err.includes('xcron task retry --target'), targets.length === 0);
    assert.equal(result.err.includes('xcron task retry ID RUN'), out.includes('329 runs'));
  }
  assert.deepEqual(JSON.parse((await retry('--json')).out), { items, more: false });
  const { method, url, body } = node.requests.at(-1) ?? {};
  assert.deepEqual([method, url, body], ['POST', '/v1/targets/retry', '{"url":"api.example/billing"}']);
});

test('target set sends only the settings that are given, and needs at least one', async (t) => {
  const node = await startFakeNode(t, () => ({ status: 200, body: '{"changed":true}' }));
  const url = 'https://api.example/billing';
  const set = (...flags: string[]) => runCliInProcess(['target', 'set', url, ...flags, '--server', node.url]);
  for (const [flags, expected] of [
    [['--health-check', '/up'], { health_check: '/up' }],
    [['--health-check', 'none'], { health_check: null }],
    [['--health-check', '/up', '--concurrency', '5'], { health_check: '/up', concurrency: 5 }],
  ] as const) {
    assert.equal((await set(...flags)).code, 0);
    assert.deepEqual(JSON.parse(node.requests.at(-1)?.body ?? ''), { url, ...expected });
  }
  const { code, err } = await set();
  assert.deepEqual([code, node.requests.length], [EXIT_CODES.usage, 3]);
  assert.match(err, /--concurrency, --health-check/);
});

test('target list prints the health checks in their own table', async (t) => {
  const health_checks = [{ prefix: 'https://api.example/billing', url: 'https://api.example/up' }];
  const node = await startFakeNode(t, () => ({
    status: 200,
    body: JSON.stringify({ items: [], more: false, health_checks }),
  }));
  const { out, err } = await runCliInProcess(['target', 'list', '--server', node.url]);
  assert.match(out, /^PREFIX +HEALTH CHECK\nhttps:\/\/api\.example\/billing +https:\/\/api\.example\/up$/);
  assert.equal(err, '');
});

test('target list shows a tenant the targets of its own namespace only', async (t) => {
  const operator = 'the-token-of-the-operator';
  const { request, clock, stop } = await serveCluster(['n1'], Date.UTC(2027, 0, 1), operator);
  t.after(stop);
  const as = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });
  const post = (path: string, json: object) => request('POST', path, { json, ...as(operator) });
  for (const namespace of ['shop', 'billing'])
    await post(`/v1/namespaces/${namespace}/tasks`, { schedule: 'now', callback: { url: 'xcron://mail/send' } });
  const { token } = (await post('/v1/tokens', { name: 'shop', role: 'viewer', namespace: 'shop' })).json;
  await clock.advance(10_000);
  // The node runs in virtual time, so the command gets its recorded responses.
  const all = await request('GET', '/v1/targets', as(token));
  const stats = await request('GET', '/v1/targets/stats', as(token));
  const node = await startFakeNode(t, ({ url }) => {
    const { status, text } = url === '/v1/targets/stats' ? stats : all;
    return { status, body: text };
  });
  const { code, out, err } = await runCliInProcess(['target', 'list', '--server', node.url]);
  assert.equal(code, 0, err);
  assert.match(out, /^xcron:\/\/mail\.shop +down +2027\S+ +not_connected /m);
  assert.doesNotMatch(out, /billing/);
});
