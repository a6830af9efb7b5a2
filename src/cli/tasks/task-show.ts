import { EXECUTION_PAGE_ITEMS_MAX, PAGE_ITEMS_MAX } from '../../http/limits.ts';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { formatFieldValue } from '../../tasks/fields/field-codecs.ts';
import { TASK_FIELD_ENTRIES } from '../../tasks/fields/task-fields.ts';
import { formatCommandResult } from '../../tasks/jobs/command-result.ts';
import { isPathOfOrigin, maskUrl, parseTargetKeys, targetCoversUrl } from '../../tasks/retries/outage.ts';
import { type DiagnosedRun, diagnoseRuns } from '../../tasks/runs/diagnosis.ts';
import { formatTable } from '../../text/table.ts';
import { escapeControlCharacters, truncateText } from '../../text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import type { ApiClient } from '../client/api-client.ts';
import { type OutputOptions, openClient, printFailure, printJson, printUsageError } from '../client/server-options.ts';
import { buildTaskPath, toQueryString } from '../client/task-requests.ts';
import {
  type ExecutionView,
  getArrayField,
  getJsonField,
  getStringField,
  readExecution,
  readPage,
  readTask,
  type TaskView,
} from '../client/task-responses.ts';
import type { Terminal } from '../terminal.ts';
import { type JobFilterOptions, toJobFilter } from './filter-options.ts';
import { findTasksByName } from './find-by-name.ts';
import { describeQueued, describeRunDelays } from './run-delays.ts';
import {
  describeFailedWorkers,
  type FieldRow,
  fetchJobRows,
  fetchMissedReasons,
  readTerminalExecution,
  readTerminalTask,
} from './terminal-views.ts';

export interface ListOptions extends OutputOptions, JobFilterOptions {
  readonly state?: string;
  readonly health?: string;
  readonly tag?: string;
  readonly key?: string;
  readonly name?: string;
  readonly limit: number;
  readonly all?: true;
}

const NAME_SHOWN_CHARS_MAX = 48;
const RESPONSE_SHOWN_CHARS_MAX = 60;

export async function listTasks(options: ListOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  if (options.limit < 1 || options.limit > PAGE_ITEMS_MAX) {
    return printUsageError(
      terminal,
      `--limit is ${options.limit}; allowed: 1 to ${PAGE_ITEMS_MAX} (--all lists everything)`,
    );
  }
  let cursor: string | null = null;
  let shown = 0;
  do {
    const query = toQueryString({
      state: options.state,
      health: options.health,
      // The node includes the health of each task only together with its runs.
      runs: options.json === true ? undefined : '1',
      tag: options.tag,
      key: options.key,
      name: options.name,
      ...toJobFilter(options),
      queued: options.queued?.toString(),
      limit: String(options.all === true ? PAGE_ITEMS_MAX : options.limit - shown),
      cursor: cursor ?? undefined,
    });
    const response = await client.send({ method: 'GET', path: `/v1/tasks${query}` });
    if (!response.ok) return printFailure(terminal, response);
    const page = readPage(response.json);
    cursor = page.nextCursor;
    if (options.json === true) terminal.out(response.text.trimEnd());
    else if (page.items.length > 0) {
      const isPiped = terminal.width === undefined;
      const lines = formatTaskTable(
        page.items.map(isPiped ? readTask : readTerminalTask),
        client.namespace,
        terminal.width,
      );
      // A pipe gets the header row only once. On a terminal, each page may have other columns.
      for (const line of shown === 0 || !isPiped ? lines : lines.slice(1)) terminal.out(line);
    }
    if (terminal.stdoutClosed.aborted) return EXIT_CODES.done;
    shown += page.items.length;
    // A page of a list by health can be empty although more tasks follow.
  } while (cursor !== null && (options.all === true || (options.health !== undefined && shown < options.limit)));
  if (options.json === true) return EXIT_CODES.done;
  if (shown === 0) terminal.err('no tasks');
  else if (cursor !== null) terminal.err(`showing the first ${shown}; for more, give --limit N or --all`);
  return EXIT_CODES.done;
}

const formatCell = (value: string, fallback: string): string =>
  value === '' ? fallback : escapeControlCharacters(value);

/** Formats the name, key or route of a task, prefixed with its namespace if the list spans several namespaces. */
function formatTaskName({ namespace, name, key, url }: TaskView, selectedNamespace: string | null): string {
  const label = name || (key === '' ? (maskUrl(url) ?? '') : `key:${key}`);
  const shown = formatCell(truncateText(label, NAME_SHOWN_CHARS_MAX), '-');
  return namespace === '' || selectedNamespace !== null ? shown : `${escapeControlCharacters(namespace)}/${shown}`;
}

function formatTaskTable(
  tasks: readonly TaskView[],
  selectedNamespace: string | null,
  width?: number,
): readonly string[] {
  const rows = tasks.map((task) => [
    escapeControlCharacters(task.id),
    escapeControlCharacters(task.state),
    formatCell(task.nextAt, '-'),
    escapeControlCharacters(task.schedule),
    formatTaskName(task, selectedNamespace),
    formatCell(task.health.state, '-'),
    formatCell(`${task.lastRun.state} ${task.lastRun.response}`.trim(), '-'),
  ]);
  return formatTable(['ID', 'STATE', 'NEXT', 'SCHEDULE', 'NAME', 'HEALTH', 'LAST RUN'], rows, width, [
    'SCHEDULE',
    'LAST RUN',
    'NEXT',
  ]);
}

