import { memoizeLast } from '../../base/memoize-last.ts';
import { callbackAtLastAttempt } from '../../tasks/callbacks/callback-history.ts';
import { overrideCallbackBody } from '../../tasks/callbacks/callback-text.ts';
import { destinationOf } from '../../tasks/callbacks/destination.ts';
import { formatSchedule, getScheduleDstPolicy, getScheduleTimeZone } from '../../tasks/decide/decide.ts';
import { type Attempt, countAttempts, type Execution, type JobProgress, nominalMsOf } from '../../tasks/execution.ts';
import type { DraftFields } from '../../tasks/fields/field-types.ts';
import { extractScheduleRestrictions } from '../../tasks/fields/stored-fields.ts';
import { TASK_FIELD_ENTRIES } from '../../tasks/fields/task-fields.ts';
import { HEALTHY, type TaskHealth } from '../../tasks/health/health.ts';
import type { JobState } from '../../tasks/jobs/job-state.ts';
import { nextPollAtMs } from '../../tasks/occurrences/due-times.ts';
import { maskUrl } from '../../tasks/retries/outage.ts';
import { getJobDeadlineMs } from '../../tasks/runs/job.ts';
import { type QueuedStatus, sumWaits, toWait } from '../../tasks/runs/waits.ts';
import type { Callback, Task, TaskDefinition, TaskId, TaskRecord } from '../../tasks/task.ts';
import type { TaskSummary } from '../../tasks/task-summary.ts';
import { serializeDuration } from '../../text/duration.ts';
import { optionalRawJson, serializeJson, serializeMembers } from './raw-json.ts';

export const toTimestamp = memoizeLast((ms: number | null) => (ms === null ? null : new Date(ms).toISOString())) as {
  (ms: number): string;
  (ms: number | null): string | null;
};

const instant = (ms: number): string => `"${new Date(ms).toISOString()}"`;
const instantOrNull = (ms: number | null): string => (ms === null ? 'null' : instant(ms));

/** Serializes a task for the /v1 API. Every write returns one, so it uses a template with precomputed defaults. */
export function serializeTask(
  task: Task,
  newestRun: Execution | undefined,
  /** Null omits the health, the queue status and the job's state. */
  health: TaskHealth | null,
  queued: QueuedStatus | null = null,
  jobState?: JobState,
): string {
  const { definition } = task;
  const { schedule, retry } = definition;
  const jobField = jobState === undefined ? '' : `,"job_state":"${jobState}"`;
  const liveFields =
    health === null
      ? ''
      : `${jobField},${health === HEALTHY ? HEALTHY_MEMBERS : serializeHealth(health)},"queued":${JSON.stringify(toQueuedJson(queued))}`;
  return (
    `{"id":"${task.taskId}","namespace":${JSON.stringify(definition.namespace ?? null)},"key":${JSON.stringify(definition.key ?? null)},"name":${JSON.stringify(definition.name)},"tags":${JSON.stringify(definition.tags)}` +
    `,"schedule":${JSON.stringify(formatSchedule(schedule))},"timezone":${JSON.stringify(getScheduleTimeZone(schedule))}` +
    `,"dst":${JSON.stringify(getScheduleDstPolicy(schedule))},"callback":${serializeJson(toCallbackJson(definition.callback))}` +
    `,"retry":{"attempts":${retry.attempts},"backoff":"${serializeDuration(retry.backoffMs)}","backoff_max":"${serializeDuration(retry.backoffMaxMs)}"}` +
    `${tableFieldsJson(definition)}` +
    `,"state":"${task.state}"${liveFields},"version":${task.version}` +
    `,"next_at":${instantOrNull(nextAtMs(task))},"last_scheduled_at":${instantOrNull(task.lastScheduledAtMs)}` +
    `,"run_count":${task.runCount},"open_executions":${task.openRuns.length}` +
    `,"backfills":${backfillsJson(task)},"last_run":${lastRunJson(newestRun)}` +
    `,"created_at":${instant(task.createdAtMs)},"updated_at":${instant(task.updatedAtMs)}` +
    `,"finished_at":${instantOrNull(task.finishedAtMs)}${task.isOver === true ? ',"over":true' : ''}}`
  );
}

