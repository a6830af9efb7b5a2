import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { loadConfiguration } from '../../../src/server/config/configuration.ts';
import { formatPeerMigrationConfig } from '../../../src/server/config/configuration-file.ts';

const hosts = ['192.0.2.2:8899', '192.0.2.1:8899', '192.0.2.3:8899'];
const secret = 'cluster_secret = "" # the same on all nodes; "openssl rand -hex 32" prints a good one';

test('the configuration suggested for the legacy peer_hosts gives each machine its own node id, in any host order', () => {
  const common = ['peers = ["n1", "n2", "n3"]', 'nats_url = "nats://192.0.2.1:4222" # where nats-server runs', secret];
  assert.deepEqual(formatPeerMigrationConfig(hosts, ['127.0.0.1', '192.0.2.2']).split('\n'), [
    'node_id = "n2"',
    ...common,
  ]);
  assert.deepEqual(formatPeerMigrationConfig(hosts.toReversed(), ['192.0.2.3']).split('\n'), [
    'node_id = "n3"',
    ...common,
  ]);
});

test('the configuration suggested for the legacy peer_hosts lists all node ids if this machine is not among the hosts', () => {
  const [first] = formatPeerMigrationConfig(hosts, ['127.0.0.1']).split('\n');
  assert.equal(first, 'node_id = "n1" # "n1" on 192.0.2.1:8899, "n2" on 192.0.2.2:8899, "n3" on 192.0.2.3:8899');
});

test('the configuration suggested for the legacy peer_hosts omits the cluster secret if all nodes share one machine', () => {
  const lines = formatPeerMigrationConfig(['127.0.0.1:1', '127.0.0.1:2'], ['127.0.0.1']);
  assert.match(lines, /^node_id = "n1" # "n1" on 127\.0\.0\.1:1, .*\n.*\nnats_url = "nats:\/\/127\.0\.0\.1:4222"$/);
  assert.match(formatPeerMigrationConfig(['[fd00::1]:1', '[fd00::2]:1'], []), /nats:\/\/\[fd00::1\]:4222/);
});

function load(text: string, environment: Readonly<Record<string, string>> = {}) {
  const readText = (path: string): string | null => (path === './xcron.toml' ? text : null);
  return loadConfiguration({ flags: {}, environment, readText });
}

function values(text: string, environment?: Readonly<Record<string, string>>) {
  const configuration = load(text, environment);
  assert.ok(configuration.ok, JSON.stringify(configuration));
  return configuration.values;
}

function problems(text: string): readonly string[] {
  const configuration = load(text);
  return configuration.ok ? assert.fail('the configuration was accepted') : configuration.problems;
}

describe('hand-written and pasted configuration', () => {
  test('xcron.toml accepts keys in any letter case, with hyphens, or as the variable name', () => {
    for (const key of ['http_port', 'http-port', 'httpPort', 'HTTP_PORT', 'XCRON_HTTP_PORT'])
      assert.equal(values(`${key} = 9000`).httpPort, 9_000, key);
    assert.match(
      problems('http_port = 1\nhttp-port = 2').join(),
      /^\.\/xcron\.toml:2: http-port is already set at \.\/xcron\.toml:1; set it only once$/,
    );
  });
  test('xcron.toml accepts typographic spaces and quotation marks outside of strings', () => {
    const text = '```toml\nnode_id\u00a0=\u00a0\u201cn7\u201d # it\u2019s new\ndata_dir = "it\u2019s\u00a0here"\n```';
    assert.deepEqual([values(text).nodeId, values(text).dataDir], ['n7', 'it\u2019s\u00a0here']);
  });
  test('enum and boolean values in xcron.toml are case-insensitive', () => {
    assert.deepEqual([values('log_level = "INFO"').logLevel, values('join = "False"').join], ['info', false]);
  });
  const invalidCases: readonly (readonly [string, RegExp])[] = [
    ['data_dir = "C:\\temp"', /^data_dir = "C:\\temp" .*control characters .*single quotation marks/],
    ['data_dir = "C:\\data"', /^\.\/xcron\.toml:1:\d+: .*single quotation marks: 'C:\\data'$/],
    ['node_id = n1', /^\.\/xcron\.toml:1:\d+: .*; put strings in quotation marks$/],
    ['node_id: n1', /^\.\/xcron\.toml:1:\d+: .*; TOML uses an equals sign: key = value$/],
    [
      '[storage]\ndata-dir = "x"',
      /:2: unknown key storage\.data-dir \(did you mean data_dir\? Move it above all sections\)/,
    ],
  ];
  for (const [text, message] of invalidCases) {
    test(`xcron.toml with ${JSON.stringify(text)} is rejected with a helpful message`, () =>
      assert.match(problems(text)[0] ?? '', message));
  }
  test('quotation marks and Windows line endings are stripped from environment variables', () => {
    const environment = { XCRON_DATA_DIR: '"/srv/x"\r', XCRON_HTTP_PORT: '9000\r' };
    const { dataDir, httpPort } = values('', environment);
    assert.deepEqual([dataDir, httpPort], ['/srv/x', 9_000]);
  });

  test('an environment variable with stray text is rejected, and the error names that text', () => {
    const cases: readonly (readonly [variable: string, value: string, what: string])[] = [
      ['XCRON_HTTP_PORT', '9000 # web', 'a comment'],
      ['XCRON_NODE_ID', 'n1 ', 'whitespace'],
      ['XCRON_API_TOKEN', 'sesame # staging', 'a comment'],
      ['XCRON_STOP_TIMEOUT', '35s;', 'a semicolon'],
      ['XCRON_HTTP_URL', 'http://n1.example;', 'a semicolon'],
      ['XCRON_ON_FAILURE_URL', 'https://hooks.example/x”', 'a quotation mark'],
      ['XCRON_NATS_URL', 'nats://nats.example\u200b', 'an invisible character'],
    ];
    for (const [variable, value, what] of cases) {
      const configuration = load('', { [variable]: value });
      assert.ok(!configuration.ok, variable);
      assert.match(configuration.problems.join(), new RegExp(`It contains ${what}, which counts as part of the value`));
      assert.doesNotMatch(configuration.problems.join(), /sesame/);
    }
  });

  test('a notification URL with an invisible or mistyped character is rejected with the cause', () => {
    const cases: readonly (readonly [variable: string, value: string, cause: RegExp])[] = [
      ['XCRON_ON_FAILURE_URL', 'https://hooks.example/a\u200bb', /character 24 of the URL is U\+200B/],
      ['XCRON_ON_TARGET_URL', 'https://hooks.example/“a', /U\+201C, a typographic quotation mark/],
      ['XCRON_HEARTBEAT_URL', 'https://https://hooks.example/a', /two schemes/],
    ];
    for (const [variable, value, cause] of cases) {
      const configuration = load('', { [variable]: value });
      assert.ok(!configuration.ok, variable);
      assert.match(configuration.problems.join(), cause);
    }
    assert.ok(load('', { XCRON_ON_FAILURE_URL: 'https://hooks.example/käufe' }).ok);
  });

  test('quotation marks around a secret are kept as part of it, with a warning', () => {
    const configuration = load('', { XCRON_API_TOKEN: '"sesame"' });
    assert.ok(configuration.ok);
    assert.equal(configuration.values.apiToken, '"sesame"');
    assert.match(configuration.warnings.join(), /^the quotation marks around XCRON_API_TOKEN count/);
  });
});
