import { EXECUTION_PAGE_ITEMS_MAX } from '../../api/http/limits.ts';
import { extractRawJson, extractRawJsonItems } from '../../lib/text/json-span.ts';
import { toQueryString } from '../../lib/text/query-string.ts';
import { truncateText } from '../../lib/text/untrusted-text.ts';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { formatCommandResult } from '../../tasks/jobs/command-result.ts';
import { getJobType } from '../../tasks/jobs/job-type.ts';
import { describeWorker, formatErrorMessage } from '../../tasks/runs/attempt-errors.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Cells } from '../client/show-response.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import {
  formatAttemptResponse,
  type ReceivedAttempt,
  type ReceivedRun,
  type ReceivedTask,
} from '../client/task-responses.ts';

/** Tasks and runs in the dashboard's words, for a terminal. Piped output keeps the values of the API. */

export type FieldRow = readonly [label: string, value: Cells[number]];

export const isWorkerTask = (task: ReceivedTask): boolean => parseWorkerTarget(task.callback?.url) !== null;

/** Only a policy ends a run as `skipped`. A due time that a person skips has no run. */
export function formatRunState(
  { state, counts_as }: Pick<ReceivedRun, 'state' | 'counts_as'>,
  isPiped: boolean,
): string {
  if (isPiped) return state ?? '';
  return counts_as ?? (state === 'skipped' ? 'missed' : (state ?? ''));
}

/** Explains the failed runs that are not dead letters. */
export function describeSupersededRuns(runs: readonly ReceivedRun[]): readonly string[] {
  const byCause = Map.groupBy(
    runs.filter(({ counts_as }) => counts_as === 'failed'),
    ({ repaired }) => (repaired ? 'replaced by a backfill' : 'not retried: the next run was due'),
  );
  return [...byCause].map(
    ([cause, failed]) =>
      `Run${failed.length > 1 ? 's' : ''} ${failed.map(({ run }) => run).join(', ')} failed, ${cause}`,
  );
}

/** Returns one line for each caller who has requested some of the runs, because a backfill has many. */
export function describeRequesters(runs: readonly ReceivedRun[]): readonly string[] {
  const byRequester = Map.groupBy(runs, ({ requested_by }) => requested_by);
  return [...byRequester].flatMap(([requester, requested]) => {
    if (requester === undefined) return [];
    const numbers = requested.map(({ run }) => run).join(', ');
    const subject = requested.length > 1 ? `Runs ${numbers} were` : `Run ${numbers} was`;
    return [`${subject} requested by ${requester}`];
  });
}

/** A table drops the column of the last run if it is too wide. */
const MESSAGE_CHARS_MAX = 40;

/** Returns the HTTP status of the last run, the message of its handler, or the error if there was no response. */
export function formatLastResponse(task: ReceivedTask, isPiped: boolean): string {
  const { status, error, error_message } = task.last_run ?? {};
  if (!isPiped && error_message !== undefined) return truncateText(error_message, MESSAGE_CHARS_MAX);
  const isJob = !isPiped && isWorkerTask(task);
  return status == null || isJob ? (error ?? '') : String(status);
}

/** Returns the result of an attempt, and its response or error. */
export function describeOutcome(attempt: ReceivedAttempt, isPiped: boolean, isJob: boolean) {
  const { result, interrupted, deferred } = attempt;
  if (isPiped) return { result, details: formatAttemptResponse(attempt) };
  if (interrupted) return { result: 'interrupted', details: '' };
  if (deferred) return { result: deferred === 'snoozed' ? deferred : 'deferred', details: '' };
  const hasHandler = isJob || attempt.error_type !== undefined;
  return {
    result,
    details: hasHandler && result !== 'open' ? formatJobError(attempt) : formatAttemptResponse(attempt),
  };
}

/** Returns a line for each worker that has failed attempts of a run. A narrow table has no room for host names. */
export function describeFailedWorkers({ run, attempts = [] }: ReceivedRun): readonly string[] {
  const byWorker = Map.groupBy(
    attempts,
    ({ worker }) => worker && describeWorker({ host: worker.host ?? null, pid: worker.pid ?? null }),
  );
  return [...byWorker].flatMap(([worker, failed]) => {
    const numbers = `attempt${failed.length > 1 ? 's' : ''} ${failed.map(({ number }) => number).join(', ')}`;
    return worker === undefined ? [] : [`Run ${run ?? ''}, ${numbers} ran on ${worker}`];
  });
}

/** Returns a line for each missed run whose reason the node still knows. The run itself does not store it. */
export async function fetchMissedReasons(
  { id = '' }: ReceivedTask,
  runs: readonly ReceivedRun[],
  client: ApiClient,
): Promise<readonly string[]> {
  const missed = runs.filter(({ state, counts_as }) => state === 'skipped' && counts_as !== 'failed');
  if (missed.length === 0) return [];
  const path = `/v1/missed${toQueryString({ task_id: id, limit: String(EXECUTION_PAGE_ITEMS_MAX) })}`;
  const response = await client.send({ route: 'listMissed', method: 'GET', path });
  const { items = [] } = response.ok ? response.json : {};
  return missed.flatMap(({ run = '', scheduled_at: dueAt = '' }) => {
    const reason = items.find(({ from, through }) => from && through && from <= dueAt && dueAt <= through)?.reason;
    return reason === undefined ? [] : [`Run ${run} was missed: ${reason}`];
  });
}

const formatJobError = ({ result, error_type, error, excerpt }: ReceivedAttempt): string =>
  result === 'succeeded' ? '' : formatErrorMessage(error_type || error || '', excerpt ?? '');

/** Returns null unless the attempt has reported progress, and then failed. */
export function formatFailedProgress({ result, report }: ReceivedAttempt = {}): string | null {
  if (report == null || (result !== 'failed' && result !== 'lost')) return null;
  const percent = report.progress == null ? null : `${Number(report.progress.toFixed(1))}%`;
  return [percent, report.message].filter(Boolean).join(', ') || null;
}

/** Returns the payload of a job, and the result or the error of its latest run. `taskText` is the task's JSON. */
export async function fetchJobRows(
  task: ReceivedTask,
  taskText: string,
  client: ApiClient,
): Promise<readonly FieldRow[]> {
  const hasEnvelope = getJobType({ name: task.name, callback: { url: task.callback?.url ?? '' } }) !== null;
  // Raw JSON keeps the digits of large numbers.
  const payload = toRows('payload', extractRawJson(taskText, ['callback', 'body', ...(hasEnvelope ? ['data'] : [])]));
  const path = `${buildTaskPath(task.id ?? '')}/executions?limit=1`;
  const runs = await client.send({ route: 'listExecutions', method: 'GET', path });
  if (!runs.ok) return [...payload, ...toRows('result', `could not be read: ${runs.message}`)];
  const [runText = '{}'] = extractRawJsonItems(runs.text, ['items']);
  const { attempts = [], result } = runs.json.items?.[0] ?? {};
  const ended = attempts.findLast((one) => one.result !== 'open' && one.deferred !== 'snoozed' && !one.interrupted);
  return [
    ...payload,
    ...toRows('result', formatCommandResult(result) ?? extractRawJson(runText, ['result'])),
    ...toRows('last progress', formatFailedProgress(ended)),
    ...(ended === undefined ? [] : toRows('error', ended.error_stack || formatJobError(ended))),
  ];
}

const toRows = (label: string, text: string | null): readonly FieldRow[] =>
  (text?.match(/[^\r\n]+/g) ?? []).map((line, index) => [index === 0 ? label : '', line]);
