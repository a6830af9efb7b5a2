import type { TaskDraft } from '../../tasks/decide/command.ts';
import { mayBeFollowUp } from '../../tasks/decide/put.ts';
import { type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import { isFutureRun } from '../../tasks/runs/preclaim.ts';
import type { Task } from '../../tasks/task.ts';
import { formatAttemptKey } from '../delivery/in-flight-attempts.ts';
import type { MemberActorReader } from '../observability/member-actors.ts';
import type { NodeContext } from '../replication/node-context.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';

interface FollowUpSources extends Pick<NodeContext, 'projection' | 'clock'> {
  readonly scheduler: Pick<Scheduler, 'status'>;
  readonly actorReader: Pick<MemberActorReader, 'read'>;
}

/** Whether an upsert comes too late to correct the task's newest run, and so asks for another. */
export async function isFollowUp(sources: FollowUpSources, draft: TaskDraft, task: Task | undefined): Promise<boolean> {
  if (task === undefined || !mayBeFollowUp(draft, task)) return false;
  const run = await sources.projection.readExecution(task.taskId, task.runCount);
  if (run === undefined) return false;
  // The run may have ended since the task was read.
  if (run.state === 'running' || run.state === 'succeeded') return true;
  return hasOpenAttempt(run) && !isFutureRun(run, sources.clock.nowMs()) && !(await waitsAtSender(sources, task, run));
}

/**
 * The log does not show whether a claimed run still waits for a slot or a rate. The leader can only estimate that, and
 * the sender also lacks an attempt that has just ended. In doubt, the run has started, so that no follow-up is lost.
 */
async function waitsAtSender(
  { scheduler, actorReader }: FollowUpSources,
  task: Task,
  run: Execution,
): Promise<boolean> {
  const attempt = run.attempts.at(-1);
  const seemsQueued = scheduler.status.waitCausesOf([run])[0] !== null;
  if (attempt === undefined || (!seemsQueued && task.definition.limit === undefined)) return false;
  const sender = await actorReader.read(attempt.nodeId, formatAttemptKey({ ...run, attempt: attempt.number }));
  if (sender.status !== 'ok') return false;
  const [actor] = sender.actors;
  return actor === undefined ? seemsQueued : actor.context.rate_limit !== undefined;
}
