import { basename } from 'node:path';
import { serializeDuration } from '../../duration.ts';
import { JITTER_MAX_MS } from '../../schedule/limits.ts';
import { shellQuote } from '../../shell-quote.ts';
import type { ImportEntry, ImportFile, RejectedEntry, UnusedSetting } from './import-entry.ts';
import { convertCalendarEvent } from './systemd-calendar.ts';

/**
 * Parses systemd timers from one file, several concatenated files, or the output of `systemctl cat`. Each OnCalendar=
 * becomes one task that starts the timer's unit.
 */
export function parseSystemdTimers(lines: readonly string[], path: string): ImportFile {
  const units = parseTimerUnits(lines, /\.timer$/.test(path) ? basename(path) : '');
  const entries: ImportEntry[] = [];
  const refused: RejectedEntry[] = [];
  const unused: UnusedSetting[] = [];
  for (const unit of units) {
    const command = startCommandOf(unit);
    if (command === null) {
      const reason = unit.file.includes('@.')
        ? `${unit.file} is a template: add a line below it with an instance, such as Unit=backup@home.service`
        : 'the unit that this timer starts is not specified: add a line below it, such as Unit=backup.service';
      refused.push({ line: unit.line, reason });
      continue;
    }
    const { triggers, jitterMs, persistent } = readTimerSettings(unit);
    const isRecurring = triggers.some(({ name }) => RECURRING_TRIGGER.test(name));
    for (const { line, name, value } of triggers) {
      const isStartupTrigger = /^On(?:Boot|Startup|Active)Sec$/.test(name);
      if (isStartupTrigger && isRecurring) {
        unused.push({ line, name, reason: 'a task is not tied to the startup of a machine' });
        continue;
      }
      const read = name === 'OnCalendar' ? convertCalendarEvent(value) : convertInterval(name, value);
      if (!read.ok) {
        refused.push({ line, reason: `${name}=${value}: ${read.error}`, command: command.text });
        continue;
      }
      const { schedule, timezone } = read.value;
      entries.push({
        ...{ line, timezone, job: { schedule, command: command.text } },
        body: { command: command.text, unit: command.unit },
        fields: {
          // systemd does not start a unit that is still active.
          overlap: 'skip',
          misfire: persistent === null ? undefined : persistent ? 'latest' : 'skip',
          jitter: jitterMs === null ? undefined : serializeDuration(Math.min(jitterMs, JITTER_MAX_MS)),
        },
      });
    }
    if (triggers.length === 0)
      refused.push({
        line: unit.line,
        reason: 'this timer has no OnCalendar=, so it has no schedule',
        command: command.text,
      });
  }
  return { kind: 'timer', system: 'systemd', entries, refused, unused, notes: [] };
}

interface TimerSetting {
  readonly line: number;
  readonly name: string;
  readonly value: string;
}

interface TimerUnit {
  /** The line number of the `[Timer]` section. */
  readonly line: number;
  readonly file: string;
  readonly settings: TimerSetting[];
}