function serializeHealth({ state, sinceMs, problems: [problem] }: TaskHealth): string {
  const cause = problem && {
    kind: problem.cause.kind,
    name: problem.cause.limit ?? problem.cause.target,
    heartbeats_stopped: problem.cause.isSilent,
    interrupted: problem.cause.isInterrupted,
  };
  return serializeMembers({ health: state, health_since: toTimestamp(sinceMs), health_cause: cause ?? null });
}

const HEALTHY_MEMBERS = serializeHealth(HEALTHY);

const FIELD_SERIALIZERS = TASK_FIELD_ENTRIES.map(([name, { member, show }]) => {
  const serialize = (stored: unknown): string => `,"${name}":${JSON.stringify(show(stored))}`;
  return { member, serialize, defaultJson: serialize(undefined) };
});

/**
 * Serializes the fields of the field table (`task-fields.ts`). Most fields have their default value, whose JSON is
 * precomputed.
 */
function tableFieldsJson(definition: TaskDefinition): string {
  const restrictions = extractScheduleRestrictions(definition.schedule);
  const deadline =
    definition.completion === 'report' || destinationOf(definition).kind === 'worker'
      ? { deadlineMs: getJobDeadlineMs(definition) }
      : undefined;
  // Most tasks have neither restrictions nor a deadline, so the definition need not be copied.
  const fields: DraftFields = (restrictions ?? deadline) ? { ...definition, ...restrictions, ...deadline } : definition;
  let json = '';
  for (const { member, serialize, defaultJson } of FIELD_SERIALIZERS) {
    const value = fields[member];
    json += value === undefined ? defaultJson : serialize(value);
  }
  return json;
}

const backfillsJson = ({ backfills = [] }: Task): string =>
  JSON.stringify(
    backfills.map(({ fromMs, throughMs }) => ({ next: toTimestamp(fromMs), through: toTimestamp(throughMs) })),
  );

const lastRunJson = (run: Execution | undefined): string =>
  run === undefined ? 'null' : JSON.stringify(summarizeRun(run));

/**
 * Maps the internal state `held` to `attempting`. A run that was claimed ahead of time becomes visible only at its due
 * time, when it is being sent.
 */
const publicState = (state: Execution['state']): Exclude<Execution['state'], 'held'> =>
  state === 'held' ? 'attempting' : state;

/** Summarizes an execution: its state and the result of its last finished attempt. */
export function summarizeRun(run: Execution) {
  const { executionId: id, state, scheduledAtMs, endedAtMs, attempts } = run;
  const last = attempts.at(-1);
  // While an attempt is in flight, the summary shows the result of the previous attempt.
  const lastFinished = last?.result === 'open' ? attempts.at(-2) : last;
  return {
    id,
    state: publicState(state),
    scheduled_at: toTimestamp(scheduledAtMs),
    ended_at: toTimestamp(endedAtMs),
    status: lastFinished?.status ?? null,
    error: lastFinished?.error ?? null,
    attempts: countAttempts(run),
  };
}

/** A paused task keeps its due time but does not fire, so the API shows null. */
const nextAtMs = (task: Task): number | null => (task.state === 'scheduled' ? nextPollAtMs(task) : null);

const toCallbackJson = ({ url, method, headers, body }: Callback): object => ({
  url,
  method,
  headers,
  body: optionalRawJson(body),
});

/** A task in the original API. `requestedId` is the ID by which the client knows the task. */
export function toOriginalApiTaskJson(requestedId: TaskId, task: Task): object {
  const { schedule, callback } = task.definition;
  return {
    task_id: requestedId,
    create_time: Math.floor(task.createdAtMs / 1_000),
    type: schedule.kind === 'once' ? 2 : 1,
    format: schedule.format,
    run_count: task.runCount,
    callback: { url: callback.url, body: optionalRawJson(callback.body) },
  };
}

/** The fields that identify the task of a run in a response. */
export function toTaskReference({ taskId, definition, state }: TaskSummary) {
  const { namespace = null, key = null, name, callback } = definition;
  const route = name === null && key === null ? maskUrl(callback.url) : null;
  return { id: taskId, namespace, key, name, ...(route === null ? {} : { route }), state };
}

