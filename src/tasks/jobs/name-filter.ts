import type { DefinitionSummary } from '../task-summary.ts';
import { getJobType } from './job-type.ts';

/** Selects tasks by job type or name. All lists of runs share it. */
export interface NameFilter {
  readonly app?: string | undefined;
  /** A job type, or `NO_JOB_TYPE`. */
  readonly job?: string | undefined;
  /** A part of the name, in any case. A task without a name is matched by its key. */
  readonly name?: string | undefined;
  /** Like `name`, but all of it. */
  readonly wholeName?: string | undefined;
}

export const NO_JOB_TYPE = '-';

export const getFilteredName = ({ name, key }: DefinitionSummary): string => name ?? key ?? '';

export function matchesNameFilter(definition: DefinitionSummary, { app, job, name, wholeName }: NameFilter): boolean {
  const jobType = getJobType(definition);
  return (
    (app === undefined || (jobType !== null && definition.name === `${app}:${jobType}`)) &&
    (job === undefined || (jobType ?? NO_JOB_TYPE) === job) &&
    (name === undefined || getFilteredName(definition).toLowerCase().includes(name.toLowerCase())) &&
    (wholeName === undefined || getFilteredName(definition).toLowerCase() === wholeName.toLowerCase())
  );
}

/** Returns a text that the name of every matching task contains, if there is one. */
export function getRequiredNamePart({ app, job, name, wholeName }: NameFilter): string | undefined {
  if (job !== undefined && job !== NO_JOB_TYPE) return `${app ?? ''}:${job}`;
  return name ?? wholeName ?? (app === undefined ? undefined : `${app}:`);
}

/** Returns the name of every matching task, if the filter selects one job type. */
export const getRequiredName = ({ app, job }: NameFilter): string | undefined =>
  app === undefined || job === undefined ? undefined : `${app}:${job}`;
