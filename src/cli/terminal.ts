import { fstatSync, writeFileSync } from 'node:fs';

/** The output streams of a command: results go to `out`, and diagnostics go to `err`. */
export interface Terminal {
  out(line: string): void;
  err(line: string): void;
  /** The columns of `out`. Undefined if it is a pipe or a file, whose format must stay stable for scripts. */
  readonly width?: number;
  /** Whether `err` is an interactive terminal. */
  readonly errIsTty: boolean;
  /** Writes a status line that the next output overwrites. Undefined if `err` is not an interactive terminal. */
  readonly redraw?: (line: string) => void;
  /** Aborted when the reader closes `out` (EPIPE). Commands that only print output then exit. */
  readonly stdoutClosed: AbortSignal;
  /** Makes the standard streams drop what they cannot write, for a process that must outlive its log. */
  readonly dropUnwritableOutput?: () => void;
}

/**
 * Creates a terminal on the standard streams of the process. A pipe that closes early, as in `xcron task list | head`,
 * is not an error and must not interrupt work halfway. Further output is discarded, and the command finishes normally.
 */
export function openProcessTerminal(): Terminal {
  const stdoutClosed = new AbortController();
  const streams = [process.stdout, process.stderr];
  let isDropping = false;
  for (const stream of streams) {
    if (fstatSync(stream.fd).isFile()) stream._write = writeCompletely;
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE' && !isDropping) throw error;
      if (stream === process.stdout) stdoutClosed.abort();
    });
  }
  const print = (stream: NodeJS.WriteStream, line: string): void => {
    if (!isDropping || stream.writableLength < LOG_BUFFER_BYTES_MAX) stream.write(`${line}\n`);
  };
  const errIsTty = process.stderr.isTTY === true;
  let isDrawn = false;
  const redraw = (line: string): void => {
    if (line === '' && !isDrawn) return;
    // A line that is wider than the terminal would wrap, and could not be overwritten.
    process.stderr.write(`${CLEAR_LINE}${line.slice(0, Math.max(0, (process.stderr.columns ?? DEFAULT_WIDTH) - 1))}`);
    isDrawn = line !== '';
  };
  return {
    out: (line) => {
      redraw('');
      if (!stdoutClosed.signal.aborted) print(process.stdout, line);
    },
    err: (line) => {
      redraw('');
      print(process.stderr, line);
    },
    ...(process.stdout.isTTY ? { width: process.stdout.columns || DEFAULT_WIDTH } : {}),
    errIsTty,
    ...(errIsTty ? { redraw } : {}),
    stdoutClosed: stdoutClosed.signal,
    dropUnwritableOutput() {
      isDropping = true;
      for (const stream of streams) {
        // An error listener is not enough: after a failed write, the stream can need a 'drain' that never comes.
        const write = stream._write.bind(stream);
        stream._write = (chunk, encoding, done) => write(chunk, encoding, () => done());
        Object.assign(stream, { _writev: null });
      }
    },
  };
}

/** Node's own writer ignores a partial write, so output that fills the disk would be truncated without an error. */
function writeCompletely(this: { fd: number }, chunk: Buffer, _: unknown, done: (error?: Error) => void): void {
  try {
    writeFileSync(this.fd, chunk);
    done();
  } catch (error) {
    done(error as Error);
  }
}

/** How much of a log waits in memory for a pipe whose reader has stalled (I10). */
const LOG_BUFFER_BYTES_MAX = 16 * 1_024 * 1_024;

/** For a terminal that reports no size. */
const DEFAULT_WIDTH = 80;

/** The ANSI sequence that moves the cursor to the start of the line and erases the line. */
const CLEAR_LINE = '\r\u001B[K';

/** The progress of a long-running command. */
export interface Progress {
  readonly done: number;
  /** The total number of items, or null if it is not known yet. */
  readonly total: number | null;
  /** Describes the counted items, such as "tasks paused". */
  readonly label: string;
}

const REDRAW_INTERVAL_MS = 200;
const PROGRESS_LINE_INTERVAL_MS = 2_000;
const BAR_CHARS = 20;

/** Shows a progress bar on an interactive terminal, and otherwise prints a progress line periodically. */
export function showProgress(terminal: Terminal, getProgress: () => Progress): Disposable {
  const { redraw } = terminal;
  const timer = redraw
    ? setInterval(() => redraw(formatProgressBar(getProgress())), REDRAW_INTERVAL_MS)
    : setInterval(() => terminal.err(formatProgress(getProgress())), PROGRESS_LINE_INTERVAL_MS);
  return {
    [Symbol.dispose]() {
      clearInterval(timer);
      redraw?.('');
    },
  };
}

/** Shows the elapsed time on an interactive terminal until `work` settles. */
export function showElapsed<T>({ redraw }: Terminal, label: string, work: Promise<T>): Promise<T> {
  if (redraw === undefined) return work;
  const startedAtMs = performance.now();
  const draw = (): void => redraw(`${label} (${Math.floor((performance.now() - startedAtMs) / 1_000)} s)`);
  const timer = setInterval(draw, REDRAW_INTERVAL_MS);
  return work.finally(() => {
    clearInterval(timer);
    redraw('');
  });
}

export function formatProgress({ done, total, label }: Progress): string {
  const of = total === null ? '' : ` of ${total.toLocaleString('en-US')}`;
  return `${done.toLocaleString('en-US')}${of} ${label}`;
}

export function formatProgressBar(progress: Progress): string {
  const { done, total } = progress;
  if (total === null) return formatProgress(progress);
  // `done` can exceed `total`, because other clients may create tasks in the meantime.
  const fraction = total === 0 ? 1 : Math.min(1, done / total);
  const full = Math.floor(fraction * BAR_CHARS);
  const percent = `${Math.floor(fraction * 100)}`.padStart(3);
  return `[${'#'.repeat(full)}${'.'.repeat(BAR_CHARS - full)}] ${percent} %  ${formatProgress(progress)}`;
}

const NAMES_SHOWN_MAX = 20;

export function formatNameList(names: readonly string[], shownMax = NAMES_SHOWN_MAX): string {
  const more = names.length > shownMax ? ` and ${names.length - shownMax} more` : '';
  return `${names.slice(0, shownMax).join(', ')}${more}`;
}
