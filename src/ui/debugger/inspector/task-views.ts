import { originOf } from '../../../tasks/callbacks/destination.ts';
import type { Attempt, Execution, Task, TaskRecord } from '../../api/responses.ts';
import { formatTaskLabel } from '../../components/names.ts';
import { describeHistoryRecord } from '../../tasks/history-labels.ts';
import { deriveAttemptPath, deriveRunPath, RELEASED, RESPONSE_STARTED } from '../statechart/run-path.ts';
import { formatActorLink } from './actor-link.ts';
import { type ActorEvent, type ActorView, type ContextEntry, inState } from './actor-view.ts';
import {
  describeAttemptResult,
  explain,
  explainAttempt,
  explainRateLimit,
  explainRun,
  explainTask,
  explainTransition,
  formatTime,
  linkToRun,
} from './explanations.ts';
import { describeMissingMember } from './node-views.ts';
import {
  deriveRunContexts,
  deriveRunPayload,
  deriveTaskContexts,
  toNodeEntry,
  toPayload,
  toResultPayload,
} from './past-context.ts';
import type { MemberActors } from './responses.ts';
import { addUpstreamWait, toUpstreamEntries } from './upstream-events.ts';

/** The views of a task, a run and an attempt, derived from their stored state. */

function targetEntry(task: Task): readonly ContextEntry[] {
  const id = originOf(task);
  return id === null ? [] : [['target', id, formatActorLink({ kind: 'target', id })]];
}

export function buildTaskView(
  task: Task,
  records: readonly TaskRecord[],
  runs: readonly Execution[],
  sender: MemberActors | null = null,
): ActorView {
  return {
    machine: 'task',
    status: inState(task.state),
    why: explainTask(task, records, runs, originOf(task), sender),
    events: deriveTaskEvents(task, records, runs),
    ...(task.run_count > runs.length ? { eventsNote: 'FIRE is listed only for the newest runs.' } : {}),
    context: [
      ['id', task.id],
      ['schedule', task.schedule],
      ['timezone', task.timezone],
      ['next_at', task.next_at],
      ['version', task.version],
      ['run_count', task.run_count],
      ['open_executions', task.open_executions],
      ...targetEntry(task),
    ],
  };
}

/** The history is bounded and does not record reopening, so the state between two events is null where it is not certain. */
function deriveTaskEvents(
  task: Task,
  records: readonly TaskRecord[],
  runs: readonly Execution[],
): readonly ActorEvent[] {
  const rankOf = (item: TaskRecord | Execution): number => ('run' in item ? 1 : item.type === 'TaskCreated' ? 0 : 2);
  const timeOf = (item: TaskRecord | Execution): number => Date.parse('run' in item ? item.created_at : item.at);
  let state: string | null = null;
  const history = [...records, ...runs.toReversed()].sort(
    (one, other) => timeOf(one) - timeOf(other) || rankOf(one) - rankOf(other),
  );
  const contexts = deriveTaskContexts(task, history);
  return history.flatMap((item, index): readonly ActorEvent[] => {
    if ('type' in item && item.type === 'ExecutionRequested') return [];
    const event = 'run' in item ? toFireEvent(item, state) : toTaskEvent(item, state);
    if (event.to !== null || event.event === 'UPDATE' || event.event === 'TaskReplanned')
      state = event.to ?? (state === 'completed' ? null : state);
    return [{ ...event, context: contexts[index] ?? [] }];
  });
}

function toFireEvent(execution: Execution, state: string | null): ActorEvent {
  const { task_id, run, created_at, trigger, scheduled_at } = execution;
  const cause = trigger === 'schedule' ? 'The schedule created' : 'A client requested';
  return {
    at: created_at,
    event: 'FIRE',
    from: state === 'completed' ? state : 'scheduled',
    to: 'scheduled',
    detail: `run ${run}`,
    href: formatActorLink({ kind: 'run', id: `${task_id}/${run}` }),
    payload: toPayload({ run, trigger, scheduled_at }),
    why: explain(`${cause} run ${run}, due at ${formatTime(scheduled_at)}.`, linkToRun(execution)),
  };
}

function toTaskEvent(record: TaskRecord, state: string | null): ActorEvent {
  const { at, type, by, changed, reason, through } = record;
  const take = (event: string, from: string | null, to: string | null, detail = `by ${by}`): ActorEvent => ({
    at,
    event,
    from,
    to,
    detail,
    payload: toPayload({ by, changed: changed?.join(', '), reason, from: record.from, through }),
    why: explain(`${describeHistoryRecord(record)}.`),
  });
  // A completed task that is finished or cancelled again has been reopened in between.
  const unfinished = state === 'completed' ? 'scheduled' : state;
  switch (type) {
    case 'TaskCreated':
      return take('start', null, 'scheduled');
    case 'TaskPaused':
      return take('PAUSE', 'scheduled', 'paused');
    case 'TaskPausedAsGone':
      return take('PAUSE', 'scheduled', 'paused', 'HTTP 410');
    case 'TaskResumed':
      return take('RESUME', 'paused', 'scheduled');
    case 'TaskCompleted':
      return take('FINISH', unfinished, 'completed', 'no more due times');
    case 'TaskCancelled':
      return take('CANCEL', unfinished, 'cancelled');
    case 'TaskUpdated':
      return take('UPDATE', state, state === 'completed' ? null : state, describeHistoryRecord(record));
    default:
      return take(type, null, null, describeHistoryRecord(record));
  }
}

