/**
 * `npm run verify [-- --except NAME …]`: runs all checks that must pass before a change is pushed, and prints one line
 * per check. All checks run even if one fails. The output of a failed check follows its line.
 */
import { spawn } from 'node:child_process';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { runNode } from '../../src/cli/launch/child.mjs';
import { ensureSystemTools, localMachine, SYSTEM_TOOLS } from './system-tools.ts';

interface Check {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  /** Set for checks that take minutes, to stream their output. */
  readonly isStreamed?: true;
}

const node = process.execPath;
const bin = (name: string) => join('node_modules', '.bin', name);
const tests = (...files: readonly string[]) => ['--test', '--test-reporter=dot', ...files];
const lintTests = (...names: readonly string[]) => tests(...names.map((name) => `test/lint/${name}.test.ts`));

/** Tests with random cases, or with more cases under `verify`. */
const propertyTests = globSync('test/**/*.test.ts').filter((file) =>
  /'fast-check'|thorough\.ts'/.test(readFileSync(file, 'utf8')),
);

const opsTests = (...names: readonly string[]) => tests(...names.map((name) => `ops/checks/${name}.test.ts`));
/** Checks that skip a part if a program is missing. The spec reporter shows which part, and why. */
const partialTests = (name: string) => ['--test', '--test-reporter=spec', `ops/checks/${name}.test.ts`];
const SKIPPED_TEST = /^\s*﹣ (.*) \([\d.]+ms\) # (.*)$/gm;

const CHECKS: readonly Check[] = [
  { name: 'format-and-lint', command: bin('biome'), args: ['ci', '--error-on-warnings', '.'] },
  { name: 'types', command: bin('tsc'), args: ['-p', '.'] },
  { name: 'types-of-pages', command: bin('tsc'), args: ['-p', 'src/ui'] },
  { name: 'unused-exports', command: bin('knip'), args: ['--no-progress', '--no-config-hints'] },
  { name: 'layering', command: node, args: lintTests('layering') },
  { name: 'repository-rules', command: node, args: lintTests('rules', 'documentation') },
  { name: 'launcher', command: node, args: lintTests('launcher', 'bundle', 'system-tools', 'test-command') },
  { name: 'tools', command: node, args: tests(...globSync('test/{ops,faults}/*.test.ts')) },
  { name: 'manual', command: node, args: opsTests('manual') },
  { name: 'monitoring', command: node, args: opsTests('monitoring') },
  { name: 'pages', command: node, args: opsTests('pages', 'cluster-page', 'overview-page') },
  { name: 'package', command: node, args: opsTests('package', 'client-package', 'programs') },
  // Half a minute with a seed that covers many kinds of fault. `npm run faults` uses other seeds and any duration.
  {
    name: 'faults',
    command: node,
    args: ['ops/faults/main.ts', '--minutes', '0.35', '--seed', '35'],
    isStreamed: true,
  },
  {
    name: 'quiet-faults',
    command: node,
    args: [
      'ops/faults/main.ts',
      ...['lost-wal', 'damaged-task', 'wrong-clock'].flatMap((name) => ['--scenario', name]),
      ...['--rounds', '1'],
    ],
    isStreamed: true,
  },
  {
    name: 'properties',
    command: node,
    args: ['--import', './ops/scripts/more-cases.mjs', ...tests(...propertyTests)],
  },
  { name: 'counts', command: node, args: opsTests('counts') },
  { name: 'simulator', command: node, args: ['ops/scripts/sim.ts', '--seeds', '50'] },
  { name: 'simulated-nodes', command: node, args: ['ops/scripts/sim.ts', '--nodes', '--seeds', '10'] },
  { name: 'simulated-year', command: node, args: opsTests('year') },
  { name: 'nats-servers', command: node, args: opsTests('nats-servers') },
  { name: 'kills', command: node, args: opsTests('kills') },
  { name: 'released', command: node, args: partialTests('released') },
  { name: 'debugger', command: node, args: opsTests('debugger', 'debugger-alone', 'inspector', 'sandbox') },
  { name: 'receivers', command: node, args: partialTests('receivers') },
  { name: 'workers', command: node, args: partialTests('workers') },
  { name: 'python-and-go', command: node, args: partialTests('python-and-go') },
  { name: 'recipes', command: node, args: partialTests('recipes') },
  { name: 'containers', command: node, args: partialTests('containers') },
  { name: 'image', command: node, args: partialTests('image') },
  { name: 'kubernetes', command: node, args: partialTests('kubernetes') },
  { name: 'backups', command: node, args: partialTests('backups') },
  { name: 'helm', command: node, args: partialTests('helm') },
  { name: 'runbook', command: node, args: opsTests('runbook') },
  { name: 'tests', command: node, args: ['ops/scripts/test.ts'], isStreamed: true },
];

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;

