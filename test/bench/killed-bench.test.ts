import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { until } from '../harness/wait.ts';

const OWN_SERVERS = pathToFileURL('test/bench/own-servers.ts').href;

/** The server inherits the benchmark's stdout, so the output closes only when both have exited. */
const BENCH = `
  import { createTempDir, spawnServer } from ${JSON.stringify(OWN_SERVERS)};
  const end = new AsyncDisposableStack();
  console.log(createTempDir(end, 'killed'));
  spawnServer(end, process.execPath, ['-e', 'console.log("runs"); setInterval(() => {}, 1e9)'], { stdio: ['ignore', 'inherit', 'inherit'] });
`;

test('a killed benchmark leaves no server or directory behind', async () => {
  const bench = spawn(process.execPath, ['--input-type=module', '--eval', BENCH], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  bench.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    if (output.includes('runs')) bench.kill('SIGKILL');
  });
  await once(bench.stdout, 'close');
  const [folder = ''] = output.split('\n');
  assert.match(folder, /xcron-bench-killed-/);
  await until(
    () => !existsSync(folder),
    () => `${folder} is still there`,
  );
});
