import { Command, CommanderError, type ErrorOptions, type ParseOptionsResult } from 'commander';
import { findNameWithAllWords } from '../lib/text/did-you-mean.ts';
import { truncateText } from '../lib/text/untrusted-text.ts';
import { readPackageManifest } from '../server/version.ts';
import { isAfterSynonym } from '../tasks/upstream/after-synonyms.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, EXIT_CODES_HELP, type ExitCode } from './action.ts';
import { addApplyCommands } from './apply/apply-commands.ts';
import { addCalendarCommands } from './calendars.ts';
import { addClusterCommands } from './cluster/cluster-commands.ts';
import { addDebugCommands } from './cluster/debug-commands.ts';
import { addEventsCommand } from './cluster/events.ts';
import { addStatusCommand } from './cluster/status.ts';
import { addTargetCommands } from './cluster/target-commands.ts';
import { addCronCommand } from './cron/cron-command.ts';
import { addJobCommands } from './jobs/job-commands.ts';
import { addNotificationCommands } from './notifications.ts';
import { refuseRepeatedOptions } from './repeated-options.ts';
import { addReportCommand } from './report/report-command.ts';
import { addDoctorCommand, addServeCommand } from './serve/node-commands.ts';
import { addStoreCommands } from './store/store-commands.ts';
import { addListenCommand } from './tasks/listen.ts';
import { addTaskCommands } from './tasks/task-commands.ts';
import type { Terminal } from './terminal.ts';
import { addTokenCommands } from './tokens.ts';
import { addWaitCommand } from './wait-command.ts';

/** Parses the arguments, runs the command and returns its exit code. Does not exit the process. */
export async function runCommandLine(args: readonly string[], context: CommandContext): Promise<ExitCode> {
  let code: ExitCode = EXIT_CODES.done;
  const program = buildProgram(async (action) => {
    code = await action(context);
  }, context.terminal);
  refuseRepeatedOptions(program);
  // The output of these commands is a log, whose loss must not stop them. That of any other is its result.
  program.hook('preAction', (_, command) => {
    const isService = ['serve', 'cron'].includes(command.name());
    if (isService && !command.opts().dryRun && !command.opts().printConfig) context.terminal.dropUnwritableOutput?.();
  });
  try {
    await program.parseAsync([...translateConfFlag(args)], { from: 'user' });
    return code;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    // commander uses exit code 0 when the user requested the help or the version. Help that is printed because a
    // command is missing is a usage error.
    return error.exitCode === 0 ? EXIT_CODES.done : EXIT_CODES.usage;
  }
}

/**
 * Translates `-conf FILE` into `serve --config FILE`. It was the only flag of the original xcron, and all forms that
 * Go's flag parser accepts are supported.
 */
function translateConfFlag(args: readonly string[]): readonly string[] {
  const [first = '', ...rest] = args;
  const match = /^--?conf(=|$)/.exec(first);
  if (match === null) return args;
  return ['serve', '--config', ...(match[1] === '' ? [] : [first.slice(match[0].length)]), ...rest];
}

/** Builds the commander program with all commands and their help texts. The documentation is also generated from it. */
export function buildProgram(run: ActionRunner, terminal: Pick<Terminal, 'out' | 'err'>): Command {
  const program = new TypoAwareCommand('xcron')
    .description(
      'A self-hosted, durable scheduler for cron jobs and delayed jobs: HTTP callbacks, workers and crontabs.',
    )
    .version(readPackageManifest().version, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .helpCommand('help [command]', 'print the help for a command')
    .addHelpText('after', `\n${FIRST_STEPS_HELP}\n\n${EXIT_CODES_HELP}`)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.out(text.replace(/\n$/, '')),
      writeErr: (text) => terminal.err(text.replace(/\n$/, '')),
      outputError: (text, write) => write(`xcron: ${addQuotingHint(text.replace(/^error: /, ''))}`),
    })
    .showHelpAfterError('Run the same command with --help to see its options.');
  addServeCommand(program, run);
  addCronCommand(program, run);
  addStatusCommand(program, run);
  addTaskCommands(program, run);
  addJobCommands(program, run);
  addApplyCommands(program, run);
  addReportCommand(program, run);
  addClusterCommands(program, run);
  addTargetCommands(program, run);
  addTokenCommands(program, run);
  addCalendarCommands(program, run);
  addNotificationCommands(program, run);
  addEventsCommand(program, run);
  addListenCommand(program, run);
  addStoreCommands(program, run);
  addDoctorCommand(program, run);
  addWaitCommand(program, run);
  addDebugCommands(program, run);
  return program;
}

