import { plainLineEnds, UNDECODED } from '../../decoded-text.ts';
import type { SchedulerDialect } from '../../schedule/elsewhere.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { normalizeScheduleText } from '../../schedule/plain-text.ts';
import { findZone } from '../../schedule/time-zone.ts';
import { type Clues, knownUser, mayHaveUser, usersIn } from './crontab-users.ts';
import type { LineReason } from './import-entry.ts';

/** One task of a crontab file. */
export interface CrontabTask {
  /** Counted from 1. */
  readonly line: number;
  /** Five fields, six with the second first, or a macro such as @daily. */
  readonly schedule: string;
  /** The rest of the line: the command that cron would run. */
  readonly command: string;
  /** The standard input that cron would give the command: the text after an unescaped `%`. */
  readonly stdin?: string;
  /** The rest of the line as it is in the file, with the user of a system crontab and with escaped percent signs. */
  readonly written: string;
  /** From the last `CRON_TZ=` line above; null if there is none. */
  readonly timezone: string | null;
  /** From the last `RANDOM_DELAY=` line above, which cronie understands. */
  readonly delayMinutes?: number;
  /** `-s` before the command: the cron of OpenBSD does not start it while it still runs. */
  readonly isSingle?: true;
}

export interface CrontabFile {
  readonly tasks: readonly CrontabTask[];
  readonly refused: readonly LineReason[];
  /** `NAME=value` lines. They set a variable for the command, which is not run here. */
  readonly settings: readonly LineReason[];
  /** The file is a system crontab such as /etc/crontab, where a user name stands before each command. */
  readonly hasUsers: boolean;
  /** The cron that reads this file. Null for cron of Linux, and if nothing tells. */
  readonly system: SchedulerDialect | null;
  /** Only the person who imports the file can answer this. Until then, it has no tasks. */
  readonly question?: string;
}

/** crontab(5) sets no limit for a line. This one is longer than any line that people write on purpose. */
export const CRONTAB_LINE_CHARS_MAX = 8_192;
/** Some crons take a sixth field, for the second, and have it first. */
const FIELDS = 5;
/** A day, which is the longest `jitter`. */
const DELAY_MINUTES_MAX = 1_440;

interface About {
  readonly path?: string;
  /** Whether users stand before the commands. Without it, the file has to tell. */
  readonly users?: boolean | undefined;
}

/**
 * Reads a crontab file line by line. It does not check the schedules: the node does, because its time zone data
 * decides.
 */
