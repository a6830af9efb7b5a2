import { destinationOf, originOf } from '../callbacks/destination.ts';
import type { AccessScope } from '../decide/command.ts';
import type {
  ExecutionDoubted,
  ExecutionFailed,
  ExecutionSucceeded,
  RunStalled,
  SuccessMissed,
  TaskCreated,
  TaskEvent,
  TaskUpdated,
} from '../evolve/event.ts';
import type { NotificationFormat } from '../fields/choices.ts';
import type { NotificationConfig } from '../fields/notification-field.ts';
import { TASK_FIELDS } from '../fields/task-fields.ts';
import { getJobType } from '../jobs/job-type.ts';
import { DEFAULT_RETRY_POLICY } from '../limits.ts';
import type { LogDecision, Precondition } from '../log/entry.ts';
import { FEATURE_LEVELS } from '../log/entry-version.ts';
import { inheritJobRetention } from '../retention/job-retention.ts';
import { maskUrl } from '../retries/outage.ts';
import { findRedirectUrl, formatErrorMessage } from '../runs/attempt-errors.ts';
import type { EndedRun } from '../runs/unsent-runs.ts';
import type { Callback, TaskDefinition, TaskId } from '../task.ts';
import type { DefinitionSummary, TaskSummary } from '../task-summary.ts';
import { buildDiscordMessage, buildSlackMessage } from './chat-message.ts';
import type { FailureGroups, FailureSummary } from './failure-groups.ts';

/**
 * Notifications about executions that have ended. A notification is an ordinary task that is due immediately, and is
 * created in the same decision as the event that it reports (a transactional outbox). It is therefore as durable as
 * that event, is retried on failure, and is created exactly once.
 */
interface NotificationContext {
  readonly nowMs: number;
  readonly level?: number;
  /** The default notification for tasks without an `on_failure`. */
  readonly common: NotificationConfig;
  /** Whether tasks without a namespace can use this secret. By default, all secrets are shared. */
  readonly isSharedSecret?: (name: string) => boolean;
  readonly nextTaskId: () => TaskId;
  /** If absent, each failed job gets its own chat message. */
  readonly groups?: FailureGroups | undefined;
  /** Returns the URL that this node advertises, if any. */
  readonly httpUrl?: (() => string | null) | null | undefined;
}

type RunEndEvent = ExecutionSucceeded | ExecutionFailed | ExecutionDoubted | SuccessMissed | RunStalled;

/** The tag that every notification task has, so that notifications can be listed. */
export const NOTIFICATION_TAG = 'xcron:notice';
/**
 * Whether a tag filter matches a task. A notification inherits its task's tags, so that any caller who can see the task
 * can see the notification. However, a filter by such a tag means the tasks themselves, for example to pause or cancel
 * them, so it does not match notifications.
 */
export const matchesTagFilter = (tag: string, tags: readonly string[]): boolean =>
  tags.includes(tag) && (tag === NOTIFICATION_TAG || !tags.includes(NOTIFICATION_TAG));
/** Extends a list filter by tags or namespace so that it excludes notification tasks. */
export const excludeNotifications = <F extends AccessScope & { readonly tag?: string }>(filter: F) =>
  (filter.tag ?? filter.within ?? filter.namespace) === undefined || filter.tag === NOTIFICATION_TAG
    ? filter
    : { ...filter, without: NOTIFICATION_TAG };
const STATE_BY_EVENT = {
  ExecutionSucceeded: 'succeeded',
  ExecutionFailed: 'failed',
  ExecutionDoubted: 'unknown',
  SuccessMissed: 'failed',
  RunStalled: 'failed',
} as const;

export function addNotifications(
  decision: LogDecision,
  task: TaskSummary,
  execution: EndedRun,
  context: NotificationContext,
): LogDecision {
  const end = decision.events.find(isRunEndEvent);
  if (end === undefined) return decision;
  const isFailure = end.type !== 'ExecutionSucceeded';
  const { calls, requires } = isFailure ? planFailureNotification(task, context) : planSuccessNotifications(task);
  if (calls.length + requires.length === 0) return decision;
  const notifications = calls.map((call): TaskCreated | TaskUpdated => {
    const summary = groupMessage(task, end, call, context);
    const definition = buildRunNotification(task, execution, end, call, context, summary);
    const { taskId = context.nextTaskId(), dueAtMs: nextAtMs = context.nowMs, isNew = true } = summary ?? {};
    return { type: isNew ? 'TaskCreated' : 'TaskUpdated', taskId, definition, nextAtMs };
  });
  return {
    ...decision,
    requires: [...decision.requires, ...notifications.map(requireUnsent), ...requires],
    events: [
      ...decision.events.map((event): TaskEvent => (event === end && isFailure ? { ...end, isTold: true } : event)),
      ...notifications,
    ],
  };
}

