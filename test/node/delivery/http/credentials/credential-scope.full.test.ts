import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diagnoseRuns } from '../../../../../src/tasks/runs/diagnosis.ts';
import { ROOT_TOKEN } from '../../../../support/tenant-node.ts';
import { startHttpTarget } from '../test-servers.ts';
import { headers, REFERENCE, setUp } from './credential-node-fixture.ts';

const schedule = '@every 12h';

test('an editor cannot use a credential outside its origins and namespaces', async (t) => {
  const { node, state, origin, bank, finance, create } = await setUp(t);
  const sales = await node.createToken('sales', { namespace: 'sales' });
  const assertRefused = async (token: string, method: string, path: string, body: object, cause: RegExp) => {
    const { status, text } = await node.send(token, { method, path, body });
    assert.ok(status >= 400, text);
    assert.match(text, cause);
  };
  const prefixes = { [finance]: '/v1/namespaces/finance', [sales]: '/v1/namespaces/sales', [ROOT_TOKEN]: '/v1' };
  const plain = { schedule, callback: { url: node.target } };
  for (const token of [finance, sales, ROOT_TOKEN])
    await node.call(token, 'POST', `${prefixes[token]}/tasks`, { key: 'plain', ...plain });
  for (const [token, to, cause] of [
    [finance, { url: node.target, headers }, /may not be sent to/],
    [finance, { url: 'xcron://app/job', headers }, /may not be sent to/],
    [finance, { url: `${origin}/?t=${REFERENCE}` }, /only in a header/],
    [finance, { url: origin, headers: { a: REFERENCE.replace('billing', 'biling') } }, /not exist.*No OAuth client/],
    [finance, { url: origin, headers: { ...headers, Host: 'other.example' } }, /set by xcron/],
    [sales, { url: origin, headers }, /not available to the namespace/],
    [sales, { url: bank.toUpperCase() }, /certificate .* not available to the namespace/],
    [ROOT_TOKEN, { url: origin, headers }, /tasks without a namespace/],
  ] as const) {
    await assertRefused(token, 'POST', `${prefixes[token]}/notifications/test`, to, cause);
    for (const field of ['callback', 'on_failure', 'on_success']) {
      await assertRefused(token, 'POST', `${prefixes[token]}/tasks`, { ...plain, [field]: to }, cause);
      await assertRefused(token, 'PATCH', `${prefixes[token]}/tasks/key:plain`, { [field]: to }, cause);
    }
  }
  await create('own', 200, { schedule, on_failure: { url: origin, headers }, on_success: { url: bank } });
  for (const field of ['callback', 'on_failure'])
    await assertRefused(
      finance,
      'PATCH',
      '/v1/namespaces/finance/tasks/key:own',
      { [field]: { url: node.target } },
      /may not be sent to/,
    );
  await assertRefused(
    finance,
    'PATCH',
    '/v1/namespaces/finance/tasks/key:own',
    { signature: 'billing' },
    /only in a header/,
  );
  await assertRefused(
    finance,
    'POST',
    '/v1/namespaces/finance/tasks/key:own/run',
    { url: node.target },
    /validation_failed/,
  );
  await assertRefused(sales, 'POST', '/v1/cluster/set-target', { url: node.target, health_check: bank }, /forbidden/);
  await assertRefused(
    ROOT_TOKEN,
    'POST',
    '/v1/cluster/set-target',
    { url: origin, health_check: `/?t=${REFERENCE}` },
    /secrets are not allowed/,
  );
  assert.equal(state.issued, 0);
});

test('an at_most_once run outlasts an outage of the token endpoint, and is sent once', async (t) => {
  const { node, state, billing, create, readRuns } = await setUp(t);
  state.isLoginDown = true;
  await create('once', 200, { delivery: 'at_most_once' });
  await node.clock.advance('1s');
  assert.match(await readRuns('once'), /token_unavailable.*temporarily_unavailable/);
  await node.clock.advance('2m');
  state.isLoginDown = false;
  await node.clock.advance('2h');
  assert.equal(billing.received.length, 1);
  const runs = await readRuns('once');
  assert.ok(runs.includes(headers.authorization) && !runs.includes('issued-'), runs);
});

test('a notification gets the token, and a job’s report does not store it (I11)', async (t) => {
  const { node, billing, origin, create, readRuns } = await setUp(t);
  await create('job', 202, { completion: 'report', on_success: { url: origin, headers } });
  await node.clock.advance('1s');
  const sent = billing.received[0]?.headers ?? {};
  await node.call(String(sent['xcron-report-token']), 'POST', `/v1/executions/${sent['webhook-id']}/report`, {
    status: 'succeeded',
    message: `got ${sent.authorization}`,
  });
  await node.clock.advance('1m');
  const runs = await readRuns('job');
  assert.ok(runs.includes(`got ${headers.authorization}`) && !runs.includes('issued-'), runs);
  assert.equal(billing.received[1]?.headers.authorization, 'Bearer issued-1-value');
});

test('a run is retried once after a 401, and never under at_most_once', async (t) => {
  const { node, billing, create } = await setUp(t);
  await create('first', 200, {});
  for (const [delivery, requests] of [
    ['at_least_once', 2],
    ['at_most_once', 1],
  ] as const) {
    await node.clock.advance('1m');
    billing.received.length = 0;
    await create(delivery, 401, { delivery, retry: { backoff: '5m' } });
    await node.clock.advance('20m');
    assert.equal(billing.received.length, requests);
  }
});

test('an at_most_once run whose connection is closed gets a diagnosis', async (t) => {
  const { node, create, readRuns } = await setUp(t);
  const { url } = await startHttpTarget(t, (_, response) => response.destroy());
  await create('once', 200, { delivery: 'at_most_once', callback: { url } });
  await node.clock.advance('1s');
  const { items } = JSON.parse(await readRuns('once'));
  assert.equal(items[0].state, 'unknown');
  assert.match(diagnoseRuns(items)?.cause ?? '', /at an HTTPS target .* client certificate/);
});

test('a short-lived client certificate is reported only in the last fifth of its lifetime', async (t) => {
  const { node } = await setUp(t);
  const readClusterAfter = async (duration: string): Promise<string> => {
    await node.clock.advance(duration);
    for (let count = 0; count < 10; count += 1) await node.clock.advance('10s');
    return JSON.stringify(await node.call(ROOT_TOKEN, 'GET', '/v1/cluster'));
  };
  assert.doesNotMatch(await readClusterAfter('14h'), /certificate_expiring/);
  assert.match(await readClusterAfter('1h'), /certificate_expiring.*client certificate bank/);
});
