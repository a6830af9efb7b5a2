import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestServer } from '../api/http/test-server.ts';
import { runCliInProcess } from './cli-harness.ts';

test('xcron token creates, lists and revokes a token, and the node enforces its role', async (t) => {
  const { http } = createTestServer({ token: 'the-token-of-the-node' });
  const { port } = await http.listen('127.0.0.1', 0);
  t.after(() => http.close());
  const run = (token: string, ...args: readonly string[]) =>
    runCliInProcess([...args, '--server', `http://127.0.0.1:${port}`], { XCRON_API_TOKEN: token });
  const admin = (...args: readonly string[]) => run('the-token-of-the-node', 'token', ...args);

  const created = await admin(
    'create',
    'ci',
    '--role',
    'editor',
    '--namespace',
    'post',
    '--tag',
    'mail',
    '--expires',
    '90d',
  );
  assert.match(created.out, /^xcron_[\w-]{43}$/, created.err);
  assert.equal(created.err, '');
  assert.match((await admin('list')).out, /^NAME .*\nci +editor +post +mail +none +20\d\d-\S+ +\S+ +token$/);
  assert.match((await run(created.out, 'token', 'whoami')).out, /\ntoken:ci +editor +post +mail +none +20/);
  const refused = await run(created.out, 'cluster', 'pause');
  assert.deepEqual([refused.code, /requires the role operator/.test(refused.err)], [1, true], refused.err);

  assert.equal((await admin('revoke', 'ci')).out, 'revoked ci');
  const revoked = await run(created.out, 'task', 'list');
  assert.deepEqual([revoked.code, /revoked/.test(revoked.err)], [1, true], revoked.err);
  assert.equal((await admin('revoke', 'ci')).code, 1);
  assert.match((await admin('create', 'x', '--role', 'viewer', '--expires', 'soon')).err, /expires_at/);
});

test('xcron token create requires valid --receive worker names for the receiver role, allows them for editors, and rejects them for viewers', async (t) => {
  const { http } = createTestServer({ token: 'the-token-of-the-node' });
  const { port } = await http.listen('127.0.0.1', 0);
  t.after(() => http.close());
  const run = (token: string, ...args: readonly string[]) =>
    runCliInProcess(['token', ...args, '--server', `http://127.0.0.1:${port}`], { XCRON_API_TOKEN: token });
  const create = (...args: readonly string[]) => run('the-token-of-the-node', 'create', 'worker', ...args);
  const { out, err } = await create('--role', 'receiver', '--receive', 'billing', 'mail');
  assert.equal(err, '');
  assert.match((await run(out, 'whoami')).out, /\ntoken:worker +receiver +none +none +billing,mail +never$/);
  assert.match((await create('--role', 'receiver')).err, /receive/);
  assert.match((await create('--role', 'viewer', '--receive', 'billing')).err, /receive/);
  assert.match((await create('--role', 'receiver', '--receive', 'Billing')).err, /receivers/);
  const editor = ['create', 'web-cron', '--role', 'editor', '--tag', 'cron:web', '--receive', 'web'];
  const { out: token } = await run('the-token-of-the-node', ...editor);
  assert.match((await run(token, 'whoami')).out, /\ntoken:web-cron +editor +all +cron:web +web +never$/);
  assert.match((await run('the-token-of-the-node', 'list')).out, /\nweb-cron +editor +all +cron:web +web +never /);
});

test('xcron token create warns that the token restricts nothing if the node has no authentication', async (t) => {
  const { http } = createTestServer();
  const { port } = await http.listen('127.0.0.1', 0);
  t.after(() => http.close());
  const args = ['token', 'create', 'ci', '--role', 'viewer', '--server', `http://127.0.0.1:${port}`];
  const created = await runCliInProcess(args);
  assert.match(created.out, /^xcron_/);
  assert.match(created.err, /does not restrict access yet/);
});