/** Maps field names in commands to field names in the API. */
const API_FIELD_NAMES: ReadonlyMap<string, string> = new Map(
  TASK_FIELD_ENTRIES.map(([name, { member }]) => [member, name]),
);

export const toApiFieldName = (field: string): string => API_FIELD_NAMES.get(field) ?? field;

/** Serializes an execution with the callback that was sent and the run's own body, if any. */
export function serializeExecutionDetail(
  execution: Execution,
  task: Task | undefined,
  queued: QueuedStatus | null,
): string {
  const sent = task === undefined || execution.attempts.length === 0 ? undefined : sentJson(execution, task);
  const body = execution.own && (optionalRawJson(execution.own.body) ?? null);
  return serializeJson({ ...toExecutionJson(execution, queued), sent, body });
}

function sentJson(execution: Execution, task: Task): object | null {
  const sentCallback = callbackAtLastAttempt(task, execution);
  if (sentCallback === null) return null;
  const version = execution.attempts.at(-1)?.version;
  return { task_version: version, ...toCallbackJson(overrideCallbackBody(sentCallback, execution.own)) };
}

const toQueuedJson = (queued: QueuedStatus | null) =>
  queued && { reason: queued.reason, name: queued.name, since: toTimestamp(queued.sinceMs) };

/** `queued` is the live status of the run, from the view `queueStatus`. A run that has ended has none. */
export function toExecutionJson(execution: Execution, queued: QueuedStatus | null = null): object {
  return {
    id: execution.executionId,
    task_id: execution.taskId,
    run: execution.run,
    trigger: execution.trigger,
    scheduled_at: toTimestamp(execution.scheduledAtMs),
    nominal_at: toTimestamp(nominalMsOf(execution)),
    late: execution.late,
    state: publicState(execution.state),
    failures: execution.failures,
    next_attempt_at: execution.state === 'running' ? null : toTimestamp(execution.nextAttemptAtMs),
    deadline_at: execution.state === 'running' ? toTimestamp(execution.nextAttemptAtMs) : null,
    created_at: toTimestamp(execution.createdAtMs),
    ended_at: toTimestamp(execution.endedAtMs),
    manual_retry:
      execution.revivedAtMs === undefined
        ? undefined
        : { at: toTimestamp(execution.revivedAtMs), was_dead_letter: execution.isRepeat === true },
    queued: toQueuedJson(queued),
    waits: sumWaits(execution.attempts.flatMap(({ waits = [] }) => waits)).map(toWait),
    attempts: execution.attempts.map(attemptJson),
    result: optionalRawJson(execution.output),
  };
}

function attemptJson(record: Attempt) {
  return {
    number: record.number,
    node_id: record.nodeId,
    incarnation: record.incarnation,
    task_version: record.version,
    result: record.result,
    claimed_at: toTimestamp(record.claimedAtMs),
    started_at: toTimestamp(record.startedAtMs),
    ended_at: toTimestamp(record.endedAtMs),
    status: record.status,
    error: record.error,
    excerpt: record.excerpt,
    report: reportJson(record.word),
    waits: (record.waits ?? []).map(toWait),
    withheld_reason: record.withheldCause ?? null,
    ...(record.deferred === 'interrupted' ? { interrupted: true } : { deferred: record.deferred }),
    error_type: record.errorType,
    error_stack: record.errorStack,
    worker: record.worker,
  };
}

const reportJson = (report: JobProgress | undefined) =>
  report === undefined ? null : { at: toTimestamp(report.atMs), progress: report.progress, message: report.message };

export const toTaskRecordJson = ({
  atMs,
  type,
  by,
  fromMs,
  throughMs,
  reason,
  changed,
  before,
}: TaskRecord): object => ({
  at: toTimestamp(atMs),
  type,
  by,
  ...(fromMs === undefined ? {} : { from: toTimestamp(fromMs) }),
  ...(throughMs === undefined ? {} : { through: toTimestamp(throughMs) }),
  reason,
  ...(changed === undefined ? {} : { changed: changed.map(toApiFieldName) }),
  before,
});
