import { hash } from 'node:crypto';

/** What identifies an unnamed line. Changing how it is hashed would replace the tasks of all such lines. */
export interface LineIdentity {
  readonly user: string | null;
  readonly command: string;
  readonly input: string;
  /** The schedule as it is written, and its `CRON_TZ`. */
  readonly timing: readonly (string | null)[];
}

const HASH_CHARS = 8;
const PROGRAM_CHARS_MAX = 40;

/** A shell word without substitutions, whose end is therefore certain. */
const WORD = String.raw`(?:[^\s'"\x60\\;&|(){}]|\\.|'[^']*'|"(?:[^"\x60\\({]|\\.)*")*`;
const PRELUDE = new RegExp(String.raw`^(?:\w+=${WORD}\s+|cd\s+(?=\S)${WORD}\s*(?:&&|;)\s*)*`);

/** Skips leading assignments and `cd`. Whatever is not a plain path could be part of a secret, so it is not used. */
function findProgram(command: string): string {
  const [path = ''] = /^[\w.~$/-]+(?=[\s;&|<>]|$)/.exec(command.replace(PRELUDE, '')) ?? [];
  const program = path.slice(path.lastIndexOf('/') + 1).replace(/^[^a-z\d]+|[~$]/gi, '');
  return program.slice(0, PROGRAM_CHARS_MAX) || 'command';
}

/**
 * Returns the default name of each line: its program, and a hash of its user, command and input. Identical commands
 * also hash their schedule, and then their position.
 */
export function nameLines(lines: readonly LineIdentity[]): readonly string[] {
  const toCommandKey = ({ user, command, input }: LineIdentity): string => JSON.stringify([user, command, input]);
  const linesByCommand = Map.groupBy(lines, toCommandKey);
  const counts = new Map<string, number>();
  return lines.map((line) => {
    const commandKey = toCommandKey(line);
    const key = linesByCommand.get(commandKey)?.length === 1 ? commandKey : commandKey + JSON.stringify(line.timing);
    const position = counts.get(key) ?? 0;
    counts.set(key, position + 1);
    return `${findProgram(line.command)}-${hash('sha256', key + position).slice(0, HASH_CHARS)}`;
  });
}
