import { execFile, spawn } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, readSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

/**
 * The standard streams of a command. The pipes of `spawn` are sockets (libuv, `uv__process_init_stdio`), which a
 * command cannot open as /dev/stdout or /dev/stdin on Linux. So the input is a file, and the output is a named pipe.
 * Both lose their names before the command starts.
 */
export interface CommandStreams {
  readonly stdio: readonly [input: number, output: number, errors: number];
  /** Closes this process's copies of `stdio`. */
  release(): void;
  /** Reads what an exited command has left in the pipe, without waiting for a daemon that still has it open. */
  drain(): void;
}

export interface OutputSink {
  /** The buffer is reused after the call. */
  write(bytes: Buffer): void;
  flush(): void;
}

const CHUNK_BYTES = 65_536;
/** A pipe holds at most 1 MiB (pipe(7)). */
const DRAINED_CHUNKS_MAX = 16;
/**
 * Takes a pipe over when its input ends, as it does with the runner. A daemon that prints would otherwise get SIGPIPE.
 * So the daemons that commands leave behind survive the runner, but their later output is discarded.
 */
const SPARE_READER_SCRIPT = 'read -r line; exec cat <&3';

/**
 * Without `errors`, one pipe keeps standard output and standard error in order. `waitForLog` paces the reads, so that a
 * command that prints faster than the log accepts is slowed down.
 */
export async function openCommandStreams(
  input: string,
  [output, errors]: readonly [output: OutputSink, errors?: OutputSink],
  waitForLog: () => Promise<void>,
): Promise<CommandStreams> {
  const openIn = async (parent: string): Promise<CommandStreams> => {
    const directory = mkdtempSync(join(parent, 'xcron-cron-'));
    const outputPipe = join(directory, 'output');
    const errorPipe = join(directory, 'errors');
    const file = join(directory, 'input');
    try {
      await promisify(execFile)('mkfifo', ['-m', '600', outputPipe, errorPipe]);
      if (input !== '') writeFileSync(file, input, { mode: 0o600 });
      const stdin = openSync(input === '' ? '/dev/null' : file, 'r');
      const first = openPipe(outputPipe, output, waitForLog);
      const second = errors === undefined ? first : openPipe(errorPipe, errors, waitForLog);
      const stdio = [stdin, first.writer, second.writer] as const;
      return {
        stdio,
        release() {
          for (const descriptor of new Set(stdio)) closeSync(descriptor);
        },
        drain() {
          for (const pipe of new Set([first, second])) pipe.drain();
        },
      };
    } finally {
      for (const path of [outputPipe, errorPipe, file]) rmSync(path, { force: true });
      rmdirSync(directory);
    }
  };
  // The temporary directory may be read-only, or on the disk that a log has filled.
  return openIn(tmpdir()).catch((error: unknown) => openIn('/dev/shm').catch(() => Promise.reject(error)));
}

function openPipe(path: string, sink: OutputSink, waitForLog: () => Promise<void>) {
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const writer = openSync(path, 'w');
  const spareReader = openSync(path, 'r');
  const spare = spawn('/bin/sh', ['-c', SPARE_READER_SCRIPT], {
    env: { PATH: process.env.PATH },
    cwd: '/',
    stdio: ['pipe', 'ignore', 'ignore', spareReader],
    detached: true,
  });
  spare.on('error', () => {}).unref();
  closeSync(spareReader);
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  const callback = (count: number): boolean => {
    sink.write(buffer.subarray(0, count));
    void waitForLog().then(() => socket.resume());
    return false;
  };
  const socket: Socket = new Socket({ fd: reader, readable: true, writable: false, onread: { buffer, callback } });
  socket.on('error', () => {});
  socket.on('close', () => {
    sink.flush();
    spare.stdin?.destroy();
  });
  const drain = (): void => {
    for (let chunks = 0; chunks < DRAINED_CHUNKS_MAX && !socket.destroyed; chunks += 1) {
      const count = readAvailable(reader, buffer);
      if (count === 0) break;
      sink.write(buffer.subarray(0, count));
    }
    sink.flush();
    socket.unref();
  };
  return { writer, drain };
}

function readAvailable(descriptor: number, buffer: Buffer): number {
  try {
    return readSync(descriptor, buffer);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return 0;
    throw error;
  }
}
