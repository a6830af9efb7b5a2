import type { Reach } from './command.ts';
import type { EndedRun } from './ending-unsent.ts';
import type { Pair, Precondition } from './entry.ts';
import type {
  ExecutionDoubted,
  ExecutionFailed,
  ExecutionSucceeded,
  SuccessMissed,
  TaskCreated,
  TaskEvent,
} from './event.ts';
import type { NoticeFormat } from './fields/choices.ts';
import type { NoticeCall } from './fields/notice-kind.ts';
import { TASK_FIELDS } from './fields/task-fields.ts';
import { DEFAULT_RETRY } from './limits.ts';
import type { Callback, Task, TaskDefinition, TaskId } from './task.ts';

/**
 * Creates a notice when an execution has ended for good. The notice is a normal task that is due at once, and it is
 * created together with the end that it reports. So it is just as durable, it is sent again if it fails, and there is
 * exactly one.
 */
interface NoticeContext {
  readonly nowMs: number;
  /** The call for tasks without an `on_failure`. */
  readonly common: NoticeCall;
  readonly nextTaskId: () => TaskId;
}

type End = ExecutionSucceeded | ExecutionFailed | ExecutionDoubted | SuccessMissed;

/** The tag of all notices, by which they can be listed. */
export const NOTICE_TAG = 'xcron:notice';
/**
 * A notice has the tags of its task as well, because whoever may see the task may see it too. But those who look for one
 * of these tags mean the tasks themselves, for example to pause or to cancel them.
 */
export const isFoundBy = (tag: string, tags: readonly string[]): boolean =>
  tags.includes(tag) && (tag === NOTICE_TAG || !tags.includes(NOTICE_TAG));
/** The same for lists: adds to a filter by tags or a namespace that it leaves out notices. */
export const withoutNotices = <F extends Reach & { readonly tag?: string }>(filter: F) =>
  (filter.tag ?? filter.within ?? filter.namespace) === undefined || filter.tag === NOTICE_TAG
    ? filter
    : { ...filter, without: NOTICE_TAG };
const STATES = {
  ExecutionSucceeded: 'succeeded',
  ExecutionFailed: 'failed',
  ExecutionDoubted: 'unknown',
  SuccessMissed: 'failed',
} as const;

export function withNotice(pair: Pair, task: Task, execution: EndedRun, context: NoticeContext): Pair {
  const end = pair.events.find(isEnd);
  if (end === undefined) return pair;
  const isFailure = end.type !== 'ExecutionSucceeded';
  const { calls, requires } = isFailure ? callAfterFailure(task, context) : callsAfterSuccess(task);
  if (calls.length + requires.length === 0) return pair;
  const notices = calls.map((call): TaskCreated => {
    const definition = noticeOf(task, execution, end, call, context.nowMs);
    return { type: 'TaskCreated', taskId: context.nextTaskId(), definition, nextAtMs: context.nowMs };
  });
  return {
    ...pair,
    requires: [
      ...pair.requires,
      ...notices.map(({ taskId }): Precondition => ({ type: 'task-is-new', taskId })),
      ...requires,
    ],
    events: [
      ...pair.events.map((event): TaskEvent => (event === end && isFailure ? { ...end, isTold: true } : event)),
      ...notices,
    ],
  };
}

const isEnd = (event: TaskEvent): event is End => event.type in STATES;

interface Call extends Receiver {
  readonly isRecovery?: true;
}

interface Calls {
  readonly calls: readonly Call[];
  readonly requires: readonly Precondition[];
}

const NO_CALLS: Calls = { calls: [], requires: [] };

/** A task that fails all night causes only one notice. */
function callAfterFailure({ taskId, definition, failureTold }: Task, { common }: NoticeContext): Calls {
  const { url, ...how } = definition.onFailure ?? common;
  if (url === null || failureTold === true) return NO_CALLS;
  return { calls: [{ ...how, url }], requires: [{ type: 'failure-untold', taskId }] };
}

function callsAfterSuccess({ taskId, definition, failureTold, recoveryOwed }: Task): Calls {
  const { onSuccess, onFailure } = definition;
  const calls: readonly Call[] = onSuccess === undefined ? [] : [onSuccess];
  if (onFailure?.recovered !== true || onFailure.url === null)
    return calls.length === 0 ? NO_CALLS : { calls, requires: [] };
  // Another run may end at the same time. Then this one is decided again.
  if ((failureTold ?? recoveryOwed) !== true) return { calls, requires: [{ type: 'failure-untold', taskId }] };
  const recovery: Call = { ...onFailure, url: onFailure.url, isRecovery: true };
  return { calls: [...calls, recovery], requires: [{ type: 'failure-told', taskId }] };
}

const receiverOf = (call: Receiver, { signature }: TaskDefinition): Receiver =>
  signature === undefined ? call : { ...call, signature };

/** Who wants to know that runs of a task have waited for long. */
export interface Alarm {
  readonly receiver: Receiver;
  readonly labels: Labels;
}

