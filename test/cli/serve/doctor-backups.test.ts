import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { EXIT_CODES } from '../../../src/cli/action.ts';
import { testDestination } from '../../../src/node/recovery/backup-destination.ts';
import { CREDENTIALS, startMockBucket } from '../../node/recovery/mock-bucket.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

test('doctor tests the backup destination, and leaves nothing in it', async (t) => {
  const bucket = await startMockBucket(t);
  const directory = createTemporaryDirectory(t);
  const args = ['doctor', '--data-dir', createTemporaryDirectory(t), '--http-port', '0', '--backup-to'];
  const testBucket = () =>
    runCliInProcess([...args, 's3://backups/p', '--backup-s3-endpoint', bucket.url], {
      ...CREDENTIALS,
      AWS_EC2_METADATA_DISABLED: 'true',
    });
  assert.match((await runCliInProcess([...args, join(directory, 'new')])).out, /^ok +backups/m);
  assert.match((await testBucket()).out, /^ok +backups/m);
  assert.deepEqual([readdirSync(directory), bucket.objects.size], [[], 0]);
  bucket.faults = { PUT: 'reject' };
  const { out, code } = await testBucket();
  assert.match(out, /^failed +backups +cannot write to .*403/m);
  assert.equal(code, EXIT_CODES.storage);
});

test('the test of a destination ends at its deadline, even if the destination ignores the signal', async () => {
  const deadline = new AbortController();
  const tested = testDestination({ list: () => new Promise(() => {}), locate: () => '/hung' }, deadline.signal);
  deadline.abort();
  assert.equal((await tested).error, '/hung did not respond in time');
});
