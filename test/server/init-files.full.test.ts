import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { InitFiles } from '../../src/server/init-files.ts';
import { copyNatsServerFiles } from '../../src/server/nats-server-copy.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';

const root = mkdtempSync(join(tmpdir(), 'xcron-init-files-'));
after(() => removeOwn(root));
const read = (set: string, name: string) => readFileSync(join(root, set, 'n1', name), 'utf8');
const init = (set: string, host: string, ...flags: string[]) =>
  runCliInProcess(['cluster', 'init', '--dir', join(root, set), `n1=${host}`, 'n2=b.test', 'n3=c.test', ...flags]);
const from = ['--from', join(root, 'old', 'operator')];
await init('old', 'a.test');
await Promise.all([init('foreign', 'a.test'), init('renewed', 'a.test', ...from), init('moved', 'x.test', ...from)]);

async function openNode() {
  const folder = mkdtempSync(join(root, 'node-'));
  const path = (name: string) => join(folder, name);
  const copy = (set: string, name = '') => cpSync(join(root, set, 'n1', name), path(name), { recursive: true });
  copy('old');
  const files = await InitFiles.open({
    natsServerConfig: path('nats-server.conf'),
    natsUrl: ['tls://a.test:4222'],
    tlsCert: path('api-cert.pem'),
    tlsKey: path('api-key.pem'),
  });
  assert.ok(files);
  const warningAt = (atMs: number) => {
    files.poll(atMs);
    return files.warning ?? '';
  };
  return { files, path, copy, warningAt };
}

for (const [set, name, expected] of [
  ['foreign', '', /cert.pem is not from the CA in use/],
  ['foreign', 'ca.pem', /lacks the CA in use/],
  ['foreign', 'nats-server.conf', /lacks this node's login/],
  ['foreign', 'nats-seed', /is not this node's login/],
  ['foreign', 'api-cert.pem', /api-cert.pem is not from the CA/],
  ['moved', '', /cert.pem was made for another host than a.test/],
  ['moved', 'nats-server.conf', /conf was made for another host/],
] as const)
  test(`a ${set} ${name || 'folder'} is refused until the right files arrive`, async () => {
    const { files, path, copy, warningAt } = await openNode();
    copy(set, name);
    assert.equal(warningAt(0), '');
    assert.match(warningAt(2_000), expected);
    assert.equal(files.readAcceptable() === null, name !== 'api-cert.pem');
    assert.equal(files.findTextInUse(path('ca.pem')), read('old', 'ca.pem'));
    copy('renewed');
    assert.equal(warningAt(4_000), '');
    assert.equal(files.readAcceptable()?.['cert.pem'], read('renewed', 'cert.pem'));
  });

test('half-copied files are not loaded, and are reported only after 30 seconds', async () => {
  for (const name of ['cert.pem', 'key.pem', 'ca.pem', 'nats-seed', 'nats-server.conf']) {
    const { files, path, warningAt } = await openNode();
    const text = read('renewed', name);
    writeFileSync(path(name), text.slice(0, text.length / 2));
    assert.equal(files.readAcceptable(), null);
    assert.deepEqual([warningAt(0), warningAt(29_000)], ['', '']);
    assert.match(warningAt(30_000), /incomplete.*init --from.*A restart would load/);
  }
});

test('the API accepts a renewal and a public issuer, but no other cluster or host', async () => {
  const { files } = await openNode();
  const pems = [rootCertificates[0] ?? '', ...['renewed', 'foreign', 'moved'].map((set) => read(set, 'api-cert.pem'))];
  assert.deepEqual(
    pems.map((pem) => files.checkApiCertificate(new X509Certificate(pem)) === null),
    [true, true, false, false],
  );
});

test("the copy for a restart has the files in use, and then follows the node's folder", async () => {
  const { files, path, copy } = await openNode();
  copy('foreign');
  assert.ok(files.hasChanged());
  const { config, linkToOriginals, remove } = copyNatsServerFiles(path('nats-server.conf'), files.inUse);
  assert.equal(readFileSync(config, 'utf8'), read('old', 'nats-server.conf'));
  linkToOriginals();
  assert.equal(readFileSync(config, 'utf8'), read('foreign', 'nats-server.conf'));
  remove();
  assert.deepEqual([existsSync(config), existsSync(path('nats-server.conf'))], [false, true]);
});

test('removing the copy keeps the data directory that it links to', async () => {
  const { files, path } = await openNode();
  mkdirSync(path('data'));
  writeFileSync(path('data/log'), 'entries');
  copyNatsServerFiles(path('nats-server.conf'), files.inUse).remove();
  assert.equal(readFileSync(path('data/log'), 'utf8'), 'entries');
});
