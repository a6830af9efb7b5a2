import { execFile } from 'node:child_process';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { ROOT } from '../support/project-files.ts';
import { COMPILE_CACHE_DIR } from './node-process.ts';

export interface CommandResult {
  /** The exit code, or null if a signal terminated the process. */
  readonly code: number | null;
  /** The process's stdout, followed by its stderr. */
  readonly output: string;
}

/** Runs an xcron command in its own process, as a user would. `program` is the CLI path of another version. */
export const runXcron = (
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  program = commandLine(ROOT),
): Promise<CommandResult> =>
  new Promise((done) => {
    const child = execFile(
      process.execPath,
      [program, ...args],
      { env: { PATH: process.env.PATH ?? '', NODE_COMPILE_CACHE: COMPILE_CACHE_DIR, ...environment } },
      (_, out, err) => done({ code: child.exitCode, output: `${out}${err}` }),
    );
  });
