import { createHash } from 'node:crypto';
import { parseSchedule } from '../../schedule/parse.ts';
import type { Schedule } from '../../schedule/types.ts';
import { readSmallTextFile } from '../../server/config/read-text-file.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { collectHints } from '../import/crontab-parser.ts';
import { detectUserColumn } from '../import/crontab-users.ts';
import type { LineDiagnostic } from '../import/import-entry.ts';
import { getSystemTimeZone } from '../import/system-time-zone.ts';
import type { Terminal } from '../terminal.ts';
import { type Account, createAccountLookup } from './accounts.ts';
import type { CronOptions } from './cron-options.ts';
import { type CrontabEntry, parseCrontab } from './crontab.ts';
import { nameLines } from './line-names.ts';

export interface CronLine extends CrontabEntry {
  readonly name: string;
  readonly timezone: string;
  /** Null for `@reboot`. */
  readonly parsedSchedule: Schedule | null;
  /** Null if the command runs as the runner's own user. */
  readonly account: Account | null;
}

export interface Crontab {
  readonly lines: readonly CronLine[];
  readonly timezone: string;
  /** Equal on runners that have the same file, syntax and time zone. */
  readonly fingerprint: string;
}

const FINGERPRINT_CHARS = 12;
const DIAGNOSTICS_SHOWN_MAX = 50;

/** Reads and checks a crontab, and prints its warnings. If it cannot be used, prints why and returns null. */
export function loadCrontab(path: string, options: CronOptions, terminal: Terminal): Crontab | null {
  const print = (text: string): null => {
    terminal.err(escapeControlCharacters(`xcron: ${text}`));
    return null;
  };
  let text: string | null;
  try {
    text = readSmallTextFile(path);
  } catch (error) {
    return print(`${path} cannot be read: ${(error as Error).message}`);
  }
  if (text === null) return print(`${path} does not exist`);
  const mayHaveUsers = options.users === undefined && options.dialect === 'cron';
  const column = mayHaveUsers ? detectUserColumn(collectHints(text.split('\n'), path)) : null;
  if (column?.kind === 'all')
    return print(`${path} looks like a system crontab, with a user before each command: add --users or --no-users`);
  const parsed = parseCrontab(text, options);
  const [errors, warnings] = [[...parsed.errors], [...parsed.warnings]];
  if (column?.kind === 'unclear')
    warnings.push({ line: column.line, reason: `"${column.word}" runs as a program. If it is a user, add --users` });
  const timezone = getSystemTimeZone();
  const lines = resolveEntries(parsed.entries, timezone, errors, warnings);
  for (const [prefix, diagnostics] of [['warning: ', warnings] as const, ['', errors] as const]) {
    for (const { line, reason } of diagnostics.sort((a, b) => a.line - b.line).slice(0, DIAGNOSTICS_SHOWN_MAX))
      print(`${prefix}${path}:${line}: ${reason}`);
    if (diagnostics.length > DIAGNOSTICS_SHOWN_MAX)
      print(`${prefix}${diagnostics.length - DIAGNOSTICS_SHOWN_MAX} more`);
  }
  if (errors.length > 0) return null;
  if (lines.length === 0) print(`warning: ${path} has no commands to run`);
  const hash = createHash('sha256').update(JSON.stringify([text, timezone, options.dialect, options.users === true]));
  return { lines, timezone, fingerprint: hash.digest('hex').slice(0, FINGERPRINT_CHARS) };
}

/** Gives each entry its name, account and schedule. */
function resolveEntries(
  entries: readonly CrontabEntry[],
  systemZone: string,
  errors: LineDiagnostic[],
  warnings: LineDiagnostic[],
): readonly CronLine[] {
  const defaultNames = nameLines(entries.map((entry) => ({ ...entry, timing: [entry.schedule, entry.timezone] })));
  const findAccount = createAccountLookup();
  const linesByName = new Map<string, number>();
  return entries.flatMap((entry, index): readonly CronLine[] => {
    const { line, schedule, user } = entry;
    const omit = (reason: string, diagnostics = errors): readonly never[] => {
      diagnostics.push({ line, reason });
      return [];
    };
    const name = entry.settings.name ?? defaultNames[index] ?? '';
    if (linesByName.has(name)) return omit(`line ${linesByName.get(name)} has the name ${name} too`);
    linesByName.set(name, line);
    const timezone = entry.timezone ?? systemZone;
    const context = { timezone, dst: 'once', nowMs: Date.now(), seed: name } as const;
    const parsed = schedule === null ? null : parseSchedule(schedule, context);
    if (parsed?.ok === false) {
      // People disable a line with a date such as February 31.
      const isDisabled = parsed.error.code === 'schedule_never_fires';
      return omit(parsed.error.message, isDisabled ? warnings : errors);
    }
    const account = user === null ? null : findAccount(user);
    if (account?.ok === false) return omit(account.error);
    return [{ ...entry, name, timezone, parsedSchedule: parsed?.value ?? null, account: account?.value ?? null }];
  });
}
