import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { readJson } from '../harness/client.ts';
import { captureChildOutput } from '../harness/node-process.ts';
import { reservePortRange } from '../harness/ports.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';

/**
 * Runs `npm run cluster` and the three commands that docs/high-availability.md asks users to paste. Only the ports and the
 * directory differ.
 */
const script = fileURLToPath(new URL('../../ops/tools/cluster.ts', import.meta.url));
const page = readFileSync(new URL('../../docs/high-availability.md', import.meta.url), 'utf8');
const DOCUMENTED_COMMANDS = /dev-cluster\.test\.ts -->\n```sh\n(curl [\s\S]*?)\n```/.exec(page)?.[1]?.split('\n') ?? [];

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });

const isRunning = (pid: number): boolean => {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
};

test('the dev cluster runs the documented commands, stops on Ctrl-C, and keeps its tasks across a restart', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-dev-cluster-'));
  const sink = await openSink();
  const first = await reservePortRange(4);
  const args = ['--first-port', String(first), '--nats-port', String(first + 3), '--data-dir', directory];
  const start = () =>
    captureChildOutput(spawn(process.execPath, [script, ...args], { stdio: ['ignore', 'pipe', 'pipe'] }));
  let cluster = start();
  const pidFiles = () => readdirSync(directory).filter((name) => name.endsWith('.pid'));
  const pidsOf = () => pidFiles().map((name) => Number(readFileSync(join(directory, name), 'utf8')));
  const waitUntilReady = () =>
    until(
      () => /kill -9/.test(cluster.output()),
      () => cluster.output(),
    );
  try {
    await waitUntilReady();
    const urls = [0, 1, 2].map((at) => `http://127.0.0.1:${first + at}`);
    assert.equal(/export XCRON_SERVER=(\S+)/.exec(cluster.output())?.[1], urls.join(','));
    // Like a frozen node, this client answers no ping. By default, NATS would keep it for minutes.
    const frozen = connect(first + 3, '127.0.0.1').resume();
    frozen.write('CONNECT {}\r\n');
    const printed = cluster
      .output()
      .split('\n')
      .flatMap((line) => (/^ {2}(?:curl|kill)/.test(line) ? [line.trim()] : []));
    const localize = (line: string): string =>
      line
        .replaceAll('data/cluster', directory)
        .replace(/127\.0\.0\.1:800(\d)/g, (_, at) => `127.0.0.1:${first + Number(at) - 1}`);
    assert.deepEqual(printed, DOCUMENTED_COMMANDS.map(localize));
    const shell = printed.map((line) =>
      line.replace('http://127.0.0.1:9000/', sink.url).replace('date +%s)+15', 'date +%s)+3'),
    );
    const run = async (line = ''): Promise<string> => {
      const child = captureChildOutput(spawn('bash', ['-c', line], { stdio: ['ignore', 'pipe', 'ignore'] }));
      assert.equal(await child.ended, 0, line);
      return child.output();
    };
    const taskId = /"id":"(\d+)"/.exec(await run(shell[0]))?.[1] ?? '';
    assert.ok((await run(shell[1])).includes(`"id":"${taskId}"`));
    await run(shell[2]);
    await until(
      () => sink.taskIds.has(taskId) && /ended \(SIGKILL\)/.test(cluster.output()),
      () => cluster.output(),
    );

    await until(
      () => frozen.closed,
      () => 'the NATS server keeps a client that answers no ping',
    );

    const pids = pidsOf();
    // Simulate a closed terminal: the nodes' shutdown output has no reader.
    cluster.process.stdout?.destroy();
    cluster.process.kill('SIGINT');
    assert.equal(await cluster.ended, 0, cluster.output());
    assert.ok(await isFree(first + 3), 'the NATS server still runs');
    assert.deepEqual(pids.filter(isRunning), []);
    assert.deepEqual(pidFiles(), [], 'stale pid files could refer to unrelated processes');

    cluster = start();
    await waitUntilReady();
    assert.equal((await readJson(`http://127.0.0.1:${first + 2}/v1/tasks/${taskId}`)).status, 200);
    for (const pid of pidsOf()) process.kill(pid, 'SIGKILL');
    await until(
      () => /start it again with: npx --no -- xcron serve --node-id n1 [\s\S]*nats still runs/.test(cluster.output()),
      () => cluster.output(),
    );
    assert.equal(await isFree(first + 3), false, 'manually restarted nodes still need the NATS server');
    cluster.process.kill('SIGTERM');
    assert.equal(await cluster.ended, 0, cluster.output());
  } finally {
    cluster.process.kill('SIGKILL');
    for (const pid of pidsOf().filter(isRunning)) process.kill(pid, 'SIGKILL');
    await sink.close();
    removeOwn(directory);
  }
});
