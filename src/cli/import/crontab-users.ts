/**
 * Detects whether a crontab has a user column, as /etc/crontab and the files in /etc/cron.d do. A line alone can be
 * ambiguous: `deploy /srv/tick` is either a command for the user deploy, or a command named deploy.
 */

/** The parts of a crontab that may indicate whether it has a user column. */
export interface UserColumnHints {
  /** The path of the file, or an empty string for standard input. */
  readonly path: string;
  readonly comments: readonly string[];
  readonly commands: readonly { readonly line: number; readonly command: string; readonly hasYear: boolean }[];
}

export type UserColumnDetection =
  | { readonly kind: 'all' | 'none' }
  /** The lines are imported without a user column, but these may have one. `word` is from the first of them. */
  | { readonly kind: 'suspected'; readonly lines: readonly number[]; readonly word: string }
  /** The user must specify whether this word is a user name. */
  | { readonly kind: 'unclear'; readonly line: number; readonly word: string };

/** Not anchored at the root, because a copy may be anywhere, such as in the sources of a container image. */
const SYSTEM_CRONTAB_PATH = /(?:^|\/)(?:etc\/crontab$|cron\.d\/)/;
/** Matches the column header comment in the system crontabs of Debian, Red Hat and BSD. */
const USER_COLUMN_HEADER = /^#.*\b(?:dow|wday|week)\b.*\b(?:user|user-name|who)\b.*\bcommand\b/i;
/**
 * Files in /etc/cron.d often start with a comment that names their own path: `# /etc/cron.d/php: crontab fragment for
 * PHP`.
 */
const SYSTEM_PATH_COMMENT = /^#+\s*\/etc\/(?:crontab|cron\.d\/[\w.@-]+)(?:\s*(?:[:-]|$))/;
/** Common user names that are not also commands. */
const KNOWN_USER = /^(?:root|nobody|www-data|daemon|postgres)$/;
/** Common programs that are not also user names. */
const KNOWN_PROGRAM =
  /^(?:cd|echo|printf|test|exec|eval|export|source|if|for|while|env|sudo|su|doas|nice|ionice|nohup|setsid|timeout|time|flock|chronic|sleep|logger|run-parts|(?:ba|da|z|k|c|fi)?sh|(?:php|python|perl|ruby|java)[\d.]*|node|deno|bun|npm|npx|yarn|pnpm|make|find|rm|cp|mv|ln|ls|cat|touch|mkdir|chmod|chown|tar|gzip|gunzip|zip|unzip|rsync|scp|ssh|curl|wget|grep|sed|awk|tail|head|mysql|mysqldump|psql|pg_dump|mongodump|redis-cli|dotnet|composer|bundle|rake|aws|gcloud|mail|docker|docker-compose|podman|kubectl|systemctl|service|certbot|rclone|restic|borg)$/;
/** Matches a path, a variable or a parenthesis. These can start a command, but can also be arguments. */
const COMMAND_START = /^(?:["']?(?:~|\.{1,2})?\/|[$(]|[A-Z_]+=)/;
/** Matches tokens that can follow a command but never a user name: an option, a redirection or a control operator. */
const AFTER_COMMAND = /^(?:-(?![nqs]+$)|\d?>|[<|&;])/;

/**
 * Detects whether a crontab has a user column. User crontabs often contain lines copied from system crontabs, so a
 * single command without a user decides for the entire file.
 */
export function detectUserColumn({ path, comments, commands }: UserColumnHints): UserColumnDetection {
  if (SYSTEM_CRONTAB_PATH.test(path) || comments.some((line) => USER_COLUMN_HEADER.test(line))) return { kind: 'all' };
  const candidates = commands.filter(({ command }) => mayStartWithUser(command));
  const likely = candidates.filter(({ command }) => {
    const [, next = ''] = command.split(/\s+/, 2);
    // A pipe usually carries the output of `crontab -l`, so a capitalized word such as `Rscript` counts as a program.
    if (path === '' && /^[A-Z]/.test(command)) return false;
    return COMMAND_START.test(next) || KNOWN_PROGRAM.test(next);
  });
  // A pipe may concatenate crontabs of both kinds.
  if (candidates.length < commands.length)
    return askAbout(path === '' ? likely.find(({ command }) => findLeadingUser(command) === null) : undefined);
  if (
    comments.some((line) => SYSTEM_PATH_COMMENT.test(line)) ||
    commands.some(({ command }) => findLeadingUser(command) !== null)
  )
    return { kind: 'all' };
  // The spool files of user crontabs have no user column.
  if (/(?:^|\/)crontabs\//.test(path)) return { kind: 'none' };
  if (likely.length > 0) return askAbout(likely[0]);
  return suspect(candidates.filter(({ command }) => !/^\S+\s+\d/.test(command)));
}

const firstWordOf = (command: string): string => command.split(/\s/, 1)[0] ?? '';

const askAbout = (entry: UserColumnHints['commands'][number] | undefined): UserColumnDetection =>
  entry === undefined ? { kind: 'none' } : { kind: 'unclear', line: entry.line, word: firstWordOf(entry.command) };

function suspect(commands: UserColumnHints['commands']): UserColumnDetection {
  const [first] = commands;
  return first === undefined
    ? { kind: 'none' }
    : { kind: 'suspected', lines: commands.map(({ line }) => line), word: firstWordOf(first.command) };
}

/** Whether the first word could be a user name, and the rest a command. */
export function mayStartWithUser(command: string): boolean {
  const [word = '', next = ''] = command.split(/\s+/, 2);
  return next !== '' && /^[\w.-]+$/.test(word) && !KNOWN_PROGRAM.test(word) && !AFTER_COMMAND.test(next);
}

/** Returns the first word of a command if it is certainly a user name, otherwise null. */
export function findLeadingUser(command: string): string | null {
  const [word = '', next = ''] = command.split(/\s+/, 2);
  // No program takes `cd` or `[` as its first argument.
  const isBeforeCommand = /^(?:cd|\[)$/.test(next) && mayStartWithUser(command);
  return isBeforeCommand || (KNOWN_USER.test(word) && next !== '') ? word : null;
}
