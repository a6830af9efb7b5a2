import { EXECUTION_PAGE_ITEMS_MAX, PAGE_ITEMS_MAX } from '../../http/limits.ts';
import { formatFieldValue } from '../../tasks/fields/kinds.ts';
import { TASK_FIELD_ENTRIES } from '../../tasks/fields/task-fields.ts';
import { isPathOfOrigin, parseTargetKeys, targetCoversUrl } from '../../tasks/outage.ts';
import { type Asked, EXIT, type ExitCode } from '../action.ts';
import type { ApiClient } from '../client/api-client.ts';
import { openClient, type ServerOptions, sayFailure, sayUsage } from '../client/server-options.ts';
import {
  type ExecutionAnswer,
  member,
  readExecution,
  readPage,
  readTask,
  type TaskAnswer,
  text,
} from '../client/task-answer.ts';
import { queryOf, taskPath } from '../client/task-requests.ts';
import { printable, shortened, type Terminal, table } from '../terminal.ts';

export interface ShowOptions extends ServerOptions {
  readonly json?: true;
}

export interface ListOptions extends ShowOptions {
  readonly state?: string;
  readonly tag?: string;
  readonly key?: string;
  readonly name?: string;
  readonly limit: number;
  readonly all?: true;
}

const NAME_CHARS_SHOWN = 48;
const ANSWER_CHARS_SHOWN = 60;

export async function listTasks(options: ListOptions, asked: Asked): Promise<ExitCode> {
  const { terminal } = asked;
  const client = openClient(options, asked);
  if (client === null) return EXIT.usage;
  if (options.limit < 1 || options.limit > PAGE_ITEMS_MAX) {
    return sayUsage(terminal, `--limit is ${options.limit}; allowed: 1 to ${PAGE_ITEMS_MAX} (--all lists everything)`);
  }
  let cursor: string | null = null;
  let shown = 0;
  do {
    const query = queryOf({
      state: options.state,
      tag: options.tag,
      key: options.key,
      name: options.name,
      limit: String(options.all === true ? PAGE_ITEMS_MAX : options.limit),
      cursor: cursor ?? undefined,
    });
    const answer = await client.send({ method: 'GET', path: `/v1/tasks${query}` });
    if (!answer.ok) return sayFailure(terminal, answer);
    const page = readPage(answer.json);
    cursor = page.nextCursor;
    if (options.json === true) terminal.out(answer.text.trimEnd());
    else if (page.items.length > 0) {
      const lines = taskTable(page.items.map(readTask), client.namespace);
      // The heading is printed only once.
      for (const line of shown === 0 ? lines : lines.slice(1)) terminal.out(line);
    }
    if (terminal.unread.aborted) return EXIT.done;
    shown += page.items.length;
  } while (options.all === true && cursor !== null);
  if (options.json === true) return EXIT.done;
  if (shown === 0) terminal.err('no tasks');
  else if (cursor !== null) terminal.err(`these are the first ${shown}; for more, give --limit N or --all`);
  return EXIT.done;
}

const shownOr = (value: string, otherwise: string): string => (value === '' ? otherwise : printable(value));

/** In a list of several namespaces, each task has its own before its name. */
function nameIn({ namespace, name, key }: TaskAnswer, only: string | null): string {
  const shown = shownOr(shortened(name === '' && key !== '' ? `key:${key}` : name, NAME_CHARS_SHOWN), '-');
  return namespace === '' || only !== null ? shown : `${printable(namespace)}/${shown}`;
}

function taskTable(tasks: readonly TaskAnswer[], only: string | null): readonly string[] {
  const rows = tasks.map((task) => [
    printable(task.id),
    printable(task.state),
    shownOr(task.nextAt, '-'),
    printable(task.schedule),
    nameIn(task, only),
    shownOr(`${task.lastRun.state} ${task.lastRun.answer}`.trim(), '-'),
  ]);
  return table(['ID', 'STATE', 'NEXT', 'SCHEDULE', 'NAME', 'LAST RUN'], rows);
}

export async function showTask(id: string, options: ShowOptions, asked: Asked): Promise<ExitCode> {
  const client = openClient(options, asked);
  if (client === null) return EXIT.usage;
  const answer = await client.send({ method: 'GET', path: taskPath(id) });
  if (!answer.ok) return sayFailure(asked.terminal, answer);
  if (options.json === true) {
    asked.terminal.out(answer.text.trimEnd());
    return EXIT.done;
  }
  const task = readTask(answer.json);
  const away = task.state === 'scheduled' ? await awayTargetOf(task, client) : undefined;
  sayTask(asked.terminal, task, away, fieldRows(answer.json));
  return EXIT.done;
}

/** A token for some of the tasks may not see this. Then there is none. */
async function awayTargetOf({ url }: TaskAnswer, client: ApiClient): Promise<unknown> {
  const answer = await client.send({ method: 'GET', path: '/v1/targets' });
  const targets = answer.ok ? readPage(answer.json).items : [];
  const checks = answer.ok ? member(answer.json, 'health_checks') : undefined;
  const prefixes = Array.isArray(checks) ? checks.map((check) => text(check, 'prefix')) : [];
  const covers = (name: string): boolean =>
    targetCoversUrl(name, url) ||
    (prefixes.includes(name) && isPathOfOrigin(`${parseTargetKeys(url).location}/`, name));
  return targets.find((target) => text(target, 'state') === 'down' && covers(text(target, 'target')));
}

