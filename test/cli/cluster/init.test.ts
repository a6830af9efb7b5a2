import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { parseMachines } from '../../../src/cli/cluster/init-machines.ts';
import { formatNatsSettings } from '../../../src/cli/cluster/init-templates.ts';
import { loadConfiguration } from '../../../src/server/config/configuration.ts';

test('hosts are accepted as people write them', () => {
  assert.deepEqual(parseMachines(['a=Node-A.Example.,', 'b=[FD00:0::2],c=fd00::3'], ['w=d']), {
    ok: true,
    value: [
      { name: 'a', host: 'node-a.example', role: 'voter' },
      { name: 'b', host: 'fd00::2', role: 'voter' },
      { name: 'c', host: 'fd00::3', role: 'voter' },
      { name: 'w', host: 'd', role: 'worker' },
    ],
  });
});

test('a refusal names its cause', () => {
  for (const [third, cause] of [
    ['c', /write NAME=HOST/],
    ['n3=', /write NAME=HOST/],
    ['N3=c', /lowercase/],
    ['../x=c', /a-z, 0-9/],
    ['operator=c', /reserved/],
    ['n1=c', /name n1 is given twice/],
    ['n3=A', /host is given twice/],
    ['n3=c:8000', /without scheme or port/],
    ['n3=[fd00::3]:8000', /without scheme or port/],
    ['n3=https://c', /without scheme or port/],
    ['n3=root:secret@c', /^"…@c": the host must be/],
    ['n3=c"\ninclude x', /the host must be/],
    ['n3=$HOST', /the host must be/],
    ['n3=10.0.0.256', /the host must be/],
    ['n3=fe80::1%eth0', /the host must be/],
    ['n3=0.0.0.0', /other machines reach/],
    ['', /3, 5 or 7 machines, not 2/],
    ['n3=c,n4=d', /3, 5 or 7 machines, not 4/],
  ] as const) {
    const parsed = parseMachines(['n1=a', 'n2=b', third]);
    assert.match(parsed.ok ? 'accepted' : parsed.error, cause, third);
  }
});

test('the NATS permissions and limits are those of ops/nats', () => {
  const own = { name: 'n1', host: 'a', role: 'voter' } as const;
  const keys = new Map(['n1', 'n2', 'n3', 'operator'].map((name) => [name, 'U']));
  const generated = formatNatsSettings(own, { machines: [own], scheme: 'https', apiNames: [] }, keys);
  const read = (name: string): string => readFileSync(new URL(`../../../ops/nats/${name}`, import.meta.url), 'utf8');
  const extract = (text: string, pattern: RegExp) => text.match(pattern)?.map((part) => part.replace(/\s/g, ''));
  const permissions = /permissions \{[^}]*\}/g;
  assert.equal(extract(generated, permissions)?.length, keys.size);
  assert.deepEqual(
    extract(generated, permissions),
    extract(read('nodes.conf').replaceAll('xcron.demo.', 'xcron.xcron.'), permissions),
  );
  const limits = /^(?!listen|server_name)\w+: .*/gm;
  assert.deepEqual(extract(generated, limits), extract(read('nats-server.conf'), limits));
});

test('paths_relative_to_file applies to the paths in the file, and only if it is set', () => {
  const load = (first: string, backupTo = 'backups') => {
    const text = `${first}\ndata_dir = "data"\nbackup_to = "${backupTo}"\nhttp_base_path = "/x"`;
    const flags = { config: 'n1/xcron.toml', secretsDir: 'secrets' };
    const loaded = loadConfiguration({ flags, environment: {}, readText: () => text });
    if (!loaded.ok) return loaded.problems;
    return [loaded.values.dataDir, loaded.values.backupTo, loaded.values.secretsDir, loaded.values.httpBasePath];
  };
  const on = 'paths_relative_to_file = true';
  assert.deepEqual(load(''), ['data', 'backups', 'secrets', '/x']);
  assert.deepEqual(load(on), [resolve('n1/data'), resolve('n1/backups'), 'secrets', '/x']);
  assert.equal(load(on, 's3://bucket/x')[1], 's3://bucket/x');
  assert.match(String(load('paths_relative_to_file = "yes"')), /allowed: true or false/);
});
