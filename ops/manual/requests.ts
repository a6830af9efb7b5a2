import { isDeepStrictEqual } from 'node:util';
import { memberSchema } from '../../src/control/reading-verbs.ts';
import * as answers from '../../src/http/answers/answer-schema.ts';
import type { ApiRoute } from '../../src/http/operation.ts';
import { requiredRole } from '../../src/http/permissions.ts';
import { createTaskBody } from '../../src/http/requests/task-schema.ts';
import { BASE_ROUTES } from '../../src/http/routes/api-operations.ts';
import { statisticsCountsSchema } from '../../src/http/routes/statistics-operation.ts';
import { fieldRows, type Row, type Schema } from './fields.ts';
import { code, sentence, table } from './markdown.ts';

/** Answers that several requests can give. Each is described once. */
const ANSWERS: readonly (readonly [title: string, schema: Schema])[] = [
  ['A task', answers.taskSchema],
  ['A task in short', answers.taskReferenceSchema],
  ['A run', answers.executionSchema],
  ['A run in short', answers.lastRunSchema],
  ['A run and its task', answers.deadLetterSchema],
  ['A range of missed due times', answers.missedRunsSchema],
  ['An entry of a task’s history', answers.taskRecordSchema],
  ['A member of the cluster', memberSchema],
  ['A summary of runs', statisticsCountsSchema],
  ['An error', answers.problemSchema],
];

/** All requests with their answers. */
export function requestSections(): string {
  const index = table(
    ['request', 'what it does', 'role'],
    BASE_ROUTES.map((operation) => [
      `[${code(nameOf(operation))}](#${anchorOf(nameOf(operation))})`,
      operation.summary,
      operation.isPublic === true
        ? ''
        : `${requiredRole(operation)}${operation.coversAllTasks === true ? ', all tags' : ''}`,
    ]),
  );
  const answered = ANSWERS.map(([title, schema]) => {
    if (schema !== answers.taskSchema) return `### ${title}\n\n${fieldTable(schema, false)}`;
    const others = rowsOf(schema, false).filter(([name]) => !MEANINGS.has(name));
    return `### ${title}\n\n${OF_ANSWERS}\n\n${table(['field', 'meaning'], others)}`;
  });
  return [
    index,
    `## ${FIELDS_TITLE}`,
    fieldTable(createTaskBody, true),
    '## Requests',
    ...BASE_ROUTES.map(sectionOf),
    '## Answers',
    ...answered,
  ].join('\n\n');
}

const FIELDS_TITLE = 'Fields of a task';

const linkTo = (title: string): string => `[${title.toLowerCase()}](#${anchorOf(title)})`;

/** Some schemas are copies of a known one that may also be null, or have more fields. */
function see({ properties = {} }: Schema): { readonly link: string; readonly rest: Schema } | undefined {
  const isIn = (known: Schema): boolean =>
    Object.entries(known.properties ?? {}).every(([name, one]) => isDeepStrictEqual(properties[name], one));
  const [title, known] = ANSWERS.find(([, one]) => isIn(one)) ?? [];
  if (title === undefined) return undefined;
  const rest = Object.entries(properties).filter(([name]) => known?.properties?.[name] === undefined);
  return { link: linkTo(title), rest: { properties: Object.fromEntries(rest) } };
}

const nameOf = ({ method, path }: ApiRoute): string => `${method} ${path}`;
const anchorOf = (title: string): string =>
  title
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

function sectionOf(operation: ApiRoute): string {
  const { query, headers = [], success, errors, summary } = operation;
  const inputs = [
    ...rowsOf(query ?? {}, true).map(([name, meaning]) => [name, 'query', meaning]),
    ...headers.map(({ name, description }) => {
      const explained = explainedAt(operation, description);
      return [code(name), 'header', explained === null ? description : `See ${explained}.`];
    }),
    ...bodyRows(operation).map(([name, meaning]) => [name, 'body', meaning]),
  ];
  const { said, fields } = answerOf(operation);
  return [
    `### ${nameOf(operation)}`,
    sentence(summary),
    ...(inputs.length === 0 ? [] : [table(['field', 'in', 'meaning'], inputs)]),
    `Answers ${success.status}${said}`,
    ...(fields === null ? [] : [fields]),
    ...(errors.length === 0 ? [] : [`Errors: ${errors.map(code).join(', ')}.`]),
  ].join('\n\n');
}

/** The first request with a header, a body or an answer explains it. The others have a link to that request. */
function explainedAt(operation: ApiRoute, part: unknown): string | null {
  const first = BASE_ROUTES.find(
    ({ headers = [], body, success }) =>
      body === part || success.schema === part || headers.some(({ description }) => description === part),
  );
  return first === undefined || first === operation ? null : `[${code(nameOf(first))}](#${anchorOf(nameOf(first))})`;
}

function answerOf(operation: ApiRoute): { readonly said: string; readonly fields: string | null } {
  const { schema, description } = operation.success;
  const [title] = ANSWERS.find(([, one]) => one === schema) ?? [];
  if (title !== undefined) return { said: ` with ${linkTo(title)}.`, fields: null };
  if (rowsOf(schema, false).length === 0) return { said: `. ${sentence(description)}`, fields: null };
  const explained = explainedAt(operation, schema);
  return explained === null
    ? { said: ':', fields: fieldTable(schema, false) }
    : { said: `, with the same fields as ${explained}.`, fields: null };
}

/** A body that is a task, or a part of one, only names what is different there. */
function bodyRows(operation: ApiRoute): readonly Row[] {
  const { type, description = '' } = (operation.body ?? {}) as {
    readonly type?: string;
    readonly description?: string;
  };
  if (type === 'array')
    return [
      [code('application/json'), `A list. ${description}`],
      ...Object.entries(operation.file ?? {}).map(([kind, meaning]): Row => [code(kind), meaning]),
    ];
  const rows = rowsOf(operation.body ?? {}, true);
  const explained = rows.length === 0 ? null : explainedAt(operation, operation.body);
  const others = rows.filter(([name, meaning]) => MEANINGS.get(name) !== withoutNeed(meaning));
  if (rows.length - others.length < MEANINGS.size / 2)
    return explained === null ? rows : [[explained, 'The same fields as there.']];
  return [
    [linkTo(FIELDS_TITLE), others.length === 0 ? 'All of them.' : 'All of them, with these differences:'],
    ...others,
  ];
}

const withoutNeed = (meaning: string): string => meaning.replace(/ ?Required\.$/, '');

const rowsOf = (schema: unknown, isRequest: boolean) => fieldRows(schema as Schema, { isRequest, see });

const fieldTable = (schema: unknown, isRequest: boolean): string =>
  table(['field', 'meaning'], rowsOf(schema, isRequest));

/** The meaning of each field of a task, by its name. */
const MEANINGS: ReadonlyMap<string, string> = new Map(
  rowsOf(createTaskBody, true).map(([name, meaning]) => [name, withoutNeed(meaning)]),
);
const OF_ANSWERS = `It has all [fields of a task](#${anchorOf(FIELDS_TITLE)}), with the defaults of those that were left out. \`timezone\` and \`dst\` are null if the schedule is not a crontab line, and \`callback.body\` is absent if there is none. Beside them:`;
