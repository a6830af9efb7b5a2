import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';
import { startInMemoryNode } from '../in-memory-node.ts';

const TARGET = 'https://a.example/';
const DATE = `\${run.date}`;
const SECRET = `\${secret:crm}`;

test('a placeholder needs --variables, and the export of its task applies to another node', async (t) => {
  const one = await startInMemoryNode(t);
  const other = await startInMemoryNode(t);
  const run = (...args: string[]) => runCliInProcess([...args, '--server', one.url]);
  for (const [key, ...options] of [
    ['url', '--url', TARGET + DATE],
    ['form', '--url', TARGET, '--form', `key=${SECRET}`],
    ['notification', '--url', TARGET, '--on-success', TARGET + DATE],
  ] as const) {
    const create = ['task', 'create', '--key', key, '--schedule', '@daily', ...options];
    assert.match((await run(...create)).err, /would be sent literally/);
    const { code, err } = await run(...create, '--variables', 'off');
    assert.deepEqual([code, err], [0, '']);
  }
  await run('task', 'create', '--key', 'plain', '--schedule', '@daily', '--url', TARGET);
  for (const format of ['yaml', 'toml', 'json']) {
    const { out } = await run('export', '--format', format);
    assert.equal(out.match(/variables/g)?.length, 3, out);
    const file = join(createTemporaryDirectory(t), `tasks.${format}`);
    writeFileSync(file, out);
    const applied = await runCliInProcess(['apply', file, '--server', other.url]);
    assert.match(applied.out, /4 created|4 unchanged/, applied.err);
  }
});

test('an import keeps the text of a command, and refuses a variable in its URL', async (t) => {
  const { api, url } = await startInMemoryNode(t);
  const crontab = join(createTemporaryDirectory(t), 'jobs.cron');
  writeFileSync(crontab, `0 0 * * * /bin/sync ${SECRET} ${DATE}\n`);
  const run = (...args: string[]) =>
    runCliInProcess(['task', 'import', crontab, '--timezone', 'UTC', '--server', url, ...args]);
  for (const target of [TARGET + DATE, 'https://$HOST/'])
    assert.match(
      (await run('--url', target, '--dry-run')).err,
      /rejected: .*would be sent literally: remove it from --url/,
    );
  assert.match((await run('--url', TARGET)).out, /1 created · 0 rejected/);
  assert.doesNotMatch((await run('--url', TARGET)).err, /variables/);

  // An earlier release has accepted such a URL, and a deploy repeats its import.
  const [{ id }] = JSON.parse((await api.inject('GET', '/v1/tasks')).text).items;
  await api.inject('PATCH', `/v1/tasks/${id}`, { json: { callback: { url: TARGET + DATE }, variables: 'off' } });
  const again = await run('--url', TARGET + DATE);
  assert.equal(again.code, 0, again.err);
});
