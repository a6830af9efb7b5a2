import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { Execution } from '../../src/client/types.ts';
import { openGuideNode } from '../e2e/guide-tokens.ts';
import { createTask, sendJson } from '../harness/client.ts';
import { captureChildOutput, startNodeProcess } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';
import { ROOT } from '../support/project-files.ts';
import { GO_MISSING, hasGo } from './go.ts';
import { assertAcceptsOnlySigned, SECRET } from './signed-callbacks.ts';

/** Runs the example targets and workers in the docs, and sends them real callbacks. */
/** The node URL in the docs, which is replaced with that of the test's node. */
const DOCS_URL = 'http://127.0.0.1:8000';

interface Receiver {
  readonly language: string;
  readonly file: string;
  readonly command: readonly [string, ...string[]];
  readonly page: string;
  /** Text that identifies the program among the code blocks of its page. */
  readonly marker: string;
}

const TYPESCRIPT = {
  language: 'ts',
  file: 'target.ts',
  command: [process.execPath, 'target.ts'],
} as const;
const SIGNED_TARGET = { ...TYPESCRIPT, page: 'docs/security.md', marker: 'verifyCallback' };
const LONG_JOB_TARGET = { ...TYPESCRIPT, page: 'docs/http-callbacks.md', marker: 'xcron.report' };
const TYPESCRIPT_WORKER = { ...TYPESCRIPT, page: 'docs/workers.md', marker: 'received' };
const PYTHON_WORKER = {
  language: 'python',
  file: 'worker.py',
  command: ['python3', 'worker.py'],
  page: 'docs/python-sdk.md',
  marker: '"received',
} as const;
const GO_WORKER = {
  language: 'go',
  file: 'main.go',
  command: ['./worker'],
  page: 'docs/go-sdk.md',
  marker: '"received',
} as const;

function findProgram({ language, page, marker }: Receiver): string {
  const text = readFileSync(join(ROOT, page), 'utf8');
  const blocks = [...text.matchAll(new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``, 'g'))];
  const program = blocks.map(([, source = '']) => source).find((source) => source.includes(marker));
  assert.ok(program !== undefined, `${page} has no ${language} program that contains ${marker}`);
  return program;
}

