import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { openNatsCluster } from '../harness/nats-cluster.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { LAUNCHER, startNode } from './measuring.ts';

/**
 * Creates a directory that is removed when the measurement ends, even if it fails or is killed. The servers below are
 * scoped the same way.
 */
export function createTempDir(cleanup: AsyncDisposableStack, name: string): string {
  const folder = mkdtempSync(join(tmpdir(), `xcron-bench-${name}-`));
  registerCleanup(cleanup, folder, () => removeOwn(folder));
  return folder;
}

let cleanupPipe: Socket | null = null;

/** `resource` is a directory or a process id. If this process is killed, `after-a-kill.ts` releases it. */
function registerCleanup(cleanup: AsyncDisposableStack, resource: string | number, release: () => unknown): void {
  cleanupPipe ??= startCleanupProcess();
  cleanupPipe.write(`+${resource}\n`);
  cleanup.defer(async () => {
    await release();
    cleanupPipe?.write(`-${resource}\n`);
  });
}

function startCleanupProcess(): Socket {
  // Detached, because Ctrl-C signals the whole process group and must not stop the cleanup process.
  const child = spawn(process.execPath, [fileURLToPath(new URL('after-a-kill.ts', import.meta.url))], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  const input = child.stdin as Socket;
  child.unref();
  input.unref();
  return input;
}

/** The server of another product. */
export interface PeerServer {
  readonly port: string;
  readonly pid: number;
}

export function spawnServer(
  cleanup: AsyncDisposableStack,
  program: string,
  flags: readonly string[],
  options: SpawnOptions = {},
): ChildProcess {
  const child = spawn(program, flags, { stdio: 'ignore', ...options });
  const ended = once(child, 'exit');
  registerCleanup(cleanup, child.pid ?? 0, async () => {
    // On SIGINT, PostgreSQL terminates its backends. On SIGTERM it would wait for its clients.
    child.kill('SIGINT');
    await ended;
  });
  return child;
}

export async function startNodeIn(
  cleanup: AsyncDisposableStack,
  folder: string,
  flags: readonly string[] = [],
  program?: string,
  environment?: NodeJS.ProcessEnv,
): Promise<NodeProcess> {
  const node = await startNode(folder, flags, program, environment);
  registerCleanup(cleanup, node.pid, () => node.kill('SIGKILL'));
  return node;
}

export async function startBenchNode(
  cleanup: AsyncDisposableStack,
  program?: string,
  environment?: NodeJS.ProcessEnv,
): Promise<readonly [NodeProcess]> {
  return [await startNodeIn(cleanup, createTempDir(cleanup, 'node'), [], program, environment)];
}

/** Returns a function that starts three nodes, always on the same directories, and returns them with the leader first. */
export async function openBenchCluster(
  cleanup: AsyncDisposableStack,
  program = LAUNCHER,
  moreFlags: readonly string[] = [],
): Promise<() => Promise<readonly NodeProcess[]>> {
  // Benchmarks measure the default election timeout.
  const cluster = await openNatsCluster([], { XCRON_ELECTION_TIMEOUT: undefined, ...process.env }, [], program);
  registerCleanup(cleanup, dirname(cluster.directoryOf('n1')), cluster.close);
  registerCleanup(cleanup, cluster.nats.pid, cluster.close);
  const names = ['n1', 'n2', 'n3'];
  const flags = ['--peers', names.join(','), ...moreFlags];
  return async () => {
    const nodes = await Promise.all(names.map((name) => cluster.start(name, flags)));
    for (const node of nodes) registerCleanup(cleanup, node.pid, () => node.kill('SIGKILL'));
    const leader = cluster.node(await cluster.leader());
    return [leader, ...nodes.filter((node) => node !== leader)];
  };
}

export const startBenchCluster = async (
  ...args: Parameters<typeof openBenchCluster>
): Promise<readonly NodeProcess[]> => (await openBenchCluster(...args))();
