import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { linkSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { EXIT_CODES } from '../../../src/cli/action.ts';
import { DAY_MS } from '../../../src/lib/base/time-units.ts';
import { SMALL_FILE_BYTES_MAX } from '../../../src/server/config/read-text-file.ts';
import { runCliInProcess } from '../../cli/cli-harness.ts';
import { AUTHORITY, createCredentialFiles, formatCertificateEntry } from './credentials-fixture.ts';

const ORIGIN = 'https://bank.example';
const BANK = formatCertificateEntry(ORIGIN);
const OAUTH = `[oauth2.billing]
origins = ["HTTPS://Billing.Example:443/", "https://[::1]:8443"]
token_url = "https://login.example/token"
client_id = "xcron"
client_secret_file = "secret"
`;

test('origins are normalized, and optional keys have defaults', async (t) => {
  const { credentials } = await createCredentialFiles(t, OAUTH).watch();
  assert.deepEqual(credentials.current.oauth2.get('billing'), {
    name: 'billing',
    origins: ['https://billing.example', 'https://[::1]:8443'],
    namespaces: null,
    tokenUrl: 'https://login.example/token',
    clientId: 'xcron',
    clientSecret: 'hunter2',
    clientAuth: 'basic',
    params: {},
  });
});

test('a mistake is rejected with its cause, and without the secret', async (t) => {
  const { key, cert } = AUTHORITY.issue('client');
  const encrypt = (type: 'pkcs8' | 'sec1'): string =>
    String(createPrivateKey(key).export({ type, format: 'pem', cipher: 'aes-128-cbc', passphrase: 'hunter2' }));
  const cases: readonly (readonly [Record<string, string>, RegExp])[] = [
    [{ toml: '' }, /is empty/],
    [{ toml: `${BANK}namespace = ["a"]` }, /did you mean namespaces/],
    [{ toml: `${BANK}namespaces = []` }, /namespaces must be a list/],
    [{ toml: `${BANK}namespaces = ["a, b"]` }, /each of namespaces/],
    [{ toml: `namespaces = ["a"]\n${BANK}` }, /belongs below/],
    [{ toml: `${OAUTH}[oauth2.billing.params]\nnamespaces = "a"` }, /namespaces is not allowed in params/],
    [{ toml: `${OAUTH}client_secret = hunter2` }, /toml:6:/],
    [{ toml: `${OAUTH}client_secret = "hunter2"` }, /did you mean client_secret_file/],
    [{ toml: OAUTH.replace('"secret"', '"hunter2"') }, /client_secret_file does not exist/],
    [{ toml: OAUTH.replace('https://login', 'http://login') }, /only on loopback/],
    [{ toml: OAUTH.replace('//login', '//me:hunter2@login') }, /without a user/],
    [{ toml: OAUTH.replace('.billing', '.taken') }, /same name/],
    [{ 'secrets/finance/billing': 'hunter2' }, /same name/],
    [{ toml: `${OAUTH}hunter2 = "="` }, /unknown key/],
    [{ toml: OAUTH.replace('.billing', '."hunter2!"') }, /the name in/],
    [{ toml: `${OAUTH}client_auth = "hunter2"` }, /client_auth must be/],
    [{ toml: `${OAUTH}params = { client_secret = "hunter2" }` }, /client_secret is not allowed in params/],
    [{ toml: Array.from({ length: 201 }, (_, at) => OAUTH.replace('billing', `c${at}`)).join('') }, /200 entries/],
    [{ toml: OAUTH.replace('"secret"', '"."') }, /not a regular file/],
    [{ toml: OAUTH.replace('"secret"', '"secrets/.hidden"'), 'secrets/.hidden': 'hunter2' }, /is in secrets_dir/],
    [{ toml: BANK.replace('"key"', '"secrets/key"'), cert, 'secrets/key': key }, /key_file is in secrets_dir/],
    [{ toml: BANK.replace('"cert"', '"secrets/cert"'), key, 'secrets/cert': cert }, /cert_file is in secrets_dir/],
    [{ toml: BANK.replace(/origins.*/, '') }, /origins must be a list/],
    [{ toml: BANK.replace(/origins.*/, 'origins = []') }, /origins must be a list/],
    [{ toml: 'oauth2 = true' }, /belongs below/],
    [{ toml: '[oauth2]\nclient_secret = "hunter2"' }, /belongs below/],
    [{ toml: BANK.replace(/cert_file.*/, '') }, /cert_file must be set/],
    [{ toml: BANK.replace('"key"', '""') }, /key_file must be set/],
    [{ toml: OAUTH.replace(/token_url.*/, '') }, /token_url must be set/],
    [{ toml: OAUTH.replace('"xcron"', '"hunter2 "') }, /client_id must be set/],
    [{ toml: OAUTH.replace('"secret"', '["hunter2"]') }, /client_secret_file must be set/],
    [{ toml: `${OAUTH}params = "hunter2"` }, /params must be a table/],
    [{ secret: 'x'.repeat(SMALL_FILE_BYTES_MAX + 1) }, /client_secret_file is larger than/],
    [{ secret: '"hunter2"' }, /without quotation marks/],
    [{ secret: 'hunter\u200b2' }, /invisible character/],
    [{ secret: 'hunter2\nhunter3' }, /one line/],
    [{ toml: formatCertificateEntry(`${ORIGIN}/hunter2`) }, /has a path/],
    [{ toml: formatCertificateEntry('https://*.example') }, /wildcards/],
    [{ toml: formatCertificateEntry('http://bank.example') }, /must begin with https/],
    [{ toml: BANK + BANK.replace('.bank', '.other') }, /already has the certificate bank/],
    [{ key, cert: cert.replaceAll('\n', '\r') }, /cert: .*line feeds/],
    [{ cert, key: key.replaceAll('\n', ' ') }, /key: .*line feeds/],
    [{ key }, /does not match/],
    [{ cert, key: encrypt('pkcs8') }, /passphrase/],
    [{ cert, key: encrypt('sec1') }, /passphrase/],
    [{ key, cert: AUTHORITY.cert + cert }, /must come first/],
    [{ key, cert: cert + AUTHORITY.cert.slice(0, 200) }, /cert: .*incomplete/],
  ];
  for (const [changed, cause] of cases) {
    const { write, open } = createCredentialFiles(t, OAUTH + BANK);
    write(changed);
    const opened = await open();
    assert.ok(!opened.ok, String(cause));
    assert.match(opened.error, cause);
    assert.doesNotMatch(opened.error, /hunter/);
  }
});

test('a value in another encoding than UTF-8 is rejected', async (t) => {
  const { pathOf, open } = createCredentialFiles(t, '');
  for (const toml of [OAUTH.replace('xcron', 'büro'), `${OAUTH}params = { scope = "büro" }`]) {
    writeFileSync(pathOf('toml'), toml, 'latin1');
    assert.match(JSON.stringify(await open()), /line \d is not UTF-8/);
  }
  writeFileSync(pathOf('toml'), '# Büro\n', 'latin1');
  assert.ok((await open()).ok, 'a comment does not matter');
});

test('the credentials file itself must exist, outside the secrets directory', async (t) => {
  const { write, open } = createCredentialFiles(t, '');
  write({ 'secrets/toml': '# No credentials' });
  assert.match(JSON.stringify(await open('missing')), /missing does not exist/);
  assert.match(JSON.stringify(await open('secrets/toml')), /toml is in secrets_dir/);
});

test('a link into or out of the secrets directory is rejected', async (t) => {
  for (const link of [symlinkSync, linkSync])
    for (const [target, name] of [
      ['secrets/a', 'linked'],
      ['linked', 'secrets/a'],
    ] as const) {
      const { write, open, pathOf } = createCredentialFiles(t, OAUTH.replace('"secret"', '"linked"'));
      write({ [target]: 'hunter2', 'secrets/other': 'value' });
      link(pathOf(target), pathOf(name));
      assert.match(JSON.stringify(await open()), /is in secrets_dir/);
    }
});

test('a half-written renewal keeps the previous version, with one warning', async (t) => {
  const { credentials, reload, logged } = await createCredentialFiles(t, OAUTH + BANK).watch();
  const before = credentials.current;
  const { key, cert } = AUTHORITY.issue('second');
  await reload({ cert }, 4);
  assert.match(credentials.warnings.join(), /does not match/);
  assert.equal(logged.length, 1);
  await reload({ key }, 1);
  assert.equal(credentials.current, before);
  await reload({}, 1);
  assert.deepEqual(credentials.warnings, []);
  assert.notEqual(credentials.current.certificates.get(ORIGIN), before.certificates.get(ORIGIN));
  assert.equal(credentials.current.oauth2.get('billing'), before.oauth2.get('billing'));
});

test('a reload is discarded without a warning if a file changes during it', async (t) => {
  for (const secret of ['second', '']) {
    const { write, watch } = createCredentialFiles(t, OAUTH);
    const { credentials, reload, logged } = await watch();
    const before = credentials.current;
    await reload({ secret }, 1);
    // This poll reads the files synchronously, and continues after the next write.
    const reloading = reload({}, 1);
    write({ toml: OAUTH.replace('"xcron"', '"renamed"') });
    await reloading;
    assert.equal(credentials.current, before);
    assert.deepEqual(logged, []);
    await reload({ secret: 'final secret' });
    assert.partialDeepStrictEqual(credentials.current.oauth2.get('billing'), {
      clientId: 'renamed',
      clientSecret: 'final secret',
    });
  }
});

test('polls start no second reload while one is in progress', async (t) => {
  const { credentials, reload } = await createCredentialFiles(t, OAUTH).watch();
  const before = credentials.current;
  await reload({ secret: 'second' }, 1);
  await Promise.all([reload({}, 1), reload({ secret: 'final secret' }, 1), reload({}, 1)]);
  assert.equal(credentials.current, before);
  await reload({});
  assert.equal(credentials.current.oauth2.get('billing')?.clientSecret, 'final secret');
});

test('an error of the file system keeps the previous version until its cause is gone', async (t) => {
  const { pathOf, watch } = createCredentialFiles(t, OAUTH);
  const { credentials, reload } = await watch();
  const before = credentials.current;
  await reload({ secret: 'second', secrets: 'not a directory' });
  assert.equal(credentials.current, before);
  assert.match(credentials.warnings.join(), /ENOTDIR/);
  renameSync(pathOf('secrets'), pathOf('moved'));
  await reload({});
  assert.equal(credentials.current.oauth2.get('billing')?.clientSecret, 'second');
  assert.deepEqual(credentials.warnings, []);
});

test('a renewal applies only within its validity period, and an expired certificate blocks no other change', async (t) => {
  const { credentials, reload } = await createCredentialFiles(t, BANK).watch();
  const nowMs = Date.now();
  await reload({ ...AUTHORITY.issue('second') }, 1);
  let days = 0;
  t.mock.method(Date, 'now', () => nowMs + days * DAY_MS);
  for (const [offset, warning] of [
    [2, /expired/],
    [-2, /not valid yet/],
    [0, /^$/],
    [2, /^$/],
  ] as const) {
    days = offset;
    await reload({ toml: BANK + OAUTH });
    assert.match(credentials.warnings.join(), warning);
  }
});

test('a Kubernetes volume is reloaded when its ..data link is replaced', async (t) => {
  const { write, pathOf, watch } = createCredentialFiles(t, '');
  const publish = (version: string): void => {
    write({ [`mount/..${version}/toml`]: OAUTH, [`mount/..${version}/secret`]: version });
    symlinkSync(`..${version}`, pathOf('mount/..next'));
    renameSync(pathOf('mount/..next'), pathOf('mount/..data'));
  };
  publish('one');
  for (const name of ['toml', 'secret']) symlinkSync(`..data/${name}`, pathOf(`mount/${name}`));
  const { credentials, reload } = await watch('mount/toml');
  publish('two');
  await reload({});
  assert.equal(credentials.current.oauth2.get('billing')?.clientSecret, 'two');
});

test('doctor lists the credentials, warns of an overdue renewal, and fails for an invalid file', async (t) => {
  const { write, pathOf } = createCredentialFiles(t, OAUTH + BANK);
  const doctor = () =>
    runCliInProcess([
      'doctor',
      '--data-dir',
      pathOf('data'),
      '--http-port',
      '0',
      '--callback-credentials',
      pathOf('toml'),
    ]);
  const { out } = await doctor();
  assert.match(out, /^ok +credentials +billing serves/m);
  assert.match(out, /^ok +certificate +the client certificate bank expires/m);
  assert.doesNotMatch(out, /hunter/);
  const issuedAtMs = Date.now() - 0.9 * DAY_MS;
  const now = t.mock.method(Date, 'now', () => issuedAtMs);
  write({ ...AUTHORITY.issue('old') });
  now.mock.restore();
  assert.match((await doctor()).out, /^warning +certificate +the client certificate bank expires/m);
  write({ secret: '' });
  const failed = await doctor();
  assert.match(failed.out, /^failed +credentials .*one line/m);
  assert.equal(failed.code, EXIT_CODES.usage);
});
