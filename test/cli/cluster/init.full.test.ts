import assert from 'node:assert/strict';
import { randomInt, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { until } from '../../harness/wait.ts';
import { createTemporaryDirectory, runCliInProcess, runCliProcess, spawnCli } from '../cli-harness.ts';

const INIT = ['cluster', 'init', 'n1=127.0.0.1', 'n2=b.example', 'n3=fd00::3'];
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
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
  for (const secret of ['operator/ca-key.pem', 'operator/nats-seed', 'n2/nats-seed', 'n2/key.pem', 'n2/api-key.pem'])
    assert.ok(!visible.includes(read(dir, secret).trim()), secret);
  const [second, third] = ['n2', 'n3'].map((name) => new X509Certificate(read(dir, name, 'cert.pem')));
  assert.ok(second?.checkHost('b.example') && third?.checkIP('fd00::3'));
  for (const file of ['ca.pem', 'cert.pem'])
    assert.ok(new X509Certificate(read(dir, 'n1', file)).validFromDate.getTime() < Date.now() - 3_600_000);
});

test('--from changes only the certificates and keys of the nodes', async (t) => {
  const old = createTemporaryDirectory(t);
  const renewed = createTemporaryDirectory(t);
  await init(old);
  assert.match((await init(renewed, '--from', join(old, 'n1'))).err, /ca-key.pem is missing or damaged/);
  assert.equal((await init(renewed, '--from', join(old, 'operator'))).code, 0);
  const changed = readdirSync(join(old, 'n1')).filter((file) => read(old, 'n1', file) !== read(renewed, 'n1', file));
  assert.deepEqual(changed, ['api-cert.pem', 'api-key.pem', 'cert.pem', 'key.pem']);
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
  const old = createTemporaryDirectory(t);
  const renewed = createTemporaryDirectory(t);
  await init(old);
  writeFileSync(join(old, 'operator/nats-seed-n2'), '');
  assert.match((await init(renewed, '--from', join(old, 'operator'))).err, /nats-seed-n2 is missing or damaged/);
  assert.deepEqual(readdirSync(renewed), []);
});

