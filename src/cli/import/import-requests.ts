import { hash } from 'node:crypto';
import { TASK_NAME_CHARS_MAX } from '../../api/http/limits.ts';
import { truncateText } from '../../lib/text/untrusted-text.ts';
import { SCHEDULER_DIALECTS } from '../../schedule/cron/dialect-differences.ts';
import { findLiteralPlaceholders } from '../../tasks/callbacks/literal-placeholders.ts';
import { formatSetTag } from '../client/sets.ts';
import type { ImportEntry, ImportedJob, ImportFile } from './import-entry.ts';

/** An entry of the imported file, with the request that creates its task. */
export interface ImportLine {
  readonly line: number;
  readonly body: string;
  readonly key: string;
  readonly timezone: string | undefined;
  readonly dst: string;
  readonly job: ImportedJob;
  readonly earlierJob: ImportedJob;
  /** Whether the task should be paused, or null if the file format cannot express this. */
  readonly isPaused: boolean | null;
}

export interface ImportTaskSettings {
  readonly url: string;
  /** The name of the set that the tasks belong to, which identifies the crontab or other file. */
  readonly set: string;
  readonly timezone?: string;
  readonly timeout?: string;
  readonly signature?: string;
}

export const serializeJob = ({ schedule, command, stdin }: ImportedJob): string =>
  JSON.stringify([schedule, command, stdin ?? null]);

/**
 * Builds the create request for each entry. The task key is a hash of the entry, the URL and the number of identical
 * entries before it, so an import is idempotent: repeating it creates only the missing tasks. The time zone is not part
 * of the key, because importing again with another zone must not duplicate every task. `salt` produces different keys.
 */
export function buildImportLines(
  { kind, system, entries }: Pick<ImportFile, 'kind' | 'system' | 'entries'>,
  options: ImportTaskSettings,
  salt: string,
): readonly ImportLine[] {
  const { url, timeout, signature } = options;
  const tags = [formatSetTag(options.set)];
  const dst = system === null ? undefined : SCHEDULER_DIALECTS[system].dst;
  const seen = new Map<string, number>();
  return entries.map((entry: ImportEntry) => {
    const { line, job, earlierJob = job, fields, isPaused = null } = entry;
    const text = serializeJob(job);
    const occurrence = seen.get(text) ?? 0;
    seen.set(text, occurrence + 1);
    const key = `${kind}-${hash('sha256', JSON.stringify([salt, url, text, occurrence]), 'hex').slice(0, KEY_DIGITS)}`;
    const timezone = entry.timezone ?? options.timezone;
    // A command is a shell's text, whatever it resembles.
    const [placeholder] = findLiteralPlaceholders({ callback: { body: JSON.stringify(entry.body) } });
    const task = {
      ...{ key, name: deriveTaskName(job.command), tags, schedule: job.schedule, timezone, dst },
      ...{ ...fields, timeout: timeout ?? fields?.timeout, signature },
      variables: placeholder && 'off',
      callback: { url, body: entry.body },
    };
    return { line, body: JSON.stringify(task), key, timezone, dst: dst ?? 'once', job, earlierJob, isPaused };
  });
}

/** The number of hex digits in a task key (128 bits). */
const KEY_DIGITS = 32;

/**
 * Derives a valid task name from a command, which may be too long or contain tabs. The callback body has the command
 * unchanged.
 */
export const deriveTaskName = (command: string): string =>
  truncateText(command.replace(/\p{Cc}+/gu, ' '), TASK_NAME_CHARS_MAX);
