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
}

/**
 * Creates a terminal on the standard streams of the process. A pipe that closes early, as in `xcron task list | head`,
 * is not an error and must not interrupt work halfway. Further output is discarded, and the command finishes normally.
 */
export function openProcessTerminal(): Terminal {
  const stdoutClosed = new AbortController();
  const onClosed = (closed: () => void) => (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
    closed();
  };
  process.stdout.on(
    'error',
    onClosed(() => stdoutClosed.abort()),
  );
  process.stderr.on(
    'error',
    onClosed(() => {}),
  );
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
      if (!stdoutClosed.signal.aborted) process.stdout.write(`${line}\n`);
    },
    err: (line) => {
      redraw('');
      process.stderr.write(`${line}\n`);
    },
    ...(process.stdout.isTTY ? { width: process.stdout.columns || DEFAULT_WIDTH } : {}),
    errIsTty,
    ...(errIsTty ? { redraw } : {}),
    stdoutClosed: stdoutClosed.signal,
  };
}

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

/**
 * Shows a progress bar on an interactive terminal, and otherwise prints a progress line periodically. Returns a
 * function that stops the display.
 */
export function showProgress(terminal: Terminal, getProgress: () => Progress): () => void {
  const { redraw } = terminal;
  if (redraw === undefined) {
    const lines = setInterval(() => terminal.err(formatProgress(getProgress())), PROGRESS_LINE_INTERVAL_MS);
    return () => clearInterval(lines);
  }
  const bar = setInterval(() => redraw(formatProgressBar(getProgress())), REDRAW_INTERVAL_MS);
  return () => {
    clearInterval(bar);
    redraw('');
  };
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

export function formatNameList(names: readonly string[]): string {
  const more = names.length > NAMES_SHOWN_MAX ? ` and ${names.length - NAMES_SHOWN_MAX} more` : '';
  return `${names.slice(0, NAMES_SHOWN_MAX).join(', ')}${more}`;
}
