import type { Command, Option } from 'commander';

/**
 * Warns of each option that takes one value, and is repeated with another. commander keeps only the last one
 * (`addOption` in its lib/command.js). A warning has no values, because they may be secrets (I11).
 */
export function warnOfRepeatedOptions(command: Command, warn: (message: string) => void): void {
  for (const option of command.options.filter((one) => (one.required || one.optional) && !one.variadic)) {
    const values = new Set<string>();
    // commander's own listener has stored the value already.
    command.on(`option:${option.name()}`, (text: string | null) => {
      const stored: unknown = command.getOptionValue(option.attributeName());
      const alone = text === null ? stored : (option.parseArg?.<unknown>(text, undefined) ?? text);
      // An option that collects its values stores more than the last one.
      if (alone !== stored) return;
      const isNew = !values.has(String(stored));
      values.add(String(stored));
      if (isNew && values.size === 2) warn(describeRepetition(option));
    });
  }
  for (const subcommand of command.commands) warnOfRepeatedOptions(subcommand, warn);
}

function describeRepetition({ long }: Option): string {
  const remedy = long === '--schedule' ? ': two schedules need two tasks' : '';
  return `${long} is given more than once, and only the last one counts${remedy}`;
}
