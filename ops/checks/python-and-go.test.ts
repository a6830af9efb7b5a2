import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { extractCodeBlocks } from '../../test/e2e/docs-commands.ts';
import { captureChildOutput, startNodeProcess, until } from '../../test/e2e/node-process.ts';
import { reservePort } from '../scripts/ports.ts';
import { removeOwn } from '../scripts/remove-own.mjs';
import { hasVenv } from './python.ts';

/**
 * Type-checks the Python client, and runs the application of its guide in an
 * empty directory.
 */
const ROOT = join(import.meta.dirname, '..', '..');
const PAGE = readFileSync(join(ROOT, 'docs', 'python-sdk.md'), 'utf8');
const DAY_MS = 86_400_000;
const skipWithoutVenv = !hasVenv && 'python3-venv is not installed';

test('the Python client and its examples pass mypy', { skip: skipWithoutVenv }, (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-types-'));
  t.after(() => removeOwn(folder));
  for (const name of ['xcron.py', 'test_xcron.py'])
    copyFileSync(join(ROOT, 'clients', 'python', name), join(folder, name));
  for (const name of ['reminders.py', 'worker.py'])
    writeFileSync(join(folder, name), findCodeBlock(`\`${name}\`:`, 'python'));
  const commands = [
    'python3 -m venv venv && venv/bin/pip -q install mypy==1.18.2',
    'venv/bin/mypy --strict --python-version 3.9 xcron.py test_xcron.py worker.py',
    'venv/bin/mypy --check-untyped-defs reminders.py',
  ].join(' && ');
  const { status, stdout, stderr } = spawnSync('bash', ['-c', commands], { cwd: folder, encoding: 'utf8' });
  assert.equal(status, 0, stdout + stderr);
});

/** Returns the first code block in this language after `marker`. */
function findCodeBlock(marker: string, language: string): string {
  const after = PAGE.slice(PAGE.indexOf(marker));
  const [, text] = new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``).exec(after) ?? [];
  assert.ok(PAGE.includes(marker) && text !== undefined, `the page has no ${language} after ${marker}`);
  return text;
}

describe('the reminders example in the docs', () => {
  /** Creates two reminders, moves one to a few seconds from now, cancels the other, and waits for the callback. */
  async function exerciseReminders(t: TestContext, language: 'python', file: string, commandsAfter: string) {
    const folder = mkdtempSync(join(tmpdir(), 'xcron-reminders-'));
    t.after(() => removeOwn(folder));
    const port = String(await reservePort());
    const localize = (text: string) => text.replaceAll('9000', port);
    const guide = readFileSync(join(ROOT, 'docs', `${language}-sdk.md`), 'utf8');
    const blocks = extractCodeBlocks(guide).map(({ source }) => source);
    const [makeSecret = ''] = blocks[0]?.split('\n') ?? [];
    const run = { cwd: folder, env: { ...process.env, CLONE: ROOT } };
    assert.equal(spawnSync('bash', ['-c', makeSecret], run).status, 0);
    const node = await startNodeProcess(join(folder, 'node'), { flags: ['--secrets-dir', join(folder, 'secrets')] });
    t.after(() => node.kill('SIGKILL'));
    writeFileSync(join(folder, file), localize(findCodeBlock(`\`${file}\`:`, language)));
    const commands = ['-euo', 'pipefail', '-c', localize(findCodeBlock(commandsAfter, 'sh'))];
    // Use a separate process group, so that everything that the commands start can be killed with them.
    const env = { ...run.env, XCRON_URL: node.url };
    const child = spawn('bash', commands, { cwd: folder, env, detached: true });
    const { output, ended } = captureChildOutput(child);
    t.after(async () => {
      if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, 'SIGKILL');
      await ended;
    });
    const request = async (method: string, path: string, body?: object) => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, {
        method,
        ...(body && { body: JSON.stringify(body) }),
      });
      return { status: response.status, text: await response.text() };
    };
    const isListening = () =>
      request('GET', '/').then(
        () => true,
        () => child.exitCode !== null,
      );
    await until(isListening, output, 120_000);
    const soon = `${new Date(Date.now() + DAY_MS + 3_000).toISOString().slice(0, 19)}Z`;
    const later = { who: 'Ada', at: '2030-03-01T10:00:00Z' };
    for (const id of [7, 8]) {
      const { status, text } = await request('PUT', `/appointments/${id}`, later);
      assert.equal(status, 200, text);
      assert.match(text, /2030-02-28.10:00:00/);
      assert.match(text, /created/);
    }
    assert.match((await request('PUT', '/appointments/7', { who: 'Ada', at: soon })).text, /changed/);
    assert.match((await request('DELETE', '/appointments/8')).text, /cancelled/);
    assert.equal((await request('POST', '/remind', later)).status, 401);
    assert.equal((await request('DELETE', '/appointments/9')).status, 404);
    await until(() => output().includes(`Ada, you have an appointment at ${soon}`), output);
    // Appointment 7 is finished by now, so the documented requests use another.
    const requests = blocks.find((source) => source.startsWith('curl')) ?? '';
    const script = localize(requests).replaceAll('/appointments/7', '/appointments/6').replace('2027', '2099');
    assert.match(spawnSync('bash', ['-ec', script], { encoding: 'utf8' }).stdout, /created.*cancelled/s);
  }

  test('the Python reminders example creates, moves, cancels and receives reminders', (t) =>
    exerciseReminders(t, 'python', 'reminders.py', '`reminders.py`:'));
});
