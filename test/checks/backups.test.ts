import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import { createBackupBucket } from '../../src/node/recovery/backup-bucket.ts';
import { computeSha256 } from '../../src/node/recovery/backup-destination.ts';
import { S3_PART_BYTES } from '../../src/node/recovery/limits.ts';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from '../cli/cli-harness.ts';
import { createTask, readJson, YEARLY_TASK } from '../harness/client.ts';
import { captureChildOutput } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';
import { createMemoryBackup } from '../node/recovery/memory-backup.ts';
import { findCondaTool } from './conda-tools.ts';

/** Runs scheduled backups and restores against SeaweedFS, a real S3 server that checks signatures. */

process.env.AWS_EC2_METADATA_DISABLED = 'true';

const KEYS = { accessKeyId: 'check-access-key', secretAccessKey: 'check-secret-key' };
const CREDENTIALS = { AWS_ACCESS_KEY_ID: KEYS.accessKeyId, AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey };

/** Starts SeaweedFS on loopback with the bucket `backups`. Returns its S3 endpoint and a function that stops it. */
async function startSeaweedFs(t: TestContext, weed: string) {
  const directory = createTemporaryDirectory(t);
  const credentials = [{ accessKey: KEYS.accessKeyId, secretKey: KEYS.secretAccessKey }];
  const identities = [{ name: 'check', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }];
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities }));
  const port = await reservePort();
  const args = [
    ...['server', '-dir=.', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false'],
    ...['-master.volumeSizeLimitMB=64', '-volume.max=32', '-volume.minFreeSpace=0'],
    ...['-s3', '-s3.config=s3.json', `-s3.port=${port}`, '-s3.port.iceberg=0'],
    ...['-filer.localSocket=filer.sock', '-s3.localSocket=s3.sock'],
  ];
  for (const name of ['master', 'volume', 'filer']) args.push(`-${name}.port=${await reservePort()}`);
  for (const name of ['master', 'volume', 'filer', 's3']) args.push(`-${name}.port.grpc=${await reservePort()}`);
  const server = spawn(weed, args, { cwd: directory, env: { HOME: directory } });
  const { output } = captureChildOutput(server);
  const closed = once(server, 'close');
  const stop = async (): Promise<void> => {
    server.kill('SIGKILL');
    await closed;
  };
  const endpoint = `http://127.0.0.1:${port}`;
  const client = new S3({
    credentials: { ...KEYS },
    endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    maxAttempts: 1,
  });
  const createBucket = (): Promise<boolean> =>
    client.createBucket({ Bucket: 'backups' }).then(
      () => true,
      () => false,
    );
  await until(createBucket, output).catch((error: unknown) => stop().then(() => Promise.reject(error)));
  return { endpoint, stop };
}

test('backups in SeaweedFS', async (t) => {
  const weed = findCondaTool('weed', 'seaweedfs');
  if (weed === null) return t.skip('neither weed nor micromamba is on PATH, so no real S3 server was tested');
  const { endpoint, stop } = await startSeaweedFs(t, weed);
  const environment = { ...CREDENTIALS, XCRON_BACKUP_S3_ENDPOINT: endpoint };
  const bucket = createBackupBucket({ bucket: 'backups', prefix: 'a/b', endpoint, region: 'us-east-1', environment });

  await t.test('a multipart upload arrives intact', async () => {
    const backup = createMemoryBackup(randomBytes(S3_PART_BYTES + 1_000));
    await bucket.write('large', backup, t.signal);
    assert.equal(await computeSha256(bucket.read('large', t.signal)), backup.sha256);
  });

  await t.test('a lost node is restored from its rotated backups', async (t) => {
    const directory = createTemporaryDirectory(t);
    const serve = async (dataDir: string, ...flags: readonly string[]) => {
      const node = spawnCli(t, ['serve', '--http-port', '0', '--data-dir', dataDir, ...flags], {
        directory,
        environment,
      });
      const [, url = ''] = await node.waitForOutput('out', /listens on (http:\S+)/);
      await node.waitForOutput('err', /"msg":"ready"/);
      return { node, url };
    };
    const lost = await serve(
      'lost',
      '--backup-to',
      's3://backups/a/b',
      '--backup-interval',
      '1s',
      '--backup-keep',
      '2',
    );
    const { taskId } = await createTask(lost.url, YEARLY_TASK);
    const countStored = (): number => lost.node.err().split('backup was stored').length;
    const wanted = countStored() + 4;
    await until(() => countStored() >= wanted, lost.node.err);
    lost.node.kill('SIGKILL');
    assert.doesNotMatch((await lost.node.exited).err, /check-(?:access|secret)-key|backup failed/);
    const names = await bucket.list(t.signal);
    // The kill may come between a backup and its rotation.
    assert.ok(names.length === 2 || names.length === 3, names.join());

    const restore = (source: string, dataDir: string, changes = {}) =>
      runCliInProcess(
        ['store', 'restore', source, '--data-dir', join(directory, dataDir), '--backup-s3-endpoint', endpoint],
        { ...environment, ...changes },
      );
    assert.match((await restore('s3://backups/a/b', 'new', { AWS_SECRET_ACCESS_KEY: 'wrong' })).err, /403/);
    assert.match((await restore('s3://backups/a', 'new')).err, /contains no scheduled backup/);
    assert.equal((await restore(`s3://backups/a/b/${names[0]}`, 'oldest')).code, 0);
    const newest = await restore('s3://backups/a/b', 'new');
    assert.ok(newest.out.includes(`newest backup: s3://backups/a/b/${names.at(-1)}`), newest.out + newest.err);
    const { node, url } = await serve('new');
    assert.equal((await readJson(`${url}/v1/tasks/${taskId}`)).status, 200);
    node.kill('SIGKILL');
    await node.exited;
  });
  await stop();
});
