// @needs flock

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from '../cli/cli-harness.ts';
import { until } from '../harness/wait.ts';
import { startHttpTarget } from '../node/delivery/http/test-servers.ts';
import { writeLegacyLog } from './legacy/legacy-log-writer.ts';

/** The configuration file that ships with the original xcron, except for the port. */
const ORIGINAL_CONFIG = `
env = "debug" # debug, prod
http_port = 0
monitor_port = 9910
peer_port = 8899
raft_dir = "./data/"

[peer]
peer_hosts = [] # host for cluster mode machines
`;

test('a node migrates the pending tasks of the original xcron after that process has exited, and keeps their ids', async (t) => {
  const directory = createTemporaryDirectory(t);
  const target = await startHttpTarget(t);
  writeFileSync(join(directory, 'xcron.toml'), ORIGINAL_CONFIG);
  const hour = 3_600_000;
  const log = writeLegacyLog(join(directory, 'data'), [
    { id: '651485250592964609', dueAt: Date.now() - hour, url: target.url },
    { id: '651485250827845633', dueAt: Date.now() + hour, url: target.url },
    { id: '651485251045949441', dueAt: Date.now() + hour, url: 'ftp://127.0.0.1/' },
  ]);
  // The original xcron holds this lock while it runs.
  const original = spawn('flock', [log, 'cat'], { stdio: ['pipe', 'pipe', 'inherit'] });
  t.after(() => original.kill());
  original.stdin.write('locked\n');
  await once(original.stdout, 'data');

  const node = spawnCli(t, ['-conf', 'xcron.toml'], { directory });
  const [, url = ''] = await node.waitForOutput('out', /listens on (http:\S+)/);
  await node.waitForOutput('err', /the original xcron is still running on this data directory/);
  assert.equal(target.received.length, 0);
  original.stdin.end();
  await node.waitForOutput('err', /"created":2,"existing":0,.*migrated the pending tasks/);
  await node.waitForOutput('err', /"tasks":1,"first":\[\{"task_id":"651485251045949441",.*http/);
  await until(
    () => target.received.length === 1,
    () => `${target.received.length} calls`,
  );
  assert.equal(target.received[0]?.body.toString(), '{"id":"651485250592964609"}');

  const callOriginalApi = async (path: string, body?: string) =>
    (await fetch(`${url}/xcron/${path}`, body === undefined ? {} : { method: 'POST', body })).json();
  const waiting = 'queryTask?task_id=651485250827845633';
  assert.equal((await callOriginalApi(waiting)).data.task_id, '651485250827845633');
  assert.equal((await callOriginalApi('deleteTask', '{"task_id":"651485250827845633"}')).code, 0);
  assert.equal((await callOriginalApi(waiting)).code, 1006);
});

test('the legacy -conf flag selects the configuration file in every syntax that Go’s flag parser accepts', async (t) => {
  const file = join(createTemporaryDirectory(t), 'xcron.toml');
  writeFileSync(file, ORIGINAL_CONFIG.replace('http_port = 0', 'http_port = 9911'));
  for (const flag of [['-conf', file], [`-conf=${file}`], ['--conf', file], [`--conf=${file}`]]) {
    const { code, out } = await runCliInProcess([...flag, '--print-config']);
    assert.match(out, /^http_port +9911 /m, flag.join(' '));
    assert.equal(code, 0);
  }
  const missing = await runCliInProcess(['-conf', join(file, 'other.toml')]);
  assert.match(missing.err, /other\.toml/);
  assert.equal(missing.code, 2);
  assert.match((await runCliInProcess(['-conf'])).err, /argument missing/);
});
