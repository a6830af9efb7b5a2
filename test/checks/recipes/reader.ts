import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { chmodSync, globSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { captureChildOutput } from '../../harness/node-process.ts';
import { reservePort } from '../../harness/ports.ts';
import { until } from '../../harness/wait.ts';
import { ROOT } from '../../support/project-files.ts';
import { cleanEnvironment } from '../clean-environment.ts';

/**
 * Simulates a reader who copies programs and commands from the docs into an empty folder. Only ports and paths are
 * changed.
 */
export interface DocsReader {
  readonly folder: string;
  /** The port that replaces 9000. */
  readonly port: number;
  /** Saves a program from the docs under its name. `ports` replaces the ports of other servers that it uses. */
  save(name: string, ports?: Ports): void;
  /** Saves a program, starts it, and waits until it listens. */
  start(t: TestContext, name: string, environment?: Readonly<Record<string, string>>): Promise<StartedProgram>;
  /** Saves and starts a program that does not listen on a port. */
  startWithoutPort(t: TestContext, name: string, ports?: Ports): Omit<StartedProgram, 'url'>;
  /** Runs the command block that starts with `firstWords`, and returns its output. */
  run(firstWords: string): Promise<string>;
  /** Saves a program and runs it to completion. */
  runProgram(name: string, ports?: Ports): Promise<string>;
  /** Starts a long-running command block, and waits until it listens. */
  follow(t: TestContext, firstWords: string, environment?: Readonly<Record<string, string>>): Promise<StartedProgram>;
  remove(): void;
}

/** Maps a port in the docs to its replacement. */
type Ports = Readonly<Record<number, number>>;

export interface StartedProgram {
  readonly url: string;
  readonly output: () => string;
  stop(): Promise<void>;
}

export interface DocsReaderOptions {
  readonly nodeUrl: string;
  readonly tarball: string;
  /** Stubs for programs that a reader would have installed, as shell scripts by name. */
  readonly stubs?: Readonly<Record<string, string>>;
}

const PAGES = globSync(['docs/recipes.md', 'docs/migrate-from-*.md'], { cwd: ROOT })
  .map((page) => readFileSync(join(ROOT, page), 'utf8'))
  .join('\n');

/** In the docs, the line above a program ends with the program's file name. */
const PROGRAM = /`([\w.-]+)`:\n\n```\w+\n([\s\S]*?)```/g;
const PROGRAMS = new Map([...PAGES.matchAll(PROGRAM)].map(([, name = '', text = '']) => [name, text]));
export const PROGRAM_NAMES: readonly string[] = [...PROGRAMS.keys()];

const OWN_BLOCK = /<!-- run by test\/checks\/recipes\.test\.ts -->\n```sh\n([\s\S]*?)```/g;
const BLOCKS = [...PAGES.matchAll(OWN_BLOCK)].map(([, commands = '']) => commands);
export const BLOCK_FIRST_LINES: readonly string[] = BLOCKS.map((block) => block.split('\n', 1)[0] ?? '');

const COMMAND_TIMEOUT_MS = 300_000;

export async function createDocsReader({ nodeUrl, tarball, stubs = {} }: DocsReaderOptions): Promise<DocsReader> {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-recipes-'));
  // The stubs are kept outside the reader's folder, which must start empty.
  const bin = mkdtempSync(join(tmpdir(), 'xcron-programs-'));
  mkdirSync(bin, { recursive: true });
  for (const [name, script] of Object.entries(stubs)) {
    writeFileSync(join(bin, name), `#!/usr/bin/env bash\n${script}\n`);
    chmodSync(join(bin, name), 0o755);
  }
  const port = await reservePort();
  const url = `http://127.0.0.1:${port}`;
  const localize = (text: string): string =>
    text
      .replaceAll('http://127.0.0.1:8000', nodeUrl)
      .replaceAll('/path/to/xcron.tgz', tarball)
      .replace(/\b9000\b/g, String(port));
  const blockOf = (firstWords: string): string =>
    localize(
      BLOCKS.find((block) => block.startsWith(firstWords)) ?? assert.fail(`no commands begin with ${firstWords}`),
    );
  const environment = { ...cleanEnvironment([bin]), XCRON_SERVER: nodeUrl };

  const save = (name: string, ports: Ports = {}): void => {
    let text = localize(PROGRAMS.get(name) ?? assert.fail(`no page has ${name}`));
    for (const [from, to] of Object.entries(ports)) text = text.replaceAll(from, String(to));
    writeFileSync(join(folder, name), text);
  };
  const launch = (program: string, args: readonly string[], more: Readonly<Record<string, string>> = {}) =>
    spawn(program, args, {
      cwd: folder,
      env: { ...environment, ...more },
      stdio: ['ignore', 'pipe', 'pipe'],
      // Runs in its own process group, so that its children are killed with it.
      detached: true,
    });
  const shell = (commands: string): readonly string[] => ['--norc', '-euo', 'pipefail', '-c', commands];

  async function waitForExit(child: ChildProcess, what: string): Promise<string> {
    const { output, ended } = captureChildOutput(child);
    const timeout = setTimeout(() => killGroup(child), COMMAND_TIMEOUT_MS);
    const code = await ended;
    clearTimeout(timeout);
    assert.equal(code, 0, `${what}\n${output()}`);
    return output();
  }

  function manage(t: TestContext, child: ChildProcess) {
    const { output, ended } = captureChildOutput(child);
    const stop = async (): Promise<void> => {
      killGroup(child);
      await ended;
    };
    t.after(stop);
    return { output, stop };
  }

  async function waitForListening(t: TestContext, child: ChildProcess): Promise<StartedProgram> {
    const { output, stop } = manage(t, child);
    await until(() => child.exitCode !== null || isListening(port), output, COMMAND_TIMEOUT_MS);
    assert.equal(child.exitCode, null, output());
    return { url, output, stop };
  }

  return {
    folder,
    port,
    save,
    start(t, name, more) {
      save(name);
      return waitForListening(t, launch(process.execPath, [name], more));
    },
    startWithoutPort(t, name, ports) {
      save(name, ports);
      return manage(t, launch(process.execPath, [name]));
    },
    run(firstWords) {
      const commands = blockOf(firstWords);
      return waitForExit(launch('bash', shell(commands)), commands);
    },
    runProgram(name, ports) {
      save(name, ports);
      return waitForExit(launch(process.execPath, [name]), name);
    },
    follow: (t, firstWords, more) => waitForListening(t, launch('bash', shell(blockOf(firstWords)), more)),
    remove() {
      removeOwn(folder);
      removeOwn(bin);
    },
  };
}

function killGroup({ pid, exitCode, signalCode }: ChildProcess): void {
  if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, 'SIGKILL');
}

const isListening = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
    socket.once('connect', () => socket.destroy());
  });
