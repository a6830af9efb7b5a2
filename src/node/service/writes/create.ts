import { invariant } from '../../../lib/base/invariant.ts';
import type { CreateTask } from '../../../tasks/decide/command.ts';
import { decideCreate } from '../../../tasks/decide/decide.ts';
import { withCommandResult } from '../../../tasks/decide/request-record.ts';
import { createTask } from '../../../tasks/evolve/new-task.ts';
import { dropsDuplicates, withReceipt } from '../../../tasks/jobs/duplicates.ts';
import type { LogDecision } from '../../../tasks/log/entry.ts';
import { getNamespacedKey, type NamespacedKey } from '../../../tasks/namespaced-key.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import { createKeyTakenRefusal, findKeyOwner } from '../../replication/task-by-key.ts';
import type { PutTaskResult, SubmitOutcome } from '../../rpc/outcomes.ts';
import { replayCommand } from './command-results.ts';
import { replayKey, replayKeyOrRefuse } from './idempotency-keys.ts';
import { deletedOutcome, unavailableOutcome } from './outcomes.ts';
import {
  type Creation,
  type Leader,
  type Plan,
  RETRY,
  reply,
  type Step,
  type Submission,
  type Write,
} from './write.ts';

export const keyedCreateWrite = (leader: Leader, command: CreateTask, key: NamespacedKey, by: string): Write => ({
  lockKey: null,
  readBarrier: 'every-attempt',
  async plan() {
    const owner = await findKeyOwner(leader.projection, key);
    return owner?.isActive === true
      ? reply(replayKeyOrRefuse(leader, command.idempotency, createKeyTakenRefusal(key, owner)))
      : { kind: 'create', command, context: leader.contextOf(by), former: owner?.taskId };
  },
});

/** Adds a reservation to a creation in a namespace with a quota (I13). */
export async function reserveQuota(
  leader: Leader,
  submission: Submission,
  creation: Creation,
  namespace: string,
): Promise<Plan> {
  const { draft, idempotency } = creation.command;
  const reserved = await leader.quotas.reserve(namespace);
  if (reserved.ok) return { ...creation, context: leader.contextOf(submission.by), reservation: reserved.value };
  if (reserved.error === 'no_leader') return reply(unavailableOutcome('no_leader'));
  // The task that has filled the quota may be this one, from a duplicate of the request.
  const replayed = await replayCommand(leader, submission);
  if (replayed !== null) return reply(replayed);
  const key = getNamespacedKey(draft);
  if (key !== null && (await findKeyOwner(leader.projection, key))?.isActive === true) return RETRY;
  return reply(replayKeyOrRefuse(leader, idempotency, reserved.error));
}

/** Allocates the task id. Ids must reach the log in order, so the caller must propose the decision without waiting. */
export function decideCreation(leader: Leader, submission: Submission, creation: Creation): Step {
  const { command: submitted, commandId } = submission;
  const { command, context, former, scheduledRuns, reservation, put } = creation;
  const taskId = leader.taskIdAt(context.nowMs);
  const decided = decideCreate(command, taskId, context, former, scheduledRuns);
  if (!decided.ok) {
    reservation?.release();
    return reply(replayKeyOrRefuse(leader, command.idempotency, decided.error));
  }
  const effect = dropsDuplicates(submitted) ? withReceipt(decided.value, submitted, taskId) : decided.value;
  return {
    kind: 'propose',
    decision: withCommandResult(effect, commandId, { taskId }, submitted.request?.id),
    taskId,
    // With a command id, any leader can look up the outcome in its log on a retry, so this node need not wait for it.
    deposedPolicy: commandId === null ? 'follow' : 'doubt',
    onSettled: reservation && (() => reservation.release()),
    readOutcome: () => readCreatedOutcome(leader, taskId, effect, put),
    async resolveConflict(failed) {
      if (failed.type === 'task-key-is-free') return null;
      invariant(failed.type === 'key-is-free', 'I5', `a task creation failed the precondition ${failed.type}`);
      if (failed.key !== command.idempotency?.key) return null;
      return (await replayKey(leader, command.idempotency)) ?? unavailableOutcome('overloaded');
    },
  };
}

/** Returns a promise only if the new task is no longer in memory. */
export function readCreatedOutcome({ projection }: Leader, taskId: TaskId, decision: LogDecision, put?: PutTaskResult) {
  const toOutcome = (task: Task | undefined): SubmitOutcome => {
    // A node that has stalled can apply the deletion of a job in the same turn as its creation.
    if (task === undefined) return deletedOutcome(taskId);
    // The client gets a job as it was created, although the same entry can claim it.
    const created = decision.events[0];
    const isClaimed = task.runCount > 0 && task.version === 1 && created?.type === 'TaskCreated';
    const initial = isClaimed ? createTask(created, decision.by, task.createdAtMs) : task;
    return { outcome: 'committed', task: initial, created: true, ...(put && { put }) };
  };
  return projection.findMissing([{ kind: 'task', taskId }]).length === 0
    ? toOutcome(projection.entities.task(taskId))
    : projection.readTask(taskId).then(toOutcome);
}
