import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { buildOpenApiDocument } from '../../src/api/http/openapi.ts';
import { BASE_ROUTES } from '../../src/api/http/routes/api-routes.ts';
import { schedulePlanner } from '../../src/node/scheduler/schedule-planner.ts';
import { DEFAULT_RETRY_POLICY } from '../../src/tasks/limits.ts';
import { addNotifications } from '../../src/tasks/notifications/notification.ts';
import {
  buildBacklogNotification,
  buildOutageNotification,
} from '../../src/tasks/notifications/outage-notification.ts';
import { decideOutcome } from '../../src/tasks/runs/outcome.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { createTemporaryDirectory } from '../cli/cli-harness.ts';
import { responseOutcome, Scenario } from '../tasks/scenario.ts';

/** The client's request types are handwritten. This table maps each to its counterpart in /openapi.json. */
const REQUESTS = {
  // The client never sends the read-only `automatic_timeout`.
  NewTask: "Omit<CreateTask, 'automatic_timeout' | 'failed_runs'>",
  NewDependentTask: "Omit<CreateTask, 'automatic_timeout' | 'failed_runs'>",
  TaskChanges: "Omit<UpdateTask, 'automatic_timeout' | 'failed_runs'>",
  Timing: "Omit<PreviewNewTaskRequest, 'automatic_timeout' | 'failed_runs'>",
  Report: 'ReportExecutionRequest',
  BackfillRange: "Omit<BackfillTaskRequest, 'limit' | 'dry_run'>",
  FailureSelection: "Omit<RetryDeadLettersRequest['filter'], 'all'>",
};
/** Query parameters are strings, so only their names are compared. */
const QUERIES = { TaskFilter: 'listTasks', FailureFilter: 'listFailureGroups', ExecutionFilter: 'listAllExecutions' };
const PAGINATION_PARAMETERS = ['limit', 'cursor', 'consistency'];

const HELPERS = `
type Sent<T> = T extends Date ? string : T extends object ? { [K in keyof T]: Sent<T[K]> } : T;
/** The members of a type, also those that may be absent. */
type Members<T> = unknown extends T ? 0
  : T extends Date | string | number | boolean ? 0
  : T extends readonly (infer Item)[] ? readonly Members<Item>[]
  : string extends keyof T ? 0
  : { readonly [K in keyof T]-?: Members<NonNullable<T[K]>> };
const check = <Wanted>(_given: Wanted): void => {};
`;

interface Schema {
  readonly $ref?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly type?: string | readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly additionalProperties?: Schema | boolean;
}

/** Converts a schema from /openapi.json to TypeScript type syntax. */
function typeOf(schema: Schema): string {
  if (schema.$ref !== undefined) return schema.$ref.split('/').at(-1) ?? '';
  if (schema.const !== undefined) return JSON.stringify(schema.const);
  if (schema.enum !== undefined) return schema.enum.map((value) => JSON.stringify(value)).join(' | ');
  const { type = 'unknown' } = schema;
  if (typeof type !== 'string') return type.map((one) => typeOf({ ...schema, type: one })).join(' | ');
  if (type === 'integer') return 'number';
  if (type === 'array') return `readonly (${typeOf(schema.items ?? {})})[]`;
  if (type !== 'object') return type;
  const { properties, required = [], additionalProperties } = schema;
  if (properties === undefined && typeof additionalProperties === 'object')
    return `Readonly<Record<string, ${typeOf(additionalProperties)}>>`;
  const members = Object.entries(properties ?? {}).map(
    ([name, inner]) => `readonly ${name}${required.includes(name) ? '' : '?'}: ${typeOf(inner)};`,
  );
  return `{ ${members.join(' ')} }`;
}

/** Returns the body of the notification for a failed run. */
function failureNotificationBody(): string | null {
  const url = 'http://127.0.0.1:9000/';
  const scenario = new Scenario().create({ retry: { ...DEFAULT_RETRY_POLICY, attempts: 1 }, onFailure: { url } });
  scenario.after(60_000).claim();
  const { task, nowMs } = scenario;
  const [decision = assert.fail()] = decideOutcome(task, scenario.run(1), responseOutcome(500), { nowMs, random: 0 });
  const context = { nowMs, planner: schedulePlanner, common: { url: null }, nextTaskId: () => '2' as TaskId };
  const notification = addNotifications(decision, task, scenario.run(1), context).events.find(
    ({ type }) => type === 'TaskCreated',
  );
  return notification?.type === 'TaskCreated' ? notification.definition.callback.body : null;
}

test('the client’s handwritten types match the API schemas and notification bodies', async (t) => {
  const { schemas } = (await buildOpenApiDocument(BASE_ROUTES, '', '')).components;
  const lines = Object.entries(schemas).map(([name, schema]) => `type ${name} = ${typeOf(schema as Schema)};`);
  const compare = (clientType: string, apiType: string): void => {
    lines.push(
      `check<Members<C.${clientType}>>({} as Members<${apiType}>);`,
      `check<Members<${apiType}>>({} as Members<C.${clientType}>);`,
    );
  };
  lines.push('check<C.Truncated<C.RunOfTask>>({} as ListRunningResponse);');
  for (const [clientType, apiType] of Object.entries(REQUESTS)) {
    lines.push(`check<${apiType}>({} as Sent<C.${clientType}>);`);
    compare(clientType, apiType);
  }
  lines.push("check<PauseTasksRequest['filter']>({} as Sent<C.TaskSelection>);");
  for (const [clientType, id] of Object.entries(QUERIES)) {
    const route = BASE_ROUTES.find((one) => one.id === id) ?? assert.fail(id);
    const { properties } = route.query as Schema;
    const names = Object.keys(properties ?? {}).filter((name) => !PAGINATION_PARAMETERS.includes(name));
    const union = names.map((name) => `'${name}'`).join(' | ');
    lines.push(`check<keyof C.${clientType}>({} as ${union});`, `check<${union}>({} as keyof C.${clientType});`);
  }
  const outage = { target: 'https://api.example', sinceMs: 0, reason: '502' };
  const back = { ...outage, backAtMs: 1, delivered: 1, tookMs: 1, waiting: 0 };
  const to = { url: 'http://127.0.0.1:9000/', nowMs: 0 };
  const waiting = buildBacklogNotification({ target: outage, waiting: 1, oldestDueAtMs: 0 }, to, { tags: [] }, 0);
  const notifications = {
    RunNotification: failureNotificationBody(),
    BacklogNotification: waiting.callback.body,
    TargetsNotification: buildOutageNotification({ down: [outage], back: [back] }, to).callback.body,
  };
  for (const [name, body] of Object.entries(notifications)) lines.push(`check<C.${name} & C.Notification>(${body});`);

  const folder = createTemporaryDirectory(t);
  const types = fileURLToPath(new URL('../../src/client/types.ts', import.meta.url));
  writeFileSync(
    join(folder, 'compared.ts'),
    `import type * as C from ${JSON.stringify(types)};${HELPERS}${lines.join('\n')}\n`,
  );
  const settings = {
    strict: true,
    noEmit: true,
    module: 'nodenext',
    target: 'es2024',
    lib: ['es2024', 'dom'],
    types: [],
    allowImportingTsExtensions: true,
  };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions: settings, files: ['compared.ts'] }));
  const tsc = fileURLToPath(new URL('../../node_modules/.bin/tsc', import.meta.url));
  await promisify(execFile)(tsc, ['-p', folder]).catch(({ stdout }) => assert.fail(stdout));
});
