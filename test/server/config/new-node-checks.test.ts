import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { describe, test } from 'node:test';
import { loadConfiguration } from '../../../src/server/config/configuration.ts';
import { checkNewNode } from '../../../src/server/config/new-node-checks.ts';
import type { SettingName } from '../../../src/server/config/settings.ts';

interface StartupCase {
  readonly toml?: string;
  readonly config?: string;
  readonly flags?: Partial<Record<SettingName, string>>;
  readonly environment?: Readonly<Record<string, string>>;
  /** Directories that already contain a node's data. */
  readonly nodes?: readonly string[];
  /** Directories that exist but are empty. */
  readonly empty?: readonly string[];
}

/** Returns the errors of the new-node checks for a node that starts in /srv/app. */
function startupErrors({
  toml,
  config = './xcron.toml',
  flags = {},
  environment = {},
  nodes = [],
  empty = [],
}: StartupCase): readonly string[] {
  const loaded = loadConfiguration({
    flags: { ...flags, config: config === './xcron.toml' ? undefined : config },
    environment,
    readText: (path) => (path === config ? (toml ?? null) : null),
  });
  assert.ok(loaded.ok, JSON.stringify(loaded));
  return checkNewNode(loaded, {
    environment,
    workingDirectory: '/srv/app',
    exists: (directory) => [...nodes, ...empty].includes(directory),
    holdsNode: (directory) => nodes.includes(directory),
  });
}