/** Starts a program from the docs. `transform` adapts its source for this test. */
async function launchProgram(
  t: TestContext,
  receiver: Receiver,
  extraEnv: Readonly<Record<string, string>>,
  transform = (text: string) => text,
) {
  const { language, file, command } = receiver;
  const directory = mkdtempSync(join(tmpdir(), 'xcron-receiver-'));
  t.after(() => removeOwn(directory));
  const source = findProgram(receiver).replaceAll(DOCS_URL, extraEnv.XCRON_URL ?? DOCS_URL);
  writeFileSync(join(directory, file), transform(source));
  writeFileSync(join(directory, 'package.json'), '{"type":"module"}');
  // Link xcron where an installed package would be.
  mkdirSync(join(directory, 'node_modules'));
  symlinkSync(ROOT, join(directory, 'node_modules', 'xcron'));
  if (language === 'python') cpSync(join(ROOT, 'clients/python/xcron'), join(directory, 'xcron'), { recursive: true });
  if (language === 'go') {
    const filter = (file: string) => !/(?:go\.mod|_test\.go)$/.test(file);
    cpSync(join(ROOT, 'clients/go'), join(directory, 'xcron'), { recursive: true, filter });
    writeFileSync(join(directory, 'go.mod'), 'module worker\n\ngo 1.27\n');
    const built = captureChildOutput(spawn('go', ['build', '.'], { cwd: directory }));
    assert.equal(await built.ended, 0, built.output());
  }
  const [program, ...args] = command;
  const env = {
    PATH: process.env.PATH ?? '',
    HOME: process.env.HOME ?? '',
    BILLING_SECRET: SECRET,
    PORT: '0',
    ...extraEnv,
  };
  const child = spawn(program, args, { cwd: directory, env, stdio: ['ignore', 'pipe', 'pipe'] });
  const { output, ended } = captureChildOutput(child);
  t.after(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  return { output, child, ended };
}

async function startReceiver(t: TestContext, receiver: Receiver, extraEnv = {}) {
  const { output, child } = await launchProgram(t, receiver, extraEnv);
  const port = (): string | undefined => /listening on .*?(\d{4,5})\D*\n/.exec(output())?.[1];
  await until(() => port() !== undefined || child.exitCode !== null, output);
  return { url: `http://127.0.0.1:${port()}/`, output, child };
}

test('the example receiver accepts signed callbacks and rejects unsigned or tampered ones', async (t) => {
  const { url, output } = await startReceiver(t, SIGNED_TARGET);
  await assertAcceptsOnlySigned(t, url, output);
});

async function startLongJob(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-receiver-'));
  const node = await startNodeProcess(directory);
  t.after(async () => {
    await node.kill('SIGKILL');
    removeOwn(directory);
  });
  const { url, output, child } = await startReceiver(t, LONG_JOB_TARGET, { XCRON_URL: node.url });
  const schedule = new Date().toISOString();
  const { taskId } = await createTask(node.url, { schedule, callback: { url }, completion: 'report' });
  const runs = async () => {
    const path = `${node.url}/v1/tasks/${taskId}/executions`;
    return (await sendJson<{ readonly items: readonly Execution[] }>('GET', path)).items;
  };
  return { runs, output, child };
}

test('the long job example reports a failure on SIGTERM, so that the run can be retried immediately', async (t) => {
  const { runs, output, child } = await startLongJob(t);
  await until(async () => (await runs())[0]?.state === 'running', output);
  child.kill('SIGTERM');
  await until(async () => (await runs())[0]?.state !== 'running', output);
  const [run] = await runs();
  assert.equal(run?.attempts[0]?.result, 'failed');
  assert.match(JSON.stringify(run.attempts[0]), /restarted/);
});

test('the long job example reports its progress and its result', async (t) => {
  const { runs, output } = await startLongJob(t);
  await until(async () => (await runs())[0]?.state === 'succeeded', output);
  const [run] = await runs();
  assert.equal(run?.attempts.length, 1);
  assert.equal(run.attempts[0]?.excerpt, 'copied 5 files');
  assert.equal(run.attempts[0]?.report?.progress, 0);
});

describe('the connected worker examples', () => {
  for (const [receiver, skip] of [
    [TYPESCRIPT_WORKER, false],
    [PYTHON_WORKER, false],
    [GO_WORKER, !hasGo && GO_MISSING],
  ] as const) {
    test(`the ${receiver.language} worker receives each run once across worker replacements and a node restart`, {
      skip,
    }, async (t) => {
      const directory = mkdtempSync(join(tmpdir(), 'xcron-receiver-'));
      let node = await startNodeProcess(directory);
      t.after(async () => {
        await node.kill('SIGKILL');
        removeOwn(directory);
      });
      const { url } = node;
      const start = () => launchProgram(t, receiver, { XCRON_URL: url });
      const programs = [await start()];
      const output = () => programs.map((one) => one.output()).join('');
      const received = () => output().match(/received \/\d+/g) ?? [];
      const paths: string[] = [];
      const create = async (count: number) => {
        const schedule = new Date().toISOString();
        for (let at = 0; at < count; at += 1) {
          const callback = { url: `xcron://billing/${paths.length}`, body: { at } };
          paths.push(`received /${paths.length}`);
          await createTask(url, { schedule, delivery: 'at_most_once', callback });
        }
      };
      for (let round = 0; round < 5; round += 1) {
        const created = create(20);
        await until(() => received().length > 20 * round, output);
        const last = programs.at(-1);
        programs.push(await start());
        last?.child.kill('SIGTERM');
        assert.equal(await last?.ended, 0, output());
        await created;
      }
      await until(() => received().length >= paths.length, output);
      await node.kill('SIGTERM');
      node = await startNodeProcess(directory, { flags: ['--http-port', new URL(url).port] });
      await create(5);
      await until(() => received().length >= paths.length, output);
      assert.deepEqual(received().sort(), paths.sort());
    });
  }

  test('the Go worker receives a run with the token of workers.md', {
    skip: !hasGo && GO_MISSING,
  }, async (t) => {
    const { url, admin, createNamedToken, waitForSuccess } = await openGuideNode(t);
    const token = await createNamedToken('docs/workers.md', 'billing-worker');
    const { output } = await launchProgram(t, GO_WORKER, { XCRON_URL: url, XCRON_API_TOKEN: token });
    const { id } = await admin.create({ schedule: 'now', callback: { url: 'xcron://billing/invoices' } });
    await waitForSuccess(id, output);
  });

  test('the Python worker renews its lease, so that a long run is not sent again', async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'xcron-receiver-'));
    const node = await startNodeProcess(directory);
    t.after(async () => {
      await node.kill('SIGKILL');
      removeOwn(directory);
    });
    const slow = (text: string) =>
      text.replace('import xcron\n', 'import time, xcron\n').replace(/( +)print\("received".*/, '$&\n$1time.sleep(7)');
    const { output } = await launchProgram(t, PYTHON_WORKER, { XCRON_URL: node.url }, slow);
    const callback = { url: 'xcron://billing/long', body: {} };
    const { taskId } = await createTask(node.url, { schedule: new Date().toISOString(), timeout: '5s', callback });
    const path = `${node.url}/v1/tasks/${taskId}/executions`;
    const run = async () => (await sendJson<{ readonly items: readonly Execution[] }>('GET', path)).items[0];
    await until(async () => (await run())?.ended_at != null, output);
    const { state, attempts } = (await run()) ?? assert.fail();
    assert.deepEqual([state, attempts.length], ['succeeded', 1], output());
  });
});
