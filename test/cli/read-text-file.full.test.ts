import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readBodyOption } from '../../src/cli/tasks/task-request.ts';
import { readSmallTextFile } from '../../src/server/config/read-text-file.ts';
import { CLI_ENTRY, createTemporaryDirectory, runCliInProcess, sampleTaskJson, startFakeNode } from './cli-harness.ts';

/** The text is larger than a pipe's buffer, so the reader has to wait for the writer. */
const TEXT = 'x'.repeat(120_000);
const WRITE = 'dd if=body bs=1 2>/dev/null';
const SCRIPTS = {
  'standard input': `${WRITE} | "$@" task create --schedule @daily --url https://example.com/ --body @-`,
  'process substitution': `"$@" task update 1 --body @<(${WRITE})`,
  'a named pipe': `mkfifo pipe; ${WRITE} > pipe & "$@" task run 1 --body @pipe`,
};

for (const [source, script] of Object.entries(SCRIPTS)) {
  test(`--body waits for all input from ${source}`, async (t) => {
    const cwd = createTemporaryDirectory(t);
    writeFileSync(join(cwd, 'body'), TEXT);
    const node = await startFakeNode(t, () => ({ status: 200, body: sampleTaskJson() }));
    const command = ['-c', `${script} --server ${node.url}`, 'bash', process.execPath, CLI_ENTRY];
    await once(spawn('bash', command, { cwd, stdio: 'ignore' }), 'exit');
    assert.ok(node.requests[0]?.body.includes(`"body":"${TEXT}"`));
  });
}

test('an endless file is rejected', async (t) => {
  const node = await startFakeNode(t, () => null);
  const { err } = await runCliInProcess(['task', 'update', '1', '--body', '@/dev/zero', '--server', node.url]);
  assert.match(err, /is larger than 1048576 bytes/);
  assert.throws(() => readSmallTextFile('/dev/zero'), /larger than 1048576 bytes/);
});

test('a body file in UTF-16 is decoded, and one in UTF-32 is rejected', async (t) => {
  const file = join(createTemporaryDirectory(t), 'body');
  writeFileSync(file, '\ufeffhi', 'utf16le');
  assert.deepEqual(await readBodyOption(`@${file}`), { ok: true, value: '"hi"' });
  writeFileSync(file, '\ufeff\0h\0i\0', 'utf16le');
  assert.match(JSON.stringify(await readBodyOption(`@${file}`)), /is not UTF-8/);
});
