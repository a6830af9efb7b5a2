import assert from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type BucketOptions, createBackupBucket } from '../../../src/node/recovery/backup-bucket.ts';
import { computeSha256, nameBackup, testDestination } from '../../../src/node/recovery/backup-destination.ts';
import { createBackupDirectory } from '../../../src/node/recovery/backup-directory.ts';
import { parseBackupLocation } from '../../../src/node/recovery/backup-location.ts';
import { S3_ATTEMPTS_MAX, S3_PART_BYTES, S3_XML_BYTES_MAX } from '../../../src/node/recovery/limits.ts';
import { createS3Caller } from '../../../src/node/recovery/s3-client.ts';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from '../../cli/cli-harness.ts';
import { until } from '../../harness/wait.ts';
import { createAuthority } from '../delivery/http/self-signed.ts';
import { writeCertificateFile } from '../delivery/http/test-servers.ts';
import { createMemoryBackup } from './memory-backup.ts';
import { CREDENTIALS, type MockBucket, startMockBucket } from './mock-bucket.ts';

const AUTHORITY = createAuthority('private');
const SLOW_DOWN = [503, '<Error><Code>SlowDown</Code></Error>'] as const;

const connect = ({ url }: MockBucket, environment: BucketOptions['environment'] = {}) =>
  createBackupBucket({
    bucket: 'backups',
    prefix: 'p',
    endpoint: url,
    region: null,
    environment: { ...CREDENTIALS, ...environment },
  });

test('a multipart upload trusts a private CA, and repeats only the request that failed', async (t) => {
  const server = await startMockBucket(t, AUTHORITY.issue('localhost'));
  await assert.rejects(connect(server).list(t.signal), /GET to https:\S+ failed: .*certificate/);
  const methods: unknown[] = [];
  server.intercept = ({ method }) => (methods.push(method) % 3 === 0 ? SLOW_DOWN : undefined);
  const bucket = connect(server, { SSL_CERT_FILE: writeCertificateFile(t, AUTHORITY.cert) });
  const backup = createMemoryBackup(Buffer.alloc(S3_PART_BYTES + 1, 'abc'));
  await bucket.write('large', backup, t.signal);
  assert.equal(await computeSha256(bucket.read('large', t.signal)), backup.sha256);
  assert.deepEqual(methods, ['POST', 'PUT', 'PUT', 'PUT', 'POST', 'GET', 'GET']);
});

test('a node renews the credentials of its role, while every third request fails', async (t) => {
  const sts = await startMockBucket(t, AUTHORITY.issue('localhost'));
  const server = await startMockBucket(t, AUTHORITY.issue('localhost'));
  let issued = 0;
  sts.intercept = () => {
    issued += 1;
    // These credentials expire so soon that the SDK renews them before each use.
    const credentials = `<AccessKeyId>key-${issued}</AccessKeyId><SecretAccessKey>role-secret</SecretAccessKey>
      <SessionToken>role-token</SessionToken><Expiration>${new Date(Date.now() + 59_000).toISOString()}</Expiration>`;
    const result = 'AssumeRoleWithWebIdentityResult';
    return [200, `<Response><${result}><Credentials>${credentials}</Credentials></${result}></Response>`];
  };
  const keys: unknown[] = [];
  server.intercept = ({ headers }) => {
    const [key] = /key-\d+/.exec(headers.authorization ?? '') ?? [];
    if (key !== `key-${issued}`) return [403, '<Error><Code>InvalidAccessKeyId</Code></Error>'];
    return keys.push(key) % 3 === 0 ? SLOW_DOWN : undefined;
  };
  const directory = createTemporaryDirectory(t);
  writeFileSync(join(directory, 'token'), 'identity');
  const node = spawnCli(t, ['serve', '--http-port', '0', '--backup-to', 's3://backups/p'], {
    directory,
    environment: {
      HOME: directory,
      SSL_CERT_FILE: writeCertificateFile(t, AUTHORITY.cert),
      XCRON_BACKUP_INTERVAL: '1s',
      XCRON_BACKUP_S3_ENDPOINT: server.url,
      AWS_ENDPOINT_URL_STS: sts.url,
      AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/xcron',
      AWS_WEB_IDENTITY_TOKEN_FILE: join(directory, 'token'),
    },
  });
  await until(() => /backup (?:was stored|failed)/.test(node.err()), node.err);
  node.kill('SIGKILL');
  assert.doesNotMatch((await node.exited).err, /backup failed|role-secret|role-token/);
  assert.ok(new Set(keys).size > 1, keys.join());
});

