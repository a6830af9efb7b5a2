import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { pinnedPackage } from '../../src/cli/launch/runtime.mjs';
import { ROOT } from '../support/project-files.ts';

export const SATISFIED_ENGINES = '>=26.0';
/** An `engines` range for which every version of Node is too old. */
export const UNSATISFIABLE_ENGINES = '>=9999.0';

const PINNED = pinnedPackage();

/** A minimal project around the real launcher, in a temporary directory. */
export interface LauncherProject {
  readonly root: string;
  write(path: string, content: string): void;
  read(path: string): string;
  /** Makes node_modules match the lockfile. */
  markInstalled(): void;
  run(args: readonly string[], env?: Readonly<Record<string, string>>): Promise<ProcessResult>;
  start(args: readonly string[], env?: Readonly<Record<string, string>>): RunningProcess;
}

export interface ProcessResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunningProcess {
  readonly process: ChildProcess;
  stdout(): string;
  /** Resolves when the output matches. */
  waitForOutput(pattern: RegExp): Promise<RegExpExecArray>;
  readonly ended: Promise<ProcessResult>;
}

/** A stub for npm: it records that it ran, and creates the files that `npm ci` would create. */
const NPM_STUB = `
const fs = require('node:fs');
fs.appendFileSync('npm-ran', process.argv.slice(2).join(' ') + '\\n');
if (process.env.NPM_FAILS) process.exit(1);
setTimeout(() => {
  fs.mkdirSync('node_modules/${PINNED}/bin', { recursive: true });
  const node = 'node_modules/${PINNED}/bin/node';
  if (process.env.NPM_BRINGS_NODE && !fs.existsSync(node)) fs.symlinkSync(process.execPath, node);
  fs.copyFileSync('package-lock.json', 'node_modules/.package-lock.json');
}, 200);
`;

export function createLauncherProject(
  t: TestContext,
  engines: string,
  options: { pinned?: boolean } = {},
): LauncherProject {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'xcron-launcher-')));
  t.after(() => removeOwn(root));
  const write = (path: string, content: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  };
  cpSync(join(ROOT, 'ops/tools'), join(root, 'ops/tools'), { recursive: true });
  // The packages that these builders need are not installed here.
  for (const builder of ['build-bundle.ts', 'build-ui.ts']) rmSync(join(root, 'ops/tools', builder));
  for (const part of ['xcron.mjs', 'launch']) {
    cpSync(join(ROOT, 'src/cli', part), join(root, 'src/cli', part), { recursive: true });
  }
  const scripts = { start: 'exec node src/cli/xcron.mjs serve' };
  const manifest = { name: 'xcron', private: true, type: 'module', engines: { node: engines }, scripts };
  write('package.json', JSON.stringify(manifest));
  const needed = { version: '1.0.0', integrity: 'sha512-a' };
  const pinned = options.pinned === false ? {} : { [`node_modules/${PINNED}`]: { ...needed, optional: true } };
  write('package-lock.json', JSON.stringify({ packages: { '': {}, 'node_modules/needed': needed, ...pinned } }));
  write('npm/package.json', '{ "type": "commonjs" }');
  write('npm/npm-cli.js', NPM_STUB);

  const start = (args: readonly string[], env: Readonly<Record<string, string>> = {}): RunningProcess => {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_|XCRON_)/i.test(name));
    const child = spawn(process.execPath, args, {
      cwd: root,
      // Use a separate process group, as a terminal does for each command.
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...Object.fromEntries(inherited), npm_execpath: join(root, 'npm/npm-cli.js'), ...env },
    });
    t.after(() => child.kill('SIGKILL'));
    return watch(child);
  };
  return {
    root,
    write,
    read: (path) => readFileSync(join(root, path), 'utf8'),
    markInstalled: () => {
      mkdirSync(join(root, 'node_modules', PINNED, 'bin'), { recursive: true });
      symlinkSync(process.execPath, join(root, 'node_modules', PINNED, 'bin', 'node'));
      cpSync(join(root, 'package-lock.json'), join(root, 'node_modules/.package-lock.json'));
    },
    start,
    run: (args, env) => start(args, env).ended,
  };
}

function watch(child: ChildProcess): RunningProcess {
  let stdout = '';
  let stderr = '';
  const waiting = new Set<() => void>();
  const checkWaiters = () => {
    for (const check of waiting) check();
  };
  child.stdout?.on('data', (chunk: Buffer) => {
    stdout += chunk.toString('utf8');
    checkWaiters();
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    stderr += chunk.toString('utf8');
    checkWaiters();
  });
  const ended = once(child, 'close').then(([code]): ProcessResult => ({ code, stdout, stderr }));
  void ended.then(checkWaiters);
  return {
    process: child,
    stdout: () => stdout,
    waitForOutput: (pattern) =>
      new Promise((resolve, reject) => {
        const check = () => {
          const match = pattern.exec(stdout + stderr);
          if (match === null && child.exitCode === null && child.signalCode === null) return;
          waiting.delete(check);
          if (match) resolve(match);
          else reject(new Error(`ended without printing ${pattern}: ${stdout}${stderr}`));
        };
        waiting.add(check);
        check();
      }),
    ended,
  };
}