export async function showTask(id: string, options: OutputOptions, context: CommandContext): Promise<ExitCode> {
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const response = await client.send({ method: 'GET', path: buildTaskPath(id) });
  if (!response.ok) {
    const { terminal } = context;
    const mayBeName = response.code !== null && !response.affectsAllRequests && !/^(?:\d*$|key:)/.test(id);
    if (!mayBeName) return printFailure(terminal, response);
    const found = await findTasksByName(client, id);
    if (!found.ok) return printFailure(terminal, found.error);
    const { tasks, isComplete } = found.value;
    const [first, second] = tasks;
    if (isComplete && first !== undefined && second === undefined) return showTask(first.id, options, context);
    const problem = isComplete ? `${tasks.length || 'no'} tasks have the name` : 'too many tasks match the name';
    terminal.err(`xcron: ${problem} "${escapeControlCharacters(id)}": give an id, or key:KEY`);
    if (first !== undefined)
      for (const line of formatTaskTable(tasks, client.namespace, terminal.width)) terminal.err(line);
    return response.exit;
  }
  if (options.json === true) return printJson(context.terminal, response);
  const isPiped = context.terminal.width === undefined;
  const task = (isPiped ? readTask : readTerminalTask)(response.json);
  const jobRows = !isPiped && parseWorkerTarget(task.url) ? await fetchJobRows(task, response.text, client) : [];
  const downTarget = task.state === 'scheduled' ? await findDownTarget(task, client) : undefined;
  printTask(context.terminal, task, downTarget, formatFieldRows(response.json), jobRows);
  return EXIT_CODES.done;
}

/**
 * Returns the task's target if it is down. Returns undefined if the request fails, as it may for a token that is
 * restricted to some tasks.
 */
async function findDownTarget({ url }: TaskView, client: ApiClient): Promise<unknown> {
  const response = await client.send({ method: 'GET', path: '/v1/targets' });
  const targets = response.ok ? readPage(response.json).items : [];
  const checks = response.ok ? getJsonField(response.json, 'health_checks') : undefined;
  const prefixes = Array.isArray(checks) ? checks.map((check) => getStringField(check, 'prefix')) : [];
  const covers = (name: string): boolean =>
    targetCoversUrl(name, url) ||
    (prefixes.includes(name) && isPathOfOrigin(`${parseTargetKeys(url).location}/`, name));
  return targets.find(
    (target) => getStringField(target, 'state') === 'down' && covers(getStringField(target, 'target')),
  );
}

/** Describes the outage that explains why a due task is not running. */
const describeOutage = (target: unknown): string =>
  `has been down since ${getStringField(target, 'since')} (${getStringField(target, 'reason')}), so runs may be delayed`;

function formatHealth({ health: { state, since, kind, name } }: TaskView): string {
  const cause = `${kind.replaceAll('_', ' ')} ${name}`.trim();
  return `${state}${since === '' ? '' : ` since ${since}`}${cause === '' ? '' : ` (${cause})`}`;
}

function formatLastRun({ lastRun: { state, at, response, attempts } }: TaskView): string {
  const attemptCount = Number(attempts) > 1 ? `${attempts} attempts` : '';
  return [state, at, response, attemptCount].filter((part) => part !== '').join(' · ');
}

/**
 * Formats the fields from the table in `task-fields.ts`: those that are set, and those that are relevant to every task.
 */
const formatFieldRows = (response: unknown): readonly FieldRow[] =>
  TASK_FIELD_ENTRIES.flatMap(([name, { label, show }]) => {
    const value = formatFieldValue(getJsonField(response, name));
    const isShown = value !== '' && (label === undefined || value !== formatFieldValue(show(undefined)));
    return isShown ? [[name.replaceAll('_', ' '), value]] : [];
  });

function printTask(
  terminal: Terminal,
  task: TaskView,
  downTarget: unknown,
  fields: readonly FieldRow[],
  jobRows: readonly FieldRow[],
): void {
  const rows: readonly FieldRow[] = [
    ['task', task.id],
    ...(task.namespace === '' ? [] : [['namespace', task.namespace] as const]),
    ['key', task.key],
    ['name', task.name],
    ['state', task.state],
    ['health', formatHealth(task)],
    ['schedule', task.schedule],
    ['timezone', task.timezone],
    ['next', task.nextAt],
    ...(downTarget === undefined ? [] : [['target', describeOutage(downTarget)] as const]),
    ['last run', formatLastRun(task)],
    ...(task.backfills === '' ? [] : [['backfill', task.backfills] as const]),
    ['callback', `${task.method} ${task.url}`.trim()],
    ['tags', task.tags],
    ...fields,
    ['version', task.version],
    ['created', task.createdAt],
    ...jobRows,
  ];
  const width = Math.max(...rows.map(([label]) => label.length));
  for (const [label, value] of rows) terminal.out(`${label.padEnd(width)}  ${formatCell(value, '-')}`);
}