export function parseCrontabFile(text: string, { path = '', users }: About = {}): CrontabFile {
  const tasks: CrontabTask[] = [];
  const refused: LineReason[] = [];
  const settings: LineReason[] = [];
  let zone: Zone = { name: null, problem: null };
  let delayMinutes = 0;
  const lines = plainLineEnds(text.replace(/^\uFEFF/, '')).split('\n');
  const clues = cluesOf(lines, path);
  const system = systemOf(clues);
  const found = users === undefined ? usersIn(clues) : ({ kind: users ? 'all' : 'none' } as const);
  if (found.kind === 'unclear') {
    const question = `line ${found.line}: is "${found.word}" the user who runs the command, as in /etc/cron.d, or the command itself? Add --users or --no-users`;
    return { tasks, refused, settings, hasUsers: false, system, question };
  }
  const hasUsers = found.kind === 'all';
  for (const [index, raw] of lines.entries()) {
    const line = index + 1;
    const content = raw.trim();
    // Text that was copied from a chat may have lines of backticks around it.
    if (content === '' || content.startsWith('#') || /^```\w*$/.test(content) || isTableHead(content)) continue;
    const understood = understand(content, zone, line, hasUsers);
    switch (understood.kind) {
      case 'zone':
        zone = understood.zone;
        if (zone.problem !== null) refused.push({ line, reason: zone.problem });
        break;
      case 'delay':
        delayMinutes = understood.minutes;
        break;
      case 'setting':
        settings.push({ line, reason: understood.name });
        break;
      case 'refused':
        refused.push({ line, reason: understood.reason });
        break;
      case 'task': {
        const { schedule, written } = understood;
        const runs = asCronRuns(understood.command);
        const delay = delayMinutes === 0 ? {} : { delayMinutes };
        const isCut = isCutWithin(runs);
        // These two give a percent sign no meaning.
        const isPlain = isCut && (system === 'busybox' || system === 'supercronic');
        if (isCut && !isPlain) refused.push({ line, reason: CUT_WITHIN });
        else {
          const run = isPlain ? { command: understood.command } : runs;
          tasks.push({ line, timezone: zone.name, schedule, ...delay, ...run, written });
        }
      }
    }
  }
  return { tasks, refused, settings, hasUsers, system };
}

function cluesOf(lines: readonly string[], path: string): Clues {
  const comments: string[] = [];
  const commands: Clues['commands'][number][] = [];
  for (const [index, raw] of lines.entries()) {
    const content = raw.slice(0, CRONTAB_LINE_CHARS_MAX).trim();
    if (content.startsWith('#')) comments.push(content);
    else if (!SETTING.test(content)) {
      const read = readEntry(content);
      if (read.kind !== 'task') continue;
      commands.push({ line: index + 1, command: read.command, hasYear: read.hasYear });
    }
  }
  return { path, comments, commands };
}

/** Only supercronic has seven fields. Alpine and OpenWrt keep the crontabs of busybox in a folder of their own. */
function systemOf({ path, comments, commands }: Clues): SchedulerDialect | null {
  const says = (name: RegExp): boolean => comments.some((line) => name.test(line));
  if (says(/\bsupercronic\b/i) || commands.some(({ hasYear }) => hasYear)) return 'supercronic';
  const isPeriodic = commands.some(({ command }) => /^run-parts \/etc\/periodic\//.test(command));
  if (isPeriodic || /(?:^|\/)etc\/crontabs\//.test(path) || says(/\bbusybox\b/i)) return 'busybox';
  return says(/\bFreeBSD\b/) ? 'freebsd' : null;
}

/**
 * Follows crontab(5): `\%` is a percent sign. The first unescaped `%` ends the command, and each further one is a line
 * break in its standard input.
 */
function asCronRuns(written: string): Pick<CrontabTask, 'command' | 'stdin' | 'isSingle'> {
  // In the crons of BSD, flags may stand before a command. The others are about mail and the system log.
  const [flags = ''] = /^(?:-[nqs]+\s+)+/.exec(written) ?? [];
  const single = flags.includes('s') ? ({ isSingle: true } as const) : {};
  const parts = [''];
  for (const [piece] of written.slice(flags.length).matchAll(/\\[\s\S]|%|[^\\%]+|\\$/g)) {
    if (piece === '%') parts.push('');
    else parts.push(`${parts.pop() ?? ''}${piece === '\\%' ? '%' : piece}`);
  }
  const [command = '', ...input] = parts;
  if (input.length === 0) return { command, ...single };
  const stdin = input.join('\n');
  // Cron ends the last line if it is not ended yet, and sends nothing if nothing follows the first `%`.
  return { command: command.trimEnd(), stdin: /[^\n]$/.test(stdin) ? `${stdin}\n` : stdin, ...single };
}

/**
 * Whether the command ends within quotation marks, a format of `date` or a URL. Busybox and supercronic run such a line
 * as it stands, because they give `%` no meaning, and in cron it is a common mistake.
 */
function isCutWithin({ command, stdin }: ReturnType<typeof asCronRuns>): boolean {
  if (stdin === undefined) return false;
  const open = command.replace(/\\.|"(?:[^"\\]|\\.)*"|'[^']*'/g, '');
  return (
    /["']/.test(open) ||
    /\bdate\s[^|;&]*\+[^\s|;&)`]*$/.test(command) ||
    (/\bhttps?:\/\/\S+$/i.test(command) && /^[0-9a-f]{2}/i.test(stdin))
  );
}
const CUT_WITHIN = 'cron ends a command at the first %: write \\% where the command has a percent sign';

interface Zone {
  readonly name: string | null;
  /** If the time zone is unknown, the lines below it are refused, because any other zone would be a guess. */
  readonly problem: string | null;
}

type Understood =
  | { readonly kind: 'zone'; readonly zone: Zone }
  | { readonly kind: 'delay'; readonly minutes: number }
  | { readonly kind: 'setting'; readonly name: string }
  | {
      readonly kind: 'task';
      readonly schedule: string;
      readonly command: string;
      readonly written: string;
      readonly hasYear: boolean;
    }
  | { readonly kind: 'refused'; readonly reason: string };

const SETTING = /^([A-Za-z_][A-Za-z0-9_]*|"[^"]*"|'[^']*')\s*=\s*(.*)$/;