describe('a new node refuses to start if another directory or a cluster was probably meant', () => {
  const peerHosts = '[peer]\npeer_hosts = ["a:1", "b:2"]';
  const refused: readonly (readonly [string, StartupCase, RegExp])[] = [
    [
      'an empty variable',
      { environment: { XCRON_DATA_DIR: '' } },
      /^XCRON_DATA_DIR is set but empty, and \/srv\/app\/data contains/,
    ],
    [
      'a misspelled variable',
      { environment: { XCRON_DATADIR: '/srv/data' } },
      /^XCRON_DATADIR is not a setting \(did you mean XCRON_DATA_DIR\?\); \/srv\/app\/data contains no node yet/,
    ],
    ['a missing secrets directory', { flags: { secretsDir: '/srv/app/secrets' } }, /^secrets_dir .* does not exist/],
    ['a missing signature secret', { flags: { signature: 'billing' } }, /^callbacks cannot be signed.*"billing"/],
    ['a lowercase variable', { environment: { xcron_peers: 'n1,n2' } }, /did you mean XCRON_PEERS\?/],
    [
      'an empty file',
      { toml: '\n' },
      /^\.\/xcron\.toml is empty, so a new node would start with default settings only/,
    ],
    ['an unexpanded ~ in the path', { toml: 'data_dir = "~/data"' }, /only a shell expands ~ and variables/],
    [
      'a relative data_dir in a configuration file from another directory',
      { toml: 'data_dir = "data"', config: '/etc/xcron/xcron.toml', nodes: ['/etc/xcron/data'] },
      /^data_dir = "data" resolves to \/srv\/app\/data here, but there is a node in \/etc\/xcron\/data\. .*--data-dir \/etc\/xcron\/data$/,
    ],
    ['a start in a subdirectory of an existing node', { nodes: ['/srv/data'] }, /there is a node in \/srv\/data\./],
    [
      'several peer_hosts of the original xcron',
      { toml: peerHosts },
      /peer\.peer_hosts names several nodes, but each of them would bootstrap its own cluster.*\n[\s\S]*peers = \["n1", "n2"\]\nnats_url = "nats:\/\/a:4222" # where nats-server runs\n/,
    ],
  ];
  for (const [name, start, message] of refused) {
    test(name, () => {
      const problems = startupErrors(start);
      assert.equal(problems.length, 1, problems.join('\n'));
      assert.match(problems[0] ?? '', message);
    });
    test(`a node with an existing data directory skips the checks for new nodes, and starts despite ${name}`, () => {
      const nodes = [...(start.nodes ?? []), '/srv/app/data', '/srv/app/~/data'];
      assert.deepEqual(startupErrors({ ...start, nodes }), []);
    });
  }

  const strayPaths: readonly (readonly [path: string, what: string])[] = [
    ['/srv/xcron # the big disk', 'a comment'],
    ['"/srv/xcron" # the big disk', 'a comment'],
    ['/srv/xcron ; the big disk', 'a comment'],
    ['/srv/xcron // the big disk', 'a comment'],
    ['/srv/xcron ', 'whitespace'],
    ['/srv/xcron\u00a0', 'whitespace'],
    [' /srv/xcron', 'whitespace'],
    ['/srv/xcron;', 'a semicolon'],
    ['/srv/xcron,', 'a comma'],
    ['/srv/xcron\u200b', 'an invisible character'],
    ['/srv/xcron"', 'a quotation mark'],
    ["/srv/xcron'", 'a quotation mark'],
    ['“/srv/xcron”', 'a quotation mark'],
    ['„/srv/xcron“', 'a quotation mark'],
    ['«/srv/xcron»', 'a quotation mark'],
    ['`/srv/xcron`', 'a quotation mark'],
  ];
  for (const [path, what] of strayPaths) {
    const starts: readonly StartupCase[] = [
      { environment: { XCRON_DATA_DIR: path } },
      { flags: { dataDir: path } },
      { toml: `data_dir = ${JSON.stringify(path)}` },
    ];
    test(`a nonexistent data directory with stray text is rejected: ${JSON.stringify(path)}`, () => {
      for (const start of starts) {
        const [problem = '', ...more] = startupErrors(start);
        assert.deepEqual(more, []);
        assert.ok(problem.includes(`contains ${what} that is probably not part of the path`), problem);
        assert.match(problem, /\. Use just \/srv\/xcron, or create the directory if this is its name$/);
        // A directory with such a name is accepted if it exists.
        const directory = resolve('/srv/app', path);
        assert.deepEqual(startupErrors({ ...start, empty: [directory] }), []);
        assert.deepEqual(startupErrors({ ...start, nodes: [directory] }), []);
      }
    });
  }

  test('a nonexistent data directory with an unexpanded shell variable is rejected', () => {
    for (const path of ['/srv/$NODE/data', '/srv/$' + '{NODE}/data', '/srv/$(NODE)/data']) {
      const start: StartupCase = { environment: { XCRON_DATA_DIR: path } };
      assert.match(startupErrors(start).join(), /is used literally, because only a shell expands/);
      assert.deepEqual(startupErrors({ ...start, empty: [path] }), []);
    }
  });

  test('the startup checks for a new node accept valid data directory paths and cluster settings', () => {
    const natsUrl = '127.0.0.1';
    const starts: readonly StartupCase[] = [
      {},
      { flags: { dataDir: 'data' }, environment: { XCRON_DATA_DIR: '' } },
      { environment: { XCRON_DATA_DIR: '/srv/app/data', XCRON_DATADIR: 'x' }, nodes: ['/srv/data'] },
      { environment: { XCRON_PORT: 'tcp://10.0.0.1:80', XCRON_SERVICE_HOST: '10.0.0.1', XCRON_PORT_80_TCP: 'x' } },
      { environment: { XCRON_SERVER: 'http://127.0.0.1:8000', XCRON_NATS_SERVER: '/opt/nats-server' } },
      { toml: '[peer]\npeer_hosts = ["a:1"]' },
      { toml: peerHosts, flags: { natsUrl, peers: 'n1,n2' } },
      { toml: peerHosts, flags: { natsUrl, join: 'true' } },
    ];
    for (const start of starts) assert.deepEqual(startupErrors(start), []);
    for (const path of ['/srv/big disk', '/srv/a#b', '/srv/a;b', '/srv/it’s here', '/srv/50$'])
      assert.deepEqual(startupErrors({ flags: { dataDir: path } }), [], path);
  });
});

test('the check suggests the same variable as the warning about unknown variables', () => {
  assert.match(startupErrors({ environment: { XCRON_TOKEN: 'x' } }).join(), /did you mean XCRON_API_TOKEN\?/);
});
