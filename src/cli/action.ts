import type { Terminal } from './terminal.ts';

/** The context in which a CLI command runs: the terminal and the environment variables. */
export interface CommandContext {
  readonly terminal: Terminal;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/**
 * The handler of a CLI command. Each handler imports heavy packages (fastify, better-sqlite3, undici) lazily, so that
 * `--help` and `task` start without loading them.
 */
export type CommandAction = (context: CommandContext) => Promise<ExitCode>;
/** Runs a command handler and stores its exit code, because commander discards the return value of an action. */
export type ActionRunner = (action: CommandAction) => Promise<void>;

/** A handler that takes the arguments of its command, then the options, and then the context. */
type Handler<Inputs extends unknown[]> = (...parameters: [...Inputs, CommandContext]) => Promise<ExitCode>;

/** Returns a commander action that loads a handler and runs it. commander passes the command last, which is dropped. */
export const createAction =
  <Inputs extends unknown[]>(run: ActionRunner, load: () => Promise<Handler<Inputs>>) =>
  (...given: unknown[]): Promise<void> =>
    run(async (context) => (await load())(...(given.slice(0, -1) as Inputs), context));

/** The exit codes of the CLI. Scripts rely on them, so they must never be renumbered. */
export const EXIT_CODES = {
  done: 0,
  refused: 1,
  /** An invalid flag, argument, environment variable or configuration file. */
  usage: 2,
  /** No node is reachable, or the cluster has no leader. The request was not executed. */
  unavailable: 3,
  /** The outcome is unknown: the request may or may not have been executed. */
  unknown: 4,
  /** `xcron report` found runs that failed or were missed, `xcron status` found incidents, or an awaited job failed. */
  checkFailed: 5,
  /** EX_SOFTWARE of sysexits(3). */
  invariantBroken: 70,
  /** EX_IOERR of sysexits(3). */
  storage: 74,
} as const;

export type ExitCode = (typeof EXIT_CODES)[keyof typeof EXIT_CODES];

/** Prints why a command fails, and returns its exit code. The caller escapes any untrusted text. */
export function printError(terminal: Terminal, code: ExitCode, message: string): ExitCode {
  terminal.err(`xcron: ${message}`);
  return code;
}

export const EXIT_CODES_HELP = `Exit codes:
  0 success · 1 rejected · 2 usage or configuration · 3 no node or no leader
  4 outcome unknown · 5 missing runs or incidents · 70 invariant violated · 74 storage error`;