/** If the due times of a task are skipped meanwhile, one of them fails after an hour. That needs no other alarm. */
export function alarmOfWaiting(definition: TaskDefinition, hasBegun: boolean): Alarm | null {
  const { onFailure, schedule, misfire } = definition;
  if (
    onFailure?.waiting !== true ||
    onFailure.url === null ||
    (!hasBegun && schedule.kind !== 'once' && misfire !== 'all')
  )
    return null;
  return { receiver: receiverOf({ ...onFailure, url: onFailure.url }, definition), labels: labelsOf(definition) };
}

function noticeOf(task: Task, execution: EndedRun, end: End, call: Call, atMs: number): TaskDefinition {
  const what = call.isRecovery === true ? 'recovery' : end.type === 'ExecutionSucceeded' ? 'success' : 'failure';
  return noticeTask(receiverOf(call, task.definition), {
    name: `${what} of ${nameOf(task)}`,
    ...labelsOf(task.definition),
    body: bodyOf(task, execution, end, call),
    text: textOf(task, end, call),
    atMs,
  });
}

/** A notice has a name, too, which must not become too long. */
const TASK_NAME_CHARS_MAX = 180;
const nameOf = ({ taskId, definition: { name, key } }: Task): string =>
  (name ?? key ?? `task ${taskId}`).slice(0, TASK_NAME_CHARS_MAX).toWellFormed();

/** The receiver of a notice. */
export interface Receiver {
  readonly url: string;
  readonly headers?: Callback['headers'];
  readonly format?: NoticeFormat;
  /** The name of the secret that signs the notice. */
  readonly signature?: string;
}

/** A notice has the labels of its task, because whoever may see the task may see it too. */
export type Labels = Pick<TaskDefinition, 'namespace' | 'tags'>;

const labelsOf = ({ namespace, tags }: TaskDefinition): Labels =>
  namespace === undefined ? { tags } : { namespace, tags };

interface Content extends Labels {
  readonly name: string;
  readonly body: object;
  /** The same as the body, for people. */
  readonly text: string;
  readonly atMs: number;
}

export function noticeTask(receiver: Receiver, { namespace, name, tags, body, text, atMs }: Content): TaskDefinition {
  const { url, headers = {}, format, signature } = receiver;
  return {
    ...(namespace === undefined ? {} : { namespace }),
    name,
    tags: [NOTICE_TAG, ...tags],
    schedule: { kind: 'once', format: new Date(atMs).toISOString(), atMs },
    callback: { url, method: 'POST', headers, body: JSON.stringify(format === 'chat' ? { text } : body) },
    retry: DEFAULT_RETRY,
    misfire: 'latest',
    overlap: 'allow',
    delivery: 'at_least_once',
    ...(signature === undefined ? {} : { signature }),
    // A notice that fails causes no other notice, because that could go on for ever.
    onFailure: { url: null },
  };
}

function bodyOf({ taskId, definition }: Task, execution: EndedRun, end: End, { isRecovery }: Call): object {
  const state = STATES[end.type];
  const { namespace, key = null, name, tags } = definition;
  const { executionId, run, scheduledAtMs } = execution;
  const scheduled = new Date(scheduledAtMs).toISOString();
  return {
    type: `execution.${isRecovery === true ? 'recovered' : state}`,
    task: { id: taskId, namespace, key, name, tags },
    execution: { id: executionId, run, state, scheduled_at: scheduled, attempts: end.attempt },
    reason: reasonOf(end),
    response: !('status' in end) || end.status === null ? null : { status: end.status, excerpt: end.excerpt },
  };
}

function textOf({ taskId, definition, state }: Task, end: End, { isRecovery }: Call): string {
  const task = `Task ${definition.name ?? definition.key ?? taskId}`;
  if (end.type === 'ExecutionSucceeded') return `${task} ${isRecovery === true ? 'works again' : 'has succeeded'}`;
  if (end.type === 'SuccessMissed')
    return `${task} has not succeeded ${expectedInWords(definition.expect)}${state === 'paused' ? ': it is paused' : ''}`;
  const ended = end.type === 'ExecutionFailed' ? 'has failed' : 'may have failed';
  return `${task} ${ended}${end.attempt > 1 ? ` after ${end.attempt} attempts` : ''}: ${reasonOf(end)}`;
}

function expectedInWords(expected: TaskDefinition['expect']): string {
  const { succeeded_by: by, within } = TASK_FIELDS.expect.show(expected) ?? {};
  return by === undefined ? `within ${within} after it was due` : `by ${by}`;
}

function reasonOf(end: End): string | null {
  if (end.type === 'ExecutionSucceeded') return null;
  if (end.type === 'SuccessMissed') return 'not_in_time';
  if (end.type === 'ExecutionDoubted') return `it is unknown whether the target received the request: ${end.error}`;
  return end.status === null ? `${end.error}: ${end.excerpt}` : `the target answered ${end.status}`;
}
