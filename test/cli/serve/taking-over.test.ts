import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startHttpTarget } from '../../dispatch/targets.ts';
import { writeOriginal } from '../../original/original-log.ts';
import { until } from '../../whole/serving.ts';
import { runHere, start, temporaryDirectory } from '../running.ts';

/** The file that comes with the original xcron, apart from the port. */
const ORIGINAL = `
env = "debug" # debug, prod
http_port = 0
monitor_port = 9910
peer_port = 8899
raft_dir = "./data/"

[peer]
peer_hosts = [] # host for cluster mode machines
`;

test('a node in the place of the original waits for its end, calls what waits, and knows the old ids', async (t) => {
  const directory = temporaryDirectory(t);
  const target = await startHttpTarget(t);
  writeFileSync(join(directory, 'xcron.toml'), ORIGINAL);
  const hour = 3_600_000;
  const log = writeOriginal(join(directory, 'data'), [
    { id: '651485250592964609', dueAt: Date.now() - hour, url: target.url },
    { id: '651485250827845633', dueAt: Date.now() + hour, url: target.url },
    { id: '651485251045949441', dueAt: Date.now() + hour, url: 'ftp://127.0.0.1/' },
  ]);
  // The original holds such a lock while it runs.
  const original = spawn('flock', [log, 'cat'], { stdio: ['pipe', 'pipe', 'inherit'] });
  t.after(() => original.kill());
  original.stdin.write('locked\n');
  await once(original.stdout, 'data');

  const node = start(t, ['-conf', 'xcron.toml'], { directory });
  const [, url = ''] = await node.until('out', /listens on (http:\S+)/);
  await node.until('err', /the original xcron still runs on this data directory/);
  assert.equal(target.received.length, 0);
  original.stdin.end();
  await node.until('err', /"created":2,"existing":0,.*took over the tasks/);
  await node.until('err', /"tasks":1,"first":\[\{"task_id":"651485251045949441",.*http/);
  await until(
    () => target.received.length === 1,
    () => `${target.received.length} calls`,
  );
  assert.equal(target.received[0]?.body.toString(), '{"id":"651485250592964609"}');

  const ask = async (path: string, body?: string) =>
    (await fetch(`${url}/xcron/${path}`, body === undefined ? {} : { method: 'POST', body })).json();
  const waiting = 'queryTask?task_id=651485250827845633';
  assert.equal((await ask(waiting)).data.task_id, '651485250827845633');
  assert.equal((await ask('deleteTask', '{"task_id":"651485250827845633"}')).code, 0);
  assert.equal((await ask(waiting)).code, 1006);
});

test('the flag of the original names the configuration in each form that Go reads', async (t) => {
  const file = join(temporaryDirectory(t), 'xcron.toml');
  writeFileSync(file, ORIGINAL.replace('http_port = 0', 'http_port = 9911'));
  for (const flag of [['-conf', file], [`-conf=${file}`], ['--conf', file], [`--conf=${file}`]]) {
    const { code, out } = await runHere([...flag, '--print-config']);
    assert.match(out, /^http_port +9911 /m, flag.join(' '));
    assert.equal(code, 0);
  }
  const missing = await runHere(['-conf', join(file, 'other.toml')]);
  assert.match(missing.err, /other\.toml/);
  assert.equal(missing.code, 2);
  assert.match((await runHere(['-conf'])).err, /argument missing/);
});
