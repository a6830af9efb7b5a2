import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { sendJson } from '../harness/client.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { until } from '../harness/wait.ts';
import { findClosedPort, startHttpTarget } from '../node/delivery/http/test-servers.ts';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from './cli-harness.ts';

const SECRET = 'T0/B0/sesame-1234';
const REFERENCE = '$' + '{secret:hook}';
const TEXT = 'This is a test notification from xcron';

/** Replaces the time of the event. */
const parseBody = (body: unknown) => JSON.parse(String(body).replace(/[\d-]{10}[T ][\d:.]{12}(?:Z| UTC)/, 'NOW'));

test('notifications through the command line', async (t) => {
  const target = await startHttpTarget(t, (_, response) => {
    const path = target.received.at(-1)?.path ?? '';
    if (path.startsWith('/bad')) response.writeHead(400, { 'content-encoding': 'gzip' }).end(gzipSync(`no ${path}`));
    else if (path.startsWith('/reply/')) response.end(decodeURIComponent(path.slice('/reply/'.length)));
    else response.end('ok');
  });
  const base = `http://127.0.0.1:${target.port}`;
  const flags = ['--on-failure-url', `${base}/default/${REFERENCE}`, '--notification-format', 'discord'];
  flags.push('--on-problem-url', 'off', '--insecure-open');
  const node = spawnCli(t, ['serve', '--http-port', '0', '--data-dir', 'd', ...flags], {
    directory: createTemporaryDirectory(t),
    environment: { XCRON_SECRET_HOOK: SECRET, XCRON_SECRET_SIGN: `whsec_${Buffer.alloc(32, 1).toString('base64')}` },
  });
  const [, server = ''] = await node.waitForOutput('out', /listens on (http:\S+)/);
  await node.waitForOutput('err', /"msg":"ready"/);
  const cli = (...args: string[]) => runCliInProcess([...args, '--server', server]);
  const create = async (key: string, ...more: string[]): Promise<void> => {
    const created = await cli('task', 'create', '--key', key, '--schedule', NEVER_DUE, '--url', `${base}/bad`, ...more);
    assert.equal(created.code, 0, created.err);
  };
  const expectDelivery = async (args: readonly string[], path: string, body: object): Promise<void> => {
    const { code, out, err } = await cli('notification', 'test', ...args);
    assert.equal(code, 0, out + err);
    assert.match(out, /^delivered: 200 ok\n/);
    const request = target.received.at(-1) ?? assert.fail();
    assert.deepEqual([request.path, parseBody(request.body)], [path, body]);
  };
  const discord = (content: string) => ({ content: `${content}\nTime: NOW`, allowed_mentions: { parse: [] } });

  await t.test('a test goes to a URL, or to the configured URL of the node or a task', async () => {
    await expectDelivery(['--url', `${base}/a`], '/a', { type: 'test', text: TEXT, occurred_at: 'NOW' });
    await expectDelivery(['--url', `${base}/a`, '--format', 'chat'], '/a', { text: `${TEXT}\nTime: NOW` });
    await expectDelivery([], `/default/${SECRET}`, discord(TEXT));
    await expectDelivery(['--on', 'target'], `/default/${SECRET}`, discord(TEXT));
    const onSuccess = JSON.stringify({ url: `${base}/done`, format: 'discord', headers: { 'User-Agent': 'shop/1' } });
    await create('a', '--on-success', onSuccess, '--namespace', 'shop');
    const task = ['--task', 'key:a', '--namespace', 'shop'];
    await expectDelivery(task, `/default/${SECRET}`, discord(TEXT));
    await expectDelivery([...task, '--on', 'success'], '/done', discord(TEXT));
    assert.equal(target.received.at(-1)?.headers['user-agent'], 'shop/1');
  });

  await t.test('a failed test exits with 1, and prints the decoded response without secrets', async () => {
    const rejected = await cli('notification', 'test', '--url', `${base}/bad/${REFERENCE}`);
    assert.deepEqual([rejected.code, rejected.out.split('\n')[0]], [1, `not delivered: 400 no /bad/${REFERENCE}`]);
    const unreachable = await cli('notification', 'test', '--url', `http://127.0.0.1:${await findClosedPort()}/`);
    assert.equal(unreachable.code, 1);
    assert.match(unreachable.out, /^not delivered: connect_refused/);
    for (const [args, message] of [
      [['--on', 'problem'], /the node has no --on-problem-url/],
      [['--on', 'success'], /only a task has on_success/],
      [['--task', 'key:none'], /no task/],
      [['--task', 'nightly report'], /task/],
      [['--url', 'mailto:ops@example.com'], /--smtp-url/],
      [['--url', 'ftp://a.example/'], /http/],
    ] as const) {
      const { code, err } = await cli('notification', 'test', ...args);
      assert.equal(code, 1, err);
      assert.match(err, message);
    }
  });

  await t.test('a test is delivered only if the service has accepted it, whatever the status', async () => {
    for (const [format, acceptance, refusal] of [
      ['teams', '', 'Microsoft Teams endpoint returned HTTP error 429'],
      ['teams', '1', 'Webhook message delivery failed with error: no connection'],
      ['telegram', '{"ok":true,"result":{}}', '{"ok":false,"description":"chat not found"}'],
      ['dingtalk', '{"errcode":0}', '{"errcode":310000,"errmsg":"关键词不匹配"}'],
      ['wecom', '{"errcode":0}', '{"errcode":93000,"errmsg":"invalid webhook url"}'],
      ['feishu', '{"code":0}', '{"code":19024,"msg":"Key Words Not Found"}'],
    ] as const) {
      const send = (reply: string) =>
        cli('notification', 'test', '--format', format, '--url', `${base}/reply/${encodeURIComponent(reply)}`);
      assert.equal((await send(acceptance)).code, 0, format);
      const { code, out } = await send(refusal);
      assert.deepEqual([code, out.split('\n')[0]], [1, `not delivered: the service refused the message: ${refusal}`]);
    }
    const robotUrl = `${base}/reply/${encodeURIComponent('{"errcode": 40008}')}`;
    assert.match((await cli('notification', 'test', '--url', robotUrl)).err, /needs its own format/);
  });

  await t.test('a test of a URL takes headers and a signature, which are validated as for a task', async () => {
    const send = (body: object) => sendJson('POST', `${server}/v1/notifications/test`, body);
    const url = `${base}/signed`;
    await send({ url, headers: { 'x-key': REFERENCE }, signature: 'sign' });
    await until(
      () => target.received.at(-1)?.path === '/signed',
      () => 'no signed notification',
    );
    const { headers } = target.received.at(-1) ?? assert.fail();
    assert.equal(headers['x-key'], SECRET);
    assert.match(String(headers['webhook-signature']), /^v1,/);
    await assert.rejects(send({ url, headers: { 'content-length': '1' } }), /callback_headers_refused/);
    await assert.rejects(send({ url, headers: { 'a b': '1' } }), /not a header name/);
    for (const signature of ['missing', 'a b', '']) await assert.rejects(send({ url, signature }), /signature/);
    for (const body of [{ headers: { a: 'b' } }, { signature: 'sign' }])
      await assert.rejects(send(body), /is required with/);
  });

  await t.test('an address without mailto: gets that advice', async () => {
    assert.match((await cli('notification', 'test', '--url', 'ops@example.com')).err, /begin with mailto:/);
    await assert.rejects(create('bare', '--on-failure', 'ops@example.com'), /needs mailto:/);
  });

  await t.test("a scoped token can test a URL, but not the node's URLs", async () => {
    for (const [name, prefix, ...scope] of [
      ['tagged', '/v1', '--tag', 'billing'],
      ['tenant', '/v1/namespaces/shop', '--namespace', 'shop'],
    ] as const) {
      const token = (await cli('token', 'create', name, '--role', 'editor', ...scope)).out.trim();
      const send = (body: object) =>
        fetch(`${server}${prefix}/notifications/test`, {
          method: 'POST',
          headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
          body: JSON.stringify(body),
        });
      assert.equal((await send({})).status, 403, name);
      const accepted = await send({ url: `${base}/${name}` });
      assert.equal(accepted.status, 202, await accepted.text());
      await until(
        () => target.received.at(-1)?.path === `/${name}`,
        () => `no notification for ${name}`,
      );
    }
  });

  await t.test("a task's name stays text in a chat, and its User-Agent is sent", async () => {
    for (const [key, name, escaped, header] of [
      ['b', '<!channel>', '&lt;!channel&gt;', 'User-Agent: shop/2 (billing)'],
      ['c', 'R&D @here', 'R&amp;D @\u200bhere', 'user-agent: Mozilla/5.0'],
      ['d', '<https://a.example|log>', '&lt;https:\u200b//a.example|log&gt;', 'USER-AGENT: curl/8'],
    ] as const) {
      const onFailure = JSON.stringify({ url: `${base}/chat/${key}`, format: 'chat' });
      await create(key, '--name', name, '--header', header, '--on-failure', onFailure);
      await cli('task', 'run', `key:${key}`);
      await until(
        () => target.received.at(-1)?.path === `/chat/${key}`,
        () => `no notification for ${name}`,
      );
      const [callback, notification] = target.received.slice(-2);
      assert.equal(callback?.headers['user-agent'], header.split(': ')[1]);
      const { id } = JSON.parse((await cli('task', 'get', `key:${key}`, '--json')).out);
      assert.deepEqual(parseBody(notification?.body), {
        text: `Task ${escaped} (127.0.0.1:${target.port}/bad) has failed: the target responded with 400: no /bad\nTime: NOW\n<${server}/#/tasks/${id}/runs/1|Show the run>`,
      });
    }
  });
});
