import { ok, type Result, refused } from '../../base/result.ts';
import { type SchedulerDialect, translateDayFields } from '../../schedule/dialect-differences.ts';
import { normalizeLineEndings } from '../../text/text-encoding.ts';
import { type CrontabTask, parseCrontabFile } from './crontab-parser.ts';
import { CRONTAB_SETTINGS } from './crontab-settings.ts';
import type { ImportEntry, ImportFile } from './import-entry.ts';
import { parseCronJobs } from './kubernetes-cronjobs.ts';
import { convertSettings, type SourceSetting, type TaskFields } from './setting-table.ts';
import { parseSystemdTimers } from './systemd-timers.ts';
import type { SystemdUnit } from './systemd-units.ts';
import { describeUnsupportedFile, describeUnsupportedSyntax } from './unsupported-files.ts';

interface ImportFileOptions {
  /** The path of the file, or an empty string for standard input. */
  readonly path: string;
  readonly users?: boolean | undefined;
  /** Units from other files, among which the services of timers are looked up. */
  readonly units?: readonly SystemdUnit[];
}

/**
 * Detects the format of a text, and parses it as a crontab, CronJobs or systemd timers. The error is either a question
 * for the user, or says that this is another kind of file.
 */
export function parseImportFile(source: string, { path, users, units }: ImportFileOptions): Result<ImportFile, string> {
  const text = normalizeLineEndings(source.replace(/^\uFEFF/, ''));
  if (/^[ \t-]*kind *: *["']?CronJob\b/m.test(text)) return ok(parseCronJobs(text));
  if (/^[ \t]*\[Timer\]/m.test(text)) return ok(parseSystemdTimers(text.split('\n'), path, units));
  const unsupported = describeUnsupportedFile(text);
  if (unsupported !== null) return refused(unsupported);
  if (/^[ \t]*(?:- +|\{ *)?["']?(?:apiVersion|kind)["']? *:/m.test(text)) return ok(parseCronJobs(text));
  const unsupportedSyntax = describeUnsupportedSyntax(text);
  if (unsupportedSyntax !== null) return refused(unsupportedSyntax);
  const crontab = parseCrontabFile(text, { path, users });
  if (crontab.ambiguityError !== undefined) return refused(crontab.ambiguityError);
  const { system, hasUsers, userWarning } = crontab;
  const variables = crontab.settings.flatMap(({ line, reason: name }) =>
    convertSettings(CRONTAB_SETTINGS, [{ line, scope: '', name, value: '' }], line).reports.filter(
      ({ isDefault }) => !isDefault,
    ),
  );
  const converted = crontab.tasks.map((task) => ({
    task,
    ...convertSettings(CRONTAB_SETTINGS, listSettings(task, hasUsers), task.line),
  }));
  return ok({
    kind: 'crontab',
    system,
    entries: converted.map(({ task, fields }) => toImportEntry(task, system, fields)),
    refused: crontab.refused,
    settings: [...variables, ...converted.flatMap(({ reports }) => reports)],
    notes: [
      ...(hasUsers ? ['This is a system crontab: the user before each command is ignored'] : []),
      ...(userWarning === undefined ? [] : [userWarning]),
    ],
  });
}

function listSettings(task: CrontabTask, hasUsers: boolean): readonly SourceSetting[] {
  const [flags = ''] = /^(?:-[nqs]+\s+)+/.exec(hasUsers ? task.written.replace(/^\S+\s+/, '') : task.written) ?? [];
  const values = {
    ...{ CRON_TZ: task.timezone ?? undefined, RANDOM_DELAY: task.delayMinutes, '%': task.stdin },
    ...Object.fromEntries([...flags.replace(/[-\s]/g, '')].map((flag) => [`-${flag}`, true])),
  };
  return Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : [{ line: task.line, scope: '', name, value }],
  );
}

function toImportEntry(task: CrontabTask, system: SchedulerDialect | null, fields: TaskFields): ImportEntry {
  const { line, timezone, schedule, command, stdin, written } = task;
  return {
    ...{ line, timezone, body: { command, stdin }, fields },
    job: { schedule: system === null ? schedule : translateDayFields(system, schedule), command, stdin },
    earlierJob: { schedule, command: written },
  };
}
