import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/scripts/remove-own.mjs';
import { ROOT } from './project-files.ts';

const IMPORT_TEST = "import { test } from 'node:test';\n";

/** Runs `npm test` in a temporary directory with these files in its `test/`. */
function start(t: TestContext, files: Readonly<Record<string, string>>, args: readonly string[] = []): ChildProcess {
  const root = mkdtempSync(join(tmpdir(), 'xcron-test-command-'));
  t.after(() => removeOwn(root));
  mkdirSync(join(root, 'test'));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(root, 'test', name), content);
  // With this variable set, the inner test runner would consider itself a test file of the outer one, and run nothing.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const child = spawn(process.execPath, [join(ROOT, 'ops/scripts/test.ts'), ...args], {
    cwd: root,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  t.after(() => child.kill('SIGKILL'));
  return child;
}

async function waitForExit(child: ChildProcess): Promise<{ code: number; output: string }> {
  let output = '';
  child.stdout?.on('data', (chunk: Buffer) => {
    output += chunk.toString('utf8');
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    output += chunk.toString('utf8');
  });
  const [code] = await once(child, 'close');
  return { code, output };
}

describe('npm test', () => {
  test('npm test exits with 0 and prints the runner’s summary last when all tests pass', async (t) => {
    const { code, output } = await waitForExit(start(t, { 'a.test.ts': `${IMPORT_TEST}test('one', (): void => {});` }));
    assert.equal(code, 0, output);
    assert.match(output, /ℹ tests 1\n.*\nℹ pass 1\nℹ fail 0\n(?:ℹ .*\n)*ℹ duration_ms [\d.]+\n$/);
  });

  test('npm test exits with 1 when a test fails', async (t) => {
    const files = {
      'a.test.ts': `${IMPORT_TEST}test('one', () => {});`,
      'b.test.ts': `${IMPORT_TEST}test('two', () => { throw new Error('red'); });`,
    };
    const { code, output } = await waitForExit(start(t, files));
    assert.equal(code, 1);
    assert.match(output, /ℹ pass 1\nℹ fail 1\n/);
  });

  test('npm test selects tests by path pattern and by runner flags', async (t) => {
    const files = {
      'a.test.ts': `${IMPORT_TEST}test('red', () => { throw new Error('red'); });`,
      'b.test.ts': `${IMPORT_TEST}test('red', () => { throw new Error('red'); });\ntest('green', () => {});`,
    };
    const { code, output } = await waitForExit(start(t, files, ['test/b*', '--test-name-pattern=green']));
    assert.equal(code, 0, output);
    assert.match(output, /ℹ pass 1\n/);
  });

  test('npm test exits with 2 when no test file matches', async (t) => {
    const { code, output } = await waitForExit(start(t, { 'a.test.ts': '' }, ['test/other/**']));
    assert.equal(code, 2);
    assert.match(output, /no \*\.test\.ts under test\/other\/\*\*/);
  });

  test('SIGTERM to npm test also stops the test processes', async (t) => {
    const hangs = `${IMPORT_TEST}test('hangs', async () => {
      process.stderr.write('hanging\\n');
      await new Promise((resolve) => setTimeout(resolve, 60_000));
    });`;
    const child = start(t, { 'a.test.ts': hangs });
    const end = waitForExit(child); // The output only closes when the last process that writes to it has exited.
    await new Promise<void>((resolve) => {
      child.stdout?.on('data', (chunk: Buffer) => chunk.includes('hanging') && resolve());
    });
    child.kill('SIGTERM');
    assert.notEqual((await end).code, 0);
  });
});