/** The reason why a task is due and does not run. */
const outageInWords = (target: unknown): string =>
  `has been down since ${text(target, 'since')} (${text(target, 'reason')}), so runs may be delayed`;

function lastRunOf({ lastRun: { state, at, answer, attempts } }: TaskAnswer): string {
  const tries = Number(attempts) > 1 ? `${attempts} attempts` : '';
  return [state, at, answer, tries].filter((part) => part !== '').join(' · ');
}

type Row = readonly [label: string, value: string];

/** The fields of the table (task-fields.ts) that are set, and those that matter for every task. */
const fieldRows = (answer: unknown): readonly Row[] =>
  TASK_FIELD_ENTRIES.flatMap(([name, { label, show }]) => {
    const value = formatFieldValue(member(answer, name));
    const isTold = value !== '' && (label === undefined || value !== formatFieldValue(show(undefined)));
    return isTold ? [[name.replaceAll('_', ' '), value]] : [];
  });

function sayTask(terminal: Terminal, task: TaskAnswer, away: unknown, fields: readonly Row[]): void {
  const rows: readonly Row[] = [
    ['task', task.id],
    ...(task.namespace === '' ? [] : [['namespace', task.namespace] as const]),
    ['key', task.key],
    ['name', task.name],
    ['state', task.state],
    ['schedule', task.schedule],
    ['timezone', task.timezone],
    ['next', task.nextAt],
    ...(away === undefined ? [] : [['target', outageInWords(away)] as const]),
    ['last run', lastRunOf(task)],
    ...(task.backfills === '' ? [] : [['backfill', task.backfills] as const]),
    ['callback', `${task.method} ${task.url}`.trim()],
    ['tags', task.tags],
    ...fields,
    ['version', task.version],
    ['created', task.createdAt],
  ];
  const width = Math.max(...rows.map(([label]) => label.length));
  for (const [label, value] of rows) terminal.out(`${label.padEnd(width)}  ${shownOr(value, '-')}`);
}

export async function showHistory(
  id: string,
  options: ShowOptions & { readonly limit: number },
  asked: Asked,
): Promise<ExitCode> {
  const { terminal } = asked;
  const client = openClient(options, asked);
  if (client === null) return EXIT.usage;
  if (options.limit < 1 || options.limit > EXECUTION_PAGE_ITEMS_MAX) {
    return sayUsage(terminal, `--limit is ${options.limit}; allowed: 1 to ${EXECUTION_PAGE_ITEMS_MAX}`);
  }
  const path = `${taskPath(id)}/executions${queryOf({ limit: String(options.limit) })}`;
  const answer = await client.send({ method: 'GET', path });
  if (!answer.ok) return sayFailure(terminal, answer);
  if (options.json === true) {
    terminal.out(answer.text.trimEnd());
    return EXIT.done;
  }
  const page = readPage(answer.json);
  const executions = page.items.map(readExecution);
  const lines = table(
    ['RUN', 'SCHEDULED', 'EXECUTION', 'STATE', 'ATTEMPT', 'RESULT', 'ANSWER', 'STARTED', 'TOOK', 'NODE'],
    executions.flatMap(historyRows),
  );
  if (page.items.length === 0) terminal.err('no executions yet');
  else for (const line of lines) terminal.out(line);
  if (page.nextCursor !== null) terminal.err('there are older executions; for more, give --limit N');
  const reason = newestReason(page.items);
  if (reason !== null) terminal.err(reason);
  if (executions.some(({ attempts }) => attempts.some(({ answer }) => TOO_LATE.has(answer)))) terminal.err(MORE_TIME);
  return EXIT.done;
}

/** Why the newest attempt had no answer, which is too long for a table. Null if no attempt tells. */
function newestReason(executions: readonly unknown[]): string | null {
  for (const execution of executions) {
    const attempts = member(execution, 'attempts');
    const last: unknown = Array.isArray(attempts) ? attempts.at(-1) : undefined;
    const reason = text(last, 'status') === '' ? text(last, 'excerpt') : '';
    if (reason !== '')
      return `Run ${printable(text(execution, 'run'))}, ${printable(text(last, 'error'))}: ${printable(reason)}`;
  }
  return null;
}

const TOO_LATE: ReadonlySet<string> = new Set(['headers_timeout', 'total_timeout']);
/** The target knows nothing of the timeout. It may do the whole work again with each attempt. */
const MORE_TIME =
  'Some attempts took longer than the timeout of the task, and their work may be done again: give it more time (xcron task update ID --timeout 10m), or let the target report when it is done (--completion report).';

/** A row for the execution and its first attempt, and one row for each further attempt. */
function historyRows(execution: ExecutionAnswer): readonly (readonly string[])[] {
  const head = [execution.run, execution.scheduledAt, execution.id, execution.state].map((cell) => shownOr(cell, '-'));
  if (execution.attempts.length === 0) return [head];
  return execution.attempts.map((attempt, position) => [
    ...(position === 0 ? head : ['', '', '', '']),
    ...[
      attempt.number,
      attempt.result,
      shortened(attempt.answer, ANSWER_CHARS_SHOWN),
      attempt.startedAt,
      attempt.durationMs,
      attempt.node,
    ].map((cell) => shownOr(cell, '-')),
  ]);
}
