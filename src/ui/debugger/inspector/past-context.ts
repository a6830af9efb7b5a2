import type { Attempt, Execution, Task, TaskRecord } from '../../api/responses.ts';
import type { RunTransition } from '../statechart/run-path.ts';
import { formatActorLink } from './actor-link.ts';
import type { ContextEntry } from './actor-view.ts';

/** Reconstructs past payloads and contexts from stored history. A value that the history does not prove is omitted. */

type Fields = Readonly<Record<string, ContextEntry[1] | undefined>>;

/** Omits the fields that are undefined, which means unknown. */
export const toEntries = (fields: Fields): readonly ContextEntry[] =>
  Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const]));

export const toPayload = (fields: Fields): readonly ContextEntry[] =>
  toEntries(fields).filter(([, value]) => value !== null);

export const toNodeEntry = (id: string): ContextEntry => ['node', id, formatActorLink({ kind: 'node', id })];

/** Returns the task's context after each item of its history, by undoing the updates from the newest to the oldest. */
export function deriveTaskContexts(
  task: Task,
  history: readonly (TaskRecord | Execution)[],
): readonly (readonly ContextEntry[])[] {
  const records = history.flatMap((item) => ('run' in item ? [] : [item]));
  // The task and its records are separate responses, so one may have an update that the other lacks.
  const isConsistent =
    records.some(({ at }) => at >= task.updated_at) &&
    !records.some(({ type, at }) => type === 'TaskUpdated' && at > task.updated_at);
  let fields: Fields = isConsistent ? { schedule: task.schedule, timezone: task.timezone } : {};
  const contexts = history.toReversed().map((item) => {
    if ('run' in item) return toEntries({ id: task.id, ...fields, run_count: item.run });
    const context = toEntries({ id: task.id, ...fields, run_count: item.type === 'TaskCreated' ? 0 : undefined });
    // Updates before the oldest record may have been evicted.
    if (item === records[0]) fields = {};
    else if (item.type === 'TaskUpdated') fields = undoUpdate(fields, item);
    return context;
  });
  return contexts.reverse();
}

function undoUpdate({ schedule, timezone }: Fields, { changed, before }: TaskRecord): Fields {
  // Older versions did not record what an update changed. Only a cron schedule has its time zone recorded.
  if (changed === undefined) return { ...before };
  const isZoneKept = before?.schedule === undefined && !changed.includes('timezone');
  return { schedule, timezone: isZoneKept ? timezone : undefined, ...before };
}

const isClaim = ({ event }: RunTransition): boolean => event === 'CLAIM' || event === 'HOLD';
const endsAttempt = ({ event }: RunTransition): boolean =>
  ['SUCCEED', 'RETRY', 'FAIL', 'LOSE', 'RELEASE'].includes(event);

/** Returns the changing part of a run's context after each transition. */
export function deriveRunContexts(
  run: Execution,
  path: readonly RunTransition[],
): readonly (readonly ContextEntry[])[] {
  // Some failures are not counted and some lost attempts are, so the total must prove how each attempt counted.
  const isEveryFailureCounted =
    run.attempts.every(({ number, result }, index) => number === index + 1 && result !== 'lost') &&
    run.attempts.filter(({ result }) => result === 'failed').length === run.failures;
  let failures = path[0]?.from === 'due' ? 0 : undefined;
  let attempt: Attempt | undefined;
  let ended: Attempt | undefined;
  return path.map((step, index) => {
    if (isClaim(step)) {
      if (step.attempt !== (attempt?.number ?? 0) + 1) failures = undefined;
      attempt = run.attempts.find(({ number }) => number === step.attempt);
    }
    if (isClaim(step) || endsAttempt(step)) ended = isClaim(step) ? undefined : attempt;
    if (step.event === 'REVIVE') failures = 0;
    else if (['RETRY', 'FAIL', 'LOSE'].includes(step.event))
      failures = isEveryFailureCounted && failures !== undefined ? failures + 1 : undefined;
    const isCurrent = index === path.length - 1;
    return toEntries({
      attempt: attempt?.number ?? null,
      node: attempt?.node_id ?? null,
      result: isCurrent ? (attempt?.result ?? null) : (ended?.result ?? (attempt ? 'open' : null)),
      failures: isCurrent ? run.failures : failures,
      // Each claim overwrites the time at which its attempt was due.
      next_attempt_at: isCurrent ? run.next_attempt_at : step.to === 'waiting' ? undefined : null,
      ended_at: isCurrent ? run.ended_at : step.to === 'failed' ? undefined : null,
    });
  });
}

/** Header values are hidden as in traces, because they often contain tokens. */
export function deriveRunPayload(
  run: Execution,
  step: RunTransition,
  attempt: Attempt | undefined,
): readonly ContextEntry[] {
  if (attempt === undefined) return step.event === 'REQUEST' ? [['trigger', run.trigger]] : [];
  const { number, task_version, report } = attempt;
  if (endsAttempt(step)) return [['attempt', number], ...toResultPayload(attempt)];
  if (!isClaim(step)) return toPayload({ attempt: number, progress: report?.progress, message: report?.message });
  const sent = run.sent?.task_version === task_version ? run.sent : undefined;
  return [
    ['attempt', number],
    toNodeEntry(attempt.node_id),
    ...toPayload({ task_version, method: sent?.method, url: sent?.url }),
    ...Object.keys(sent?.headers ?? {}).map((name): ContextEntry => [`header ${name}`, 'hidden']),
  ];
}

export function toResultPayload(attempt: Attempt): readonly ContextEntry[] {
  const { status, error, error_type, excerpt, withheld_reason, deferred, started_at, ended_at } = attempt;
  return toPayload({
    status,
    error,
    error_type,
    excerpt: excerpt || null,
    withheld_reason,
    deferred,
    interrupted: attempt.interrupted,
    started_at,
    ended_at,
  });
}