const requireUnsent = ({ type, taskId, nextAtMs }: TaskCreated | TaskUpdated): Precondition =>
  type === 'TaskCreated' ? { type: 'task-is-new', taskId } : { type: 'task-due', taskId, dueAtMs: nextAtMs ?? 0 };

/**
 * Whether many tasks can cause this message at once. `on_success` reports every run. A schedule whose key is its name
 * is the only one of its type, like a line of `xcron cron`.
 * The other schedules of a job, which have their own keys, are grouped.
 */
function isGroupable({ definition }: TaskSummary, end: RunEndEvent, { isRecovery }: NotificationRequest): boolean {
  const isSoleSchedule = definition.schedule.kind !== 'once' && definition.key === definition.name;
  if (end.type === 'ExecutionSucceeded' && isRecovery !== true) return false;
  return getJobType(definition) !== null && !isSoleSchedule;
}

/**
 * Groups chat messages about jobs by namespace, recipient, job type and error type. Returns null if the run gets a
 * notification of its own.
 */
function groupMessage(
  task: TaskSummary,
  end: RunEndEvent,
  call: NotificationRequest,
  { groups, nowMs, nextTaskId }: NotificationContext,
): FailureSummary | null {
  const { url, format = 'json', headers, isDefault } = call;
  if (groups === undefined || format === 'json' || !isGroupable(task, end, call)) return null;
  const { namespace, name, signature } = task.definition;
  const error = hasFailure(end) ? end.errorType || (end.error ?? end.status) : null;
  const key = JSON.stringify([namespace, url, format, headers, signature, isDefault, name, end.type, error]);
  return groups.add(key, end, nowMs, nextTaskId);
}

const isRunEndEvent = (event: TaskEvent): event is RunEndEvent => event.type in STATE_BY_EVENT;

const hasFailure = (end: RunEndEvent): end is ExecutionFailed | RunStalled =>
  end.type === 'ExecutionFailed' || end.type === 'RunStalled';

interface NotificationRequest extends NotificationRecipient {
  readonly isRecovery?: true;
  /** The notification goes to the node's default URL. */
  readonly isDefault?: boolean;
}

interface NotificationPlan {
  readonly calls: readonly NotificationRequest[];
  readonly requires: readonly Precondition[];
}

const NO_NOTIFICATIONS: NotificationPlan = { calls: [], requires: [] };

/** Only the first of consecutive failures creates a notification. */
function planFailureNotification(
  { taskId, definition, failureTold }: TaskSummary,
  { common }: NotificationContext,
): NotificationPlan {
  const { url, ...options } = definition.onFailure ?? common;
  if (url === null || failureTold === true) return NO_NOTIFICATIONS;
  return {
    calls: [{ ...options, url, isDefault: definition.onFailure === undefined }],
    requires: [{ type: 'failure-untold', taskId }],
  };
}

function planSuccessNotifications({ taskId, definition, failureTold, recoveryOwed }: TaskSummary): NotificationPlan {
  const { onSuccess, onFailure } = definition;
  const calls: readonly NotificationRequest[] = onSuccess === undefined ? [] : [onSuccess];
  if (onFailure?.recovered !== true || onFailure.url === null)
    return calls.length === 0 ? NO_NOTIFICATIONS : { calls, requires: [] };
  // Another run may end concurrently. The precondition then fails, and the leader re-evaluates the result.
  if ((failureTold ?? recoveryOwed) !== true) return { calls, requires: [{ type: 'failure-untold', taskId }] };
  const recovery: NotificationRequest = { ...onFailure, url: onFailure.url, isRecovery: true };
  return { calls: [...calls, recovery], requires: [{ type: 'failure-told', taskId }] };
}

const toRecipient = (call: NotificationRecipient, { signature }: DefinitionSummary): NotificationRecipient =>
  signature === undefined ? call : { ...call, signature };

