// Runs in a mount namespace of its own.
// @needs strace

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, describe, type TestContext, test } from 'node:test';
import { startNatsServer } from '../../../ops/tools/nats-server.ts';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { commandLine } from '../../../src/cli/launch/build.mjs';
import { inspectLog } from '../../../src/store/log/log-inspection.ts';
import { verifyStateFile } from '../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createTask, sendJson } from '../../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../../harness/node-process.ts';
import { runXcron } from '../../harness/run-xcron.ts';
import { openSink } from '../../harness/sink.ts';
import { sleep, until } from '../../harness/wait.ts';
import { ROOT } from '../../support/project-files.ts';
import { checkOutRelease } from '../released/checkout.ts';
import { parseRunbookSections } from '../runbook/sections.ts';
import { fillWithHistory, type History, shrinkBallast, takeLastBytes } from './fill.ts';

const DELETION_TIMEOUT_MS = 240_000;
const folder = mkdtempSync(join(tmpdir(), 'xcron-full-volume-'));
after(() => removeOwn(folder));
const released = checkOutRelease('6e31e405', join(folder, 'released'));
const [makeRoom = '', limitHistory = ''] = parseRunbookSections(readFileSync(join(ROOT, 'ops/runbook.md'), 'utf8'))
  .filter(({ title }) => title === 'History has filled the disk')
  .flatMap(({ blocks }) => blocks.map(({ commands }) => commands));

interface Machine {
  readonly directory: string;
  readonly flags: readonly string[];
  node: NodeProcess;
}

