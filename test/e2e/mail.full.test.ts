import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { createTask, sendJson } from '../harness/client.ts';
import { serveInProcess } from '../harness/in-process-node.ts';
import { type MockRelayOptions, startMockRelay } from '../harness/mock-relay.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';

async function setUp(
  t: TestContext,
  options: MockRelayOptions = {},
  settings: Parameters<typeof serveInProcess>[1] = {},
) {
  const relay = await startMockRelay(t, options);
  const sink = await openSink(() => ({ status: 400, delayMs: 0 }));
  const directory = mkdtempSync(join(tmpdir(), 'xcron-mail-'));
  const node = await serveInProcess(directory, {
    smtp_url: `smtp://127.0.0.1:${relay.port}?tls=off`,
    mail_from: 'xcron@example.com',
    mail_allow: ['example.com'],
    ...settings,
  });
  t.after(async () => {
    await node.kill('SIGTERM');
    await sink.close();
    removeOwn(directory);
  });
  const failTask = (url: string) =>
    createTask(node.url, { schedule: 'now', callback: { url: sink.url }, on_failure: { url } });
  const read = async (path: string) => (await fetch(node.url + path)).text();
  const waitForText = (path: string, text: string) =>
    until(
      async () => (await read(path)).includes(text),
      () => read(path),
    );
  return { relay, sink, node, failTask, read, waitForText };
}

test('an embedded node retries a mail after a 4xx', async (t) => {
  const replies = ['451 later'];
  const { relay, node, failTask } = await setUp(t, { reply: (line) => (line === '.' ? replies.pop() : undefined) });
  await failTask('mailto:Ops@Example.com');
  await until(() => relay.messages.length === 1, node.output);
  assert.deepEqual(replies, []);
});

test('a mail links to the advertised URL by default', async (t) => {
  const { relay, node, failTask } = await setUp(t, {}, { http_url: 'http://n1.example' });
  await failTask('mailto:ops@example.com');
  await until(() => relay.messages.length === 1, node.output);
  assert.match(String(relay.messages[0]?.replaceAll('=\r\n', '')), /http:\/\/n1\.example\/#\/tasks\//);
});

test('dashboard_url changes the link, but neither the advertised URL nor the allowed targets', async (t) => {
  const proxy = await openSink();
  t.after(() => proxy.close());
  const dashboardUrl = new URL('/scheduler', proxy.url).href;
  const { relay, node, failTask } = await setUp(t, {}, { dashboard_url: dashboardUrl });
  await failTask('mailto:ops@example.com');
  await createTask(node.url, { schedule: 'now', callback: { url: proxy.url } });
  await until(() => relay.messages.length === 1 && proxy.received.length === 1, node.output);
  assert.ok(relay.messages[0]?.replaceAll('=\r\n', '').includes(`${dashboardUrl}/#/tasks/`), relay.messages[0]);
  const { members } = await sendJson<{ members: { http_url: string }[] }>('GET', `${node.url}/v1/cluster`);
  assert.equal(members[0]?.http_url, node.url);
});

test('a 5xx is a dead letter with the reply, causes no further alert, and cannot be edited', async (t) => {
  const reply = (line: string) => (line.startsWith('RCPT') ? '550 no such user' : undefined);
  const { node, failTask, waitForText } = await setUp(t, { reply }, { on_failure_url: 'mailto:admin@example.org' });
  await failTask('mailto:ops@example.com');
  await waitForText('/v1/health', 'ops@example.com: 550 no such user');
  await waitForText('/v1/executions?state=failed&tag=xcron:notice&target=smtp://relay', 'mail_rejected');
  const { items } = await sendJson<{ items: { id: string }[] }>('GET', `${node.url}/v1/tasks?tag=xcron:notice`);
  assert.equal(items.length, 1);
  const url = `${node.url}/v1/tasks/${items[0]?.id}`;
  const body = { subject: 'a', text: 'b' };
  await assert.rejects(sendJson('PATCH', url, { callback: { body } }), /cannot be changed/);
  await assert.rejects(sendJson('PATCH', url, { schedule: '@every 1s' }), /cannot be changed/);
  await assert.rejects(sendJson('POST', `${url}/run`, { body }), /cannot be changed/);
});

test('tasks may name only allowed recipients, and only in notifications', async (t) => {
  const { node, failTask } = await setUp(t, {}, { on_failure_url: 'mailto:admin@example.org' });
  for (const to of ['admin@example.org', 'a@sub.example.com', 'a@example.com,b@notexample.com'])
    await assert.rejects(failTask(`mailto:${to}`), /--mail-allow/);
  for (const local of ['', '//a', 'a%b', 'a!b', '"a"', 'a@example.org', 'a@example.com;b'])
    await assert.rejects(failTask(`mailto:${local}@example.com`), /address 1 is invalid/);
  await assert.rejects(failTask('mailto:a@example.com?cc=b@example.org'), /query/);
  await assert.rejects(failTask('MAILTO:a@example.com'), /lowercase/);
  await assert.rejects(failTask(`mailto:${Array(11).fill('a@example.com')}`), /at most 10/);
  for (const url of ['mailto:a@example.com', 'smtp://relay'])
    await assert.rejects(createTask(node.url, { schedule: 'now', callback: { url } }), /only notifications/);
});

test('a node without a relay names the missing setting', async (t) => {
  const { failTask } = await setUp(t, {}, { smtp_url: null, mail_from: null, mail_allow: null });
  await assert.rejects(failTask('mailto:a@example.com'), /--smtp-url/);
});

test('callbacks are sent while the relay hangs', async (t) => {
  const { relay, sink, node, failTask } = await setUp(t, { reply: () => null });
  await failTask('mailto:ops@example.com');
  await until(() => relay.sockets.size > 0, node.output);
  for (let index = 1; index < 10; index += 1) await failTask(`mailto:ops${index}@example.com`);
  await until(() => sink.received.length === 10, node.output);
  assert.deepEqual(new Set(relay.commands), new Set(['CONNECT']));
});

test('a mail waits for a stopped relay', async (t) => {
  const { relay, node, failTask, waitForText } = await setUp(t);
  relay.server.close();
  await failTask('mailto:ops@example.com');
  await waitForText('/v1/health', 'smtp://relay');
  relay.server.listen(relay.port, '127.0.0.1');
  await until(() => relay.messages.length === 1, node.output);
});