/** The recipient to notify when a task's runs have waited a long time for their target. */
export interface BacklogAlert {
  readonly receiver: NotificationRecipient;
  readonly labels: NotificationLabels;
}

/**
 * Returns null for a task whose due times are skipped during an outage. After an hour, one of its runs fails or counts as
 * stalled, so no separate alert is needed.
 */
export function getBacklogAlert(definition: TaskDefinition, hasStarted: boolean): BacklogAlert | null {
  const { onFailure, schedule, misfire } = definition;
  if (
    onFailure?.waiting !== true ||
    onFailure.url === null ||
    (!hasStarted && schedule.kind !== 'once' && misfire !== 'all')
  )
    return null;
  return { receiver: toRecipient({ ...onFailure, url: onFailure.url }, definition), labels: labelsOf(definition) };
}

/**
 * The notification's task has a name such as `failure of APP:JOB`. If it calls a job, the counts and filters of that
 * job therefore omit it.
 */
function buildRunNotification(
  task: TaskSummary,
  execution: EndedRun,
  end: RunEndEvent,
  call: NotificationRequest,
  { nowMs, level = 0, httpUrl, isSharedSecret = () => true }: NotificationContext,
  summary: FailureSummary | null,
): TaskDefinition {
  const { definition } = task;
  const { recipient, labels } =
    call.isDefault === true
      ? addressToOperator(call, definition, isSharedSecret)
      : { recipient: toRecipient(call, definition), labels: labelsOf(definition) };
  const what = call.isRecovery === true ? 'recovery' : end.type === 'ExecutionSucceeded' ? 'success' : 'failure';
  const nodeUrl = isGroupable(task, end, call) ? httpUrl?.() : null;
  const content = {
    name: `${what} of ${nameOf(task)}`,
    ...labels,
    body: bodyOf(task, execution, end, call),
    text: textOf(task, execution, end, call),
    link: nodeUrl ? formatRunsUrl(nodeUrl, task, end) : undefined,
    atMs: nowMs,
  };
  if (summary === null) {
    const notification = buildNotificationTask(recipient, content);
    // A failed job stays as long as other tasks.
    const inherits = what !== 'failure' && level >= FEATURE_LEVELS.notificationRetention;
    return inherits ? inheritJobRetention(notification, task) : notification;
  }
  const { count, sinceMs, dueAtMs } = summary;
  const since = `${new Date(sinceMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  const failed =
    end.type === 'RunStalled'
      ? 'have been failing'
      : end.type === 'ExecutionDoubted'
        ? 'may have failed'
        : 'have failed';
  const failures = `${failed} since ${since}. The latest: ${describeFailure(end)}`;
  const jobs = `${count} jobs of type ${definition.name}${formatNamespace(definition)}`;
  // The jobs can have different tags, and a token for one of them must not read the error of another.
  return buildNotificationTask(recipient, {
    ...content,
    name: `${what === 'failure' ? 'failures' : 'recoveries'} of ${nameOf(task)}`,
    tags: [],
    text: what === 'failure' ? `${jobs} ${failures}` : `${jobs} have recovered since ${since}`,
    atMs: dueAtMs,
  });
}

/** Links to the runs of a job type in the dashboard (ui/route.ts). A run with an unknown outcome is no dead letter. */
function formatRunsUrl(httpUrl: string, { definition }: TaskSummary, { type }: RunEndEvent): string {
  const filter = `target=${encodeURIComponent(originOf(definition) ?? '')}&job=${getJobType(definition)}`;
  return `${httpUrl.replace(/\/$/, '')}/#/${type === 'ExecutionFailed' ? 'failed' : 'runs'}?${filter}`;
}

/**
 * The node's default URL can be a credential. Its notification inherits neither the namespace nor the tags, so no scoped
 * token can read, change or rerun it. Outside the namespace, only a shared secret can sign it. If the task's secret
 * exists only in its namespace, the node's `--signature` applies instead.
 */
function addressToOperator(
  call: NotificationRecipient,
  definition: DefinitionSummary,
  isSharedSecret: (name: string) => boolean,
): { readonly recipient: NotificationRecipient; readonly labels: NotificationLabels } {
  const { namespace, signature } = definition;
  const canSign = namespace === undefined || signature === undefined || isSharedSecret(signature);
  return { recipient: canSign ? toRecipient(call, definition) : call, labels: { tags: [] } };
}

