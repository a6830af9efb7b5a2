import assert from 'node:assert/strict';
import { randomInt, X509Certificate } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess, runCliProcess, spawnCli } from '../cli-harness.ts';

const INIT = ['cluster', 'init', 'n1=127.0.0.1', 'n2=b.example', 'n3=fd00::3'];
const init = (dir: string, ...more: string[]) => runCliInProcess([...INIT, '--dir', dir, ...more]);
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');

test('the folders are private, and no node has the secrets of the operator or of another node', async (t) => {
  const dir = createTemporaryDirectory(t);
  const { code, out } = await init(dir);
  assert.equal(code, 0);
  assert.deepEqual(readdirSync(dir), ['n1', 'n2', 'n3', 'operator']);
  for (const path of readdirSync(dir, { recursive: true, encoding: 'utf8' }))
    assert.equal(statSync(join(dir, path)).mode & 0o077, 0, path);
  const visible = [out, ...readdirSync(join(dir, 'n1')).map((file) => read(dir, 'n1', file))].join('\n');
  for (const secret of ['operator/ca-key.pem', 'operator/nats-seed', 'n2/nats-seed', 'n2/key.pem'])
    assert.ok(!visible.includes(read(dir, secret).trim()), secret);
  const [second, third] = ['n2', 'n3'].map((name) => new X509Certificate(read(dir, name, 'cert.pem')));
  assert.ok(second?.checkHost('b.example') && third?.checkIP('fd00::3'));
  for (const file of ['ca.pem', 'cert.pem'])
    assert.ok(new X509Certificate(read(dir, 'n1', file)).validFromDate.getTime() < Date.now() - 3_600_000);
});

test('--from changes only the certificates and keys of the nodes', async (t) => {
  const [old, renewed] = [createTemporaryDirectory(t), createTemporaryDirectory(t)];
  await init(old);
  assert.match((await init(renewed, '--from', join(old, 'n1'))).err, /ca-key.pem is missing or damaged/);
  assert.equal((await init(renewed, '--from', join(old, 'operator'))).code, 0);
  const changed = readdirSync(join(old, 'n1')).filter((file) => read(old, 'n1', file) !== read(renewed, 'n1', file));
  assert.deepEqual(changed, ['cert.pem', 'key.pem']);
  assert.ok(
    new X509Certificate(read(renewed, 'n1/cert.pem')).verify(new X509Certificate(read(old, 'n1/ca.pem')).publicKey),
  );
});

test('nothing is written if a folder exists or openssl is missing', async (t) => {
  const dir = createTemporaryDirectory(t);
  const withoutOpenssl = await runCliProcess(t, INIT, { directory: dir, environment: { PATH: dir } });
  assert.match(withoutOpenssl.err, /need the openssl command/);
  mkdirSync(join(dir, 'n3'));
  assert.match((await init(dir)).err, /n3 already exists/);
  assert.deepEqual(readdirSync(dir), ['n3']);
});

test('--from refuses to replace a NATS login, which the other servers would not know', async (t) => {
  const [old, renewed] = [createTemporaryDirectory(t), createTemporaryDirectory(t)];
  await init(old);
  rmSync(join(old, 'operator/nats-seed-n2'));
  assert.match((await init(renewed, '--from', join(old, 'operator'))).err, /nats-seed-n2 is missing or damaged/);
  assert.deepEqual(readdirSync(renewed), []);
});

test('a runner trusts the certificate of its embedded node', { timeout: 60_000 }, async (t) => {
  const directory = createTemporaryDirectory(t);
  // The ports are fixed, so the test has its own loopback addresses.
  const network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  await runCliInProcess(['cluster', 'init', ...[1, 2, 3].map((at) => `n${at}=${network}.${at}`), '--dir', directory]);
  writeFileSync(join(directory, 'crontab'), '0 9 * * * date\n');
  const args = ['cron', 'crontab', '--config', 'n1/xcron.toml', '--peers', 'n1'];
  const environment = { XCRON_NATS_SERVER: process.env.XCRON_NATS_SERVER ?? '' };
  await spawnCli(t, args, { directory, environment }).waitForOutput('out', /is registered/);
});

test('a runner without NATS does not read nats_ca_file', { timeout: 60_000 }, async (t) => {
  const directory = createTemporaryDirectory(t);
  await init(directory);
  writeFileSync(join(directory, 'crontab'), '0 9 * * * date\n');
  const tls = ['--tls-cert', 'n1/cert.pem', '--tls-key', 'n1/key.pem', '--nats-ca-file', 'missing.pem'];
  const environment = { NODE_EXTRA_CA_CERTS: join(directory, 'n1/ca.pem') };
  const runner = spawnCli(t, ['cron', 'crontab', '--http-port', '0', ...tls], { directory, environment });
  await runner.waitForOutput('out', /is registered/);
});
