import { ok, type Result, refused } from '../../lib/base/result.ts';
import { normalizeLineEndings } from '../../lib/text/text-encoding.ts';
import { normalizeCron, tokenize } from '../../schedule/cron/cron-expression.ts';
import { shortenNames } from '../../schedule/cron/cron-fields.ts';
import type { SchedulerDialect } from '../../schedule/cron/dialect-differences.ts';
import { formatRanges } from '../../schedule/format-values.ts';
import { normalizeScheduleText } from '../../schedule/normalize-text.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { findZone } from '../../schedule/zones/time-zone.ts';
import { findCommandVariables } from '../../tasks/variables/command-variables.ts';
import { detectUserColumn, findLeadingUser, mayStartWithUser, type UserColumnHints } from './crontab-users.ts';
import type { LineDiagnostic } from './import-entry.ts';

/** One job line of a crontab file. */
export interface CrontabTask {
  /** The 1-based line number. */
  readonly line: number;
  /** The schedule: five fields, six with seconds first, or a macro such as @daily. */
  readonly schedule: string;
  /** The rest of the line: the command that cron would run. The user column of a system crontab is dropped. */
  readonly command: string;
  /** The standard input that cron would give the command: the text after an unescaped `%`. */
  readonly stdin?: string;
  /** The rest of the line verbatim, including the user column of a system crontab and escaped percent signs. */
  readonly written: string;
  /** The time zone from the nearest preceding `CRON_TZ=` line, or null if there is none. */
  readonly timezone: string | null;
  /** The delay from the nearest preceding `RANDOM_DELAY=` line, a cronie extension. */
  readonly delayMinutes?: number;
  /** Set by `-s` before the command: OpenBSD's cron does not start the command while it is still running. */
  readonly isSingle?: true;
}

export interface CrontabFile {
  readonly tasks: readonly CrontabTask[];
  readonly refused: readonly LineDiagnostic[];
  /** `NAME=value` lines. They set environment variables for commands, which xcron does not execute. */
  readonly settings: readonly LineDiagnostic[];
  /** Whether the file is a system crontab such as /etc/crontab, in which a user name precedes each command. */
  readonly hasUsers: boolean;
  /**
   * The cron implementation that the file is written for. Null for standard Linux cron, or if it cannot be detected.
   */
  readonly system: SchedulerDialect | null;
  /** An ambiguity that only the user can resolve. If this is set, `tasks` is empty. */
  readonly ambiguityError?: string;
  /** A warning about lines that were parsed without a user column, but may have one. */
  readonly userWarning?: string;
}

/** crontab(5) sets no limit on the line length. This limit exceeds any line that is written on purpose. */
export const CRONTAB_LINE_CHARS_MAX = 8_192;
/** The number of standard schedule fields. Some cron implementations accept a leading sixth field for seconds. */
const SCHEDULE_FIELD_COUNT = 5;
const WARNED_LINES_MAX = 20;

interface CrontabParseOptions {
  readonly path?: string;
  /** Whether a user name precedes each command. If undefined, this is detected from the file. */
  readonly users?: boolean | undefined;
}

/**
 * Parses a crontab file line by line. Schedules are not validated here but by the node, whose time zone data is
 * authoritative.
 */
