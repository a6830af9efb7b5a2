import { hash } from 'node:crypto';
import { NAME_CHARS_MAX } from '../../http/limits.ts';
import { SCHEDULER_DIALECTS } from '../../schedule/elsewhere.ts';
import { tagOfSet } from '../client/sets.ts';
import { shortened } from '../terminal.ts';
import type { Entry, ImportFile, Job } from './import-entry.ts';

/** An entry of the file, and the request that creates its task. */
export interface ImportLine {
  readonly line: number;
  readonly body: string;
  readonly key: string;
  readonly timezone: string | undefined;
  readonly dst: string;
  readonly job: Job;
  readonly earlierJob: Job;
  /** Null if the file cannot say it. */
  readonly isPaused: boolean | null;
}

export interface ImportFields {
  readonly url: string;
  /** The crontab, or other file, that the tasks belong to. */
  readonly set: string;
  readonly timezone?: string;
  readonly timeout?: string;
  readonly signature?: string;
}

export const jobText = ({ schedule, command, stdin }: Job): string =>
  JSON.stringify([schedule, command, stdin ?? null]);

/**
 * The key of a task is made from its entry, the URL, and the number of equal entries before it in the file. So an import
 * can be repeated at any time, and creates only the missing tasks. The time zone is not part of the key: naming another
 * one in the next import must not create every task twice. `salt` gives different keys.
 */
export function importLines(
  { kind, system, entries }: Pick<ImportFile, 'kind' | 'system' | 'entries'>,
  options: ImportFields,
  salt: string,
): readonly ImportLine[] {
  const { url, timeout, signature } = options;
  const tags = [tagOfSet(options.set)];
  const dst = system === null ? undefined : SCHEDULER_DIALECTS[system].dst;
  const seen = new Map<string, number>();
  return entries.map((entry: Entry) => {
    const { line, job, earlierJob = job, fields, isPaused = null } = entry;
    const text = jobText(job);
    const before = seen.get(text) ?? 0;
    seen.set(text, before + 1);
    const key = `${kind}-${hash('sha256', JSON.stringify([salt, url, text, before]), 'hex').slice(0, KEY_DIGITS)}`;
    const timezone = entry.timezone ?? options.timezone;
    const task = {
      ...{ key, name: nameOf(job.command), tags, schedule: job.schedule, timezone, dst },
      ...{ ...fields, timeout: timeout ?? fields?.timeout, signature },
      callback: { url, body: entry.body },
    };
    return { line, body: JSON.stringify(task), key, timezone, dst: dst ?? 'once', job, earlierJob, isPaused };
  });
}

/** 128 bits. */
const KEY_DIGITS = 32;

/** A command may be longer than a name and may contain tabs. The body has the command unchanged. */
export const nameOf = (command: string): string => shortened(command.replace(/\p{Cc}+/gu, ' '), NAME_CHARS_MAX);
