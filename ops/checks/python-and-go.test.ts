import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { runClientTestSuite } from '../../test/client/with-node.ts';
import { childWithOutput, serve, until } from '../../test/whole/serving.ts';
import { freePort } from '../scripts/free-port.ts';
import { removeOwn } from '../scripts/remove-own.mjs';
import { hasGo } from './go.ts';
import { hasVenv } from './python.ts';

/** The tests of the client for Go, the types of that for Python, and the application of docs/python-and-go.md, copied into an empty folder. */
const ROOT = join(import.meta.dirname, '..', '..');
const PAGE = readFileSync(join(ROOT, 'docs', 'python-and-go.md'), 'utf8');
const DAY_MS = 86_400_000;
const withoutGo = !hasGo && 'go is not installed';
const withoutVenv = !hasVenv && 'python3-venv is not installed';

test('the client and the receiver for Go work with a node', { skip: withoutGo }, async (t) => {
  assert.equal(spawnSync('go', ['vet', '.'], { cwd: join(ROOT, 'clients', 'go') }).status, 0);
  await runClientTestSuite(t, 'go', 'go', 'test', '-count=1', '.');
});

test('the types of the client for Python are right, and fit the programs', { skip: withoutVenv }, (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-types-'));
  t.after(() => removeOwn(folder));
  for (const name of ['xcron.py', 'test_xcron.py'])
    copyFileSync(join(ROOT, 'clients', 'python', name), join(folder, name));
  for (const name of ['reminders.py', 'worker.py'])
    writeFileSync(join(folder, name), blockAfter(`\`${name}\`:`, 'python'));
  const commands = [
    'python3 -m venv venv && venv/bin/pip -q install mypy==1.18.2',
    'venv/bin/mypy --strict --python-version 3.9 xcron.py test_xcron.py worker.py',
    'venv/bin/mypy --check-untyped-defs reminders.py',
  ].join(' && ');
  const { status, stdout, stderr } = spawnSync('bash', ['-c', commands], { cwd: folder, encoding: 'utf8' });
  assert.equal(status, 0, stdout + stderr);
});

/** The text of the first block after these words. */
function blockAfter(words: string, language: string): string {
  const after = PAGE.slice(PAGE.indexOf(words));
  const [, text] = new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``).exec(after) ?? [];
  assert.ok(PAGE.includes(words) && text !== undefined, `the page has no ${language} after ${words}`);
  return text;
}

describe('the application with reminders', () => {
  /** Creates two reminders, moves one of them to the next seconds, cancels the other, and waits for the callback. */
  async function useIt(t: TestContext, language: 'python' | 'go', file: string, commandsAfter: string) {
    const folder = mkdtempSync(join(tmpdir(), 'xcron-reminders-'));
    t.after(() => removeOwn(folder));
    const port = String(await freePort());
    const here = (text: string) => text.replaceAll('9000', port);
    const [makeSecret = ''] = blockAfter('## An application with reminders', 'sh').split('\n');
    const run = { cwd: folder, env: { ...process.env, CLONE: ROOT } };
    assert.equal(spawnSync('bash', ['-c', makeSecret], run).status, 0);
    const node = await serve(join(folder, 'node'), { flags: ['--secrets-dir', join(folder, 'secrets')] });
    t.after(() => node.kill('SIGKILL'));
    writeFileSync(join(folder, file), here(blockAfter(`\`${file}\`:`, language)));
    const commands = ['-euo', 'pipefail', '-c', here(blockAfter(commandsAfter, 'sh'))];
    // A group of its own, so that everything that the commands start ends with them.
    const env = { ...run.env, XCRON_URL: node.url };
    const child = spawn('bash', commands, { cwd: folder, env, detached: true });
    const { output, ended } = childWithOutput(child);
    t.after(async () => {
      if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, 'SIGKILL');
      await ended;
    });
    const ask = async (method: string, path: string, body?: object) => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, {
        method,
        ...(body && { body: JSON.stringify(body) }),
      });
      return { status: response.status, text: await response.text() };
    };
    const isThere = () =>
      ask('GET', '/').then(
        () => true,
        () => child.exitCode !== null,
      );
    await until(isThere, output, 120_000);
    const soon = `${new Date(Date.now() + DAY_MS + 3_000).toISOString().slice(0, 19)}Z`;
    const later = { who: 'Ada', at: '2030-03-01T10:00:00Z' };
    for (const id of [7, 8]) {
      const { status, text } = await ask('PUT', `/appointments/${id}`, later);
      assert.equal(status, 200, text);
      assert.match(text, /2030-02-28.10:00:00/);
      assert.match(text, /created/);
    }
    assert.match((await ask('PUT', '/appointments/7', { who: 'Ada', at: soon })).text, /changed/);
    assert.match((await ask('DELETE', '/appointments/8')).text, /cancelled/);
    assert.equal((await ask('POST', '/remind', later)).status, 401);
    assert.equal((await ask('DELETE', '/appointments/9')).status, 404);
    await until(() => output().includes(`Ada, you have an appointment at ${soon}`), output);
  }

  test('in Python', (t) => useIt(t, 'python', 'reminders.py', 'In a second terminal'));
  test('in Go', { skip: withoutGo }, (t) => useIt(t, 'go', 'main.go', 'The file of xcron has a folder'));
});
