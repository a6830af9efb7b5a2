import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { createTempDir } from '../../bench/own-servers.ts';
import { killOnExit, untrackChild } from '../../harness/child-cleanup.ts';
import { captureChildOutput } from '../../harness/node-process.ts';
import { waitFor } from '../../harness/wait.ts';

interface ServerCommand {
  readonly program: string;
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** What the server prints once it accepts connections. */
  readonly readyText: string;
}

/** Creates a temporary directory that other users can read, because Apache does not run PHP as root. */
export function createSharedDirectory(cleanup: AsyncDisposableStack, name: string): string {
  const folder = createTempDir(cleanup, name);
  chmodSync(folder, 0o755);
  return folder;
}

/** The server gets its own process group, because Apache signals its whole group when it stops. */
export async function startServer(cleanup: AsyncDisposableStack, command: ServerCommand): Promise<void> {
  const { program, args, env, readyText } = command;
  const server = spawn(program, args, { env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const { output, ended } = captureChildOutput(server);
  const group = -Number(server.pid);
  killOnExit(group);
  cleanup.defer(async () => {
    server.kill('SIGTERM');
    await ended;
    untrackChild(group);
  });
  await waitFor(() => output().includes(readyText) || server.exitCode !== null, output);
  assert.equal(server.exitCode, null, output());
}
