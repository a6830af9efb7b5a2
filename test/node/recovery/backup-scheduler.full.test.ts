import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type Clock, systemClock } from '../../../src/lib/base/clock.ts';
import { ok } from '../../../src/lib/base/result.ts';
import { createBackupBucket } from '../../../src/node/recovery/backup-bucket.ts';
import { nameBackup } from '../../../src/node/recovery/backup-destination.ts';
import { parseBackupLocation } from '../../../src/node/recovery/backup-location.ts';
import { BackupScheduler } from '../../../src/node/recovery/backup-scheduler.ts';
import { BACKUP_CLEANUP_MS_MAX, S3_PART_BYTES } from '../../../src/node/recovery/limits.ts';
import { until } from '../../harness/wait.ts';
import { createMemoryBackup } from './memory-backup.ts';
import { CREDENTIALS, type MockBucket, startMockBucket } from './mock-bucket.ts';

const HOUR_MS = 3_600_000;
const START_MS = Date.UTC(2027, 0, 1);
const STATE = Buffer.from('state');

const keyOf = (hour: number, clusterId = 'own'): string =>
  `p/${nameBackup(clusterId, START_MS + hour * HOUR_MS, createMemoryBackup(STATE).sha256).name}`;
const keysOf = ({ objects }: MockBucket): readonly string[] => [...objects.keys()].sort();
const connect = ({ url }: MockBucket, environment: Readonly<Record<string, string>> = CREDENTIALS) =>
  createBackupBucket({ bucket: 'backups', prefix: 'p', endpoint: url, region: 'us-east-1', environment });

/** Creates a node with hourly backups that keeps two. `runAt` sets its clock, and waits for one pass of its loop. */
function createNode(t: TestContext, bucket: MockBucket, environment?: Readonly<Record<string, string>>) {
  const state = { isLeader: true, term: 1, beforeOpen() {}, isInUse: true, problems: [] as string[] };
  let nowMs = START_MS;
  let wake: (() => void) | null = null;
  let onSleep = (): void => {};
  const clock: Clock = {
    ...systemClock,
    nowMs: () => nowMs,
    monotonicMs: () => nowMs,
    setTimer(delayMs, run) {
      // This timer never fires, so `stop` returns only if the work in progress is aborted.
      if (delayMs === BACKUP_CLEANUP_MS_MAX) return { cancel() {} };
      wake = run;
      onSleep();
      return { cancel() {} };
    },
  };
  const scheduler = new BackupScheduler({
    source: {
      dataDirectory: '.',
      measureDisk: () => assert.fail('a bucket does not share the disk'),
      leadership: () => (state.isLeader ? { clusterId: 'own', term: state.term } : null),
      isInUse: async () => state.isInUse,
      async open() {
        state.beforeOpen();
        return ok(createMemoryBackup(STATE));
      },
    },
    destination: connect(bucket, environment),
    intervalMs: HOUR_MS,
    keep: 2,
    clock,
    events: {
      stored() {},
      failed: (reason) => state.problems.push(reason),
      rotationFailed: (reason) => state.problems.push(`rotation: ${reason}`),
    },
  });
  t.after(() => scheduler.stop());
  const runAt = (hour: number): Promise<void> =>
    new Promise((resolve) => {
      nowMs = START_MS + hour * HOUR_MS;
      onSleep = resolve;
      if (wake === null) scheduler.start();
      else wake();
    });
  return { state, scheduler, runAt };
}

test('rotation keeps the newest backups of this cluster, and every other file', async (t) => {
  const bucket = await startMockBucket(t);
  const others = [keyOf(-9, 'old'), keyOf(-8, 'old'), keyOf(-7, 'old'), 'p/xcron-manual.backup', `${keyOf(-5)}.gz`];
  for (const key of others) bucket.objects.set(key, STATE);
  const { runAt, scheduler } = createNode(t, bucket);
  for (const hour of [0, 0.5, 1, 2, 2.5]) await runAt(hour);
  assert.deepEqual(keysOf(bucket), [...others, keyOf(1), keyOf(2)].sort());
  assert.equal(scheduler.lastSuccessMs, START_MS + 2 * HOUR_MS);
});

test('the backups of an earlier release count for the schedule and the rotation', async (t) => {
  const bucket = await startMockBucket(t);
  const earlier = [-1.5, -0.5].map((hour) => keyOf(hour).replace('-own-own-', '-own-'));
  for (const key of earlier) bucket.objects.set(key, STATE);
  const { runAt } = createNode(t, bucket);
  for (const hour of [0, 0.5]) await runAt(hour);
  assert.deepEqual(keysOf(bucket), [earlier[1], keyOf(0.5)]);
});

test('a follower takes no backups, and continues the schedule after a failover', async (t) => {
  const bucket = await startMockBucket(t);
  const follower = createNode(t, bucket);
  follower.state.isLeader = false;
  await follower.runAt(-1);
  await createNode(t, bucket).runAt(0);
  follower.state.isLeader = true;
  await follower.runAt(0.5);
  assert.deepEqual([keysOf(bucket), follower.scheduler.lastSuccessMs], [[keyOf(0)], START_MS]);
  await follower.runAt(1);
  assert.deepEqual(keysOf(bucket), [keyOf(0), keyOf(1)]);
});

