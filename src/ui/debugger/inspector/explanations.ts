import { parseWorkerTarget } from '../../../tasks/callbacks/receiver.ts';
import { describeAttemptError } from '../../../tasks/runs/attempt-errors.ts';
import { describeDeferral, describeWait, describeWaitCause, describeWithheld } from '../../../tasks/runs/waits.ts';
import type { Attempt, Execution, Task, TaskRecord } from '../../api/responses.ts';
import { isolateBidi } from '../../components/names.ts';
import { formatDateTimeWithZone } from '../../components/relative-time.ts';
import { limitUrl } from '../../route.ts';
import { formatHandlerMessage, formatStatus } from '../../runs/run-labels.ts';
import { awaitsUpstream, describeUpstreamWait, isTrialRun, listUnmetUpstream } from '../../runs/upstream-wait.ts';
import { describeHealthCause, type Subject } from '../../tasks/health-cause.ts';
import { describeRecordActor, describeSkipReason, isMissedRunsRecord } from '../../tasks/history-labels.ts';
import type { RunTransition } from '../statechart/run-path.ts';
import { formatActorLink } from './actor-link.ts';
import type { Explanation } from './actor-view.ts';
import type { MemberActors } from './responses.ts';

/** Explains why a task, a run or an attempt is in its state. A cause that is not stored is not named. */

type Links = Explanation['links'];
type WaitCause = Parameters<typeof describeWaitCause>[0];

export const explain = (text: string, links: Links = []): Explanation => ({
  text,
  links: [...new Map(links.map((link) => [link.href, link])).values()],
});

export const formatTime = (at: string): string => formatDateTimeWithZone(Date.parse(at));

/** A limit and the cluster have no state machine, so their links open the dashboard. */
export function linkTo(kind: Subject['kind'] | 'node', id: string | null): Links {
  if (kind === 'cluster') return [{ label: 'Cluster', href: './#/cluster' }];
  if (id === null) return [];
  if (kind === 'limit') return [{ label: `Limit ${id}`, href: `./${limitUrl(id)}` }];
  const noun = kind === 'node' ? 'Node' : parseWorkerTarget(id) ? 'Worker' : 'Target';
  return [{ label: `${noun} ${id}`, href: formatActorLink({ kind, id }) }];
}

export const linkToRun = ({ task_id, run }: Execution): Links => [
  { label: `Run ${run}`, href: formatActorLink({ kind: 'run', id: `${task_id}/${run}` }) },
];

export const linkToUpstreamRuns = ({ upstream = [] }: Execution): Links =>
  upstream.flatMap(({ key, task_id, run }) =>
    run === null
      ? []
      : { label: `Run ${run} of ${isolateBidi(key)}`, href: formatActorLink({ kind: 'run', id: `${task_id}/${run}` }) },
  );

export function linkToBlocker({ reason, name }: WaitCause): Links {
  if (reason === 'no_leader' || reason === 'no_sender' || reason === 'node_concurrency') return linkTo('cluster', null);
  return linkTo(reason === 'rate_limit' || reason === 'limit_concurrency' ? 'limit' : 'target', name);
}

export const describeBlocker = (cause: WaitCause): string => describeWaitCause(cause).replaceAll('`', '');

/** Prefers the due time, because a leader change resets `queued.since`. */
function explainQueued(subject: string, queued: NonNullable<Task['queued']>, dueAt: string | null): Explanation {
  const since = formatTime(dueAt !== null && dueAt < queued.since ? dueAt : queued.since);
  const cause = queued.reason === 'no_leader' ? 'because there is no leader' : describeBlocker(queued);
  return explain(`${subject} has been due since ${since}, and is queued ${cause}.`, linkToBlocker(queued));
}

/** Returns the run that explains the state of its task. */
export const findOpenRun = (runs: readonly Execution[]): Execution | undefined =>
  runs.findLast(({ queued }) => queued != null) ?? runs.findLast(({ ended_at }) => ended_at === null);

/** Returns null unless the sender of the open attempt reports that a rate limit delays it. */
export function explainRateLimit(subject: string, sender: MemberActors | null): Explanation | null {
  const limit = sender?.actors[0]?.context.rate_limit;
  if (sender === null || typeof limit !== 'string') return null;
  return explain(`${subject} has not been sent: rate limit ${limit} holds it on its sender, ${sender.node_id}.`, [
    ...linkTo('limit', limit),
    ...linkTo('node', sender.node_id),
  ]);
}

