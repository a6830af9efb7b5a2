import { ok, type Result, refused } from '../../result.ts';
import { type SchedulerDialect, translateDayFields } from '../../schedule/dialect-differences.ts';
import { normalizeLineEndings } from '../../text-encoding.ts';
import { type CrontabTask, parseCrontabFile } from './crontab-parser.ts';
import type { ImportEntry, ImportFile } from './import-entry.ts';
import { parseCronJobs } from './kubernetes-cronjobs.ts';
import { parseSystemdTimers } from './systemd-timers.ts';

interface ImportFileOptions {
  /** The path of the file, or an empty string for standard input. */
  readonly path: string;
  readonly users?: boolean | undefined;
}

/**
 * Detects the format of a text, and parses it as a crontab, CronJobs or systemd timers. The error is either a question
 * for the user, or says that this is another kind of file.
 */
export function parseImportFile(source: string, { path, users }: ImportFileOptions): Result<ImportFile, string> {
  const text = normalizeLineEndings(source.replace(/^\uFEFF/, ''));
  if (/^[ \t]*\[Timer\]/m.test(text)) return ok(parseSystemdTimers(text.split('\n'), path));
  if (/^[ \t]*(?:- +|\{ *)?["']?(?:apiVersion|kind)["']? *:/m.test(text)) return ok(parseCronJobs(text));
  if (/^(?:tasks *:|[ \t]*- +key *:|\[\[tasks\]\])/m.test(text))
    return refused('this is a task file, not a crontab: use "xcron apply"');
  const crontab = parseCrontabFile(text, { path, users });
  if (crontab.ambiguityError !== undefined) return refused(crontab.ambiguityError);
  const { system, hasUsers, settings } = crontab;
  return ok({
    kind: 'crontab',
    system,
    entries: crontab.tasks.map((task) => toImportEntry(task, system)),
    refused: crontab.refused,
    unused: settings.map(({ line, reason: name }) => ({
      ...{ line, name },
      reason: name === 'TZ' ? 'it does not affect fire times; use CRON_TZ= for that' : 'xcron does not run the command',
    })),
    notes: hasUsers ? ['This is a system crontab: the user before each command is ignored'] : [],
  });
}

function toImportEntry(task: CrontabTask, system: SchedulerDialect | null): ImportEntry {
  const { line, timezone, schedule, command, stdin, written, delayMinutes, isSingle } = task;
  return {
    ...{ line, timezone, body: { command, stdin } },
    job: { schedule: system === null ? schedule : translateDayFields(system, schedule), command, stdin },
    earlierJob: { schedule, command: written },
    fields: {
      jitter: delayMinutes === undefined ? undefined : `${delayMinutes}m`,
      overlap: isSingle === true ? 'skip' : undefined,
    },
  };
}
