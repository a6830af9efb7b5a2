/** Follows docs/high-availability.md with the installed package, on hosts in network namespaces. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { findProgram } from '../../ops/tools/system-tools.ts';
import { ensurePackage } from './built-package.ts';
import { cleanEnvironment } from './clean-environment.ts';
import { ensureNatsCli, missingNatsCliReason } from './nats-cli.ts';
import { checkOutRelease, missingHistoryReason } from './released/checkout.ts';

/** When the first process of these namespaces ends, the kernel removes all their processes and interfaces. */
const NAMESPACES = ['--net', '--pid', '--mount-proc', '--kill-child'];
/** A run that reaches this timeout is hung. */
const TIMEOUT_MS = 900_000;
/** The first release with `xcron cluster init`. Its folders have one certificate for both NATS and HTTPS. */
const RELEASE = 'e4e40c04';

function findSkipReason(): string | false {
  const missing = ['unshare', 'nsenter', 'ip', 'tcpdump'].filter((program) => findProgram(program) === null);
  if (missing.length > 0) return `not installed: ${missing.join(', ')}`;
  const probe = spawnSync('unshare', [...NAMESPACES, 'ip', 'link', 'add', 'type', 'bridge'], { encoding: 'utf8' });
  if (probe.status !== 0) return `network namespaces are not available: ${probe.stderr.trim()}`;
  return missingNatsCliReason();
}

/** Runs a program of three-machines/ in a new directory. `prepare` returns further variables for it. */
function runScenario(context: TestContext, file: string, prepare?: (directory: string) => NodeJS.ProcessEnv): void {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-three-machines-'));
  context.diagnostic(`logs of the nodes, if the test fails: ${directory}`);
  const env = cleanEnvironment([join(directory, 'node_modules', '.bin'), ensureNatsCli()]);
  const install = ['install', '--prefix', directory, '--no-audit', '--no-fund', '--prefer-offline', ensurePackage()];
  execFileSync('npm', install, { cwd: directory, env });

  const scenario = [
    process.execPath,
    '--test-reporter=spec',
    '--test-force-exit',
    join(import.meta.dirname, 'three-machines', file),
  ];
  // The shell stays the first process, and reaps the orphans of killed nodes.
  const { status } = spawnSync('unshare', [...NAMESPACES, 'bash', '-c', '"$@"; exit', 'bash', ...scenario], {
    cwd: directory,
    env: { ...env, HOME: directory, ...prepare?.(directory) },
    stdio: 'inherit',
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
  assert.equal(status, 0);
  removeOwn(directory);
}

const skip = findSkipReason();

test('three machines, prepared by xcron cluster init', { skip }, (context) =>
  runScenario(context, 'scenario-process.ts'),
);

test('a cluster is upgraded, renewed, resized and restored', { skip: skip || missingHistoryReason() }, (context) =>
  runScenario(context, 'changes-process.ts', (directory) => ({
    RELEASED_CLI: checkOutRelease(RELEASE, join(directory, 'release')),
  })),
);

test('a single node becomes a cluster', { skip }, (context) => runScenario(context, 'single-node-process.ts'));

test('networks with only IPv6, with NAT, and with a blocked link', { skip }, (context) =>
  runScenario(context, 'networks-process.ts'),
);