/** `runs` are the newest runs, newest first. */
export function explainTask(
  task: Task,
  records: readonly TaskRecord[],
  runs: readonly Execution[],
  target: string | null,
  sender: MemberActors | null,
): Explanation {
  const newest = runs.slice(0, 1).flatMap(linkToRun);
  if (task.state === 'completed') {
    const result = task.last_run == null ? '' : `, and its last run ended as ${task.last_run.state}`;
    return explain(`The task has no more due times${result}.`, newest);
  }
  if (task.state !== 'scheduled') {
    const types = task.state === 'paused' ? ['TaskPaused', 'TaskPausedAsGone'] : ['TaskCancelled'];
    const record = records.findLast(({ type }) => types.includes(type));
    const next = task.state === 'paused' ? ', and waits to be resumed' : '';
    return explain(`The task was ${task.state}${record ? describeCommand(record) : ''}${next}.`);
  }
  const open = findOpenRun(runs);
  const pending =
    task.queued == null
      ? open && explainRun(open, task, target, sender)
      : explainQueued('The next run', task.queued, task.next_at);
  if (pending !== undefined) return explain(pending.text, [...(open ? linkToRun(open) : []), ...pending.links]);
  const next =
    task.next_at == null
      ? task.open_executions
        ? 'its unfinished runs'
        : 'a manual run'
      : `its next due time, ${formatTime(task.next_at)}`;
  if (task.health_cause == null) return explain(`The task waits for ${next}.`);
  const parts = describeHealthCause(task.health_cause, runs);
  const cause = parts.map((part) => (typeof part === 'string' ? part : part.label)).join('');
  const links = parts.flatMap((part) => (typeof part === 'string' ? [] : linkTo(part.kind, part.label)));
  if (task.health === 'blocked') return explain(`The task is blocked because ${cause}.`, links);
  return explain(`The task is ${task.health} because ${cause}, and waits for ${next}.`, [...newest, ...links]);
}

function describeCommand(record: TaskRecord): string {
  const at = ` at ${formatTime(record.at)}`;
  if (record.type === 'TaskPausedAsGone') return `${at} because its target responded with HTTP 410`;
  const actor = describeRecordActor(record);
  return actor === null ? at : `${at} by ${actor}`;
}

export function explainRun(
  run: Execution,
  { limit }: Task,
  target: string | null,
  sender: MemberActors | null,
  records: readonly TaskRecord[] = [],
): Explanation {
  const subject = `Run ${run.run}`;
  const held = explainRateLimit(subject, sender);
  if (held !== null) return held;
  if (awaitsUpstream(run)) {
    const trial = isTrialRun(run) ? ' belongs to a trial of the chain, and' : '';
    return explain(`${subject}${trial} waits ${describeUpstreamWait(run)}.`, linkToUpstreamRuns(run));
  }
  const last = run.attempts.at(-1);
  if (run.queued != null) {
    const { text, links } = explainQueued(
      subject,
      run.queued,
      last === undefined ? (run.released_at ?? run.created_at) : run.next_attempt_at,
    );
    const task = { label: 'Task', href: formatActorLink({ kind: 'task', id: run.task_id }) };
    return explain(text, run.queued.reason === 'overlap' || run.queued.reason === 'paused' ? [task] : links);
  }
  const outcome = last === undefined ? '' : `: attempt ${last.number} ${describeOutcome(last, target)}`;
  const links = last === undefined ? [] : explainAttempt(last, target).links;
  switch (run.state) {
    case 'attempting':
      return explain(`${subject} waits for a result${outcome}.`, [...linkTo('limit', limit ?? null), ...links]);
    case 'running': {
      const deadline = run.deadline_at === null ? '' : ` until ${formatTime(run.deadline_at)}`;
      return explain(`${subject} was accepted, and waits${deadline} for the next report.`, linkTo('target', target));
    }
    case 'waiting': {
      const due = run.next_attempt_at === null ? '' : `, due at ${formatTime(run.next_attempt_at)}`;
      return explain(`${subject} waits for its ${last ? 'next' : 'first'} attempt${due}${outcome}.`, links);
    }
    case 'succeeded':
      return explain(`${subject} has finished${outcome}.`, links);
    case 'failed':
      return explain(`${subject} gets no more automatic retries${outcome}.`, links);
    case 'unknown':
      return explain(`${subject} may have been sent, and at-most-once delivery forbids a retry${outcome}.`, links);
    case 'skipped':
    case 'cancelled':
      if (run.cancelled_by !== undefined) return explain(`${subject} was stopped by ${run.cancelled_by}.`);
      if (run.repaired) return explain(`${subject} failed, and a backfill replaced it${outcome}.`, links);
      if (isTrialRun(run) && run.released_at == null && listUnmetUpstream(run).length > 0)
        return explain(
          `${subject} belongs to a trial of the chain, and was ${run.state} while it waited ${describeUpstreamWait(run)}.`,
          linkToUpstreamRuns(run),
        );
      return explain(`${subject} ${describeWithdrawal(run, records)}.`, [
        { label: 'Task history', href: formatActorLink({ kind: 'task', id: run.task_id }) },
      ]);
  }
}

