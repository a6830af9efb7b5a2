import { destinationOf, originOf } from '../callbacks/destination.ts';
import { TASK_FIELDS } from '../fields/task-fields.ts';
import { getJobType } from '../jobs/job-type.ts';
import { maskUrl } from '../retries/outage.ts';
import { findRedirectUrl, formatErrorMessage } from '../runs/attempt-errors.ts';
import type { EndedRun } from '../runs/unsent-runs.ts';
import type { TaskDefinition } from '../task.ts';
import type { DefinitionSummary, TaskSummary } from '../task-summary.ts';
import { hasFailure, type RunEndEvent, STATE_BY_EVENT } from './run-end.ts';

/** Returned claims and deferrals are numbered like attempts, but do not count as such. */
const attemptsOf = ({ withheld = 0 }: EndedRun, { attempt }: RunEndEvent): number => attempt - withheld;

export function buildRunBody(
  { taskId, definition }: TaskSummary,
  execution: EndedRun,
  end: RunEndEvent,
  isRecovery: boolean,
): object {
  const state = STATE_BY_EVENT[end.type];
  const { namespace, key = null, name, tags, description } = definition;
  const { executionId, run, scheduledAtMs } = execution;
  const scheduled = new Date(scheduledAtMs).toISOString();
  return {
    type: `execution.${isRecovery ? 'recovered' : state}`,
    task: { id: taskId, namespace, key, name, tags, description },
    execution: { id: executionId, run, state, scheduled_at: scheduled, attempts: attemptsOf(execution, end) },
    ...(end.type === 'RunStalled' ? { retrying: true } : {}),
    reason: reasonOf(end),
    error: thrownErrorOf(end),
    response: !('status' in end) || end.status === null ? null : { status: end.status, excerpt: end.excerpt },
  };
}

const thrownErrorOf = (end: RunEndEvent) =>
  hasFailure(end) && end.errorType ? { type: end.errorType, message: end.excerpt ?? '' } : null;

export function describeFailure(end: RunEndEvent): string | null {
  const thrown = thrownErrorOf(end);
  if (thrown !== null) return formatErrorMessage(thrown.type, thrown.message);
  const redirectUrl = hasFailure(end) ? findRedirectUrl(end) : null;
  const destination = redirectUrl === null ? null : formatMaskedRoute(redirectUrl);
  return destination === null ? reasonOf(end) : `${reasonOf(end)}, a redirect to ${destination}`;
}

export const formatNamespace = ({ namespace }: DefinitionSummary): string =>
  namespace === undefined ? '' : ` in namespace ${namespace}`;

/** The schedules of a job share their name, which their keys extend. */
function formatTaskLabel({ taskId, definition }: TaskSummary): string {
  const { name, key, schedule } = definition;
  const label = schedule.kind !== 'once' && key?.startsWith(`${name}:`) ? key : (name ?? key ?? taskId);
  return `${label}${formatNamespace(definition)}`;
}

/** The name of a job or a crontab line already says where it runs. */
function formatTarget(definition: DefinitionSummary): string | null {
  const { kind, job } = destinationOf(definition);
  return kind === 'http' && job === null ? formatMaskedRoute(definition.callback.url) : null;
}

/**
 * Omits the scheme, as alerts about targets do. A message names the task's target and the destination of a redirect in
 * this form: without the query, and with `*` for the ids in the path, because both can hold tokens.
 */
const formatMaskedRoute = (url: string): string | null => maskUrl(url)?.replace(/^https?:\/\//, '') ?? null;

export function formatRunText(subject: TaskSummary, run: EndedRun, end: RunEndEvent, isRecovery: boolean): string {
  const { definition, state } = subject;
  const details = [definition.description, formatTarget(definition)].filter(Boolean).join(', ');
  const task = `Task ${formatTaskLabel(subject)}${details === '' ? '' : ` (${details})`}`;
  if (end.type === 'ExecutionSucceeded') return `${task} ${isRecovery ? 'has recovered' : 'has succeeded'}`;
  if (end.type === 'SuccessMissed')
    return `${task} has not succeeded ${formatSuccessDeadline(definition.expect)}${state === 'paused' ? ': it is paused' : ''}`;
  if (end.type === 'RunStalled')
    return `${task} has been failing for an hour, and is still being retried: ${describeFailure(end)}`;
  const ended = end.type === 'ExecutionFailed' ? 'has failed' : 'may have failed';
  const attempts = attemptsOf(run, end);
  return `${task} ${ended}${attempts > 1 ? ` after ${attempts} attempts` : ''}: ${describeFailure(end)}`;
}

function formatSuccessDeadline(expected: TaskDefinition['expect']): string {
  const { succeeded_by: by, within } = TASK_FIELDS.expect.show(expected) ?? {};
  return by === undefined ? `within ${within} of its due time` : `by ${by}`;
}

function reasonOf(end: RunEndEvent): string | null {
  if (end.type === 'ExecutionSucceeded') return null;
  if (end.type === 'SuccessMissed') return 'not_in_time';
  if (end.type === 'ExecutionDoubted' && end.worker?.host)
    return `the result of the worker on ${end.worker.host} is unknown: ${end.error}`;
  if (end.type === 'ExecutionDoubted') return `it is unknown whether the target received the request: ${end.error}`;
  return end.status === null ? `${end.error}: ${end.excerpt}` : `the target responded with ${end.status}`;
}

/** Links to the runs of a job type in the dashboard (ui/route.ts). A run with an unknown outcome is no dead letter. */
export function formatRunsUrl(httpUrl: string, { definition }: TaskSummary, { type }: RunEndEvent): string {
  const filter = `target=${encodeURIComponent(originOf(definition) ?? '')}&job=${getJobType(definition)}`;
  return `${httpUrl.replace(/\/$/, '')}/#/${type === 'ExecutionFailed' ? 'failed' : 'runs'}?${filter}`;
}
