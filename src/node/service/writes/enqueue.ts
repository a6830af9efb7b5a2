import type { CommandId, CreateTask, EnqueueJob, UpdateTask } from '../../../tasks/decide/command.ts';
import type { DecisionContext } from '../../../tasks/decide/decide.ts';
import { withCommandResult } from '../../../tasks/decide/request-record.ts';
import type { Execution } from '../../../tasks/execution.ts';
import { findCancelledClaim } from '../../../tasks/jobs/cancelled-claims.ts';
import { dropsDuplicates, getDeduplicationKey, type JobCall } from '../../../tasks/jobs/duplicates.ts';
import { decideNoOp, findClaimedInstant, planEnqueue } from '../../../tasks/jobs/enqueue.ts';
import { toNamespacedKey } from '../../../tasks/namespaced-key.ts';
import { getCurrentRun } from '../../../tasks/task.ts';
import { encodeTaskKeyRowKey } from '../../../tasks/task-key.ts';
import { findKeyOwner, type KeyOwner } from '../../replication/task-by-key.ts';
import { replayKey } from './idempotency-keys.ts';
import { refusedOutcome } from './outcomes.ts';
import { planDuplicate, planReceipt } from './receipts.ts';
import { type Leader, type Plan, reply, type Submission, type Write } from './write.ts';

interface JobKeyState {
  readonly owner: KeyOwner | null;
  /** The run that was claimed for the instant that the call names. */
  readonly claimedRun: Execution | undefined;
  readonly attempt: number;
}

const getJobKey = ({ draft }: EnqueueJob) => toNamespacedKey(draft.namespace, draft.key);

/** The call of a job with a key, an `idempotency_key`, or both. Any other job is a plain creation. */
export const enqueueWrite = (leader: Leader, call: JobCall, { by, commandId }: Submission): Write => ({
  lockKey: call.type === 'EnqueueJob' ? encodeTaskKeyRowKey(getJobKey(call)) : null,
  readBarrier: 'every-attempt',
  async plan(attempt) {
    const { projection, contextOf } = leader;
    const replayed = await replayKey(leader, call.idempotency);
    if (replayed !== null) return reply(replayed);
    const deduplicationKey = getDeduplicationKey(call);
    const first = deduplicationKey === null ? undefined : await projection.readKey(deduplicationKey);
    if (first !== undefined) return planDuplicate(leader, call, first, by);
    if (call.type === 'CreateTask') return { kind: 'create', command: call, context: contextOf(by) };
    const owner = await findKeyOwner(projection, getJobKey(call));
    const context = contextOf(by);
    const claimed = findClaimedInstant(call.draft, owner?.task, context);
    const claimedRun = claimed && (await projection.readExecution(claimed.taskId, claimed.run));
    return decideEnqueue(call, commandId, { owner, claimedRun, attempt }, context);
  },
});

function decideEnqueue(
  call: EnqueueJob,
  commandId: CommandId | null,
  state: JobKeyState,
  context: DecisionContext,
): Plan {
  const { owner, claimedRun, attempt } = state;
  const { idempotency } = call;
  const { by } = context;
  const planned = planEnqueue(call, owner?.task, claimedRun, context);
  if (!planned.ok) return reply(refusedOutcome(planned.error));
  const plan = planned.value;
  if (plan.kind === 'create') {
    const command: CreateTask = { type: 'CreateTask', draft: plan.draft, memory: plan.memory, idempotency };
    return { kind: 'create', command, context, former: owner?.taskId };
  }
  const { task } = plan;
  const { taskId, version } = task;
  if (plan.kind === 'change') {
    const enqueued = { memory: plan.memory, idempotency };
    const command: UpdateTask = { type: 'UpdateTask', taskId, version: null, changes: plan.changes, enqueued };
    return { kind: 'change', command, task };
  }
  const isDuplicate = plan.kind === 'duplicate';
  // The return of the claim may be on its way into the log, and a read barrier only waits for committed entries.
  if (!isDuplicate && attempt === 1 && findCancelledClaim(claimedRun) !== undefined)
    return { kind: 'retry', after: { requires: [], events: [], by } };
  if (isDuplicate || dropsDuplicates(call))
    return planReceipt(call, taskId, task, { run: getCurrentRun(task), isDuplicate }, by);
  const outcome = { outcome: 'committed', task, created: false } as const;
  if (call.recordsNoOp !== true) return reply(outcome);
  const decision = withCommandResult(decideNoOp(call, task, by), commandId, { taskId, version }, call.request?.id);
  return { kind: 'propose', decision, taskId, readOutcome: () => outcome };
}
