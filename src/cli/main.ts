import { EXIT_CODES } from './action.ts';
import { scheduleForcedExit } from './process-exit.ts';
import { runCommandLine } from './program.ts';
import { openProcessTerminal } from './terminal.ts';

try {
  process.exitCode = await runCommandLine(process.argv.slice(2), {
    terminal: openProcessTerminal(),
    environment: process.env,
  });
} catch (error) {
  // An unexpected error. The exit code is not 1, because scripts interpret 1 as a rejected request.
  process.stderr.write(`xcron: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`);
  process.exitCode = EXIT_CODES.invariantBroken;
  scheduleForcedExit(EXIT_CODES.invariantBroken);
}
