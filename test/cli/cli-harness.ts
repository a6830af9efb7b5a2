import { spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { ExitCode } from '../../src/cli/action.ts';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { runCommandLine } from '../../src/cli/program.ts';
import { COMPILE_CACHE_DIR } from '../harness/node-process.ts';

export const CLI_ENTRY = commandLine(fileURLToPath(new URL('../..', import.meta.url)));
const CLI_SOURCE_ENTRY = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export interface CliResult {
  readonly code: ExitCode | number | null;
  readonly out: string;
  readonly err: string;
}

/** Runs the CLI in the test process, which exercises the same code without the 300 ms of spawning a process. */
export async function runCliInProcess(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  /** The columns of the terminal. By default, the output is piped. */
  width?: number,
): Promise<CliResult> {
  const out: string[] = [];
  const err: string[] = [];
  const terminal = {
    out: (line: string) => out.push(line),
    err: (line: string) => err.push(line),
    ...(width === undefined ? {} : { width }),
    errIsTty: false,
    stdoutClosed: new AbortController().signal,
  };
  const listeners = new Set(STOP_SIGNALS.flatMap((signal) => process.listeners(signal)));
  const code = await runCommandLine(args, { terminal, environment });
  // A command leaves its signal handlers, with which this process would ignore Ctrl-C.
  for (const signal of STOP_SIGNALS)
    for (const listener of process.listeners(signal)) if (!listeners.has(listener)) process.off(signal, listener);
  return { code, out: out.join('\n'), err: err.join('\n') };
}

export interface CliProcess {
  out(): string;
  err(): string;
  readonly exited: Promise<CliResult>;
  kill(signal: NodeJS.Signals): void;
  /** Closes the stdout pipe of the process, as `| head` does once it has read enough. */
  closeStdout(): void;
  /** Resolves when the output matches, and rejects if the process exits first. */
  waitForOutput(stream: 'out' | 'err', pattern: RegExp): Promise<RegExpExecArray>;
}

/** Spawns the CLI as a child process, as a user would. The process is killed when the test ends. */
export function spawnCli(
  context: TestContext,
  args: readonly string[],
  options: {
    readonly environment?: Readonly<Record<string, string>>;
    readonly directory?: string;
    readonly stdin?: string;
    /** Runs the sources instead of the bundle, for tests that inspect which modules are loaded. */
    readonly fromSources?: boolean;
  } = {},
): CliProcess {
  const child = spawn(process.execPath, [options.fromSources === true ? CLI_SOURCE_ENTRY : CLI_ENTRY, ...args], {
    cwd: options.directory ?? tmpdir(),
    env: {
      PATH: process.env.PATH ?? '',
      NODE_COMPILE_CACHE: COMPILE_CACHE_DIR,
      // Without credentials, the AWS SDK would query the EC2 metadata address.
      AWS_EC2_METADATA_DISABLED: 'true',
      ...options.environment,
    },
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  child.stdin.end(options.stdin ?? '');
  const text = { out: '', err: '' };
  const waiters = new Set<() => void>();
  const collect = (stream: 'out' | 'err') => (chunk: Buffer) => {
    text[stream] += chunk.toString('utf8');
    for (const check of waiters) check();
  };
  child.stdout.on('data', collect('out'));
  child.stderr.on('data', collect('err'));
  const exited = new Promise<CliResult>((resolve) => {
    child.once('close', (code) => resolve({ code, out: text.out.trimEnd(), err: text.err.trimEnd() }));
  });
  context.after(async () => {
    child.kill('SIGKILL');
    await exited;
  });
  return {
    out: () => text.out,
    err: () => text.err,
    exited,
    kill: (signal) => void child.kill(signal),
    closeStdout: () => void child.stdout.destroy(),
    waitForOutput(stream, pattern) {
      return new Promise((resolve, reject) => {
        const check = (): void => {
          const found = pattern.exec(text[stream]);
          if (found !== null) {
            waiters.delete(check);
            resolve(found);
          }
        };
        waiters.add(check);
        check();
        void exited.then(({ code, out, err }) =>
          reject(new Error(`ended with ${code} before ${pattern}:\n${out}\n${err}`)),
        );
      });
    },
  };
}

export const runCliProcess = (
  context: TestContext,
  ...rest: Parameters<typeof spawnCli> extends [unknown, ...infer R] ? R : never
) => spawnCli(context, ...rest).exited;

export function createTemporaryDirectory(context: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-cli-'));
  // Hooks run in the order of their registration. The nested one runs last, when no node writes to the directory.
  context.after(() => context.after(() => removeOwn(directory)));
  return directory;
}

export async function occupyPort(t: TestContext): Promise<number> {
  const server = createServer((request) => request.destroy());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

export interface RecordedRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingMessage['headers'];
  readonly body: string;
  readonly bytes: Buffer;
}

export interface FakeResponse {
  readonly status: number;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Starts a fake node that returns the responses that the test specifies, and records the requests. */
export async function startFakeNode(
  context: TestContext,
  respond: (recorded: RecordedRequest) => FakeResponse | null | Promise<FakeResponse | null>,
  /** A TLS key and certificate, to simulate an HTTPS proxy in front of the node. */
  tls?: { readonly key: string; readonly cert: string },
) {
  const requests: RecordedRequest[] = [];
  const handleRequest: RequestListener = async (request, response) => {
    const bytes = Buffer.concat(await request.toArray());
    const body = bytes.toString();
    const recorded = { method: request.method ?? '', url: request.url ?? '', headers: request.headers, body, bytes };
    requests.push(recorded);
    const fakeResponse = await respond(recorded);
    if (fakeResponse === null) request.socket.destroy();
    else
      response
        .writeHead(fakeResponse.status, { 'content-type': 'application/json', ...fakeResponse.headers })
        .end(fakeResponse.body ?? '');
  };
  const server = tls === undefined ? createServer(handleRequest) : createTlsServer(tls, handleRequest);
  // The server shares its event loop with the CLI. After a stall, its idle timer would fire before it reads the request
  // that has just arrived, and reset the connection.
  server.keepAliveTimeout = 0;
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  context.after(() => {
    server.closeAllConnections();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  return { url: tls === undefined ? `http://127.0.0.1:${port}` : `https://localhost:${port}`, port, requests };
}

export const problemResponse = (
  status: number,
  code: string,
  detail: string,
  errors: readonly unknown[] = [],
): FakeResponse => ({
  status,
  body: JSON.stringify({ type: `urn:xcron:error:${code}`, title: `title of ${code}`, status, code, detail, errors }),
  headers: { 'content-type': 'application/problem+json' },
});

export const sampleTaskJson = (fields: Readonly<Record<string, unknown>> = {}): string =>
  JSON.stringify({
    id: '289057701458138645',
    name: 'report',
    tags: ['a', 'b'],
    schedule: '0 9 * * 1-5',
    timezone: 'UTC',
    dst: 'once',
    callback: { url: 'http://127.0.0.1:9000/', method: 'POST', headers: {} },
    retry: { attempts: 5, backoff: '1s', backoff_max: '5m' },
    timeout: '30s',
    last_run: {
      id: '289057701458138645-1798621200000',
      state: 'failed',
      scheduled_at: '2026-12-30T09:00:00.000Z',
      ended_at: '2026-12-30T09:00:08.000Z',
      status: 503,
      error: null,
      attempts: 5,
    },
    delivery: 'at_least_once',
    state: 'scheduled',
    version: 1,
    next_at: '2027-01-01T09:00:00.000Z',
    created_at: '2026-12-31T09:00:00.000Z',
    ...fields,
  });
