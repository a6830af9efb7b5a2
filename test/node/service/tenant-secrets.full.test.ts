import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { signCallback } from '../../../src/node/delivery/http/credentials/signatures.ts';
import { formatSecretReference as reference } from '../../../src/tasks/callbacks/redact-secrets.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { ROOT_TOKEN, startTenantNode } from '../../support/tenant-node.ts';

const SIGNING_KEY = Buffer.alloc(32, 7);
const SECRETS = {
  api: 'the-shared-value',
  'mail/api': 'the-value-of-mail',
  'mail/private': SIGNING_KEY.toString('base64'),
};

test("a task finds its namespace's secret first, and the value is redacted", async (t) => {
  const { call, clock, target, received } = await startTenantNode(t, SECRETS);
  for (const base of ['/v1', '/v1/namespaces/mail', '/v1/namespaces/billing', '/v1/namespaces/api']) {
    const callback = { url: `${target}/fail/${reference('api')}`, headers: { 'x-key': reference('api') } };
    await call(ROOT_TOKEN, 'PUT', `${base}/tasks/key:a`, {
      schedule: 'in 1 minute',
      callback,
      on_failure: { url: null },
    });
    await clock.advance('2m');
    const value = base.endsWith('mail') ? SECRETS['mail/api'] : SECRETS.api;
    assert.deepEqual([received.at(-1)?.url, received.at(-1)?.headers['x-key']], [`/fail/${value}`, value]);
    const runs = JSON.stringify(await call(ROOT_TOKEN, 'GET', `${base}/tasks/key:a/executions`));
    assert.ok(runs.includes(`"${reference('api')}"`) && !runs.includes(value), runs);
  }
});

test("a task cannot name another namespace's secret in any field", async (t) => {
  const { call, send, clock, target, received } = await startTenantNode(t, SECRETS);
  const tasksWith = (name: string) => {
    const url = `${target}/${reference(name)}`;
    const headers = { 'x-key': reference(name) };
    return [
      { callback: { url } },
      { callback: { url: target, headers } },
      { signature: name },
      { on_failure: { url } },
      { on_success: { url: target, headers } },
    ].map((fields) => ({ schedule: NEVER_DUE, callback: { url: target }, ...fields }));
  };
  for (const body of tasksWith('private')) {
    const { id } = await call<{ id: string }>(ROOT_TOKEN, 'POST', '/v1/namespaces/mail/tasks', body);
    // The task's namespace applies, although this path has none.
    await call(ROOT_TOKEN, 'PATCH', `/v1/tasks/${id}`, body);
  }
  for (const base of ['/v1', '/v1/namespaces/billing', '/v1/namespaces/Mail'])
    for (const name of ['private', 'mail/private', '../mail/private'])
      for (const body of tasksWith(name)) {
        const { status, text } = await send(ROOT_TOKEN, { method: 'POST', path: `${base}/tasks`, body });
        assert.ok(status >= 400 && status < 500, `${JSON.stringify(body)}: ${text}`);
        if (name === 'private') assert.match(text, /belongs to a namespace|secrets of another namespace/);
      }
  // Whether or not the request is accepted, the sender resolves no reference outside the namespace.
  const encoded = { url: `${target}/$%7Bsecret:private%7D`, body: reference('private') };
  const body = { schedule: 'in 1 minute', callback: encoded, on_failure: { url: null } };
  await send(ROOT_TOKEN, { method: 'POST', path: '/v1/namespaces/billing/tasks', body });
  await clock.advance('2m');
  assert.deepEqual(received, []);
});

test("a namespace's secret signs its callbacks, and does not prevent the operator's notification", async (t) => {
  const { call, clock, target, received } = await startTenantNode(t, SECRETS);
  const task = { schedule: 'in 1 minute', signature: 'private', callback: { url: `${target}/fail`, body: 'text' } };
  await call(ROOT_TOKEN, 'POST', '/v1/namespaces/mail/tasks', task);
  await clock.advance('2m');
  const [{ headers } = assert.fail('no callback'), notification] = received;
  const signed = { id: String(headers['webhook-id']), timestamp: String(headers['webhook-timestamp']), body: 'text' };
  assert.equal(headers['webhook-signature'], signCallback(signed, [SIGNING_KEY]));
  assert.deepEqual(
    [notification?.url, notification?.headers['webhook-signature']],
    ['/fail/opsmarker-hook', undefined],
  );
});

test('the internal directories of a Kubernetes volume are not namespaces', async (t) => {
  const files = { '..2027_01_04/api': 'the-shared-value', '..2027_01_04/mail/own': 'the-value-of-mail' };
  const { send, secretsDir, target } = await startTenantNode(t, files);
  symlinkSync('..2027_01_04', join(secretsDir, '..data'));
  for (const name of ['api', 'mail']) symlinkSync(`..data/${name}`, join(secretsDir, name));
  const isAccepted = async (namespace: string, name: string) => {
    const body = { schedule: NEVER_DUE, callback: { url: `${target}/${reference(name)}` } };
    return (await send(ROOT_TOKEN, { method: 'POST', path: `/v1/namespaces/${namespace}/tasks`, body })).status === 201;
  };
  assert.deepEqual([await isAccepted('billing', 'api'), await isAccepted('mail', 'own')], [true, true]);
  assert.deepEqual([await isAccepted('billing', 'own'), await isAccepted('..data', 'api')], [false, false]);
});