export async function showHistory(
  id: string,
  options: OutputOptions & { readonly limit: number },
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  if (options.limit < 1 || options.limit > EXECUTION_PAGE_ITEMS_MAX) {
    return printUsageError(terminal, `--limit is ${options.limit}; allowed: 1 to ${EXECUTION_PAGE_ITEMS_MAX}`);
  }
  const path = `${buildTaskPath(id)}/executions${toQueryString({ limit: String(options.limit) })}`;
  const response = await client.send({ method: 'GET', path });
  if (!response.ok) return printFailure(terminal, response);
  if (options.json === true) return printJson(terminal, response);
  const page = readPage(response.json);
  const task = await client.send({ method: 'GET', path: buildTaskPath(id) });
  const isPiped = terminal.width === undefined;
  const hasWorker = task.ok && parseWorkerTarget(readTask(task.json).url) !== null;
  const isJob = !isPiped && hasWorker;
  const executions = page.items.map((item) => (isPiped ? readExecution(item) : readTerminalExecution(item, isJob)));
  const lines = formatTable(
    [
      'RUN',
      'SCHEDULED',
      'EXECUTION',
      'STATE',
      'ATTEMPT',
      'RESULT',
      isJob ? 'DETAILS' : 'RESPONSE',
      'STARTED',
      'TOOK',
      'NODE',
    ],
    executions.flatMap(formatHistoryRows),
    terminal.width,
    ['EXECUTION', 'NODE', 'STARTED', 'TOOK'],
  );
  if (page.items.length === 0) terminal.err('no runs yet');
  else for (const line of lines) terminal.out(line);
  for (const line of page.items.flatMap(describeRunDelays)) terminal.err(line);
  if (!isPiped)
    for (const line of page.items.flatMap(describeFailedWorkers)) terminal.err(escapeControlCharacters(line));
  const queued = task.ok ? describeQueued(task.json) : '';
  if (queued !== '') terminal.err(`The next run is queued ${escapeControlCharacters(queued)}`);
  const missed = task.ok ? await fetchMissedReasons(readTask(task.json).id, executions, client) : [];
  for (const line of missed) terminal.err(escapeControlCharacters(line));
  if (page.nextCursor !== null) terminal.err('there are older runs; for more, give --limit N');
  const [newest] = page.items;
  const output = formatCommandResult(getJsonField(newest, 'result'));
  if (output !== null) terminal.err(indentLines(`Run ${getStringField(newest, 'run')}, ${output}`));
  const reason = describeLatestFailure(page.items);
  if (reason !== null) terminal.err(reason);
  const diagnosis = hasWorker ? null : describeDiagnosis(page.items);
  if (diagnosis !== null) terminal.err(diagnosis);
  return EXIT_CODES.done;
}

const indentLines = (text: string): string =>
  text.replaceAll('\t', '  ').split('\n').map(escapeControlCharacters).join('\n  ');

/**
 * Returns the stack of the latest failed attempt, or the reason that it got no response. Both are too long for a table
 * cell. Returns null if there is neither.
 */
function describeLatestFailure(executions: readonly unknown[]): string | null {
  for (const execution of executions) {
    const attempts = getJsonField(execution, 'attempts');
    const last: unknown = Array.isArray(attempts) ? attempts.at(-1) : undefined;
    const run = `Run ${getStringField(execution, 'run')}`;
    const stack = getStringField(last, 'error_stack');
    if (stack !== '') return indentLines(`${run}, ${stack}`);
    const reason = getStringField(last, 'status') === '' ? getStringField(last, 'excerpt') : '';
    const error = getStringField(last, 'deferred') || getStringField(last, 'error');
    if (reason !== '') return escapeControlCharacters(`${run}, ${error}: ${reason}`);
  }
  return null;
}

function describeDiagnosis(executions: readonly unknown[]): string | null {
  const runs = executions.map((execution) => ({
    run: Number(getStringField(execution, 'run')),
    attempts: getArrayField(execution, 'attempts') as DiagnosedRun['attempts'],
  }));
  const diagnosis = diagnoseRuns(runs);
  if (diagnosis === null) return null;
  const { run, cause, remedy, options } = diagnosis;
  return `Run ${run} ${cause}. ${remedy}\nFor example: xcron task update ID ${options}`;
}

/** Formats one row for the execution and its first attempt, and one row for each further attempt. */
function formatHistoryRows(execution: ExecutionView): readonly (readonly string[])[] {
  const head = [execution.run, execution.scheduledAt, execution.id, execution.state].map((cell) =>
    formatCell(cell, '-'),
  );
  if (execution.attempts.length === 0) return [head];
  return execution.attempts.map((attempt, position) => [
    ...(position === 0 ? head : ['', '', '', '']),
    ...[
      attempt.number,
      attempt.result,
      truncateText(attempt.response, RESPONSE_SHOWN_CHARS_MAX),
      attempt.startedAt,
      attempt.durationMs,
      attempt.node,
    ].map((cell) => formatCell(cell, '-')),
  ]);
}
