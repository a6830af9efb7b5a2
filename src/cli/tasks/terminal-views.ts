import type { Execution, MissedRuns } from '../../client/responses.ts';
import { EXECUTION_PAGE_ITEMS_MAX } from '../../http/limits.ts';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { formatCommandResult } from '../../tasks/jobs/command-result.ts';
import { getJobType } from '../../tasks/jobs/job-type.ts';
import { describeWorker, formatErrorMessage } from '../../tasks/runs/attempt-errors.ts';
import { extractRawJson, extractRawJsonItems } from '../../text/json-span.ts';
import type { ApiClient } from '../client/api-client.ts';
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

/** Tasks and runs in the dashboard's words, for a terminal. Piped output keeps the values of the API. */

export type FieldRow = readonly [label: string, value: string];

/** Only a policy ends a run as `skipped`. A due time that a person skips has no run. */
const formatRunState = (state: string): string => (state === 'skipped' ? 'missed' : state);

export function readTerminalTask(json: unknown): TaskView {
  const task = readTask(json);
  const lastRun = { ...task.lastRun, state: formatRunState(task.lastRun.state) };
  if (parseWorkerTarget(task.url) === null) return { ...task, lastRun };
  return {
    ...task,
    method: '',
    lastRun: { ...lastRun, response: getStringField(getJsonField(json, 'last_run'), 'error') },
  };
}

const isInterrupted = (attempt: unknown): boolean => getJsonField(attempt, 'interrupted') === true;

export function readTerminalExecution(json: unknown, isJob: boolean): ExecutionView {
  const execution = readExecution(json);
  const attempts = execution.attempts.map((view, index) => {
    const attempt = getArrayField(json, 'attempts')[index];
    if (isInterrupted(attempt)) return { ...view, result: 'interrupted', response: '' };
    const deferred = getStringField(attempt, 'deferred');
    if (deferred !== '') return { ...view, result: deferred === 'snoozed' ? deferred : 'deferred', response: '' };
    return isJob && view.result !== 'open' ? { ...view, response: formatJobError(attempt) } : view;
  });
  return { ...execution, state: formatRunState(execution.state), attempts };
}

/** Returns a line for each worker that has failed attempts of a run. A narrow table has no room for host names. */
export function describeFailedWorkers(json: unknown): readonly string[] {
  const attempts = getArrayField(json, 'attempts') as Execution['attempts'];
  return [...Map.groupBy(attempts, ({ worker }) => worker && describeWorker(worker))].flatMap(([worker, failed]) => {
    const numbers = `attempt${failed.length > 1 ? 's' : ''} ${failed.map(({ number }) => number).join(', ')}`;
    return worker === undefined ? [] : [`Run ${getStringField(json, 'run')}, ${numbers} ran on ${worker}`];
  });
}

/** Returns a line for each missed run whose reason the node still knows. The run itself does not store it. */
export async function fetchMissedReasons(
  taskId: string,
  executions: readonly ExecutionView[],
  client: ApiClient,
): Promise<readonly string[]> {
  const missed = executions.filter(({ state }) => state === 'missed');
  if (missed.length === 0) return [];
  const response = await client.send({
    method: 'GET',
    path: `/v1/missed${toQueryString({ task_id: taskId, limit: String(EXECUTION_PAGE_ITEMS_MAX) })}`,
  });
  const ranges = (response.ok ? readPage(response.json).items : []) as readonly MissedRuns[];
  return missed.flatMap(({ run, scheduledAt }) => {
    const reason = ranges.find(({ from, through }) => from <= scheduledAt && scheduledAt <= through)?.reason;
    return reason === undefined ? [] : [`Run ${run} was missed: ${reason}`];
  });
}

function formatJobError(attempt: unknown): string {
  if (getStringField(attempt, 'result') === 'succeeded') return '';
  const type = getStringField(attempt, 'error_type') || getStringField(attempt, 'error');
  return formatErrorMessage(type, getStringField(attempt, 'excerpt'));
}

/** Returns the payload of a job, and the result or the error of its latest run. `taskText` is the task's JSON. */
export async function fetchJobRows(task: TaskView, taskText: string, client: ApiClient): Promise<readonly FieldRow[]> {
  // Raw JSON keeps the digits of large numbers.
  const hasEnvelope = getJobType({ name: task.name, callback: task }) !== null;
  const payload = toRows('payload', extractRawJson(taskText, ['callback', 'body', ...(hasEnvelope ? ['data'] : [])]));
  const runs = await client.send({ method: 'GET', path: `${buildTaskPath(task.id)}/executions?limit=1` });
  if (!runs.ok) return [...payload, ...toRows('result', `could not be read: ${runs.message}`)];
  const [runText = '{}'] = extractRawJsonItems(runs.text, ['items']);
  const [run] = readPage(runs.json).items;
  const attempt = getArrayField(run, 'attempts').findLast(
    (one) =>
      getStringField(one, 'result') !== 'open' && getStringField(one, 'deferred') !== 'snoozed' && !isInterrupted(one),
  );
  return [
    ...payload,
    ...toRows('result', formatCommandResult(getJsonField(run, 'result')) ?? extractRawJson(runText, ['result'])),
    ...toRows('error', getStringField(attempt, 'error_stack') || formatJobError(attempt)),
  ];
}

const toRows = (label: string, text: string | null): readonly FieldRow[] =>
  (text?.match(/[^\r\n]+/g) ?? []).map((line, index) => [index === 0 ? label : '', line]);