for (const [fault, reason] of [
  ['reject', /responded to PUT with 403 \(AccessDenied\)$/],
  ['corrupt', /differs from the file that was written/],
] as const) {
  test(`an upload that fails (${fault}) deletes no earlier backup and is retried`, async (t) => {
    const bucket = await startMockBucket(t);
    const { runAt, state, scheduler } = createNode(t, bucket);
    for (const hour of [0, 1]) await runAt(hour);
    bucket.faults = { PUT: fault };
    await runAt(2);
    assert.deepEqual([keysOf(bucket), scheduler.lastSuccessMs], [[keyOf(0), keyOf(1)], START_MS + HOUR_MS]);
    assert.match(state.problems.join(), reason);
    assert.doesNotMatch(state.problems.join(), /test-/);
    bucket.faults = {};
    await runAt(2.25);
    assert.deepEqual(keysOf(bucket), [keyOf(1), keyOf(2.25)]);
  });
}

test('a corrupt or future-dated backup does not postpone the next one, and is deleted first', async (t) => {
  const bucket = await startMockBucket(t);
  bucket.objects.set(keyOf(-2), STATE).set(keyOf(-0.5), Buffer.from('corrupt')).set(keyOf(100), STATE);
  await createNode(t, bucket).runAt(0);
  assert.deepEqual(keysOf(bucket), [keyOf(-2), keyOf(0)]);
});

test('backups continue although the listing is truncated without a token', async (t) => {
  const bucket = await startMockBucket(t);
  const truncated = '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>';
  bucket.intercept = ({ url }) => (url?.includes('list-type') ? [200, truncated] : undefined);
  const { runAt, state } = createNode(t, bucket);
  for (const hour of [0, 0.5, 1]) await runAt(hour);
  assert.deepEqual([keysOf(bucket), state.problems], [[keyOf(0), keyOf(1)], []]);
});

test('a backup counts as a success even if rotation fails', async (t) => {
  const bucket = await startMockBucket(t);
  bucket.faults = { DELETE: 'reject' };
  const { runAt, state, scheduler } = createNode(t, bucket);
  for (const hour of [0, 1, 2]) await runAt(hour);
  assert.match(state.problems.join(), /^rotation: /);
  assert.equal(scheduler.lastSuccessMs, START_MS + 2 * HOUR_MS);
});

test('an empty replacement node does not supersede the backups of the lost cluster', async (t) => {
  const bucket = await startMockBucket(t);
  bucket.objects.set(keyOf(-1, 'lost'), STATE);
  const { runAt, state } = createNode(t, bucket);
  state.isInUse = false;
  await runAt(0);
  assert.deepEqual(keysOf(bucket), [keyOf(-1, 'lost')]);
  assert.match(state.problems.join(), /xcron store restore/);
});

test('stop aborts a request to a bucket that hangs', async (t) => {
  const bucket = await startMockBucket(t);
  bucket.faults = { PUT: 'hang' };
  const { runAt, state, scheduler } = createNode(t, bucket);
  void runAt(0);
  await until(
    () => bucket.faultCount > 0,
    () => 'no upload has started',
  );
  await scheduler.stop();
  assert.deepEqual([state.problems, scheduler.lastSuccessMs], [[], 0]);
});

test('invalid credentials are named but not quoted', async (t) => {
  const { runAt, state } = createNode(t, await startMockBucket(t), { ...CREDENTIALS, AWS_SESSION_TOKEN: 'a\nb' });
  await runAt(0);
  assert.deepEqual(state.problems, ['AWS_SESSION_TOKEN contains a space or an invalid character']);
});

test('a large backup is uploaded in parts, and a failed multipart upload is aborted', async (t) => {
  const bucket = await startMockBucket(t);
  const content = Buffer.alloc(S3_PART_BYTES + 1, 'abc');
  const write = () => connect(bucket).write('large', createMemoryBackup(content), t.signal);
  bucket.faults = { PUT: 'reject' };
  await assert.rejects(write(), /AccessDenied/);
  assert.deepEqual([bucket.uploads.size, bucket.objects.size], [0, 0]);
  bucket.faults = {};
  await write();
  assert.ok(bucket.objects.get('p/large')?.equals(content));
});

test('a mistyped URL is not taken for a directory', () => {
  for (const text of ['s3:/backups', 's3://', 'S3://backups', 'gs://backups', 's3://backups/../a', 's3://a:b@backups'])
    assert.equal(parseBackupLocation(text), null, text);
  assert.deepEqual(parseBackupLocation('s3://backups/a/b/'), { kind: 's3', bucket: 'backups', key: 'a/b' });
});

test('the checks report only what the current term has shown', async (t) => {
  const bucket = await startMockBucket(t);
  const { runAt, state, scheduler } = createNode(t, bucket);
  const states = () => scheduler.check().map((check) => check.state);
  bucket.faults = { PUT: 'reject' };
  await runAt(0);
  assert.deepEqual(states(), ['failed', 'unknown']);
  bucket.faults = { DELETE: 'reject' };
  for (const hour of [1, 2, 3]) await runAt(hour);
  assert.deepEqual(states(), ['ok', 'failed']);
  state.term = 3;
  assert.deepEqual(states(), ['unknown', 'unknown']);
  await runAt(3.5);
  assert.deepEqual(states(), ['ok', 'unknown']);

  bucket.faults = {};
  let duringBackup = '';
  state.beforeOpen = () => {
    duringBackup = JSON.stringify(scheduler.check());
  };
  await runAt(6);
  assert.match(duringBackup, /No backup has completed since 2027-01-01T03:00/);
  assert.deepEqual(states(), ['ok', 'ok']);
});
