import type { Command, Option } from 'commander';

/**
 * Warns of each option that takes one value, and is repeated with another. commander keeps only the last one
 * (`addOption` in its lib/command.js). A warning has no values, because they may be secrets (I11).
 */
export function warnOfRepeatedOptions(command: Command, warn: (message: string) => void): void {
  for (const option of command.options.filter((one) => (one.required || one.optional) && !one.variadic)) {
    let previous: { readonly text: string | null; readonly stored: unknown } | undefined;
    let hasWarned = false;
    // commander's own listener has stored the value already.
    command.on(`option:${option.name()}`, (text: string | null) => {
      const stored: unknown = command.getOptionValue(option.attributeName());
      const isCollected = Array.isArray(stored) || stored === `${previous?.stored},${text}`;
      // A relative time is stored as an instant, which differs even for the same text.
      const isReplaced = previous !== undefined && !isCollected && text !== previous.text && stored !== previous.stored;
      if (isReplaced && !hasWarned) warn(describeRepetition(option));
      hasWarned ||= isReplaced;
      previous = { text, stored };
    });
  }
  for (const subcommand of command.commands) warnOfRepeatedOptions(subcommand, warn);
}

function describeRepetition({ long }: Option): string {
  const remedy = long === '--schedule' ? ': two schedules need two tasks' : '';
  return `${long} is given more than once, and only the last one counts${remedy}`;
}