async function startMachine(t: TestContext, volumeMib: number, flags: readonly string[]): Promise<Machine> {
  const volume = mkdtempSync(join(folder, 'volume-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${volumeMib}m`, 'tmpfs', volume]);
  t.after(() => execFileSync('umount', ['--lazy', volume]));
  const directory = join(volume, 'data');
  const machine = { directory, flags, node: await startNodeProcess(directory, { flags, program: released }) };
  t.after(() => machine.node.kill('SIGKILL'));
  return machine;
}

/**
 * A node that closes its log deletes the WAL, and the ballast then takes that space too. Only in this case may `defrag`
 * ask for room, as the runbook says, and the amount that it names must suffice.
 */
async function defragment(directory: string, args: readonly string[]) {
  const hasWal = existsSync(groupPaths(directory).wal);
  const result = await runXcron(args);
  const megabytes = /Move or delete (\d+) MB of other files/.exec(result.output)?.[1];
  if (hasWal || megabytes === undefined) return result;
  shrinkBallast(dirname(directory), Number(megabytes) * 1e6);
  return runXcron(args);
}

/** Runs a block of the runbook with the current version. */
async function follow(machine: Machine, commands: string): Promise<void> {
  const { directory, flags } = machine;
  for (const line of commands.trim().split('\n')) {
    if (line === 'systemctl stop xcron') await machine.node.kill('SIGTERM');
    else if (line === 'systemctl start xcron')
      machine.node = await startNodeProcess(directory, { flags, until: 'listening' });
    else if (line.startsWith('sleep ')) await sleep(1_000 * Number(line.slice('sleep '.length)));
    else if (line !== 'systemctl reset-failed xcron') {
      const args = line.replace(/^(?:runuser -u xcron -- )?xcron /, '').split(' ');
      const { port, url } = machine.node;
      const address = args[0] === 'wait' ? ['--http-port', String(port)] : ['--server', url];
      const relocated = args.map((argument) => (argument === '/var/lib/xcron' ? directory : argument));
      const { code, output } = await (args[0] === 'store'
        ? defragment(directory, relocated)
        : runXcron([...args, ...address]));
      assert.equal(code, 0, `${line}\n${output}\n${machine.node.output()}`);
    }
  }
}

async function fill(t: TestContext, machines: readonly Machine[], history: History, signal: 'SIGTERM' | 'SIGKILL') {
  const sink = await openSink();
  t.after(() => sink.close());
  const pending = await fillWithHistory(
    machines.map(({ node }) => node),
    history,
    sink.url,
  );
  await Promise.all(machines.map(({ node }) => node.kill(signal)));
  for (const { directory } of machines) takeLastBytes(dirname(directory));
  return { sink, pending };
}

async function countCompleted({ node }: Machine): Promise<number> {
  const metrics = await (await fetch(`${node.url}/metrics`)).text();
  return Number(/^xcron_tasks\{.*state="completed".*\} (\d+)/m.exec(metrics)?.[1]);
}

async function checkRecovery(
  t: TestContext,
  machines: readonly Machine[],
  history: History,
  signal: 'SIGTERM' | 'SIGKILL',
): Promise<void> {
  const { sink, pending } = await fill(t, machines, history, signal);
  const [first] = machines;
  assert.ok(first !== undefined && pending.length > 0);
  await Promise.all(machines.map((machine) => follow(machine, makeRoom)));
  await follow(first, 'xcron wait');
  const completed = await countCompleted(first);
  await follow(first, limitHistory);
  await until(
    async () => {
      await sleep(1_000);
      return (await countCompleted(first)) < completed / 2;
    },
    () => `the history is not deleted: ${first.node.output()}`,
    DELETION_TIMEOUT_MS,
  );
  for (const machine of machines) await follow(machine, makeRoom);

  for (const machine of machines) {
    await follow(machine, 'xcron wait --timeout 3m');
    const { node, directory } = machine;
    for (const id of pending)
      assert.equal((await sendJson<{ state: string }>('GET', `${node.url}/v1/tasks/${id}`)).state, 'scheduled');
    const { taskId } = await createTask(node.url, { schedule: 'now', callback: { url: sink.url } });
    await until(() => sink.taskIds.has(taskId) && existsSync(groupPaths(directory).snapshot), node.output);
    const { bavail, blocks } = statfsSync(directory);
    t.diagnostic(
      `${completed} finished tasks, ${pending.length} pending ones kept, ${Math.round((100 * bavail) / blocks)}% free`,
    );
  }
}

function readContent(directory: string) {
  const log = inspectLog(directory);
  assert.ok(log.kind === 'whole');
  const { hash, isIntact } = verifyStateFile(groupPaths(directory).state);
  return { hash, isIntact, hardState: log.hardState, checksum: log.tail.checksum };
}

describe('the runbook', { concurrency: true }, () => {
  test('recovers a node that is full of jobs', async (t) =>
    checkRecovery(t, [await startMachine(t, 128, [])], 'jobs', 'SIGTERM'));

  test('recovers a killed node that is full of createTask tasks', async (t) =>
    checkRecovery(t, [await startMachine(t, 128, [])], 'createTask tasks', 'SIGKILL'));

  test('recovers a cluster whose members are all full, one of them for longer', async (t) => {
    const nats = await startNatsServer();
    t.after(() => nats.kill('SIGKILL'));
    const flags = ['--nats-url', nats.url, '--peers', 'n0,n1,n2'];
    const machines = [128, 128, 112].map((mib, at) => startMachine(t, mib, [...flags, '--node-id', `n${at}`]));
    await checkRecovery(t, await Promise.all(machines), 'jobs', 'SIGTERM');
  });
});

test('store defrag --disk-full loses nothing if it is killed before any of its renames', async (t) => {
  const machine = await startMachine(t, 48, []);
  await fill(t, [machine], 'jobs', 'SIGKILL');
  const { directory } = machine;
  const original = join(folder, 'original');
  cpSync(directory, original, { recursive: true });
  const args = ['store', 'defrag', '--disk-full', '--data-dir', directory];
  const contents = [];
  for (let rename = 1; ; rename += 1) {
    const strace = ['-e', 'trace=/^rename', '-e', `inject=/^rename:signal=KILL:when=${rename}`];
    const { status, signal, stderr } = spawnSync('strace', [...strace, process.execPath, commandLine(ROOT), ...args]);
    if (status === 0) break;
    assert.equal(signal, 'SIGKILL', String(stderr));
    const { code, output } = await runXcron(args);
    assert.equal(code, 0, output);
    contents.push(readContent(directory));
    removeOwn(directory);
    cpSync(original, directory, { recursive: true });
  }
  assert.ok(contents.length >= 5, `killed only ${contents.length} times`);
  for (const content of contents) assert.deepEqual(content, { ...readContent(original), isIntact: true });
});