function understand(content: string, zone: Zone, line: number, hasUsers: boolean): Understood {
  if (content.length > CRONTAB_LINE_CHARS_MAX) {
    return refused(`the line has ${content.length} characters; at most ${CRONTAB_LINE_CHARS_MAX} are allowed`);
  }
  // A command with broken characters would not be the one that the user wrote.
  if (content.includes(UNDECODED)) return refused('the line is not UTF-8: save the file as UTF-8');
  const [, name, value = ''] = SETTING.exec(content) ?? [];
  if (name !== undefined && unquoted(name) === 'CRON_TZ')
    return { kind: 'zone', zone: readZone(unquoted(value), line) };
  if (name === 'RANDOM_DELAY' && /^[0-9]{1,4}$/.test(unquoted(value)))
    return { kind: 'delay', minutes: Math.min(Number(unquoted(value)), DELAY_MINUTES_MAX) };
  if (name !== undefined) return { kind: 'setting', name: unquoted(name) };
  if (zone.problem !== null) return refused(zone.problem);
  const read = readEntry(content);
  if (read.kind !== 'task') return read;
  if (hasUsers) return withoutUser(read.schedule, read.command);
  const user = knownUser(read.command);
  return user === null
    ? read
    : refused(`"${user}" is a user, which only a system crontab has before the command: remove it from this line`);
}

function readEntry(content: string): Understood {
  // In some versions of cron, a dash before the first field turns off logging for the command.
  const entry = (lineOfRow(content) ?? content).replace(/^-(?=[^\s-])/, '');
  if (isAnacron(entry)) return refused(ANACRON);
  return entry.startsWith('@') ? readMacro(entry) : readFields(entry);
}

/** A line such as `7 10 cron.weekly run-parts …`: days, minutes, a name, and the command. */
function isAnacron(entry: string): boolean {
  const [, name = ''] = /^(?:[1-9]\d*|@(?!every\b)\w+)\s+\d+\s+([A-Za-z_][\w.-]*)\s+\S/.exec(entry) ?? [];
  return name !== '' && !FIELD.test(name);
}
const ANACRON =
  'this is a line of an anacrontab, with a number of days, a delay and a name. Write the time at which it is to run, such as "5 3 * * *", in their place';

function withoutUser(schedule: string, command: string): Understood {
  const [user, rest] = split(command, 1);
  const shown = JSON.stringify(user.slice(0, 64));
  if (rest === '') return refused(`there is no command after ${shown}, which is the user name in a system crontab`);
  return mayHaveUser(command)
    ? task(schedule, rest, command)
    : refused(`${shown} is no user, which a system crontab has before the command: add one, or use --no-users`);
}

