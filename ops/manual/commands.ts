import type { Command, Option } from 'commander';
import { buildProgram } from '../../src/cli/program.ts';
import { cliFlagOf, SETTING_NAMES } from '../../src/cli/serve/settings.ts';
import { code, sentence, table } from './markdown.ts';

/** Options that are described once, at the top of the page, as are those that a variable stands for. */
const COMMON_FLAGS: ReadonlySet<string> = new Set(['--server', '--api-token-file', '--json', '--help']);
const SETTING_FLAGS: ReadonlySet<string> = new Set(SETTING_NAMES.map(cliFlagOf));

/**
 * The text of `--help`, with a section for each group of commands, and for each command that has options of its own.
 */
export function commandSections(): string {
  const nothing = (): void => {};
  const program = buildProgram(async () => {}, { out: nothing, err: nothing });
  return commandsOf(program)
    .flatMap((command) => sectionsOf(command, `xcron ${command.name()}`))
    .join('\n\n');
}

const commandsOf = (command: Command): readonly Command[] => command.commands.filter((one) => one.name() !== 'help');

function sectionsOf(command: Command, path: string): readonly string[] {
  const inner = commandsOf(command);
  if (inner.length === 0) return [sectionOf(command, path, '##')];
  const rows = inner.map((one) => [code(usageOf(one, `${path} ${one.name()}`)), sentence(one.description())]);
  return [
    `## ${path}\n\n${sentence(command.description())}\n\n${table(['command', 'what it does'], rows)}`,
    ...inner.filter(hasMore).map((one) => sectionOf(one, `${path} ${one.name()}`, '###')),
  ];
}

/** Whether the command needs more than one line. */
const hasMore = (command: Command): boolean =>
  ownOptions(command).length > 0 || command.registeredArguments.some(({ required }) => !required);

const takesSettings = (command: Command): boolean => command.options.some(({ long }) => long === cliFlagOf('httpPort'));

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
    ...command.registeredArguments.map((argument) => [code(argument.name()), argument.description]),
    ...ownOptions(command).map((option) => [code(option.flags), `${option.description}${defaultOf(option)}`]),
    ...(takesSettings(command) ? [['every [setting](settings.md)', 'as a flag']] : []),
  ];
  const usage = `\`\`\`\n${usageOf(command, path)}\n\`\`\``;
  return [`${level} ${path}`, sentence(command.description()), usage, table(['', 'meaning'], rows)].join('\n\n');
}

const defaultOf = ({ defaultValue, envVar }: Option): string => {
  const variable = envVar === undefined ? '' : `\`${envVar}\`, or `;
  return defaultValue === undefined || Array.isArray(defaultValue) ? '' : ` (default: ${variable}${defaultValue})`;
};
