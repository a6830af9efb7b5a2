import type { Command, Option } from 'commander';
import { buildProgram } from '../../../src/cli/program.ts';
import { SETTING_NAMES, toCliFlag } from '../../../src/server/config/settings.ts';
import { inlineCode, markdownTable, toSentence } from './markdown.ts';

/** The options that are documented once at the top of the page, like those that have an environment variable. */
const COMMON_FLAGS: ReadonlySet<string> = new Set(['--server', '--api-token-file', '--json', '--help']);
const SETTING_FLAGS: ReadonlySet<string> = new Set(SETTING_NAMES.map(toCliFlag));

/**
 * Generates the CLI reference from the `--help` texts, with a section for each command group and for each command that
 * has its own options.
 */
export function renderCommandSections(): string {
  const noop = (): void => {};
  const program = buildProgram(async () => {}, { out: noop, err: noop });
  return commandsOf(program)
    .flatMap((command) => sectionsOf(command, `xcron ${command.name()}`))
    .join('\n\n');
}

const commandsOf = (command: Command): readonly Command[] => command.commands.filter((one) => one.name() !== 'help');

function sectionsOf(command: Command, path: string): readonly string[] {
  const subcommands = commandsOf(command);
  if (subcommands.length === 0) return [sectionOf(command, path, '##')];
  const rows = subcommands.map((one) => [
    inlineCode(usageOf(one, `${path} ${one.name()}`)),
    toSentence(one.description()),
  ]);
  return [
    `## ${path}\n\n${toSentence(command.description())}\n\n${markdownTable(['command', 'description'], rows)}`,
    ...subcommands.filter(needsSection).map((one) => sectionOf(one, `${path} ${one.name()}`, '###')),
  ];
}

/** Whether a command needs its own section rather than a single table row. */
const needsSection = (command: Command): boolean =>
  ownOptions(command).length > 0 || command.registeredArguments.some(({ required }) => !required);

const takesSettings = (command: Command): boolean => command.options.some(({ long }) => long === toCliFlag('httpPort'));

function ownOptions(command: Command): readonly Option[] {
  const isSetting = takesSettings(command) ? SETTING_FLAGS : new Set<string>();
  const options = command.createHelp().visibleOptions(command);
  return options.filter(
    ({ long, defaultValue }) =>
      defaultValue !== null && (long === undefined || !(COMMON_FLAGS.has(long) || isSetting.has(long))),
  );
}

function usageOf(command: Command, path: string): string {
  const needed = ownOptions(command).filter(({ mandatory }) => mandatory);
  const given = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
    return argument.required ? `<${name}>` : `[${name}]`;
  });
  return [path, ...needed.map(({ flags }) => flags), ...given].join(' ');
}

function sectionOf(command: Command, path: string, level: '##' | '###'): string {
  const rows = [
    ...command.registeredArguments.map((argument) => [inlineCode(argument.name()), argument.description]),
    ...ownOptions(command).map((option) => [inlineCode(option.flags), `${option.description}${defaultOf(option)}`]),
    ...(takesSettings(command) ? [['every [setting](settings.md)', 'as a flag']] : []),
  ];
  const usage = `\`\`\`\n${usageOf(command, path)}\n\`\`\``;
  return [
    `${level} ${path}`,
    toSentence(command.description()),
    usage,
    markdownTable(['argument or option', 'description'], rows),
  ].join('\n\n');
}

const defaultOf = ({ defaultValue, envVar }: Option): string => {
  const variable = envVar === undefined ? '' : `\`${envVar}\`, or `;
  return defaultValue === undefined || Array.isArray(defaultValue) ? '' : ` (default: ${variable}${defaultValue})`;
};