test('settings take precedence, and AWS_REGION applies only to Amazon S3', async () => {
  const endpoint = 'https://s3.example';
  for (const [options, expected] of [
    [{}, { region: 'eu-west-1', isPathStyle: false }],
    [{ region: 'us-east-1' }, { region: 'us-east-1', isPathStyle: false }],
    [{ endpoint }, { region: 'us-east-1', isPathStyle: true }],
    [
      { endpoint, region: 'auto', addressing: 'virtual' },
      { region: 'auto', isPathStyle: false },
    ],
  ] as const) {
    const environment = { ...CREDENTIALS, AWS_REGION: 'eu-west-1' };
    const call = await createS3Caller({ endpoint: null, region: null, environment, ...options });
    const config = await call('GET', async (s3) => s3.config);
    assert.deepEqual({ region: await config.region(), isPathStyle: config.forcePathStyle }, expected);
  }
});

test('the region of the AWS profile is the last default for Amazon S3', async (t) => {
  const file = join(createTemporaryDirectory(t), 'config');
  writeFileSync(file, '[default]\nregion = eu-north-1\n[profile tokyo]\nregion = ap-northeast-1\n');
  const original = process.env;
  t.after(() => {
    process.env = original;
  });
  for (const [variables, endpoint, expected] of [
    [{}, null, 'eu-north-1'],
    [{ AWS_PROFILE: 'tokyo' }, null, 'ap-northeast-1'],
    [{ AWS_PROFILE: 'absent' }, null, 'us-east-1'],
    [{ AWS_DEFAULT_REGION: 'eu-west-1' }, null, 'eu-west-1'],
    [{}, 'https://s3.example', 'us-east-1'],
  ] as const) {
    process.env = {
      ...CREDENTIALS,
      AWS_CONFIG_FILE: file,
      AWS_SHARED_CREDENTIALS_FILE: `${file}.absent`,
      ...variables,
    };
    const call = await createS3Caller({ endpoint, region: null, environment: process.env });
    assert.equal(await call('GET', (s3) => s3.config.region()), expected);
  }
});

test('a listing without any fields is an empty bucket', async (t) => {
  const server = await startMockBucket(t);
  server.intercept = () => [200, '<ListBucketResult></ListBucketResult>'];
  assert.deepEqual(await connect(server).list(t.signal), []);
});

test('a bucket can have any name that Google allows', async (t) => {
  const server = await startMockBucket(t);
  const paths: unknown[] = [];
  server.intercept = ({ url }) => void paths.push(url?.split('/')[1]);
  const longest = `${'a'.repeat(63)}.`.repeat(3) + 'b'.repeat(30);
  const names = ['shop_backups', 'a_1', 'db_dumps.shop.example', longest];
  for (const name of names) {
    const flags = ['--data-dir', join(createTemporaryDirectory(t), 'data'), '--backup-s3-endpoint', server.url];
    const { err } = await runCliInProcess(['store', 'restore', `s3://${name}/xcron`, ...flags], CREDENTIALS);
    assert.match(err, /contains no scheduled backup/);
  }
  assert.deepEqual(paths, names);
  for (const name of ['_shop', 'shop_', 'Shop_backups', 'ab', `${longest}b`])
    assert.equal(parseBackupLocation(`s3://${name}/xcron`), null, name);
});

for (const body of ['', '<html><p>Request Timeout<br></html>', '<Error><Code>RequestTimedOut</Code></Error>'])
  test(`a 408 with the body "${body}" is retried`, async (t) => {
    const server = await startMockBucket(t);
    let requests = 0;
    server.intercept = () => (++requests % 2 === 1 ? [408, body] : undefined);
    assert.deepEqual(await testDestination(connect(server), t.signal), { ok: true, value: undefined });
    assert.equal(requests, 8);
  });

test('a lasting 408 fails after the last attempt, and another client error at once', async (t) => {
  const server = await startMockBucket(t);
  for (const [status, attempts] of [
    [408, S3_ATTEMPTS_MAX],
    [409, 1],
  ] as const) {
    let requests = 0;
    server.intercept = () => {
      requests += 1;
      return [status, ''];
    };
    await assert.rejects(connect(server).list(t.signal), new RegExp(`responded to GET with ${status}`));
    assert.equal(requests, attempts);
  }
});

test('a repeated deletion succeeds although Google responds with 404, unless the bucket is missing', async (t) => {
  const server = await startMockBucket(t);
  server.objects.set('p/old', Buffer.alloc(1));
  // The first request deletes the object, but fails, so the SDK repeats it.
  server.intercept = () =>
    server.objects.delete('p/old') ? SLOW_DOWN : [404, '<Error><Code>NoSuchKey</Code></Error>'];
  await connect(server).remove('old', t.signal);
  assert.equal(server.objects.size, 0);
  server.intercept = () => [404, '<Error><Code>NoSuchBucket</Code></Error>'];
  await assert.rejects(connect(server).remove('old', t.signal), /DELETE with 404 \(NoSuchBucket\)/);
});

