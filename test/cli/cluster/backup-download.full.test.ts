import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { startNode } from '../../../src/embedded/embedded.ts';
import { BACKUP_DOWNLOADS_MAX } from '../../../src/node/recovery/limits.ts';
import { verifyBackup } from '../../../src/node/recovery/offline-commands.ts';
import { YEARLY_TASK } from '../../harness/client.ts';
import { until } from '../../harness/wait.ts';
import { startHttpTarget } from '../../node/delivery/http/test-servers.ts';
import { fakeStatfs } from '../../support/fake-statfs.ts';
import { CLI_ENTRY, createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

const TOKEN = 'token-of-the-backup-test';

test('backups leave a running node', async (t) => {
  const directory = createTemporaryDirectory(t);
  const dataDir = join(directory, 'data');
  const scheduled = join(directory, 'scheduled');
  const settings = { backup_to: scheduled, backup_interval: '1s', backup_keep: 2 };
  const stored: unknown[] = [];
  const node = await startNode({
    dataDir,
    token: TOKEN,
    settings,
    log: ({ message }) => void (message.includes('backup was stored') && stored.push(message)),
  });
  const environment = { XCRON_SERVER: node.url, XCRON_API_TOKEN: TOKEN };
  const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' };
  const download = (file: string, token = TOKEN) =>
    runCliInProcess(['cluster', 'backup', '--output', file], { ...environment, XCRON_API_TOKEN: token });
  try {
    await node.client.create(YEARLY_TASK);

    await t.test('--output writes a private, valid file, and does not overwrite it', async () => {
      const file = join(directory, 'a.backup');
      assert.equal((await download(file)).code, 0);
      assert.ok((await verifyBackup(file)).index > 0);
      assert.equal(statSync(file).mode & 0o777, 0o600);
      assert.match((await download(file)).err, /already exists/);
    });

    await t.test('--output - writes only the backup to standard output', async () => {
      const args = [CLI_ENTRY, 'cluster', 'backup', '--output', '-'];
      const { stdout } = await promisify(execFile)(process.execPath, args, { env: environment, encoding: 'buffer' });
      writeFileSync(join(directory, 'piped.backup'), stdout);
      assert.ok((await verifyBackup(join(directory, 'piped.backup'))).index > 0);
    });

    await t.test('an operator and a token of a namespace are rejected', async () => {
      for (const grant of [{ role: 'operator' }, { role: 'editor', namespace: 'mail' }]) {
        const body = JSON.stringify({ name: `backup-${grant.role}`, ...grant });
        const response = await fetch(`${node.url}/v1/tokens`, { method: 'POST', headers, body });
        assert.equal(response.status, 201, await response.clone().text());
        const { token } = (await response.json()) as { token: string };
        assert.match((await download(join(directory, 'denied.backup'), token)).err, /your token/);
      }
    });

    await t.test('a HEAD request takes no backup', async () => {
      const readAudit = async () => (await fetch(`${node.url}/v1/cluster/audit`, { headers })).text();
      const before = await readAudit();
      const head = await fetch(`${node.url}/v1/backup`, { method: 'HEAD', headers });
      assert.deepEqual(
        [head.status, head.headers.get('content-type'), head.headers.get('xcron-backup-sha256')],
        [200, 'application/vnd.sqlite3', null],
      );
      assert.equal(await readAudit(), before);
    });

    await t.test('abandoned downloads release their slots', async () => {
      for (let count = 0; count <= BACKUP_DOWNLOADS_MAX; count += 1) {
        const start = async (): Promise<boolean> => {
          const response = await fetch(`${node.url}/v1/backup`, { headers });
          await response.body?.cancel();
          return response.ok;
        };
        await until(start, () => 'no slot is free');
      }
      assert.match(await (await fetch(`${node.url}/v1/cluster/audit`, { headers })).text(), /back-?up/);
    });

    await t.test('scheduled backups are reported in the metrics', async () => {
      await until(
        () => stored.length >= 4,
        () => `${stored.length} backups`,
      );
      const metrics = await (await fetch(`${node.url}/metrics`, { headers })).text();
      assert.match(metrics, /^xcron_backup_last_success_timestamp_seconds [1-9]/m);
    });
  } finally {
    await node.stop();
  }
  assert.deepEqual(
    readdirSync(dataDir).filter((name) => name.includes('backup')),
    [],
  );
  // The shutdown may interrupt a backup before its rotation.
  assert.ok([2, 3].includes(readdirSync(scheduled).length));
  const restored = await runCliInProcess(['store', 'restore', scheduled, '--data-dir', join(directory, 'restored')]);
  assert.equal(restored.code, 0, restored.err);
  assert.ok(restored.out.split('\n')[0]?.endsWith(String(readdirSync(scheduled).sort().at(-1))));
});

for (const ending of ['end', 'destroy'] as const) {
  test(`a truncated download (${ending}) leaves no file`, async (t) => {
    const directory = createTemporaryDirectory(t);
    const { url } = await startHttpTarget(t, (_request, response) => {
      response.writeHead(200, { 'content-type': 'application/vnd.sqlite3', 'xcron-backup-sha256': '0'.repeat(64) });
      response.write('SQLite format 3', () => response[ending]());
    });
    const { code, err } = await runCliInProcess([
      'cluster',
      'backup',
      '--output',
      join(directory, 'a'),
      '--server',
      url,
    ]);
    assert.deepEqual([code, readdirSync(directory)], [3, []]);
    assert.match(err, /was not written/);
  });
}

test('a download does not overwrite a file that was created while it ran', async (t) => {
  const directory = createTemporaryDirectory(t);
  const file = join(directory, 'a');
  const body = 'SQLite format 3';
  const { url } = await startHttpTarget(t, (_request, response) => {
    writeFileSync(file, 'another backup');
    const sha256 = createHash('sha256').update(body).digest('hex');
    response.writeHead(200, { 'content-type': 'application/vnd.sqlite3', 'xcron-backup-sha256': sha256 });
    response.end(body);
  });
  const { code, err } = await runCliInProcess(['cluster', 'backup', '--output', file, '--server', url]);
  assert.deepEqual([code, readdirSync(directory), readFileSync(file, 'utf8')], [74, ['a'], 'another backup']);
  assert.match(err, /was not written: it already exists/);
});

test('a download without room is a storage error, and leaves no file', async (t) => {
  const directory = createTemporaryDirectory(t);
  fakeStatfs(t, () => ({ bavail: 0 }));
  const { url } = await startHttpTarget(t, (_request, response) => {
    response.writeHead(200, { 'content-type': 'application/vnd.sqlite3' });
    response.end('SQLite format 3');
  });
  const file = join(directory, 'a');
  const { code, err } = await runCliInProcess(['cluster', 'backup', '--output', file, '--server', url]);
  assert.deepEqual([code, readdirSync(directory)], [74, []]);
  assert.match(err, /was not written: no space left/);
});
