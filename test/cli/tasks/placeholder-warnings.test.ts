import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { listPlaceholderWarnings } from '../../../src/tasks/callbacks/literal-placeholders.ts';
import { startNodeProcess } from '../../harness/node-process.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { runCliInProcess } from '../cli-harness.ts';

const SECRET = `\${secret:crm}`;
const TARGET = 'https://a.example/';
const VARIABLE_TARGET = `https://\${API_HOST}.example/sync`;
const warn = (url: string, body: string | null = null, name: string | null = null): string =>
  listPlaceholderWarnings({ name, callback: { url, body } }).join();

test('a variable causes a warning only in a host', () => {
  for (const host of [`\${HOST}`, '$HOST:8443', 'api.$(STAGE).example', '{{host}}', '%24%7BHOST%7D'])
    assert.match(warn(`HTTPS://${host}/sync`), /callback URL contains a variable/, host);
  for (const rest of ['my_app_1/', '[::1]:80/', 'a/$batch', 'a?$top=1', 'a#{b}', `a/${SECRET}`])
    assert.equal(warn(`http://${rest}`), '', rest);
  const notification = { url: VARIABLE_TARGET };
  assert.match(
    listPlaceholderWarnings({ onFailure: notification, onSuccess: notification }).join(),
    /failure.*success/,
  );
});

test('a secret reference causes a warning in an HTTP body, but not in the payload of a job', () => {
  const envelope = JSON.stringify({ job: 'send', data: SECRET });
  for (const body of [SECRET, encodeURI(SECRET), encodeURIComponent(SECRET), envelope])
    assert.match(warn(TARGET, body, 'mail:other'), /sent literally/, body);
  assert.equal(warn(TARGET, `echo \${HOME}`), '');
  assert.equal(warn('xcron://mail/send', SECRET), '');
  assert.equal(warn(TARGET, envelope, 'mail:send'), '');
});

test('create, update, apply and import warn of placeholders, and accept the task', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-placeholders-'));
  const node = await startNodeProcess(join(folder, 'data'));
  t.after(async () => {
    await node.kill('SIGKILL');
    removeOwn(folder);
  });
  const run = async (...args: readonly string[]): Promise<string> => {
    const { code, err } = await runCliInProcess(args, { XCRON_SERVER: node.url });
    assert.equal(code, 0, err);
    return err;
  };
  const both = /contains a variable.*sent literally/s;
  const create = ['task', 'create', '--key', 'one', '--schedule', NEVER_DUE, '--url', TARGET];
  assert.match(await run(...create, '--form', `key=${SECRET}`), /^xcron: warning: .*sent literally/);
  assert.match(await run('task', 'update', 'key:one', '--url', VARIABLE_TARGET), both);

  const tasks = join(folder, 'tasks.json');
  const callback = { url: VARIABLE_TARGET, body: { key: SECRET } };
  writeFileSync(tasks, JSON.stringify({ tasks: [{ key: 'two', schedule: NEVER_DUE, callback }] }));
  const crontab = join(folder, 'jobs.cron');
  writeFileSync(crontab, `0 0 29 2 * /bin/sync ${SECRET}\n`);
  for (const flags of [['--dry-run'], []]) {
    assert.match(await run('apply', tasks, ...flags), both);
    assert.match(await run('task', 'import', crontab, '--url', VARIABLE_TARGET, '--timezone', 'UTC', ...flags), both);
  }
});
