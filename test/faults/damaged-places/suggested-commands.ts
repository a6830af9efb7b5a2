import { type CommandResult, runXcron } from '../../harness/run-xcron.ts';

const COMMAND = /[`'"]xcron ([^`'"]+)[`'"]/g;
/** These two commands are a last resort and are not run, because the goal is a node that starts again. */
const LAST_RESORT = /^store (?:rescue|restore) /;
const COMMANDS_MAX = 10;

/**
 * Runs the commands that a node suggests when it refuses to start, and any that those suggest in turn, each once.
 * Returns the transcript that a user would have seen.
 */
export async function runSuggestedCommands(message: string): Promise<readonly string[]> {
  const queue = commandsIn(message);
  const results = new Map<string, CommandResult>();
  for (let command = queue.shift(); command !== undefined && results.size < COMMANDS_MAX; command = queue.shift()) {
    if (results.has(command) || LAST_RESORT.test(command)) continue;
    const result = await runXcron(command.split(' '));
    results.set(command, result);
    queue.push(...commandsIn(result.output));
  }
  return [...results].map(([command, { code, output }]) => `$ xcron ${command}\n${output}(exit code ${code})`);
}

const commandsIn = (text: string): string[] => [...text.matchAll(COMMAND)].map(([, command = '']) => command);