const except = parseExcept(process.argv.slice(2));
if (except === undefined) {
  process.stderr.write(`usage: npm run verify [-- --except NAME …]   NAME: ${CHECKS.map((c) => c.name).join(', ')}\n`);
  process.exitCode = EXIT_USAGE;
} else if (!(await ensureSystemTools(SYSTEM_TOOLS, localMachine, 'the checks need'))) {
  process.exitCode = EXIT_USAGE;
} else {
  process.exitCode = (await verify(CHECKS.filter((check) => !except.includes(check.name)))) ? 0 : EXIT_FAILED;
}

function parseExcept(args: readonly string[]): readonly string[] | undefined {
  const names = args.filter((_, position) => position % 2 === 1);
  const areFlagsValid = args.every((argument, position) => position % 2 === 1 || argument === '--except');
  const areNamesValid = names.every((name) => CHECKS.some((check) => check.name === name));
  return areFlagsValid && areNamesValid && args.length === names.length * 2 ? names : undefined;
}

async function verify(checks: readonly Check[]): Promise<boolean> {
  const startedAtMs = performance.now();
  const failed: string[] = [];
  for (const check of checks) {
    const file = check.args.find((argument) => argument.endsWith('.ts'));
    if (file !== undefined && !existsSync(file)) {
      console.log(`FAILED  ${check.name.padEnd(16)} ${file} does not exist`);
      failed.push(check.name);
      continue;
    }
    const checkStartedAtMs = performance.now();
    const { code, output } = check.isStreamed ? await runStreamed(check) : await runCaptured(check);
    if (code !== 0) failed.push(check.name);
    console.log(`${code === 0 ? 'ok    ' : 'FAILED'}  ${check.name.padEnd(16)} ${formatElapsed(checkStartedAtMs)}`);
    if (code !== 0) process.stdout.write(output);
    else for (const [, part, why] of output.matchAll(SKIPPED_TEST)) console.log(`        skipped: ${part}: ${why}`);
  }
  console.log(
    failed.length === 0
      ? `all checks hold (${formatElapsed(startedAtMs).trim()})`
      : `${failed.length} of ${checks.length} checks failed: ${failed.join(', ')} (${formatElapsed(startedAtMs).trim()})`,
  );
  return failed.length === 0;
}

async function runStreamed(check: Check): Promise<{ code: number; output: string }> {
  return { code: await runNode(check.command, check.args), output: '' };
}

function runCaptured(check: Check): Promise<{ code: number; output: string }> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    const child = spawn(check.command, check.args, { stdio: ['ignore', 'pipe', 'pipe'] });
    child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk));
    child.stderr.on('data', (chunk: Buffer) => chunks.push(chunk));
    child.once('error', (error) => resolve({ code: 1, output: `${error.message}\n` }));
    child.once('close', (code) => resolve({ code: code ?? 1, output: Buffer.concat(chunks).toString('utf8') }));
  });
}

function formatElapsed(sinceMs: number): string {
  return `${((performance.now() - sinceMs) / 1000).toFixed(1).padStart(6)} s`;
}
