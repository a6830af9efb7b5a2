// @needs nats-server

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { NATS_SERVER, programOf } from './system-tools.ts';

/**
 * A nats-server for tests, benchmarks and `npm run cluster`. It listens on loopback, on a free port unless one is
 * given.
 */
export interface NatsServer {
  readonly url: string;
  readonly port: number;
  readonly pid: number;
  /** Returns everything that the server has printed. */
  output(): string;
  /** Sends the signal, and resolves when the server has exited. */
  kill(signal: 'SIGKILL' | 'SIGTERM'): Promise<void>;
}

export interface NatsServerOptions {
  readonly port?: number;
  /** Extra server flags, such as `-c FILE`. The address and port on the command line override those in the file. */
  readonly flags?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

const ANY_PORT = -1;
const START_MS_MAX = 10_000;

export async function startNatsServer(options: NatsServerOptions = {}): Promise<NatsServer> {
  const { port = ANY_PORT, flags = [], environment = {} } = options;
  const program = programOf(NATS_SERVER);
  // The server has its own process group, so that Ctrl-C reaches only its parent, which stops the server last.
  const child = spawn(program, ['-a', '127.0.0.1', '-p', String(port), ...flags], {
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
    env: { ...process.env, ...environment },
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8');
    stream.on('data', (text: string) => {
      output += text;
    });
  }
  const exited = once(child, 'exit').catch(() => {});
  const failed = once(child, 'error').then(([error]) => {
    throw new Error(`${program} does not start (${String(error)}): ${NATS_SERVER.installHint}`);
  });
  const boundPort = await Promise.race([
    failed,
    waitForPort(
      () => output,
      () => child.exitCode !== null,
    ),
  ]).catch((error) => {
    child.kill('SIGKILL');
    throw error;
  });
  failed.catch(() => {});
  return {
    url: `nats://127.0.0.1:${boundPort}`,
    port: boundPort,
    pid: child.pid ?? 0,
    output: () => output,
    async kill(signal) {
      if (child.exitCode === null && child.signalCode === null) child.kill(signal);
      await exited;
    },
  };
}

async function waitForPort(output: () => string, hasExited: () => boolean): Promise<number> {
  const untilMs = Date.now() + START_MS_MAX;
  for (;;) {
    const [, port] = /Listening for client connections on \S+?:(\d+)\s/.exec(output()) ?? [];
    if (port !== undefined && output().includes('Server is ready')) return Number(port);
    if (hasExited() || Date.now() > untilMs) throw new Error(`nats-server does not start:\n${output()}`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}