/** Verbs that users type for one another. The first of a group that exists as a subcommand is suggested. */
const SYNONYMS = [
  ['serve', 'run', 'start', 'up'],
  ['create', 'enqueue', 'add', 'new'],
  ['remove', 'revoke', 'cancel', 'delete', 'rm'],
];

/**
 * A command whose error for a missing required option also names the unknown option. By default, commander reports a
 * misspelled required option only as missing, and suggests names only by their spelling.
 */
class TypoAwareCommand extends Command {
  #unknownOption: string | undefined;

  override createCommand(name?: string): Command {
    return new TypoAwareCommand(name);
  }

  override parseOptions(args: string[]): ParseOptionsResult {
    const parsed = super.parseOptions(args);
    this.#unknownOption = parsed.unknown.find((word) => word.startsWith('-'));
    return parsed;
  }

  override error(message: string, options?: ErrorOptions): never {
    const intended = this.#findIntendedName(options?.code);
    if (intended !== undefined) return super.error(`${message.split('\n')[0]}\n(Did you mean ${intended}?)`, options);
    const isMisspelled = options?.code === 'commander.missingMandatoryOptionValue' && this.#unknownOption !== undefined;
    return super.error(isMisspelled ? `${message}, and '${this.#unknownOption}' is unknown` : message, options);
  }

  #findIntendedName(errorCode: string | undefined): string | undefined {
    if (errorCode === 'commander.unknownCommand') {
      const synonyms = SYNONYMS.find((group) => group.includes(this.args[0] ?? ''));
      return synonyms?.find((name) => this.commands.some((command) => command.name() === name));
    }
    if (errorCode !== 'commander.unknownOption' || this.#unknownOption === undefined) return undefined;
    const flags = this.options.flatMap(({ long, hidden, negate }) => (hidden || negate ? [] : (long ?? [])));
    const given = this.#unknownOption.replace(/=.*/s, '');
    // In a command without a schedule, `--after` is a cursor.
    if (isAfterSynonym(given) && flags.includes('--after') && flags.includes('--schedule')) return '--after';
    return findNameWithAllWords(given, flags);
  }
}

const ARGUMENTS_SHOWN_CHARS_MAX = 40;

/**
 * Adds a hint about quoting to a "too many arguments" error. The shell splits an unquoted schedule at whitespace and
 * expands each `*` to the names of all files.
 */
const addQuotingHint = (problem: string): string =>
  problem.replace(
    /^(too many arguments for '(?:create|update|preview)')\. Expected (\d+) arguments? but got (\d+): (.*?)\.?\s*$/s,
    (_, prefix: string, expected: string, got: string, words: string) =>
      `${prefix}: ${truncateText(words, ARGUMENTS_SHOWN_CHARS_MAX)} (${got} instead of ${expected}). ` +
      "A schedule, or any text with spaces, needs quotation marks, such as '*/5 * * * *'.\n",
  );

const FIRST_STEPS_HELP = `First steps:
  xcron serve     start a node on http://127.0.0.1:8000 with its data in ./data
  xcron listen    in a second terminal: print every callback that arrives at http://127.0.0.1:9000
  xcron task create --schedule '@every 10s' --url http://127.0.0.1:9000/ --name hello
  xcron task list

Jobs and workers:
  xcron job enqueue shop:welcome --data '{"name":"Ada"}'
  xcron job list
  A job waits for a worker, which you write with the TypeScript, Python or Go SDK.

Crontabs:
  xcron cron ./crontab    instead of "xcron serve": start a node and run the file's commands`;