/** Limits the task name inside a notification's name, which has a length limit too. */
const TASK_NAME_CHARS_MAX = 180;
const nameOf = ({ taskId, definition: { name, key } }: TaskSummary): string =>
  (name ?? key ?? `task ${taskId}`).slice(0, TASK_NAME_CHARS_MAX).toWellFormed();

/** Where and how a notification is sent. */
export interface NotificationRecipient {
  readonly url: string;
  readonly headers?: Callback['headers'];
  readonly format?: NotificationFormat;
  /** The name of the secret that signs the notification. */
  readonly signature?: string;
}

/**
 * A notification to a task's own URL inherits the task's namespace and tags, so that any caller who can see the task can
 * see the notification.
 */
export type NotificationLabels = Pick<TaskDefinition, 'namespace' | 'tags'>;

const labelsOf = ({ namespace, tags }: DefinitionSummary): NotificationLabels =>
  namespace === undefined ? { tags } : { namespace, tags };

interface NotificationContent extends NotificationLabels {
  readonly name: string;
  readonly body: object;
  /** A human-readable version of the body. */
  readonly text: string;
  readonly link?: string | undefined;
  readonly atMs: number;
}

/** The leader stores the body in the notification's task, so applying the log does not depend on these formats. */
export function serializeNotificationBody(
  format: NotificationFormat | undefined,
  body: object,
  text: string,
  link?: string,
): string {
  if (format === 'chat') return JSON.stringify(buildSlackMessage(text, link));
  return JSON.stringify(format === 'discord' ? buildDiscordMessage(text, link) : body);
}

export function buildNotificationTask(
  receiver: NotificationRecipient,
  { namespace, name, tags, body, text, link, atMs }: NotificationContent,
): TaskDefinition {
  const { url, headers = {}, format, signature } = receiver;
  return {
    ...(namespace === undefined ? {} : { namespace }),
    name,
    tags: [NOTIFICATION_TAG, ...tags],
    schedule: { kind: 'once', format: new Date(atMs).toISOString(), atMs },
    callback: { url, method: 'POST', headers, body: serializeNotificationBody(format, body, text, link) },
    retry: DEFAULT_RETRY_POLICY,
    misfire: 'latest',
    overlap: 'allow',
    delivery: 'at_least_once',
    ...(signature === undefined ? {} : { signature }),
    // A failed notification creates no further notification, which could loop forever.
    onFailure: { url: null },
  };
}

/** Returned claims and deferrals are numbered like attempts, but do not count as such. */
const attemptsOf = ({ withheld = 0 }: EndedRun, { attempt }: RunEndEvent): number => attempt - withheld;

function bodyOf(
  { taskId, definition }: TaskSummary,
  execution: EndedRun,
  end: RunEndEvent,
  { isRecovery }: NotificationRequest,
): object {
  const state = STATE_BY_EVENT[end.type];
  const { namespace, key = null, name, tags, description } = definition;
  const { executionId, run, scheduledAtMs } = execution;
  const scheduled = new Date(scheduledAtMs).toISOString();
  return {
    type: `execution.${isRecovery === true ? 'recovered' : state}`,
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

function describeFailure(end: RunEndEvent): string | null {
  const thrown = thrownErrorOf(end);
  if (thrown !== null) return formatErrorMessage(thrown.type, thrown.message);
  const redirectUrl = hasFailure(end) ? findRedirectUrl(end) : null;
  const destination = redirectUrl === null ? null : formatMaskedRoute(redirectUrl);
  return destination === null ? reasonOf(end) : `${reasonOf(end)}, a redirect to ${destination}`;
}

const formatNamespace = ({ namespace }: DefinitionSummary): string =>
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

function textOf(subject: TaskSummary, run: EndedRun, end: RunEndEvent, { isRecovery }: NotificationRequest): string {
  const { definition, state } = subject;
  const details = [definition.description, formatTarget(definition)].filter(Boolean).join(', ');
  const task = `Task ${formatTaskLabel(subject)}${details === '' ? '' : ` (${details})`}`;
  if (end.type === 'ExecutionSucceeded') return `${task} ${isRecovery === true ? 'has recovered' : 'has succeeded'}`;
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
