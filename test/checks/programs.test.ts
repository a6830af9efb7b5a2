import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { extractCodeBlocks } from '../e2e/docs-commands.ts';
import { COMPILE_CACHE_DIR, captureChildOutput } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';
import { ROOT } from '../support/project-files.ts';
import { ensurePackage } from './built-package.ts';

/**
 * Runs the programs in the TypeScript guides unchanged against the package as npm installs it, and type-checks the other
 * examples.
 */
const BLOCKS = globSync('docs/*.md', { cwd: ROOT }).flatMap((page) =>
  extractCodeBlocks(readFileSync(join(ROOT, page), 'utf8')),
);
const PROGRAMS = BLOCKS.filter(({ language }) => language === 'ts').map(({ source }) => source);
const STRICT = ['--strict', '--exactOptionalPropertyTypes', '--noUncheckedIndexedAccess', '--noEmit', '--ignoreConfig'];

describe('the TypeScript examples in the docs', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-programs-'));
  const xcron = join(folder, 'node_modules', 'xcron');
  before(() => {
    mkdirSync(xcron, { recursive: true });
    const tarball = ensurePackage();
    assert.equal(spawnSync('tar', ['-xzf', tarball, '-C', xcron, '--strip-components=1']).status, 0);
    // Provide the dependencies that npm would install with the package.
    symlinkSync(join(ROOT, 'node_modules'), join(xcron, 'node_modules'));
    symlinkSync(join(ROOT, 'node_modules', 'zod'), join(folder, 'node_modules', 'zod'));
    writeFileSync(join(folder, 'package.json'), '{"type":"module"}');
    for (const [number, program] of PROGRAMS.entries()) writeFileSync(join(folder, `program-${number}.ts`), program);
  });
  after(() => removeOwn(folder));

  const findProgramFile = (line: string): string => {
    const number = PROGRAMS.findIndex((program) => program.includes(line));
    assert.ok(number >= 0, `the page has no program with ${line}`);
    return `program-${number}.ts`;
  };
  const startProgram = (t: TestContext, args: readonly string[], extraEnv: Readonly<Record<string, string>>) => {
    const env = {
      PATH: process.env.PATH ?? '',
      HOME: process.env.HOME ?? '',
      NODE_COMPILE_CACHE: COMPILE_CACHE_DIR,
      ...extraEnv,
    };
    const running = captureChildOutput(spawn(process.execPath, args, { cwd: folder, env }));
    t.after(async () => {
      running.process.kill('SIGKILL');
      await running.ended;
    });
    return running;
  };

  test('the TypeScript examples compile with strict types', () => {
    const types = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules', '@types')];
    const files = PROGRAMS.map((_, number) => `program-${number}.ts`);
    const tsc = join(ROOT, 'node_modules', '.bin', 'tsc');
    const args = [...STRICT, ...types, '--target', 'es2024', '--module', 'nodenext', ...files];
    const { status, stdout } = spawnSync(tsc, args, { cwd: folder, encoding: 'utf8' });
    assert.equal(status, 0, stdout);
  });

  /** Creates two reminders, moves one to the same day, cancels the other, and waits for the reminder. */
  async function exerciseReminders(t: TestContext, extraEnv: Readonly<Record<string, string>>): Promise<void> {
    const environment = { PORT: '0', ...extraEnv };
    const app = startProgram(t, [findProgramFile('const Appointment')], environment);
    const url = (): string | undefined => /listening on (http:\S+)/.exec(app.output())?.[1];
    await until(() => url() !== undefined || app.process.exitCode !== null, app.output);
    const request = async (method: string, path: string, body?: object) => {
      const response = await fetch(`${url()}${path}`, { method, ...(body && { body: JSON.stringify(body) }) });
      return { status: response.status, ...((await response.json()) as object) };
    };
    const hoursFromNow = (hours: number): string => new Date(Date.now() + hours * 3_600_000).toISOString();
    const later = { who: 'Ada', at: '2099-03-02T10:00:00.000Z' };
    const booked = { status: 200, reminder_at: '2099-03-01T10:00:00.000Z' };
    assert.deepEqual(await request('PUT', '/appointments/7', later), booked);
    assert.deepEqual(await request('PUT', '/appointments/8', later), booked);
    assert.deepEqual(await request('DELETE', '/appointments/8'), { status: 200, cancelled: true });
    assert.equal((await request('PUT', '/appointments/9', { who: 'Ada' })).status, 400);
    for (const at of [hoursFromNow(5), hoursFromNow(2)]) {
      assert.equal((await request('PUT', '/appointments/7', { who: 'Ada', at })).status, 200);
      await until(() => app.output().includes(`Ada, you have an appointment at ${at}`), app.output);
    }
    // The block's first line starts the application. Appointment 7 is finished by now, so the requests use another.
    const [, ...requests] = BLOCKS.find(({ source }) => source.includes('node reminders.ts'))?.source.split('\n') ?? [];
    const script = requests.join('\n').replaceAll('http://127.0.0.1:9000/appointments/7', `${url()}/appointments/6`);
    assert.match(
      spawnSync('bash', ['--norc', '-ec', script], { encoding: 'utf8' }).stdout,
      /reminder_at.*"cancelled":true/s,
    );
    app.process.kill('SIGTERM');
    assert.equal(await app.ended, 0, 'the process exits cleanly');
    assert.equal(app.output().trim().split('\n').length, 3, 'the node prints nothing');
  }

  test('the reminders example works with an embedded node', (t) => exerciseReminders(t, {}));

  test('the reminders example works with a separate node', async (t) => {
    const flags = ['serve', '--http-port', '0', '--data-dir', 'node'];
    const node = startProgram(t, [join(xcron, 'src', 'cli', 'xcron.mjs'), ...flags], {});
    const url = (): string | undefined => /listens on (http:\S+)/.exec(node.output())?.[1];
    await until(() => url() !== undefined || node.process.exitCode !== null, node.output);
    await exerciseReminders(t, { XCRON_URL: url() ?? '' });
  });

  test('the movable clock example tests a month of schedules without waiting', async (t) => {
    const testRun = startProgram(t, ['--test', findProgramFile('movableClock')], {});
    assert.equal(await testRun.ended, 0, testRun.output());
  });
});
