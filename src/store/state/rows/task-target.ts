import type { TaskDefinition } from '../../../tasks/task.ts';

/** The fields of a definition that determine the task's target and job type. */
export type TaskTarget = Pick<TaskDefinition, 'namespace' | 'name' | 'jobType'> & {
  readonly callback: { readonly url: string };
};

/** Selects the definition row of a task, or its summary if it has one (`task-summaries.ts`). */
export const selectSummary = (idColumn: string): string => `coalesce(
  (SELECT summary FROM task_summaries WHERE task_summaries.id = ${idColumn}),
  (SELECT definition FROM definitions WHERE definitions.id = ${idColumn}))`;

const selectTargetFrom = (table: string, column: string, idColumn: string): string => `(
  SELECT json_extract(${column}, '$.definition.namespace', '$.definition.name', '$.definition.callback.url',
    '$.definition.jobType')
  FROM ${table} WHERE ${table}.id = ${idColumn} AND json_valid(${column}))`;

/** Selects these fields of a task without its payload. A corrupt row yields null, and is reported when it is read. */
export const selectTaskTarget = (idColumn: string): string => `coalesce(
  ${selectTargetFrom('task_summaries', 'summary', idColumn)},
  ${selectTargetFrom('definitions', 'definition', idColumn)})`;

export function parseTaskTarget(selected: string | null): TaskTarget {
  const [namespace, name = null, url, jobType] = JSON.parse(selected ?? '[]') as readonly (string | null)[];
  return {
    ...(namespace == null ? {} : { namespace }),
    ...(jobType == null ? {} : { jobType }),
    name,
    callback: { url: url ?? '' },
  };
}

const NAME_SQL = `(definition ->> '$.definition.name')`;
const COLON_SQL = `instr(${NAME_SQL}, ':')`;
export const APP_SQL = `substr(${NAME_SQL}, 1, ${COLON_SQL} - 1)`;
const JOB_SQL = `substr(${NAME_SQL}, ${COLON_SQL} + 1)`;
/** `JOB_TYPE_PATTERN`, because SQLite has no regular expressions. */
const IS_VALID_JOB_SQL = `length(${JOB_SQL}) <= 64
  AND ${JOB_SQL} GLOB '[A-Za-z0-9]*' AND ${JOB_SQL} NOT GLOB '*[^A-Za-z0-9._-]*'`;

/** `getJobType` and `isOneTimeJob` for a row of `definitions`. */
export const JOB_TYPE_SQL = `iif(${COLON_SQL} > 1
  AND definition ->> '$.definition.callback.url' = 'xcron://' || ${APP_SQL} || '/' || ${JOB_SQL}
  AND ${IS_VALID_JOB_SQL}, ${JOB_SQL}, definition ->> '$.definition.jobType')`;
export const IS_ONE_TIME_JOB_SQL = `(definition ->> '$.definition.schedule.kind' IS 'once' AND ${JOB_TYPE_SQL} IS NOT NULL)`;
export const IS_RECURRING_SQL = `(definition ->> '$.definition.schedule.kind' IS NOT 'once')`;
