import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { startMockRelay } from '../harness/mock-relay.ts';
import { waitFor } from '../harness/wait.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { startHttpTarget, writeCertificateFile } from '../node/delivery/http/test-servers.ts';
import { ROOT_TOKEN, startTenantNode } from '../support/tenant-node.ts';

test('a mail waits for two hours without a token, and alerts_failing names the cause', async (t) => {
  let isDown = true;
  const provider = await startHttpTarget(t, (_, response) =>
    isDown ? response.writeHead(503).end() : response.end('{"access_token":"issued-value"}'),
  );
  const certificate = createSelfSigned('localhost');
  const replies: Record<string, string> = {
    EHLO: '250-mock\r\n250 AUTH XOAUTH2',
    AUTH: '334 ',
    [btoa('use')]: '235 ok',
  };
  const relay = await startMockRelay(t, { certificate, reply: (line) => replies[line.slice(0, 4)] });
  t.mock.property(process, 'env', { ...process.env, SSL_CERT_FILE: writeCertificateFile(t, certificate.cert) });
  const folder = mkdtempSync(join(tmpdir(), 'xcron-mail-'));
  t.after(() => removeOwn(folder));
  writeFileSync(join(folder, 'secret'), 'client-secret');
  writeFileSync(
    join(folder, 'toml'),
    `[oauth2.mail]\ntoken_url = "${provider.url}"\nclient_id = "xcron"\nclient_secret_file = "secret"`,
  );
  const settings = {
    callback_credentials: join(folder, 'toml'),
    smtp_url: `smtp://localhost:${relay.port}`,
    smtp_oauth: 'mail',
    mail_from: 'xcron@example.com',
    on_failure_url: 'mailto:ops@example.com',
  };
  const node = await startTenantNode(t, {}, settings);
  await node.call(ROOT_TOKEN, 'POST', '/v1/tasks', {
    name: 'Invoices',
    schedule: 'now',
    callback: { url: `${node.target}/fail` },
  });
  const advanceUntil = (read: () => Promise<unknown>, expected: RegExp) =>
    waitFor(
      async () => {
        await node.clock.advance('5s');
        return expected.test(JSON.stringify(await read()));
      },
      () => `nothing matches ${expected}`,
    );
  await advanceUntil(
    () => node.call(ROOT_TOKEN, 'GET', '/v1/health'),
    /are failing \(no OAuth token could be obtained/,
  );
  await node.clock.advance('2h');
  assert.deepEqual(relay.commands, []);
  isDown = false;
  await advanceUntil(async () => relay.messages, /Subject: [^\\]*Invoices/);
});
