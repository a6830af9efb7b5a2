import { resolveCallbackUrl } from '../../tasks/callbacks/receiver.ts';
import { describeWaitCause } from '../../tasks/runs/waits.ts';
import type { Attempt, Execution, Task, TaskRecord } from '../api/responses.ts';
import { formatTaskLabel } from '../components/names.ts';
import { deriveAttemptPath, deriveRunPath, RELEASED, RESPONSE_STARTED } from '../statechart/run-path.ts';
import { describeHistoryRecord } from '../tasks/history-labels.ts';
import { formatActorLink } from './actor-link.ts';
import { type ActorEvent, type ActorView, type ContextEntry, inState } from './actor-view.ts';
import { describeMissingMember } from './node-views.ts';
import type { MemberActors } from './responses.ts';

/** The views of a task, a run and an attempt, derived from their stored state. */

/** Returns the name of the task's target, or null if the URL contains a secret reference in its origin. */
export function findTargetName({ namespace, callback }: Pick<Task, 'namespace' | 'callback'>): string | null {
  const definition = { callback, ...(namespace === null ? {} : { namespace }) };
  const url = URL.parse(resolveCallbackUrl(definition));
  return url === null ? null : `${url.protocol}//${url.host}`;
}

function targetEntry(task: Task): readonly ContextEntry[] {
  const id = findTargetName(task);
  return id === null ? [] : [['target', id, formatActorLink({ kind: 'target', id })]];
}

export function buildTaskView(task: Task, records: readonly TaskRecord[], runs: readonly Execution[]): ActorView {
  return {
    machine: 'task',
    status: inState(task.state),
    events: deriveTaskEvents(records, runs),
    ...(task.run_count > runs.length ? { eventsNote: 'FIRE is listed only for the newest runs.' } : {}),
    context: [
      ['id', task.id],
      ['schedule', task.schedule],
      ['next_at', task.next_at],
      ['version', task.version],
      ['run_count', task.run_count],
      ['open_executions', task.open_executions],
      ...targetEntry(task),
    ],
  };
}

/** The history is bounded and does not record reopening, so the state between two events is null where it is not certain. */
function deriveTaskEvents(records: readonly TaskRecord[], runs: readonly Execution[]): readonly ActorEvent[] {
  const rankOf = (item: TaskRecord | Execution): number => ('run' in item ? 1 : item.type === 'TaskCreated' ? 0 : 2);
  const timeOf = (item: TaskRecord | Execution): number => Date.parse('run' in item ? item.created_at : item.at);
  let state: string | null = null;
  return [...records.filter(({ type }) => type !== 'ExecutionRequested'), ...runs.toReversed()]
    .sort((one, other) => timeOf(one) - timeOf(other) || rankOf(one) - rankOf(other))
    .map((item): ActorEvent => {
      const event = 'run' in item ? toFireEvent(item, state) : toTaskEvent(item, state);
      if (event.to !== null || event.event === 'UPDATE' || event.event === 'TaskReplanned')
        state = event.to ?? (state === 'completed' ? null : state);
      return event;
    });
}

const toFireEvent = ({ task_id, run, created_at }: Execution, state: string | null): ActorEvent => ({
  at: created_at,
  event: 'FIRE',
  from: state === 'completed' ? state : 'scheduled',
  to: 'scheduled',
  detail: `run ${run}`,
  href: formatActorLink({ kind: 'run', id: `${task_id}/${run}` }),
});

function toTaskEvent(record: TaskRecord, state: string | null): ActorEvent {
  const { at, type, by } = record;
  const take = (event: string, from: string | null, to: string | null, detail = `by ${by}`): ActorEvent => ({
    at,
    event,
    from,
    to,
    detail,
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

export function buildExecutionView(run: Execution, task: Task): ActorView {
  const { current, path, isPartial } = deriveRunPath(run, task.completion);
  const actor = { kind: 'run', id: `${run.task_id}/${run.run}` } as const;
  const describe = (number: number, event: string): string => {
    const attempt = run.attempts.find((one) => one.number === number);
    if (attempt === undefined || event === 'AWAIT') return '';
    if (event === 'CLAIM' || event === 'HOLD') return ` on ${attempt.node_id}`;
    const result = attempt.status === null ? attempt.error : `HTTP ${attempt.status}`;
    return result === null ? '' : `: ${result}`;
  };
  return {
    machine: 'execution',
    status: inState(current),
    events: path.map(({ attempt, ...event }) =>
      attempt === null
        ? event
        : {
            ...event,
            detail: `attempt ${attempt}${describe(attempt, event.event)}`,
            href: formatActorLink(actor, 'attempt', attempt),
          },
    ),
    ...(isPartial ? { eventsNote: 'The oldest attempts are no longer retained.' } : {}),
    context: [
      ['task', formatTaskLabel(task), formatActorLink({ kind: 'task', id: task.id })],
      ...targetEntry(task),
      ['trigger', run.trigger],
      ['scheduled_at', run.scheduled_at],
      ...(run.queued == null ? [] : [['queued', describeWaitCause(run.queued).replaceAll('`', '')] as const]),
      ['failures', run.failures],
      ['next_attempt_at', run.next_attempt_at],
      ['ended_at', run.ended_at],
    ],
  };
}

const LIVE_ATTEMPT_PATHS: Readonly<Record<string, readonly Omit<ActorEvent, 'at'>[]>> = {
  requesting: [RELEASED],
  reading: [RELEASED, RESPONSE_STARTED],
};

/** `sender` is the report of the member that has the open attempt, or null until it has arrived. */
export function buildAttemptView(attempt: Attempt | undefined, sender: MemberActors | null): ActorView {
  const machine = 'attempt';
  if (attempt === undefined) {
    const explanation = 'This attempt has not been claimed, or is no longer retained.';
    return { machine, status: { kind: 'no actor', explanation }, events: [], context: [] };
  }
  const context: readonly ContextEntry[] = [
    ['number', attempt.number],
    ['node', attempt.node_id, formatActorLink({ kind: 'node', id: attempt.node_id })],
    ...(['result', 'status', 'error', 'claimed_at', 'started_at', 'ended_at'] as const).map(
      (name) => [name, attempt[name]] as const,
    ),
  ];
  const stored = deriveAttemptPath(attempt);
  if (stored !== null) {
    const endedAt = attempt.result === 'open' ? null : attempt.ended_at;
    const events = stored.path.map((step) => ({ ...step, at: step.to === stored.current ? endedAt : null }));
    return { machine, status: inState(stored.current), events, context };
  }
  const status = getLiveAttemptStatus(attempt, sender);
  const path = status.kind === 'state' ? (LIVE_ATTEMPT_PATHS[status.state] ?? []) : [];
  return { machine, status, events: path.map((step) => ({ ...step, at: null })), context };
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
