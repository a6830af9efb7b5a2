// @needs curl

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { captureChildOutput, startNodeProcess } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';

/** Runs the README's examples exactly as printed, except for the ports. */
const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');
const root = fileURLToPath(new URL('../..', import.meta.url));
const main = commandLine(root);

function readmeBlock(name: string): string {
  const found = new RegExp(`<!-- readme:${name} -->\\n\`\`\`\\w*\\n([\\s\\S]*?)\`\`\``).exec(readme)?.[1];
  assert.ok(found, `the README has no block ${name}`);
  return found.trim();
}

/** Replaces the parts that change on every run: ids, times and delays. */
const normalize = (text: string): string =>
  text
    .replace(/[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g, 'UUID')
    .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
    .replace(/\d{15,}/g, 'ID')
    .replace(/ID-\d{13}/g, 'ID-MS')
    .replace(/[+-]\d+ ms/g, 'LATE');

test('the README quick start produces the documented response and callback', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-readme-'));
  const listener = captureChildOutput(spawn(process.execPath, [main, 'listen', '--port', '0']));
  const node = await startNodeProcess(directory);
  try {
    await until(() => /listening on http:\S+/.test(listener.output()), listener.output);
    const target = /listening on (http:\/\/\S+)/.exec(listener.output())?.[1] ?? '';
    const run = async (name: string): Promise<string> => {
      const command = readmeBlock(name)
        .replace('http://127.0.0.1:8000', node.url)
        .replace('http://127.0.0.1:9000', target);
      const shell = captureChildOutput(spawn('bash', ['-c', `${command} --silent`]));
      assert.equal(await shell.ended, 0, shell.output());
      return shell.output().trim();
    };
    assert.equal(normalize(await run('create')), normalize(readmeBlock('response')));
    const callbacks = (): readonly string[] =>
      listener
        .output()
        .split('\n')
        .filter((line) => line.includes('/hello'));
    await until(() => callbacks().length === 1, listener.output, 20_000);
    for (const callback of callbacks()) assert.equal(normalize(callback), normalize(readmeBlock('callback')));
  } finally {
    await node.kill('SIGTERM');
    listener.process.kill('SIGTERM');
    await listener.ended;
    removeOwn(directory);
  }
});

test('the README program schedules a task and receives its run', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-readme-'));
  const node = await startNodeProcess(directory);
  const source = readmeBlock('program').replace('http://127.0.0.1:8000', node.url);
  // The README runs the program in the clone, where the package can import itself by name.
  const args = ['--input-type=module-typescript', '--eval', source];
  const program = captureChildOutput(spawn(process.execPath, args, { cwd: root }));
  try {
    for (const line of ['welcome, Ada', 'building report'])
      await until(() => program.output().includes(line), program.output, 30_000);
    program.process.kill('SIGTERM');
    assert.equal(await program.ended, 0, program.output());
  } finally {
    program.process.kill('SIGKILL');
    await node.kill('SIGTERM');
    removeOwn(directory);
  }
});