export function parseCrontabFile(text: string, { path = '', users }: CrontabParseOptions = {}): CrontabFile {
  const tasks: CrontabTask[] = [];
  const rejected: LineDiagnostic[] = [];
  const settings: LineDiagnostic[] = [];
  let zone: Zone = { name: null, problem: null };
  let delayMinutes = 0;
  const lines = normalizeLineEndings(text.replace(/^\uFEFF/, '')).split('\n');
  const hints = collectHints(lines, path);
  const system = detectCronImplementation(hints);
  const found = users === undefined ? detectUserColumn(hints) : ({ kind: users ? 'all' : 'none' } as const);
  if (found.kind === 'unclear') {
    const ambiguityError = `line ${found.line}: is "${found.word}" the user who runs the command, as in /etc/cron.d, or the command itself? Add --users or --no-users`;
    return { tasks, refused: rejected, settings, hasUsers: false, system, ambiguityError };
  }
  const hasUsers = found.kind === 'all';
  for (const [index, raw] of lines.entries()) {
    const line = index + 1;
    const content = raw.trim();
    // Text that was pasted from a chat may be wrapped in Markdown code fences.
    if (content === '' || content.startsWith('#') || /^```\w*$/.test(content)) continue;
    const reject = (reason: string): void => void rejected.push({ line, reason });
    const problem = findLineProblem(content);
    const [, name, quoted = ''] = (problem === null && VARIABLE_ASSIGNMENT.exec(content)) || [];
    const value = unquote(quoted);
    if (problem !== null) reject(problem);
    else if (name === undefined) {
      const task = zone.problem === null ? readTask(content, hasUsers, system) : refused(zone.problem);
      if (!task.ok) reject(task.error);
      else tasks.push({ line, timezone: zone.name, ...(delayMinutes > 0 && { delayMinutes }), ...task.value });
    } else if (unquote(name) === 'CRON_TZ') {
      zone = readZone(value, line);
      if (zone.problem !== null) reject(zone.problem);
    } else if (name === 'RANDOM_DELAY' && /^[0-9]{1,4}$/.test(value)) delayMinutes = Number(value);
    else settings.push({ line, reason: unquote(name) });
  }
  const file = { tasks, refused: rejected, settings, hasUsers, system };
  if (found.kind !== 'suspected') return file;
  const where = `line${found.lines.length > 1 ? 's' : ''} ${formatRanges(found.lines.slice(0, WARNED_LINES_MAX))}`;
  const userWarning = `${where}${found.lines.length > WARNED_LINES_MAX ? ' and more' : ''}: "${found.word}" is imported as part of the command. If it is a user name, as in /etc/cron.d, import with --users; otherwise --no-users hides this warning`;
  return { ...file, userWarning };
}

export function collectHints(lines: readonly string[], path: string): UserColumnHints {
  const comments: string[] = [];
  const commands: UserColumnHints['commands'][number][] = [];
  for (const [index, raw] of lines.entries()) {
    const content = raw.slice(0, CRONTAB_LINE_CHARS_MAX).trim();
    if (content.startsWith('#')) comments.push(content);
    else if (!VARIABLE_ASSIGNMENT.test(content)) {
      const read = readEntry(content);
      if (read.ok) commands.push({ line: index + 1, command: read.value.command, hasYear: read.value.hasYear });
    }
  }
  return { path, comments, commands };
}

/**
 * Detects the cron implementation. Only supercronic has seven fields, and Alpine and OpenWrt keep BusyBox crontabs in a
 * distinctive directory.
 */
function detectCronImplementation({ path, comments, commands }: UserColumnHints): SchedulerDialect | null {
  const mentions = (name: RegExp): boolean => comments.some((line) => name.test(line));
  if (mentions(/\bsupercronic\b/i) || commands.some(({ hasYear }) => hasYear)) return 'supercronic';
  const isPeriodic = commands.some(({ command }) => /^run-parts \/etc\/periodic\//.test(command));
  if (isPeriodic || /(?:^|\/)etc\/crontabs\//.test(path) || mentions(/\bbusybox\b/i)) return 'busybox';
  return mentions(/\bFreeBSD\b/) ? 'freebsd' : null;
}

/**
 * Splits a command from its standard input according to crontab(5): `\%` is a literal percent sign, the first unescaped
 * `%` ends the command, and each further one is a line break in the standard input. Two backslashes stay, as in
 * cronie, whereas Debian's cron makes them one.
 */
export function parseCronCommand(written: string): Pick<CrontabTask, 'command' | 'stdin' | 'isSingle'> {
  // BSD crons allow flags before the command. Only `-s` matters here; the other flags control mail and syslog.
  const [flags = ''] = /^(?:-[nqs]+\s+)+/.exec(written) ?? [];
  const single = flags.includes('s') ? ({ isSingle: true } as const) : {};
  const parts = [''];
  for (const [token] of written.slice(flags.length).matchAll(/\\[\s\S]|%|[^\\%]+|\\$/g)) {
    if (token === '%') parts.push('');
    else parts.push(`${parts.pop() ?? ''}${token === '\\%' ? '%' : token}`);
  }
  const [command = '', ...input] = parts;
  if (input.length === 0) return { command, ...single };
  const stdin = input.join('\n');
  // Cron appends a final newline if it is missing, and sends no input if nothing follows the first `%`.
  return { command: command.trimEnd(), stdin: /[^\n]$/.test(stdin) ? `${stdin}\n` : stdin, ...single };
}

/**
 * Whether an unescaped `%` cuts the command inside quotes, a substitution, a `date` format or a URL. In cron this is a
 * common mistake. BusyBox and supercronic run such a line unchanged, because they treat `%` literally.
 */
export function isTruncatedByPercent({ command, stdin }: ReturnType<typeof parseCronCommand>): boolean {
  if (stdin === undefined) return false;
  const unquotedText = command.replace(/\\.|"(?:[^"\\]|\\.)*"|'[^']*'/g, '');
  return (
    /["'`]|\$\{[^}]*$/.test(unquotedText.replace(/`[^`]*`/g, '')) ||
    (unquotedText.includes('$(') && unquotedText.split('(').length > unquotedText.split(')').length) ||
    /\bdate\s[^|;&]*\+[^\s|;&)`]*$/.test(command) ||
    (/\bhttps?:\/\/\S+$/i.test(command) && /^[0-9a-f]{2}/i.test(stdin))
  );
}
export const UNESCAPED_PERCENT_MESSAGE =
  'cron ends a command at the first %: write \\% where the command has a percent sign';

