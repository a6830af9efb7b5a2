import { isInScope } from '../../../tasks/access/access-scope.ts';
import { createRefusal, type JobReceipt } from '../../../tasks/decide/command.ts';
import { withCommandResult } from '../../../tasks/decide/request-record.ts';
import type { IdempotencyRecord } from '../../../tasks/entities.ts';
import { hasExpired, type JobCall, wasInScope, withReceipt } from '../../../tasks/jobs/duplicates.ts';
import type { LogDecision } from '../../../tasks/log/entry.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import type { SubmitOutcome } from '../../rpc/outcomes.ts';
import { deletedOutcome, refusedOutcome } from './outcomes.ts';
import { type Leader, type Plan, reply } from './write.ts';

/** Idempotency of the calls that are dropped if their job exists (tasks/jobs/duplicates.ts). */

const OUT_OF_SCOPE = 'the idempotency key was used for a job that your token cannot access';

/** Drops a call whose `idempotency_key` has the record `first`. */
export async function planDuplicate(
  leader: Leader,
  call: JobCall,
  first: IdempotencyRecord,
  by: string,
): Promise<Plan> {
  const { projection, clock } = leader;
  const task = await projection.readTask(first.taskId);
  // Retention deletes the record by log time, which stands still in an idle cluster.
  if (hasExpired(first, clock.nowMs(), projection.entities.meta())) {
    const events = [{ type: 'IdempotencyKeysExpired', keys: [first.key] }] as const;
    return { kind: 'retry', after: { requires: [], events, by: 'retention' } };
  }
  const mayAccess = task === undefined ? wasInScope(first, call) : isInScope(task, call);
  if (!mayAccess) return reply(refusedOutcome(createRefusal('key_taken', OUT_OF_SCOPE, '/idempotency_key')));
  // A duplicate does not extend the retention of the key.
  const { deduplicationId: _, ...own } = call;
  return planReceipt(own, first.taskId, task, { run: first.receipt?.run ?? 1, isDuplicate: true }, by);
}

/** Completes a call that changes no task. */
export function planReceipt(
  call: JobCall,
  taskId: TaskId,
  task: Task | undefined,
  receipt: JobReceipt,
  by: string,
): Plan {
  const outcome: SubmitOutcome =
    task === undefined ? deletedOutcome(taskId, receipt) : { outcome: 'committed', task, created: false, receipt };
  const stored = withReceipt({ requires: [], events: [], by }, call, taskId, receipt);
  if (stored.events.length === 0) return reply(outcome);
  const decision = withCommandResult(stored, null, { taskId }, call.request?.id);
  return { kind: 'propose', decision, taskId, readOutcome: () => outcome };
}

/** Every copy of the call gets the stored receipt, whatever has happened to the task since. */
export async function addStoredReceipt({ projection }: Leader, { idempotency }: JobCall, outcome: SubmitOutcome) {
  if (outcome.outcome !== 'committed' || idempotency === null) return outcome;
  const receipt = (await projection.readKey(idempotency.key))?.receipt;
  return receipt === undefined ? outcome : { ...outcome, receipt };
}

/** A receipt that uses up `lockKey` needs that lock, whose holder may be deleting the key's expired record. */
export const onlyStoresReceipt = ({ events: [event] }: LogDecision, lockKey: string | null): boolean =>
  event?.type === 'ReceiptStored' && event.records.every(({ key }) => key !== lockKey);