test('a name is added only with --add, and a name that is left out is reported', async (t) => {
  const dir = createTemporaryDirectory(t);
  await init(dir);
  const from = ['--from', join(dir, 'operator')];
  const grown = join(dir, 'grown');
  const more = ['n4=d', 'n5=e', '--worker', 'w1=f'];
  for (const [args, cause] of [
    [[...from, ...more, '--add', 'n4'], /has the nodes n1, n2, n3, but not n5, w1\..* --add n5 --add w1/],
    [[...from, '--add', 'n4'], /"n4" must be the NAME/],
    [[...from, '--add', 'n3'], /already has the node n3/],
    [['--add', 'n3'], /with --from/],
    [['--worker', 'n3=f'], /n3 is given twice/],
    [['--api-name', 'lb\nDNS:other'], /the host must be/],
  ] as const)
    assert.match((await init(grown, ...args)).err, cause);
  assert.ok(!existsSync(grown));

  const { out } = await init(grown, ...from, ...more, '--add', 'n4,n5', '--add', 'w1');
  assert.deepEqual(out.match(/xcron serve .*?(?= +#)/g), [
    'xcron serve --config n4/xcron.toml --join',
    'xcron serve --config n5/xcron.toml --join',
    'xcron serve --config w1/xcron.toml',
  ]);
  assert.equal(read(grown, 'n1/nats-seed'), read(dir, 'n1/nats-seed'));
  assert.match(read(grown, 'n4/xcron.toml'), /^peers = \["n1", "n2", "n3", "n4", "n5"\]$/m);
  assert.deepEqual(read(grown, 'w1/xcron.toml').match(/^(?:role|peers|join) .*/gm), ['role = "worker"']);
  assert.match(read(grown, 'n1/nats-server.conf'), /# w1/);

  const shrunk = join(dir, 'shrunk');
  const shrinking = await init(shrunk, '--from', join(grown, 'operator'));
  assert.match(shrinking.out, /without a NATS login: n4, n5, w1\..*xcron cluster remove n4/s);
  assert.match(shrinking.out, /nats_url of n3\/xcron.toml/);
  assert.doesNotMatch(out + shrinking.out, /Warning/);
  assert.equal(read(shrunk, 'n1/nats-server.conf'), read(dir, 'n1/nats-server.conf'));
  assert.deepEqual(readdirSync(join(shrunk, 'operator')), readdirSync(join(dir, 'operator')));
});

test('--from warns of each changed host, also with the folder of an older version', async (t) => {
  const dir = createTemporaryDirectory(t);
  await init(dir);
  const update = async (...hosts: string[]): Promise<string> => {
    const flags = ['--from', join(dir, 'operator'), '--dir', createTemporaryDirectory(t)];
    const { code, out } = await runCliInProcess(['cluster', 'init', ...hosts, ...flags]);
    assert.equal(code, 0);
    return out;
  };
  const renewed = await update('n3=FD00:0::3', 'n2=B.example', 'n1=127.0.0.1');
  assert.doesNotMatch(renewed, /Warning|nats_url/);
  assert.match(renewed, /restore a backup .* with --join/);
  const swapped = await update('n1=127.0.0.1', 'n2=fd00::3', 'n3=b.example');
  assert.deepEqual(swapped.match(/Warning.*/g), [
    'Warning: the host of n2 changes from b.example to fd00::3.',
    'Warning: the host of n3 changes from fd00::3 to b.example.',
  ]);
  assert.deepEqual(swapped.match(/n\d\/\*\.pem|nats_url of n\d/g), ['n1/*.pem', 'nats_url of n1']);
  writeFileSync(join(dir, 'operator/hosts'), 'n1=127.0.0.1\r\nn2=b.example \r\n\tn3 = fd00::3\r\n');
  const edited = await update('n1=127.0.0.1', 'n2=fd00::3', 'n3=b.example');
  assert.deepEqual(edited.match(/Warning.*/g), swapped.match(/Warning.*/g));
  rmSync(join(dir, 'operator/hosts'));
  assert.deepEqual((await update('n3=fd00::3', 'n2=c.example', 'n1=127.0.0.1')).match(/Warning.*/g), [
    'Warning: the host of n2 changes from 127.0.0.1 or b.example or fd00::3 to c.example.',
  ]);
});

test("the API's certificate lasts at most 825 days, is no client certificate, and keeps its names", async (t) => {
  const dir = createTemporaryDirectory(t);
  await init(dir, '--api-name', 'LB.example', '--api-name', '10.0.0.9');
  const from = ['--from', join(dir, 'operator')];
  await init(join(dir, 'renewed'), ...from);
  for (const folder of ['n2', 'renewed/n2']) {
    const api = new X509Certificate(read(dir, folder, 'api-cert.pem'));
    assert.ok(api.checkHost('b.example') && api.checkHost('lb.example') && api.checkIP('10.0.0.9'));
    assert.ok(api.validToDate.getTime() - api.validFromDate.getTime() < 825 * 86_400_000);
    assert.deepEqual(api.keyUsage, [SERVER_AUTH]);
    assert.ok(!new X509Certificate(read(dir, folder, 'cert.pem')).checkHost('lb.example'));
  }
  assert.match(read(dir, 'n2/xcron.toml'), /^tls_cert = "api-cert.pem"\ntls_key = "api-key.pem"$/m);
  const { out } = await init(join(dir, 'renamed'), ...from, '--api-name', 'lb.example');
  assert.match(out, /no longer valid for 10.0.0.9\./);
});

test('--from renews cert.pem for HTTPS too, which the folders of older versions use', async (t) => {
  const dir = createTemporaryDirectory(t);
  await init(dir);
  rmSync(join(dir, 'operator/api-names'));
  const { out } = await init(join(dir, 'new'), '--from', join(dir, 'operator'));
  assert.match(out, /serve the API with cert.pem/);
  const renewed = new X509Certificate(read(dir, 'new/n2/cert.pem'));
  assert.ok(renewed.checkHost('b.example') && renewed.keyUsage.includes(SERVER_AUTH));
});

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  test(`${signal} while openssl runs leaves no key behind`, async (t) => {
    const directory = createTemporaryDirectory(t);
    const started = join(directory, 'started');
    writeFileSync(join(directory, 'openssl'), `#!/bin/sh\n: > '${started}'\nexec sleep 60\n`, { mode: 0o700 });
    const environment = { PATH: `${directory}:${process.env.PATH}` };
    const cli = spawnCli(t, [...INIT, '--dir', 'folders'], { directory, environment });
    await until(() => existsSync(started), cli.err);
    cli.kill(signal);
    const { err } = await cli.exited;
    assert.deepEqual(readdirSync(join(directory, 'folders')), []);
    assert.match(err, new RegExp(`no folder was written: interrupted by ${signal}`));
  });
}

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