interface Zone {
  readonly name: string | null;
  /**
   * The error if the time zone is unknown. The lines below it are then rejected, because any other zone would be a
   * guess.
   */
  readonly problem: string | null;
}

/** A job line, split after its schedule. `command` still includes any user column. */
type ParsedLine = Result<{ readonly schedule: string; readonly command: string; readonly hasYear: boolean }, string>;

/** cron takes any word as a name (`load_env` in cronie's env.c). Comments and spreadsheet rows are excluded here. */
const VARIABLE_ASSIGNMENT = /^([^\s=#,;"'\p{C}]+|"[^"]*"|'[^']*')\s*=\s*(.*)$/u;

export function parseAssignment(content: string): { readonly name: string; readonly value: string } | null {
  const [, name, value = ''] = VARIABLE_ASSIGNMENT.exec(content) ?? [];
  return name === undefined ? null : { name: unquote(name), value: unquote(value) };
}

/** Returns why a line cannot be read, whatever it says. */
export function findLineProblem(content: string): string | null {
  return content.length > CRONTAB_LINE_CHARS_MAX
    ? `the line has ${content.length} characters; at most ${CRONTAB_LINE_CHARS_MAX} are allowed`
    : null;
}

function readTask(
  content: string,
  hasUsers: boolean,
  system: SchedulerDialect | null,
): Result<Omit<CrontabTask, 'line' | 'timezone'>, string> {
  const read = readEntry(content);
  if (!read.ok) return read;
  const written = read.value.command;
  const user = hasUsers ? null : findLeadingUser(written);
  if (user !== null)
    return refused(
      `"${user}" is a user name, and only a system crontab has one before the command: remove it from this line`,
    );
  const stripped = hasUsers ? stripUserColumn(read.value.schedule, written) : read;
  if (!stripped.ok) return stripped;
  const { schedule, command } = stripped.value;
  const [variable] = findCommandVariables(written);
  if (variable) return refused(`only xcron cron sets ${variable}: run this line with it`);
  const invocation = parseCronCommand(command);
  if (!isTruncatedByPercent(invocation)) return ok({ schedule, ...invocation, written });
  // BusyBox and supercronic treat a percent sign literally.
  const isPercentLiteral = system === 'busybox' || system === 'supercronic';
  return isPercentLiteral ? ok({ schedule, command, written }) : refused(UNESCAPED_PERCENT_MESSAGE);
}

function readEntry(content: string): ParsedLine {
  if (isSpreadsheetRow(content)) return refused(SPREADSHEET_MESSAGE);
  // In some versions of cron, a dash before the first field turns off logging for the command.
  const entry = content.replace(/^-(?=[^\s-])/, '');
  if (isAnacron(entry)) return refused(ANACRON_MESSAGE);
  return entry.startsWith('@') ? readMacro(entry) : readFields(entry);
}

/**
 * Whether a line has the anacrontab format, such as `7 10 cron.weekly run-parts …`: period in days, delay in minutes,
 * job name and command.
 */
function isAnacron(entry: string): boolean {
  const [, name = ''] = /^(?:[1-9]\d*|@(?!every\b)\w+)\s+\d+\s+([A-Za-z_][\w.-]*)\s+\S/.exec(entry) ?? [];
  return name !== '' && !FIELD.test(name);
}
const ANACRON_MESSAGE =
  'this is an anacrontab line, with a period in days, a delay and a name. Replace them with a cron expression, such as "5 3 * * *"';

function stripUserColumn(schedule: string, command: string): ParsedLine {
  const [user, rest] = splitLeadingWords(command, 1);
  const shown = JSON.stringify(user.slice(0, 64));
  if (rest === '') return refused(`there is no command after ${shown}, which is the user name in a system crontab`);
  return mayStartWithUser(command)
    ? taskLine(schedule, rest, command)
    : refused(
        `${shown} is not a user name, and a system crontab needs one before the command: add one, or use --no-users`,
      );
}

const unquote = (text: string): string => text.trim().replace(/^(["'])(.*)\1$/, '$2');

export function readZone(value: string, line: number): Zone {
  // As in cron, an empty value resets the time zone.
  if (value === '') return { name: null, problem: null };
  const zone = findZone(value);
  if (zone !== null) return { name: zone.name, problem: null };
  const shown = JSON.stringify(value.slice(0, 64));
  const hint = /\s/.test(value) ? ', alone on its line' : '';
  return {
    name: null,
    problem: `CRON_TZ=${shown} on line ${line} is not a known time zone; allowed: an IANA name such as Europe/Berlin${hint}`,
  };
}

function readMacro(content: string): ParsedLine {
  const words = /^@every\s/i.test(content) ? 2 : 1;
  const [schedule, command] = splitLeadingWords(content, words);
  return command === ''
    ? refused(`there is no command after ${schedule}, so the task would have no name`)
    : taskLine(schedule, command);
}

/**
 * Like supercronic (`parseJobLine` in crontab/crontab.go), prefers seven fields if they are valid. A sixth word that
 * cannot be a command counts even if it is invalid, so that the line is rejected.
 */
export function countTimeFields(entry: string): 5 | 6 | 7 {
  const words = entry.split(/\s+/, 8);
  const [sixth = '', seventh = '', command] = words.slice(SCHEDULE_FIELD_COUNT);
  if (isUnambiguousField(sixth)) return CRONTAB_YEAR.test(seventh) ? 7 : 6;
  if (command === undefined || !CRONTAB_YEAR.test(seventh)) return 5;
  return normalizeCron(tokenize(shortenNames(words.slice(0, 6).join(' '))), 0, '').ok ? 7 : 5;
}

function readFields(content: string): ParsedLine {
  const count = countTimeFields(content);
  const [fields, command] = splitLeadingWords(content, count);
  const schedule = count === 7 ? fields.replace(/ [*?]$/, '') : fields;
  if (count === 6 && command !== '' && / \*(?:\/\d+)?$/.test(fields)) return resolveSixFields(schedule, command);
  const found = schedule.split(' ').length;
  if (found < SCHEDULE_FIELD_COUNT) {
    return refused(
      `${found} ${found === 1 ? 'word' : 'words'}; a line needs five fields (or a macro such as @daily) and then a command`,
    );
  }
  if (command === '') return refused('there is no command after the fields, so the task would have no name');
  return taskLine(schedule, command, command, count === 7);
}

/** Matches the year, which is the last of seven fields. */
export const CRONTAB_YEAR = /^(?:\?|\*(?:\/\d+)?|(?:19|20)\d\d(?:[-,/][\d,/-]*)?)$/;

/**
 * Resolves an ambiguous six-field schedule: supercronic reads the last field as the year, whereas other implementations
 * read the first as seconds.
 */
function resolveSixFields(six: string, command: string): ParsedLine {
  const five = six.slice(0, six.lastIndexOf(' '));
  const isValid = (schedule: string) =>
    parseSchedule(schedule, { timezone: 'UTC', dst: 'once', nowMs: 0, seed: '' }).ok;
  if (six.includes('?') || !isValid(five)) return taskLine(six, command);
  if (!isValid(six)) return taskLine(five, command);
  return refused(
    `six fields are ambiguous: write "${five}" if the last one is the year, and "${six} *" if the first one is the seconds`,
  );
}

function taskLine(schedule: string, command: string, written = command, hasYear = false): ParsedLine {
  const problem = findJoinedFields(schedule, written);
  return problem === null
    ? ok({ schedule: normalizeScheduleText(schedule).trim(), command, hasYear })
    : refused(problem);
}

/** In `0 9 * * 1-5; 0 11 * * 6 COMMAND`, the second expression would become part of the command. */
export const findJoinedFields = (fields: string, rest: string): string | null =>
  fields.includes(';') || rest.startsWith(';')
    ? 'a line cannot join expressions with ";": write one line for each'
    : null;

/** Returns the first `count` words, joined by single spaces, and the rest of the line unchanged. */
export function splitLeadingWords(content: string, count: number): readonly [string, string] {
  const words = new RegExp(`^(?:\\S+\\s+){0,${count - 1}}\\S+`).exec(content)?.[0] ?? content;
  return [words.split(/\s+/).join(' '), content.slice(words.length).trim()];
}

/** Tabs also separate the fields of a crontab, so only the doubled quotation marks in its last cell identify such a row. */
function isSpreadsheetRow(line: string): boolean {
  if (beginsWithFields(line) || /^@\w+\t/.test(line)) return /\t"[^"]*(?:""[^"]*)+"$/.test(line);
  const schedule = line.split(/\s+/, line.startsWith('@') ? 1 : SCHEDULE_FIELD_COUNT).join(' ');
  return /^"|;\S|[*"],\D|,["*/]|^@\w+,/.test(schedule);
}
const SPREADSHEET_MESSAGE =
  'this is a row of a spreadsheet, not a crontab line: separate the fields and the command with spaces, and do not quote them';

const FIELD =
  /^\+?(?:[0-9*?~#,/-]|H(?:\([0-9-]+\))?|L|W|SUN|MON|TUE|WED|THU|FRI|SAT|JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC)+$/i;

/** Whether a word is a schedule field and not a command that resembles one, such as `w` or `mon`. */
const isUnambiguousField = (word: string): boolean =>
  FIELD.test(word) && (/[0-9*?]/.test(word) || /^(?:\+|SUN|MON|TUE|WED|THU|FRI|SAT)/.test(word));

function beginsWithFields(line: string): boolean {
  const words = line.trim().split(/\s+/, 5);
  return words.length === 5 && words.every((word) => FIELD.test(word));
}
