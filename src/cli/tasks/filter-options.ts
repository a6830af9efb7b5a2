import { type Command, InvalidArgumentError, Option } from 'commander';
import { INVALID_TIME_BOUND_MESSAGE, parseTimeBound, toUtcMs } from '../../api/http/requests/time-bound.ts';

/** The options that select jobs. `task list`, the bulk commands and `job cancel` share them. */
export interface JobFilterOptions {
  readonly app?: string;
  readonly job?: string;
  readonly group?: string;
  readonly createdFrom?: string;
  readonly createdTo?: string;
  readonly queued?: true;
}

export const addJobTypeOptions = (command: Command): Command =>
  command
    .addOption(new Option('--app <APP>', 'only the jobs of this app').conflicts('job'))
    .option('--job <APP:JOB>', 'only the jobs of exactly this type', requireJobType);

export function requireJobType(text: string): string {
  if (/^[^:]+:[^:]+$/.test(text)) return text;
  throw new InvalidArgumentError('Give the app and the job, such as shop:mail. "xcron job list" shows the types.');
}

export const addJobFilterOptions = (command: Command): Command =>
  command
    .option('--group <GROUP>', 'only the jobs of this group')
    .option(
      '--created-from <WHEN>',
      'created since then: a duration such as 2h, a date in UTC, or a timestamp',
      toInstant,
    )
    .option('--created-to <WHEN>', 'created before then, in the same formats', toInstant)
    .option('--queued', 'only one-time jobs that are neither running nor finished');

/** A duration is resolved once, so that all pages of a command use the same range. */
function toInstant(text: string): string {
  const bound = parseTimeBound(text, Date.now());
  if (bound === null) throw new InvalidArgumentError(`It ${INVALID_TIME_BOUND_MESSAGE}.`);
  return new Date(toUtcMs(bound)).toISOString();
}

/** Returns the fields of the API's filter, which takes the two parts of `APP:JOB` separately. */
export function toJobFilter({ app, job, group, createdFrom, createdTo }: JobFilterOptions) {
  const colon = job?.indexOf(':') ?? -1;
  const type = job === undefined || colon < 0 ? { app, job } : { app: job.slice(0, colon), job: job.slice(colon + 1) };
  return { ...type, group, created_from: createdFrom, created_to: createdTo };
}
