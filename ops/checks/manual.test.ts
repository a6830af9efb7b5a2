import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { createTask, YEARLY_TASK } from '../../test/e2e/client.ts';
import { extractShellBlocks, type ShellBlock } from '../../test/e2e/docs-commands.ts';
import {
  COMPILE_CACHE_DIR,
  captureChildOutput,
  type NodeProcess,
  startNodeProcess,
  until,
} from '../../test/e2e/node-process.ts';
import { openSink, type Sink } from '../../test/e2e/sink.ts';
import { type NatsServer, startNatsServer } from '../scripts/nats-server.ts';
import { removeOwn } from '../scripts/remove-own.mjs';

/** Runs the commands in the docs verbatim against one node. Only the ports and the task id are substituted. */
const ROOT = join(import.meta.dirname, '..', '..');
const PAGES = readdirSync(join(ROOT, 'docs')).filter((name) => name.endsWith('.md'));
/** The task id in the docs, which is replaced with a real one. */
const TASK_ID = '117926962005016576';
/** A block that takes this long is hanging: on an idle machine, each takes seconds. */
const BLOCK_MS_MAX = 150_000;

describe('the shell commands in the docs', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-manual-'));
  let nats: NatsServer;
  let node: NodeProcess;
  let sink: Sink;

  before(async () => {
    writeCommandStubs(join(folder, 'bin'));
    // By default, curl exits with 0 when the node responds with an error.
    writeFileSync(join(folder, '.curlrc'), 'fail-with-body\nsilent\nshow-error\n');
    nats = await startNatsServer();
    sink = await openSink(({ path }) => ({ status: path === '/fails' ? 404 : 200, delayMs: 0 }));
    const flags = ['--node-id', 'n2', '--cluster', 'demo', '--nats-url', nats.url, '--nats-events'];
    node = await startNodeProcess(join(folder, 'node'), { flags });
    // Creates a failure, so that the commands that list failures have something to show.
    const now = new Date().toISOString();
    await createTask(node.url, { schedule: now, callback: { url: `${sink.url}/fails` } });
  });
  after(async () => {
    await node.kill('SIGKILL');
    await sink.close();
    await nats.kill('SIGKILL');
    removeOwn(folder);
  });

  const start = (commands: string, taskId: string) =>
    captureChildOutput(
      spawn('bash', ['--norc', '-euo', 'pipefail', '-c', localize(commands, taskId)], {
        cwd: folder,
        detached: true,
        stdio: ['ignore', 'pipe', 'pipe'],
        env: {
          PATH: [join(folder, 'bin'), process.env.PATH].join(delimiter),
          CURL_HOME: folder,
          NODE_COMPILE_CACHE: COMPILE_CACHE_DIR,
          NATS_URL: nats.url,
          XCRON_SERVER: node.url,
          XCRON_API_TOKEN: 'none-is-needed',
        },
      }),
    );
  const localize = (commands: string, taskId: string): string =>
    commands
      .replaceAll('http://127.0.0.1:8000', node.url)
      .replaceAll('http://127.0.0.1:9000', sink.url)
      .replaceAll('--port 9001', '--port 0')
      .replaceAll(TASK_ID, taskId);

  async function runBlock({ commands, expected }: ShellBlock, taskId: string): Promise<void> {
    if (expected.kind === 'elsewhere') {
      assert.ok(existsSync(join(ROOT, expected.file)), expected.file);
      return;
    }
    const shell = start(commands, taskId);
    const describeOutput = (): string => `${commands}\n${shell.output()}`;
    try {
      if (expected.kind === 'prints')
        await until(() => shell.output().includes(expected.text), describeOutput, BLOCK_MS_MAX);
      else {
        await until(() => shell.process.exitCode !== null, describeOutput, BLOCK_MS_MAX);
        assert.equal(shell.process.exitCode, expected.code, describeOutput());
      }
    } finally {
      killProcessGroup(shell.process);
    }
  }

  for (const page of PAGES) {
    const blocks = extractShellBlocks(readFileSync(join(ROOT, 'docs', page), 'utf8'));
    if (blocks.length === 0) continue;
    test(page, async () => {
      const { taskId } = await createTask(node.url, YEARLY_TASK);
      for (const block of blocks) await runBlock(block, taskId);
    });
  }
});

/** Kills the shell and everything that it started. */
function killProcessGroup({ pid, exitCode }: ChildProcess): void {
  if (pid !== undefined && exitCode === null) process.kill(-pid, 'SIGKILL');
}

/** Writes stubs for programs that readers of the docs have, but this machine may not. */
function writeCommandStubs(bin: string): void {
  const run = (file: string) => `exec "${process.execPath}" "${file}"`;
  const scripts: Readonly<Record<string, string>> = {
    // `xcron serve` would wait forever for servers that do not exist, so only its settings are checked.
    xcron: `[ "\${1-}" = serve ] && set -- "$@" --print-config\n${run(commandLine(ROOT))} "$@"`,
    npm: `[ "$1 $2 $3" = "run sim --" ] || exit 2\nshift 3\n${run(join(ROOT, 'ops/scripts/sim.ts'))} "$@"`,
    nats: `${run(join(ROOT, 'test', 'e2e', 'nats-process.ts'))} "$@"`,
    crontab: `printf '%s\\n' '# mine' '*/5 * * * * /usr/bin/backup --all' '@daily report'`,
  };
  mkdirSync(bin, { recursive: true });
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(bin, name), `#!/usr/bin/env bash\n${script}\n`);
    chmodSync(join(bin, name), 0o755);
  }
}
