import type { SchedulerDialect } from '../../schedule/elsewhere.ts';
import { member, text } from '../client/task-answer.ts';

/** Something that runs at times elsewhere, and becomes a task: a line of a crontab, a CronJob, or a time of a timer. */
export interface Entry {
  /** Counted from 1. */
  readonly line: number;
  /** From the file; null if nothing there names one. */
  readonly timezone: string | null;
  readonly job: Job;
  /** The same as xcron 0.1.0 read it. */
  readonly earlierJob?: Job;
  /** The body of the callback. */
  readonly body: Readonly<Record<string, unknown>>;
  /** Other fields of the task. */
  readonly fields?: Readonly<Record<string, unknown>>;
  /** Only what can be suspended there says so. */
  readonly isPaused?: boolean;
}

/** Two entries count as the same if all of these are equal. */
export interface Job {
  readonly schedule: string;
  /** The command that runs there, or the name of a CronJob. The task gets this name. */
  readonly command: string;
  readonly stdin?: string | undefined;
}

export interface LineReason {
  readonly line: number;
  readonly reason: string;
}

/** The content of a crontab, of manifests or of timers. */
export interface ImportFile {
  readonly kind: Kind;
  /** The scheduler that they come from, if its times can differ from xcron's. */
  readonly system: SchedulerDialect | null;
  readonly entries: readonly Entry[];
  readonly refused: readonly Refused[];
  /** Settings that have no effect on tasks. */
  readonly unused: readonly Unused[];
  /** Remarks on the whole file. */
  readonly notes: readonly string[];
}

export interface Unused extends LineReason {
  readonly name: string;
}

export interface Refused extends LineReason {
  /** What runs there, if that can be read. Its task from an earlier import goes on. */
  readonly command?: string;
}

/** The command of a task, or the name of its CronJob, from the body of the callback. */
export function commandIn(body: unknown): string {
  const command = member(body, 'command');
  if (typeof command === 'string') return command;
  const namespace = text(body, 'namespace');
  return `${namespace === '' ? '' : `${namespace}/`}${text(body, 'name')}`;
}

export const KINDS = {
  crontab: { one: 'crontab', column: 'COMMAND', open: 'Lines without a CRON_TZ= above them' },
  cronjob: { one: 'file', column: 'CRONJOB', open: 'CronJobs without a timeZone' },
  timer: { one: 'file', column: 'COMMAND', open: 'Timers without a time zone' },
} as const;
type Kind = keyof typeof KINDS;
