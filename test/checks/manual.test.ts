import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { type CodeBlock, extractCodeBlocks } from '../e2e/docs-commands.ts';
import { createTask, YEARLY_TASK } from '../harness/client.ts';
import { COMPILE_CACHE_DIR, captureChildOutput, type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { ROOT } from '../support/project-files.ts';
import { SECRET } from './signed-callbacks.ts';

/** Runs the shell and TypeScript examples in the docs verbatim against one node. Only the ports and the task id are substituted. */
const PAGES = readdirSync(join(ROOT, 'docs')).filter((name) => name.endsWith('.md'));
/** The task id in the docs, which is replaced with a real one. */
const TASK_ID = '117926962005016576';
/** A block that takes this long is hanging: on an idle machine, each takes seconds. */
const BLOCK_MS_MAX = 150_000;

describe('the examples in the docs', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-manual-'));
  let nats: NatsServer;
  let node: NodeProcess;
  let sink: Sink;

  before(async () => {
    writeCommandStubs(join(folder, 'bin'));
    // By default, curl exits with 0 when the node responds with an error.
    writeFileSync(join(folder, '.curlrc'), 'fail-with-body\nsilent\nshow-error\n');
    // The TypeScript examples import xcron as an installed package.
    mkdirSync(join(folder, 'node_modules'));
    symlinkSync(ROOT, join(folder, 'node_modules', 'xcron'));
    symlinkSync(join(ROOT, 'node_modules', 'zod'), join(folder, 'node_modules', 'zod'));
    // The node reads the secrets directory that docs/security.md writes to.
    const secrets = join(folder, 'secrets');
    mkdirSync(secrets);
    writeFileSync(join(secrets, 'billing'), SECRET);
    nats = await startNatsServer();
    sink = await openSink(({ path }) => ({ status: path === '/fails' ? 404 : 200, delayMs: 0 }));
    const flags = [
      '--node-id',
      'n2',
      '--cluster',
      'demo',
      '--nats-url',
      nats.url,
      '--nats-events',
      '--secrets-dir',
      secrets,
      // The pages share this node, and only some of them send a token.
      '--insecure-open',
    ];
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

  const prepareCommand = (language: CodeBlock['language'], source: string): readonly [string, string[]] => {
    if (language === 'sh') return ['bash', ['--norc', '-euo', 'pipefail', '-c', source]];
    writeFileSync(join(folder, 'example.mts'), source);
    return [process.execPath, ['example.mts']];
  };
  const start = ({ language, source }: CodeBlock, taskId: string) =>
    captureChildOutput(
      spawn(...prepareCommand(language, localize(source, taskId)), {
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
  const localize = (source: string, taskId: string): string =>
    source
      .replaceAll('http://127.0.0.1:8000', node.url)
      .replaceAll('http://127.0.0.1:9000', sink.url)
      .replaceAll('--port 9001', '--port 0')
      .replaceAll('xcron cron ', 'env -u XCRON_SERVER -u XCRON_API_TOKEN xcron cron ')
      .replaceAll(TASK_ID, taskId);

  async function runBlock(block: CodeBlock, taskId: string): Promise<void> {
    const { source, expected } = block;
    if (expected.kind === 'skipped') return;
    if (expected.kind === 'elsewhere') {
      assert.ok(existsSync(join(ROOT, expected.file)), expected.file);
      return;
    }
    const child = start(block, taskId);
    const describeOutput = (): string => `${source}\n${child.output()}`;
    try {
      if (expected.kind === 'prints')
        await until(() => child.output().includes(expected.text), describeOutput, BLOCK_MS_MAX);
      else {
        await until(() => child.process.exitCode !== null, describeOutput, BLOCK_MS_MAX);
        assert.equal(child.process.exitCode, expected.code, describeOutput());
      }
    } finally {
      killProcessGroup(child.process);
    }
  }

  for (const page of PAGES) {
    const blocks = extractCodeBlocks(readFileSync(join(ROOT, 'docs', page), 'utf8'));
    if (blocks.length === 0) continue;
    test(page, async () => {
      const { taskId } = await createTask(node.url, YEARLY_TASK);
      for (const block of blocks) await runBlock(block, taskId);
    });
  }
});

/** Kills the process and everything that it started. */
function killProcessGroup({ pid, exitCode }: ChildProcess): void {
  if (pid !== undefined && exitCode === null) process.kill(-pid, 'SIGKILL');
}

/** Writes stubs for programs that readers of the docs have, but this machine may not. */
function writeCommandStubs(bin: string): void {
  const run = (file: string) => `exec "${process.execPath}" "${file}"`;
  const scripts: Readonly<Record<string, string>> = {
    // `xcron serve` would wait forever for servers that do not exist, so only its settings are checked.
    xcron: `[ "\${1-}" = serve ] && set -- "$@" --print-config\n${run(commandLine(ROOT))} "$@"`,
    npm: `[ "$1 $2 $3" = "run sim --" ] || exit 2\nshift 3\n${run(join(ROOT, 'test/sim/main.ts'))} "$@"`,
    nats: `${run(join(ROOT, 'test', 'e2e', 'nats-process.ts'))} "$@"`,
    crontab: `printf '%s\\n' '# mine' '*/5 * * * * /usr/bin/backup --all' '@daily report'`,
    // A block that changes the machine needs a directive. Without one, it must fail before it has any effect.
    ...Object.fromEntries(['apt', 'systemctl', 'useradd'].map((name) => [name, `echo "${name} is not run"; exit 1`])),
  };
  mkdirSync(bin, { recursive: true });
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(bin, name), `#!/usr/bin/env bash\n${script}\n`);
    chmodSync(join(bin, name), 0o755);
  }
}