export function buildExecutionView(
  run: Execution,
  task: Task,
  sender: MemberActors | null = null,
  records: readonly TaskRecord[] = [],
): ActorView {
  const { current, path, isPartial } = deriveRunPath(run, task.completion);
  const actor = { kind: 'run', id: `${run.task_id}/${run.run}` } as const;
  const target = originOf(task);
  const contexts = deriveRunContexts(run, path);
  const identity: readonly ContextEntry[] = [
    ['task', formatTaskLabel(task), formatActorLink({ kind: 'task', id: task.id })],
    ['trigger', run.trigger],
    ['scheduled_at', run.scheduled_at],
  ];
  const events = path.map((step, index): ActorEvent => {
    const { attempt: number, ...transition } = step;
    const attempt = run.attempts.find((one) => one.number === number);
    const calledTarget = findAttemptTarget(task, run, attempt);
    const event = {
      ...transition,
      payload: deriveRunPayload(run, step, attempt),
      context: [...(contexts[index] ?? []), ...identity],
      why:
        (step.to === 'cancelled' || step.to === 'skipped') && index === path.length - 1 && step.event !== 'REPAIR'
          ? explainRun(run, task, target, null, records)
          : explainTransition(step, attempt, calledTarget),
    };
    if (attempt === undefined) return event;
    const result = step.event === 'AWAIT' ? null : describeAttemptResult(attempt, calledTarget);
    const suffix = step.event === 'CLAIM' || step.event === 'HOLD' ? ` on ${attempt.node_id}` : result && `: ${result}`;
    return {
      ...event,
      detail: `attempt ${number}${suffix ?? ''}`,
      href: formatActorLink(actor, 'attempt', attempt.number),
    };
  });
  return {
    machine: 'execution',
    status: inState(current),
    why: explainRun(
      run,
      task,
      run.state === 'waiting' ? target : findAttemptTarget(task, run, run.attempts.at(-1)),
      sender,
      records,
    ),
    events: addUpstreamWait(run, events),
    ...(isPartial ? { eventsNote: 'The oldest attempts are no longer retained.' } : {}),
    context: [...(contexts.at(-1) ?? []), ...identity, ...toUpstreamEntries(run), ...targetEntry(task)],
  };
}

/** Returns null if the task has changed since the attempt, and the callback of that version is not known. */
export function findAttemptTarget(task: Task, { sent }: Execution, attempt: Attempt | undefined): string | null {
  if (attempt === undefined || attempt.task_version === task.version) return originOf(task);
  return sent?.task_version === attempt.task_version ? originOf({ ...task, callback: sent }) : null;
}

const LIVE_ATTEMPT_PATHS: Readonly<Record<string, readonly Omit<ActorEvent, 'at'>[]>> = {
  requesting: [RELEASED],
  reading: [RELEASED, RESPONSE_STARTED],
};

/** `sender` is the report of the member that has the open attempt, or null until it has arrived. */
export function buildAttemptView(
  attempt: Attempt | undefined,
  sender: MemberActors | null,
  target: string | null = null,
): ActorView {
  const machine = 'attempt';
  if (attempt === undefined) {
    const explanation = 'This attempt has not been claimed, or is no longer retained.';
    return { machine, status: { kind: 'no actor', explanation }, events: [], context: [] };
  }
  const claim: readonly ContextEntry[] = [
    ['number', attempt.number],
    toNodeEntry(attempt.node_id),
    ['claimed_at', attempt.claimed_at],
  ];
  const measured = ['status', 'error', 'started_at', 'ended_at'] as const;
  const context: readonly ContextEntry[] = [
    ...claim,
    ['result', attempt.result],
    ...measured.map((name) => [name, attempt[name]] as const),
  ];
  // The measurements are stored together, when the request has ended.
  const openContext: readonly ContextEntry[] = [
    ...claim,
    ['result', 'open'],
    ...measured.map((name) => [name, null] as const),
  ];
  const stored = deriveAttemptPath(attempt);
  const status = stored === null ? getLiveAttemptStatus(attempt, sender) : inState(stored.current);
  const { text, links } = explainAttempt(attempt, target);
  const held = attempt.result === 'open' ? explainRateLimit(`Attempt ${attempt.number}`, sender) : null;
  const why = held ?? explain(attempt.result === 'open' && status.kind !== 'state' ? status.explanation : text, links);
  const path = stored?.path ?? (status.kind === 'state' ? LIVE_ATTEMPT_PATHS[status.state] : undefined) ?? [];
  const events = path.map((step): ActorEvent => {
    if (step.to !== stored?.current) return { ...step, at: null, context: openContext };
    const at = attempt.result === 'open' ? null : attempt.ended_at;
    return { ...step, at, payload: toResultPayload(attempt), context, why };
  });
  return { machine, status, why, events, context };
}

function getLiveAttemptStatus({ result, node_id }: Attempt, sender: MemberActors | null): ActorView['status'] {
  if (result !== 'open')
    return { kind: 'no data', explanation: 'No result of an HTTP request is stored for this attempt.' };
  if (sender === null) return { kind: 'no data', explanation: `${node_id} has not reported this attempt yet.` };
  if (sender.status !== 'ok') return describeMissingMember(sender);
  const state = sender.actors[0]?.state;
  if (state !== undefined) return inState(state);
  const explanation = `${node_id} reports no request in flight. The attempt is waiting to be sent, or a worker has leased it.`;
  return { kind: 'no actor', explanation };
}
