/** Runs the examples of a page against a node that requires tokens. Roles and commands come from the page's text. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { TestContext } from 'node:test';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { startNode } from '../../src/embedded/embedded.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli/cli-harness.ts';
import { COMPILE_CACHE_DIR, captureChildOutput } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';
import { ROOT, readProjectFile } from '../support/project-files.ts';

export const NODE_TOKEN = 'the-token-of-the-node';
export const METRICS_TOKEN = 'the-metrics-token';

/** Returns the first group of the pattern, or its match. Fails if the page no longer has the text. */
export function quote(page: string, pattern: RegExp): string {
  const found = pattern.exec(readProjectFile(page));
  assert.ok(found !== null, `${page} does not contain ${pattern}`);
  return found[1] ?? found[0];
}

/** Returns the first code block of the page that contains the text. */
export function findBlock(page: string, text: string): string {
  const blocks = [...readProjectFile(page).matchAll(/^```\w+\n([\s\S]*?)^```/gm)];
  const source = blocks.find(([, block]) => block?.includes(text))?.[1];
  assert.ok(source !== undefined, `${page} has no code block with ${text}`);
  return source;
}

/** Creates the working directory of a reader who has installed xcron. */
function createWorkspace(t: TestContext): string {
  const folder = createTemporaryDirectory(t);
  for (const name of ['bin', 'node_modules']) mkdirSync(join(folder, name));
  symlinkSync(ROOT, join(folder, 'node_modules', 'xcron'));
  symlinkSync(join(ROOT, 'node_modules', 'zod'), join(folder, 'node_modules', 'zod'));
  const script = `#!/bin/sh\nexec "${process.execPath}" "${commandLine(ROOT)}" "$@"\n`;
  writeFileSync(join(folder, 'bin', 'xcron'), script, { mode: 0o755 });
  return folder;
}

export async function openGuideNode(t: TestContext) {
  const folder = createWorkspace(t);
  const metricsTokenFile = join(folder, 'metrics-token');
  writeFileSync(metricsTokenFile, METRICS_TOKEN, { mode: 0o600 });
  const { url, client, stop } = await startNode({
    dataDir: null,
    token: NODE_TOKEN,
    settings: { metrics_token_file: metricsTokenFile },
  });
  t.after(stop);

  /** Runs one `xcron` command that has no quotes. */
  const cli = (token: string, command: string) =>
    runCliInProcess(command.trim().split(/ +/).slice(1), { XCRON_SERVER: url, XCRON_API_TOKEN: token });

  async function mustRun(token: string, command: string): Promise<string> {
    const { code, out, err } = await cli(token, command);
    assert.equal(code, 0, `${command}\n${out}\n${err}`);
    return out;
  }

  function write(file: string, source: string): void {
    writeFileSync(join(folder, file), source.replaceAll('http://127.0.0.1:8000', url));
  }

  /** Starts a program, which is killed when the test ends. */
  function start(token: string, program: string, ...args: readonly string[]) {
    write('.curlrc', `fail-with-body\nsilent\nshow-error\n${token && `header = "authorization: Bearer ${token}"\n`}`);
    const env = {
      ...process.env,
      PATH: [join(folder, 'bin'), process.env.PATH].join(delimiter),
      CURL_HOME: folder,
      NODE_COMPILE_CACHE: COMPILE_CACHE_DIR,
      PYTHONPATH: join(ROOT, 'clients', 'python'),
      PYTHONDONTWRITEBYTECODE: '1',
      XCRON_SERVER: url,
      XCRON_URL: url,
      XCRON_API_TOKEN: token,
    };
    const child = spawn(program, args, { cwd: folder, env, stdio: ['ignore', 'pipe', 'pipe'] });
    const exited = new Promise((resolve) => child.once('close', resolve));
    t.after(() => child.kill('SIGKILL'));
    return { output: captureChildOutput(child).output, exited };
  }

  async function finish({ output, exited }: ReturnType<typeof start>): Promise<string> {
    assert.equal(await exited, 0, output());
    return output();
  }

  let tokenCount = 0;
  return {
    url,
    folder,
    admin: client,
    cli,
    mustRun,
    write,
    start,
    waitForSuccess: (taskId: string, describeFailure = () => 'the run has not succeeded') =>
      until(async () => (await client.get(taskId))?.last_run?.state === 'succeeded', describeFailure),
    /** Runs the page's command that creates the token with this name. */
    createNamedToken: (page: string, name: string) =>
      mustRun(NODE_TOKEN, quote(page, new RegExp(`^xcron token create ${name} .*`, 'm'))),
    createToken: (role: string, flags = '') =>
      mustRun(NODE_TOKEN, `xcron token create t${tokenCount++} --role ${role} ${flags}`),
    /** `curl` sends the token too, unless it is empty. */
    runShell(token: string, source: string): Promise<string> {
      write('example.sh', source);
      return finish(start(token, 'bash', '-euo', 'pipefail', 'example.sh'));
    },
    runModule(source: string): Promise<string> {
      write('example.mts', source);
      return finish(start('', process.execPath, 'example.mts'));
    },
  };
}
