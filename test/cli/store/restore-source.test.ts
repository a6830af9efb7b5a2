import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { EXIT_CODES } from '../../../src/cli/action.ts';
import { withRestoreSource } from '../../../src/cli/store/restore-source.ts';
import { nameBackup } from '../../../src/node/recovery/backup-destination.ts';
import { CREDENTIALS, startMockBucket } from '../../node/recovery/mock-bucket.ts';
import { createTemporaryDirectory } from '../cli-harness.ts';

async function setUp(t: TestContext) {
  const bucket = await startMockBucket(t);
  /** Returns the exit code, the error output, and the files that were passed on to the restore. */
  const restore = async (source: string, inspect?: (file: string) => void) => {
    const errors: string[] = [];
    const files: string[] = [];
    const terminal = { out() {}, err: (line: string) => errors.push(line), errIsTty: false, stdoutClosed: t.signal };
    const context = { terminal, environment: CREDENTIALS };
    const code = await withRestoreSource(source, { backupS3Endpoint: bucket.url }, context, async (file) => {
      files.push(file);
      inspect?.(file);
      return EXIT_CODES.done;
    });
    return { code, err: errors.join('\n'), files };
  };
  return { bucket, restore };
}

for (const [title, source, expectedCode, message] of [
  ['an invalid URL', 's3:/backups', EXIT_CODES.usage, /must be a path, or a URL/],
  ['an empty prefix', 's3://backups/p', EXIT_CODES.refused, /contains no scheduled backup/],
  ['a missing object', 's3://backups/p/a.backup', EXIT_CODES.refused, /could not be downloaded: .*NoSuchKey/],
] as const)
  test(`nothing is restored from ${title}`, async (t) => {
    const { restore } = await setUp(t);
    const { code, err, files } = await restore(source);
    assert.deepEqual([code, files], [expectedCode, []]);
    assert.match(err, message);
  });

test('a refused download restores nothing, and prints no credential (I11)', async (t) => {
  const { bucket, restore } = await setUp(t);
  bucket.faults = { GET: 'reject' };
  const { code, err, files } = await restore('s3://backups/p/a.backup');
  assert.deepEqual([code, files], [EXIT_CODES.refused, []]);
  assert.match(err, /AccessDenied/);
  assert.doesNotMatch(err, /test-(secret-key|session-token)/);
});

test('a named object is restored from a copy that is deleted afterwards', async (t) => {
  const { bucket, restore } = await setUp(t);
  bucket.objects.set('p/manual.BACKUP', Buffer.from('state'));
  const { code, files } = await restore('s3://backups/p/manual.BACKUP', (file) =>
    assert.equal(readFileSync(file, 'utf8'), 'state'),
  );
  assert.equal(code, EXIT_CODES.done);
  assert.deepEqual(
    files.map((file) => existsSync(dirname(file))),
    [false],
  );
});

test('no file is chosen from a directory without a scheduled backup', async (t) => {
  const { restore } = await setUp(t);
  const directory = createTemporaryDirectory(t);
  writeFileSync(join(directory, 'manual.backup'), '');
  assert.deepEqual((await restore(directory)).files, [directory]);
});

test('a restore asks for the backup if the newest name lies in the future', async (t) => {
  const { restore } = await setUp(t);
  const directory = createTemporaryDirectory(t);
  const store = (aheadMs: number): string => {
    const { name } = nameBackup('a'.repeat(24), Date.now() + aheadMs, '0'.repeat(64));
    writeFileSync(join(directory, name), 'state');
    return name;
  };
  const skewed = store(30_000);
  assert.deepEqual((await restore(directory)).files, [join(directory, skewed)]);
  const future = store(86_400_000);
  const { code, err, files } = await restore(directory);
  assert.deepEqual([code, files, err.match(/xcron-\d\S+\.backup/g)], [EXIT_CODES.refused, [], [future, skewed]]);
  assert.equal((await restore(join(directory, future))).code, EXIT_CODES.done);
});

/** Each letter is a backup of one cluster, oldest first: production, a drill, or the replacement of production. */
for (const [title, history, choices] of [
  ['a drill stored the newest one', 'ppdpd', 'dp'],
  ['a drill stored one between those of production', 'pdp', 'pd'],
  ['a drill outlived production and its replacement', 'pdprdrd', 'drp'],
  ['a drill ran beside the replacement', 'pprdrd', 'dr'],
  ['a replacement followed production', 'pprr', ''],
  ['a replacement followed production and a drill', 'pdpdrr', ''],
  ['rotation has deleted the backups from before a drill', 'ddpp', ''],
] as const)
  test(`a restore ${choices === '' ? 'selects the newest backup' : 'asks for the cluster'} if ${title}`, async (t) => {
    const { bucket, restore } = await setUp(t);
    const directory = createTemporaryDirectory(t);
    const names = [...history].map(
      (cluster, hour) => nameBackup(cluster.repeat(12) + 'a'.repeat(12), hour * 3_600_000, '0'.repeat(64)).name,
    );
    for (const name of names) {
      bucket.objects.set(`p/${name}`, Buffer.from('state'));
      writeFileSync(join(directory, name), 'state');
    }
    for (const source of ['s3://backups/p', directory]) {
      const { code, err, files } = await restore(source);
      const offered = err.match(/xcron-1970\S+\.backup/g) ?? [];
      assert.deepEqual(
        offered,
        [...choices].map((cluster) => names[history.lastIndexOf(cluster)]),
      );
      assert.deepEqual(
        [code, files.map((file) => basename(file))],
        choices === '' ? [EXIT_CODES.done, names.slice(-1)] : [EXIT_CODES.refused, []],
      );
      for (const name of offered) assert.equal((await restore(`${source}/${name}`)).code, EXIT_CODES.done);
    }
  });