for (const [title, page, token] of [
  ['first page has no token', 1, ''],
  ['second page has an empty token', 2, '<NextContinuationToken/>'],
  ['first page has only the marker of the older API', 1, '<NextMarker>p/x</NextMarker>'],
] as const)
  test(`a restore refuses a truncated listing whose ${title}`, async (t) => {
    const server = await startMockBucket(t);
    for (const atMs of [1, 2, 3, 4, 5]) server.objects.set(`p/${nameEarlierBackup('own', atMs)}`, Buffer.alloc(1));
    const contents = `<Contents><Key>p/${nameEarlierBackup('own', 3)}</Key></Contents>`;
    const truncated = `<ListBucketResult><IsTruncated>true</IsTruncated>${contents}${token}</ListBucketResult>`;
    let requests = 0;
    server.intercept = () => (++requests === page ? [200, truncated] : undefined);
    const flags = ['--data-dir', join(createTemporaryDirectory(t), 'data'), '--backup-s3-endpoint', server.url];
    const { out, err } = await runCliInProcess(['store', 'restore', 's3://backups/p', ...flags], CREDENTIALS);
    assert.match(
      err,
      /nothing was changed: .*truncated the listing without a continuation token.*the backup's full URL/,
    );
    assert.doesNotMatch(out, /Restoring/);
  });

test('an unexpected response is explained', async (t) => {
  const server = await startMockBucket(t);
  const bucket = connect(server);
  for (const [status, body, reason] of [
    [200, '<html><body>Log in</body></html>', /check the endpoint$/],
    [200, 'Log in', /check the endpoint$/],
    [200, ' '.repeat(S3_XML_BYTES_MAX + 1), /is longer than \d+ bytes$/],
    [400, '<Error><Code>AuthorizationHeaderMalformed</Code></Error>', /not us-east-1, set it with --backup-s3-region$/],
    [403, 'test-session-token', /responded to GET with 403$/],
    [400, '<Error><Code>InvalidRequest</Code><Message>Use TLS</Message></Error>', /\(InvalidRequest\): Use TLS$/],
  ] as const) {
    server.intercept = () => [status, body];
    await assert.rejects(bucket.list(t.signal), reason);
  }
});

test('the test of a destination names the step that fails, and deletes its file', async (t) => {
  const directory = createTemporaryDirectory(t);
  assert.ok((await testDestination(createBackupDirectory(directory), t.signal)).ok);
  assert.deepEqual(readdirSync(directory), []);
  const server = await startMockBucket(t);
  const bucket = connect(server);
  for (const [faults, expected, left] of [
    [{}, /^ok$/, 0],
    [{ GET: 'reject' }, /^cannot list s3:\/\/backups\/p\/: .*403/, 0],
    [{ PUT: 'reject' }, /^cannot write to .*403/, 0],
    [{ PUT: 'corrupt' }, /^cannot read from .*differs/, 0],
    [{ DELETE: 'reject' }, /^cannot delete from .*403/, 1],
  ] as const) {
    server.faults = faults;
    const result = await testDestination(bucket, t.signal);
    assert.match(result.ok ? 'ok' : result.error, expected);
    assert.equal(server.objects.size, left);
  }
});

const nameCurrentBackup = (clusterId: string, atMs: number): string => nameBackup(clusterId, atMs, '0'.repeat(16)).name;
const nameEarlierBackup = (clusterId: string, atMs: number): string =>
  nameCurrentBackup(clusterId, atMs).replace(/Z-\w+-/, 'Z-');

const ROOT = 'a'.repeat(24);
const CHILD = 'b'.repeat(12) + 'a'.repeat(12);
const STRANGER = 'c'.repeat(24);
const ANCIENT = 'd'.repeat(24);

for (const [title, older, expected] of [
  ['a much larger ancestor', { [nameCurrentBackup(ROOT, 2)]: 900 }, /Restoring the newest backup: \S+-b{12}a{12}-/],
  ['its ancestor from an earlier release', { [nameEarlierBackup(ROOT, 2)]: 900 }, /Restoring the newest/],
  ['another cluster from an earlier release', { [nameEarlierBackup(ANCIENT, 2)]: 100 }, /unrelated clusters/],
  [
    'an unrelated cluster, however old and small',
    { [nameCurrentBackup(ROOT, 3)]: 1, [nameCurrentBackup(STRANGER, 2)]: 1, [nameEarlierBackup(ANCIENT, 1)]: 1 },
    /^.*lineage a{12} \(100 bytes\).*\n.*lineage c{12} .*\n.*lineage d{12} .*\n.*nothing was changed: .* unrelated/,
  ],
] as const) {
  test(`a restore from a prefix that also has ${title}`, async (t) => {
    const server = await startMockBucket(t);
    for (const [name, bytes] of Object.entries({ [nameCurrentBackup(CHILD, 9)]: 100, ...older }))
      server.objects.set(`p/${name}`, Buffer.alloc(bytes));
    const flags = ['--data-dir', join(createTemporaryDirectory(t), 'data'), '--backup-s3-endpoint', server.url];
    const { out, err } = await runCliInProcess(['store', 'restore', 's3://backups/p', ...flags], CREDENTIALS);
    assert.match(out + err, expected);
  });
}
