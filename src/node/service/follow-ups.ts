import type { TaskDraft } from '../../tasks/decide/command.ts';
import { mayBeFollowUp } from '../../tasks/decide/put.ts';
import { type Attempt, type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import { classifyTargetFailure } from '../../tasks/retries/outage.ts';
import { isFutureRun } from '../../tasks/runs/preclaim.ts';
import type { Task } from '../../tasks/task.ts';
import { formatAttemptKey } from '../delivery/in-flight-attempts.ts';
import type { MemberActorReader } from '../observability/member-actors.ts';
import type { NodeContext } from '../replication/node-context.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';

/** How long a handler is assumed to keep working on an attempt that xcron has given up. */
const ABANDONED_HANDLER_MS_MAX = 600_000;

interface FollowUpSources extends Pick<NodeContext, 'projection' | 'clock'> {
  readonly scheduler: Pick<Scheduler, 'status'>;
  readonly actorReader: Pick<MemberActorReader, 'read'>;
}

/** Whether an upsert comes too late to correct the task's run, and so asks for another. */
export async function isFollowUp(sources: FollowUpSources, draft: TaskDraft, task: Task | undefined): Promise<boolean> {
  if (task === undefined || !mayBeFollowUp(draft, task)) return false;
  const open = await Promise.all(task.openRuns.map((run) => sources.projection.readExecution(task.taskId, run)));
  // Neither a manual run nor an earlier one may postpone the run of the current delay.
  const run = open.findLast((one) => one?.trigger === 'schedule') ?? open.at(-1);
  if (run === undefined) return false;
  // The run may have ended since the task was read.
  if (run.state === 'running' || run.state === 'succeeded') return true;
  const nowMs = sources.clock.nowMs();
  // Another URL before a retry more likely corrects the URL that has failed.
  const hasSameUrl = draft.callback.url === task.definition.callback.url;
  if (hasSameUrl && run.attempts.some((attempt) => mayStillBeHandled(attempt, run, nowMs))) return true;
  return hasOpenAttempt(run) && !isFutureRun(run, nowMs) && !(await waitsAtSender(sources, run));
}

/**
 * A handler keeps working after its sender has failed or stopped waiting, and may then ask for its follow-up. As a
 * correction, the new body would arrive with the old run's id, and the handler would discard it as a duplicate.
 */
function mayStillBeHandled(attempt: Attempt, { scheduledAtMs }: Execution, nowMs: number): boolean {
  const { result, error, endedAtMs } = attempt;
  // A preclaim that ended before its due time was not sent.
  if (endedAtMs === null || endedAtMs < scheduledAtMs || nowMs - endedAtMs > ABANDONED_HANDLER_MS_MAX) return false;
  const isAbandoned = result === 'lost' || error === 'node_lost' || error === 'job_silent';
  return isAbandoned || classifyTargetFailure(attempt) === 'no_response';
}

/**
 * The log does not show whether a claimed run still waits for a slot or a rate. Its sender has no actor for it then, but
 * neither once it has ended, so the leader's estimate must agree. In doubt, it has started, so that no follow-up is lost.
 */
async function waitsAtSender({ scheduler, actorReader }: FollowUpSources, run: Execution): Promise<boolean> {
  const attempt = run.attempts.at(-1);
  if (attempt === undefined) return false;
  const sender = await actorReader.read(attempt.nodeId, formatAttemptKey({ ...run, attempt: attempt.number }));
  if (sender.status !== 'ok') return false;
  const [actor] = sender.actors;
  return actor === undefined
    ? scheduler.status.waitCausesOf([run])[0] !== null
    : actor.context.rate_limit !== undefined;
}
