import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { startReadyNode } from '../../harness/running-node.ts';
import { createTemporaryDirectory, spawnCli } from '../cli-harness.ts';

const STARTS = 3;
const THROW_ON_SIGNAL = "process.on('SIGUSR2',()=>{throw new TypeError('a bug')})";

function setUp(t: TestContext) {
  const directory = createTemporaryDirectory(t);
  const dataDir = join(directory, 'data');
  const environment = {
    TMPDIR: directory,
    NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(THROW_ON_SIGNAL)}`,
  };
  return {
    dataDir,
    serve: (...flags: string[]) =>
      spawnCli(t, ['serve', '--http-port', '0', '--data-dir', dataDir, ...flags], { directory, environment }),
    listFiles: () => readdirSync(directory, { recursive: true }).sort(),
  };
}

test('repeated starts with an invalid setting write nothing', async (t) => {
  const { serve, listFiles } = setUp(t);
  for (let count = 0; count < STARTS; count += 1) assert.equal((await serve('--log-level', 'loud').exited).code, 2);
  assert.deepEqual(listFiles(), []);
});

test('repeated crashes keep the journal of the first', async (t) => {
  const { dataDir, serve } = setUp(t);
  const journals = new Set<string>();
  for (let count = 0; count < STARTS; count += 1) {
    const node = serve();
    await node.waitForOutput('out', /listens on/);
    node.kill('SIGUSR2');
    assert.equal((await node.exited).code, 70);
    journals.add(readFileSync(join(dataDir, 'journal.first-crash'), 'utf8'));
  }
  assert.equal(journals.size, 1);
  assert.match([...journals].join(), /it crashed with an uncaught TypeError/);
});

test('repeated starts that cannot repair the log neither copy nor change it', async (t) => {
  const { dataDir, serve, listFiles } = setUp(t);
  await (await startReadyNode(dataDir)).stop();
  const { log, newGuard } = groupPaths(dataDir);
  const corrupt = readFileSync(log).fill(0, 0, 16);
  writeFileSync(log, corrupt);
  // The replacement log cannot be written.
  mkdirSync(newGuard);
  const before = listFiles();
  for (let count = 0; count < STARTS; count += 1) assert.match((await serve().exited).err, /EISDIR/);
  assert.deepEqual(listFiles(), before);
  assert.deepEqual(readFileSync(log), corrupt);
});
