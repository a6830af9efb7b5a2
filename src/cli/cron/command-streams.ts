import { execFile } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, readSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { CommandOutput } from './command-output.ts';

/**
 * The standard streams of a command. The pipes of `spawn` are sockets (libuv, `uv__process_init_stdio`), which a
 * command cannot open as /dev/stdout or /dev/stdin on Linux. So the input is a file, and the output is a named pipe
 * that keeps standard output and standard error in order. Both lose their names before the command starts.
 */
export interface CommandStreams {
  readonly stdio: readonly [input: number, output: number, errors: number];
  /** Closes this process's copies of `stdio`. */
  release(): void;
  /** Reads what an exited command has left in the pipe, without waiting for a daemon that still has it open. */
  drain(): void;
}

const CHUNK_BYTES = 65_536;
/** A pipe holds at most 1 MiB (pipe(7)). */
const DRAINED_CHUNKS_MAX = 16;

/** `waitForLog` paces the reads, so that a command that prints faster than the log accepts is slowed down. */
export async function openCommandStreams(
  input: string,
  output: CommandOutput,
  waitForLog: () => Promise<void>,
): Promise<CommandStreams> {
  const { reader, writer, stdin } = await openDescriptors(input);
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  const callback = (count: number): boolean => {
    output.write(buffer.subarray(0, count));
    void waitForLog().then(() => socket.resume());
    return false;
  };
  const socket: Socket = new Socket({ fd: reader, readable: true, writable: false, onread: { buffer, callback } });
  socket.on('error', () => {}).on('close', () => output.flush());
  return {
    stdio: [stdin, writer, writer],
    release() {
      closeSync(stdin);
      closeSync(writer);
    },
    drain() {
      for (let chunks = 0; chunks < DRAINED_CHUNKS_MAX && !socket.destroyed; chunks += 1) {
        const count = readAvailable(reader, buffer);
        if (count === 0) break;
        output.write(buffer.subarray(0, count));
      }
      output.flush();
      socket.unref();
    },
  };
}

async function openDescriptors(input: string): Promise<Record<'reader' | 'writer' | 'stdin', number>> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-cron-'));
  const [pipe, file] = [join(directory, 'output'), join(directory, 'input')];
  try {
    await promisify(execFile)('mkfifo', ['-m', '600', pipe]);
    if (input !== '') writeFileSync(file, input, { mode: 0o600 });
    const reader = openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
    return { reader, writer: openSync(pipe, 'w'), stdin: openSync(input === '' ? '/dev/null' : file, 'r') };
  } finally {
    for (const path of [pipe, file]) rmSync(path, { force: true });
    rmdirSync(directory);
  }
}

function readAvailable(descriptor: number, buffer: Buffer): number {
  try {
    return readSync(descriptor, buffer);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return 0;
    throw error;
  }
}
