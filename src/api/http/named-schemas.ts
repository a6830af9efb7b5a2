import type { TSchema } from 'typebox';
import { clusterProblemSchema, clusterStatusSchema } from '../admin/read-operations.ts';
import { taskCreateBodySchema, taskUpdateBodySchema } from './requests/task-schema.ts';
import { jobViewSchema } from './responses/job-json.ts';
import {
  deadLetterSchema,
  executionSchema,
  failureGroupSchema,
  healthSchema,
  listedTaskSchema,
  missedRunsSchema,
  pageSchema,
  previewSchema,
  problemSchema,
  taskPageSchema,
  taskRecordSchema,
  taskSchema,
  waitSchema,
} from './responses/schemas.ts';
import type { ApiRoute } from './route.ts';
import { healthReportSchema, incidentSchema, kindCountsSchema } from './routes/tasks/task-health.ts';

/**
 * Component names for the schemas in /openapi.json, so that generated clients get one type `Task` instead of the same
 * inline fields on every route.
 */
const DOMAIN_SCHEMAS: Readonly<Record<string, TSchema>> = {
  Task: taskSchema,
  TaskCallback: taskSchema.properties.callback,
  TaskRetry: taskSchema.properties.retry,
  LastRun: taskSchema.properties.last_run,
  ListedTask: listedTaskSchema,
  TaskPage: taskPageSchema,
  Execution: executionSchema,
  ExecutionPage: pageSchema(executionSchema),
  Attempt: executionSchema.properties.attempts.items,
  Wait: waitSchema,
  JobView: jobViewSchema,
  CreateTask: taskCreateBodySchema,
  NewCallback: taskCreateBodySchema.properties.callback,
  NewRetry: taskCreateBodySchema.properties.retry,
  UpdateTask: taskUpdateBodySchema,
  DeadLetter: deadLetterSchema,
  FailureGroup: failureGroupSchema,
  TaskReference: deadLetterSchema.properties.task,
  MissedRuns: missedRunsSchema,
  TaskRecord: taskRecordSchema,
  SchedulePreview: previewSchema,
  ClusterProblem: clusterProblemSchema,
  ClusterStatus: clusterStatusSchema,
  Health: healthSchema,
  KindCounts: kindCountsSchema,
  HealthReport: healthReportSchema,
  Incident: incidentSchema,
  Problem: problemSchema,
};

/**
 * Lists the named schemas. Those that are not domain types are named after their route: `WriteTasksRequest`,
 * `WriteTasksResponse`.
 */
function listNamedSchemas(routes: readonly ApiRoute[]): readonly (readonly [name: string, schema: TSchema])[] {
  const routeSchemas = routes.flatMap(({ id, body, success }) => {
    const name = `${id.charAt(0).toUpperCase()}${id.slice(1)}`;
    return [
      ...(body === undefined ? [] : [[`${name}Request`, body] as const]),
      [`${name}Response`, success.schema] as const,
    ];
  });
  return [...Object.entries(DOMAIN_SCHEMAS), ...routeSchemas.filter(([, schema]) => hasFields(schema))];
}

export interface NamedSchemas {
  /** The value of `components.schemas`. */
  readonly schemas: Readonly<Record<string, unknown>>;
  /** Returns a copy of the value in which every named schema is replaced by a `$ref`. */
  replaceWithRefs(value: unknown): unknown;
}

export function buildNamedSchemas(routes: readonly ApiRoute[]): NamedSchemas {
  // Schemas are compared by their text, because the schema library copies them when it marks a field as optional.
  const names = new Map<string, string>();
  const schemas = new Map<string, TSchema>();
  for (const [name, schema] of listNamedSchemas(routes)) {
    const text = JSON.stringify(schema);
    if (names.has(text)) continue;
    names.set(text, name);
    schemas.set(name, schema);
  }
  const replaceWithRefs = (value: unknown, isDefinition = false): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => replaceWithRefs(item));
    const name = isDefinition || !('properties' in value) ? undefined : names.get(JSON.stringify(value));
    if (name !== undefined) return { $ref: `#/components/schemas/${name}` };
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, replaceWithRefs(inner)]));
  };
  return {
    schemas: Object.fromEntries([...schemas].map(([name, schema]) => [name, replaceWithRefs(schema, true)])),
    replaceWithRefs: (value) => replaceWithRefs(value),
  };
}

const hasFields = (schema: TSchema): boolean =>
  Object.keys((schema as { readonly properties?: object }).properties ?? {}).length > 0;