/** Matches the file name that `systemctl cat` and `tail` print above each file. */
const FILE_HEADING = /^(?:#|==>)\s*(\S+\.(?:timer|service|conf|path|socket|target|mount))(?:\s*<==)?$/;

function parseTimerUnits(lines: readonly string[], name: string): readonly TimerUnit[] {
  const units: TimerUnit[] = [];
  let file = name;
  let hasHeadings = false;
  let unit: TimerUnit | null = null;
  let section = '';
  for (let index = 0; index < lines.length; index += 1) {
    const line = index + 1;
    let content = (lines[index] ?? '').slice(0, LINE_CHARS_MAX).trim();
    const [, path] = FILE_HEADING.exec(content) ?? [];
    if (path !== undefined) {
      // A drop-in file in backup.timer.d overrides backup.timer.
      const headingFile = basename(path.replace(/\.d\/[^/]+$/, ''));
      if (headingFile !== file) unit = null;
      [file, hasHeadings] = [headingFile, true];
    }
    while (content.endsWith('\\') && index + 1 < lines.length && content.length < LINE_CHARS_MAX) {
      index += 1;
      content = `${content.slice(0, -1)} ${(lines[index] ?? '').trim()}`;
    }
    if (content === '' || /^(?:[#;]|==>)/.test(content)) continue;
    if (content.startsWith('[')) {
      section = content;
      // Without file headings, a `[Unit]` section marks the start of the next file.
      if (section === '[Unit]' && unit !== null && !hasHeadings) [unit, file] = [null, ''];
      if (section !== '[Timer]' || unit !== null) continue;
      unit = { line, file, settings: [] };
      units.push(unit);
      continue;
    }
    const equalsAt = content.indexOf('=');
    if (section !== '[Timer]' || equalsAt < 0) continue;
    unit?.settings.push({
      line,
      name: content.slice(0, equalsAt).trim(),
      value: content.slice(equalsAt + 1).trim(),
    });
  }
  return units;
}
/** Longer than any setting that xcron reads. */
const LINE_CHARS_MAX = 4_096;

/** A valid unit name according to systemd.unit(5). A template without an instance after the @ cannot be started. */
const UNIT_NAME = /^[\w:.\\@-]+(?<!@)\.[a-z]+$/;

function startCommandOf({ file, settings }: TimerUnit): { readonly unit: string; readonly text: string } | null {
  const [, instance = '%i'] = /@(.+)\.timer$/.exec(file) ?? [];
  const named = settings.findLast(({ name }) => name === 'Unit')?.value ?? file.replace(/\.timer$/, '.service');
  const unit = named.replace(/%[iI]/g, instance);
  return UNIT_NAME.test(unit) ? { unit, text: `systemctl start ${shellQuote(unit)}` } : null;
}

const RECURRING_TRIGGER = /^On(?:Calendar|UnitActiveSec|UnitInactiveSec)$/;

function readTimerSettings({ settings }: TimerUnit) {
  let triggers: TimerSetting[] = [];
  let jitterMs: number | null = null;
  let persistent: boolean | null = null;
  for (const setting of settings) {
    const { name, value } = setting;
    // An empty value resets all preceding triggers.
    if (/^On\w+Sec$|^OnCalendar$/.test(name)) triggers = value === '' ? [] : [...triggers, setting];
    else if (name === 'RandomizedDelaySec') jitterMs = parseTimeSpanMs(value);
    else if (name === 'Persistent') persistent = /^(?:1|yes|y|true|t|on)$/i.test(value);
  }
  return { triggers, jitterMs, persistent };
}

type Interval = ReturnType<typeof convertCalendarEvent>;

function convertInterval(name: string, value: string): Interval {
  const ms = parseTimeSpanMs(value);
  const reject = (error: string): Interval => ({ ok: false, error });
  if (name === 'OnUnitInactiveSec')
    return reject(
      'this is relative to the end of the previous run: use OnUnitActiveSec, which is relative to its start',
    );
  if (name !== 'OnUnitActiveSec') return reject('this is not a schedule: it is relative to the startup of one machine');
  return ms === null
    ? reject('this is not a time span: see systemd.time(7)')
    : { ok: true, value: { schedule: `@every ${serializeDuration(ms)}`, timezone: null } };
}

const TIME_UNITS_MS: readonly (readonly [RegExp, number])[] = [
  [/^(?:usec|us|µs|μs)$/, 0.001],
  [/^(?:msec|ms)$/, 1],
  [/^(?:seconds?|sec|s|)$/, 1_000],
  [/^(?:minutes?|min|m)$/, 60_000],
  [/^(?:hours?|hr|h)$/, 3_600_000],
  [/^(?:days?|d)$/, 86_400_000],
  [/^(?:weeks?|w)$/, 7 * 86_400_000],
  [/^(?:months?|M)$/, 30.44 * 86_400_000],
  [/^(?:years?|y)$/, 365.25 * 86_400_000],
];

const TIME_SPAN_PART = /(\d+(?:\.\d+)?)\s*([a-zA-Zµμ]*)/g;

/** Parses a systemd.time(7) time span, such as `1h 30min`, or `90` for seconds. Returns null if it is invalid. */
function parseTimeSpanMs(text: string): number | null {
  if (text === '' || text.replace(TIME_SPAN_PART, '').trim() !== '') return null;
  let ms = 0;
  for (const [, number, unit = ''] of text.matchAll(TIME_SPAN_PART)) {
    const unitMs = TIME_UNITS_MS.find(([name]) => name.test(unit))?.[1];
    if (unitMs === undefined) return null;
    ms += Number(number) * unitMs;
  }
  return Math.round(ms);
}
