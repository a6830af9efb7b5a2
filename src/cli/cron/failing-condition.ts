export const FAILING_CONDITION_MESSAGE =
  'a false condition counts as a failure and uses up the alert, so a real failure after it sends none: ' +
  'write "if CONDITION; then COMMAND; fi" instead of "CONDITION && COMMAND"';

const QUOTED = /\\.|'[^']*'|"(?:\\.|[^"\\])*"|`[^`]*`/g;
const INNERMOST_GROUP = /\([^()]*\)|\{[^{}]*\}|(?<=\[\[ )[^[\]]*(?= \]\])/g;
const GROUP_DEPTH_MAX = 8;
const CONDITION = /^\s*(?:!\s+)?(?:(?:\/usr)?\/bin\/)?(?:\[\[?|test)\s/;

/**
 * Whether a false test becomes the exit status of the command, as in `[ CONDITION ] && backup`. A list has the status
 * of the last command that ran (POSIX, Shell Command Language 2.9.3), so only its last chain of `&&` counts.
 */
export function hasFailingCondition(command: string): boolean {
  let outline = command.replace(QUOTED, '_').replace(/\s#.*/, '');
  for (let depth = 0; depth < GROUP_DEPTH_MAX; depth += 1) outline = outline.replace(INNERMOST_GROUP, '_');
  const chains = outline.replace(/;\s*$/, '').split(/;|\|\||(?<![&<>|])&(?![&>])/);
  const guards = (chains.at(-1) ?? '').split('&&').slice(0, -1);
  return guards.some((guard) => CONDITION.test(guard));
}