const refused = (reason: string): Understood => ({ kind: 'refused', reason });
const unquoted = (text: string): string => text.trim().replace(/^(["'])(.*)\1$/, '$2');

function readZone(value: string, line: number): Zone {
  // As in cron, an empty value resets the time zone.
  if (value === '') return { name: null, problem: null };
  const zone = findZone(value);
  if (zone !== null) return { name: zone.name, problem: null };
  const shown = JSON.stringify(value.slice(0, 64));
  const alone = /\s/.test(value) ? ', alone on its line' : '';
  return {
    name: null,
    problem: `CRON_TZ=${shown} on line ${line} is not a known time zone; allowed: an IANA name such as Europe/Berlin${alone}`,
  };
}

function readMacro(content: string): Understood {
  const words = /^@every\s/i.test(content) ? 2 : 1;
  const [schedule, command] = split(content, words);
  return command === ''
    ? refused(`there is no command after ${schedule}, so the task would have no name`)
    : task(schedule, command);
}

function readFields(content: string): Understood {
  const [sixth = '', seventh = ''] = split(content, FIELDS)[1].split(/\s+/, 2);
  const more = isFieldAndNoCommand(sixth) ? (YEAR.test(seventh) ? 2 : 1) : 0;
  const [fields, command] = split(content, FIELDS + more);
  const schedule = more === 2 ? fields.replace(/ \*$/, '') : fields;
  if (more === 1 && command !== '' && YEAR.test(sixth)) return withSixth(schedule, command);
  const found = schedule.split(' ').length;
  if (found < FIELDS) {
    return refused(
      `${found} ${found === 1 ? 'word' : 'words'}; a line needs five fields (or a macro such as @daily) and then a command`,
    );
  }
  if (command === '') return refused('there is no command after the fields, so the task would have no name');
  return task(schedule, command, command, more === 2);
}

/** The last of seven fields. */
const YEAR = /^(?:\*(?:\/\d+)?|(?:19|20)\d\d(?:[-,/][\d,/-]*)?)$/;

/** Supercronic takes the last of six fields for the year, and others take the first for the second. */
function withSixth(six: string, command: string): Understood {
  const five = six.slice(0, six.lastIndexOf(' '));
  const isOne = (schedule: string) => parseSchedule(schedule, { timezone: 'UTC', dst: 'once', nowMs: 0, seed: '' }).ok;
  if (!/ \*\S*$/.test(six) || six.includes('?') || !isOne(five)) return task(six, command);
  if (!isOne(six)) return task(five, command);
  return refused(
    `six fields can be read in two ways: write "${five}" if the last one is the year, and "${six} *" if the first one is the second`,
  );
}

const task = (schedule: string, command: string, written = command, hasYear = false): Understood => ({
  kind: 'task',
  schedule: normalizeScheduleText(schedule).trim(),
  command,
  written,
  hasYear,
});

/** The first `count` words with single spaces between them, and the rest of the line unchanged. */
function split(content: string, count: number): readonly [string, string] {
  const words = new RegExp(`^(?:\\S+\\s+){0,${count - 1}}\\S+`).exec(content)?.[0] ?? content;
  return [words.split(/\s+/).join(' '), content.slice(words.length).trim()];
}

/**
 * Some people keep crontabs in spreadsheets. An exported row is turned back into a crontab line if its meaning is
 * clear: the five fields and the command in separate cells, the whole schedule and the command in two cells, or the
 * whole line in one quoted cell.
 */
function lineOfRow(row: string): string | null {
  // Tabs may also stand between the fields of a crontab. Only a command that a spreadsheet has quoted tells the two apart.
  const isCrontab = beginsWithFields(row);
  if (isCrontab && !(row.includes('\t"') && row.includes('""') && row.endsWith('"'))) return null;
  for (const separator of isCrontab ? ['\t'] : [';', '\t', ',']) {
    const cells = cellsOf(row, separator);
    if (cells === null) continue;
    const [schedule = '', ...rest] = cells;
    if (cells.length === 1 && schedule !== row && beginsWithFields(schedule)) return schedule;
    if (cells.length === 2 && (beginsWithFields(schedule) || /^@\w+$/.test(schedule))) return cells.join(' ');
    if (cells.length === 6 && beginsWithFields(cells.slice(0, 5).join(' ')) && !/\s/.test(rest.slice(0, 4).join(''))) {
      return cells.join(' ');
    }
  }
  return null;
}

/** The heading above the rows, such as `minute;hour;…;command`. */
const isTableHead = (row: string): boolean =>
  /^["']?(?:minute|min|schedule|cron)["']?\s*[;,\t]/i.test(row) && /command|cmd|job/i.test(row);

const FIELD =
  /^(?:[0-9*?~#,/-]|H(?:\([0-9-]+\))?|L|W|SUN|MON|TUE|WED|THU|FRI|SAT|JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC)+$/i;

/** Whether a word is a schedule field. Some commands look like one, such as `w` and `mon`. */
const isFieldAndNoCommand = (word: string): boolean =>
  FIELD.test(word) && (/[0-9*?]/.test(word) || /^(?:SUN|MON|TUE|WED|THU|FRI|SAT)/.test(word));

function beginsWithFields(line: string): boolean {
  const words = line.trim().split(/\s+/, 5);
  return words.length === 5 && words.every((word) => FIELD.test(word));
}

/**
 * Splits a row into cells (RFC 4180): a quoted cell may contain the separator, and two quotation marks stand for one.
 * Null if a quoted cell is not closed.
 */
function cellsOf(row: string, separator: string): readonly string[] | null {
  const cells: string[] = [];
  let at = 0;
  while (at <= row.length) {
    if (row[at] !== '"') {
      const end = row.indexOf(separator, at);
      cells.push(row.slice(at, end < 0 ? undefined : end).trim());
      at = end < 0 ? row.length + 1 : end + 1;
      continue;
    }
    let end = row.indexOf('"', at + 1);
    while (end >= 0 && row[end + 1] === '"') end = row.indexOf('"', end + 2);
    if (end < 0 || (row[end + 1] !== undefined && row[end + 1] !== separator)) return null;
    cells.push(row.slice(at + 1, end).replaceAll('""', '"'));
    at = end + 2;
  }
  return cells;
}