const WITHDRAWING_CHANGES: Readonly<Record<string, string>> = {
  TaskPaused: 'paused',
  TaskPausedAsGone: 'paused',
  TaskCancelled: 'cancelled',
  TaskUpdated: 'updated',
};

/** Finds the cause of a skipped or cancelled run in the history of its task. */
function describeWithdrawal({ state, scheduled_at, ended_at }: Execution, records: readonly TaskRecord[]): string {
  const dueMs = Date.parse(scheduled_at);
  const skip = records.findLast(
    ({ from = '', through = '' }) => Date.parse(from) <= dueMs && dueMs <= Date.parse(through),
  );
  if (state === 'skipped' && skip !== undefined)
    return isMissedRunsRecord(skip)
      ? `was missed: ${describeSkipReason(skip.reason)}`
      : `was skipped${describeCommand(skip)}`;
  const change = records.findLast(({ at, type }) => at === ended_at && type in WITHDRAWING_CHANGES);
  if (change === undefined) return `was ${state} before it finished; the history of its task does not have the cause`;
  return `was ${state} when its task was ${WITHDRAWING_CHANGES[change.type]}${describeCommand(change)}`;
}

/** Explains a past transition of a run, with only the facts that were true at that time. */
export function explainTransition(
  { event, to }: RunTransition,
  attempt: Attempt | undefined,
  target: string | null,
): Explanation {
  if (attempt === undefined) {
    if (event === 'REQUEST') return explain('A client requested the run, which then waited for its first attempt.');
    if (event === 'REPAIR') return explain('A backfill of its due time replaced the run, so it cannot be retried.');
    if (event === 'REVIVE') return explain('A client retried the run, which reset its failure count.');
    return explain(event === 'FALL_DUE' ? 'The run became due.' : `The run ended as ${to}.`);
  }
  if (event === 'AWAIT')
    return explain(
      `Attempt ${attempt.number} was accepted, and the run waited for a report.`,
      linkTo('target', target),
    );
  if (event === 'CLAIM' || event === 'HOLD') {
    const { node_id, number, waits = [] } = attempt;
    const early = event === 'HOLD' ? ' before its due time' : '';
    const delay = waits.length === 0 ? '' : `, which ${waits.map(describeWait).join(' and ').replaceAll('`', '')}`;
    return explain(`${node_id} claimed attempt ${number}${early}${delay}.`, [
      ...waits.flatMap(linkToBlocker),
      ...linkTo('node', node_id),
    ]);
  }
  const next =
    to === 'waiting'
      ? ', so the run waited for another attempt'
      : to === 'failed'
        ? ', and no automatic retry followed'
        : '';
  return explain(
    `Attempt ${attempt.number} ${describeOutcome(attempt, target)}${next}.`,
    explainAttempt(attempt, target).links,
  );
}

export function explainAttempt(attempt: Attempt, target: string | null): Explanation {
  const isSettled = attempt.result === 'succeeded' || attempt.result === 'failed';
  const links = [...(isSettled ? [] : linkTo('node', attempt.node_id)), ...linkTo('target', target)];
  return explain(`Attempt ${attempt.number} ${describeOutcome(attempt, target)}.`, links);
}

/** The error or the status of an attempt. The status of a job is a detail of the worker protocol, so it is omitted. */
export function describeAttemptResult(attempt: Attempt, target: string | null): string | null {
  const { error, status } = attempt;
  const message = formatHandlerMessage(attempt, parseWorkerTarget(target) !== null);
  if (message !== null) return message;
  if (error !== null) return describeAttemptError(error);
  return status === null || parseWorkerTarget(target) ? null : formatStatus(status, target);
}

function describeOutcome(attempt: Attempt, target: string | null): string {
  const { result, error, node_id, withheld_reason = null } = attempt;
  if (result === 'open') return `is claimed by ${node_id}, and has no recorded result`;
  if (result === 'lost')
    return error === null
      ? `ended without a result from ${node_id}`
      : `has an unknown outcome (${describeAttemptError(error)})`;
  if (result === 'withheld')
    return `was ${describeDeferral(attempt) ?? `not sent (${describeWithheld(withheld_reason)})`}`;
  const detail = describeAttemptResult(attempt, target);
  return detail === null ? result : `${result} (${detail})`;
}
