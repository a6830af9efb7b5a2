import {
  type ChangeCommand,
  type Command,
  createRefusal,
  formatCommandResultKey,
  NO_TASK,
} from '../../../tasks/decide/command.ts';
import { reconstructTaskAtVersion } from '../../../tasks/decide/decide.ts';
import { toCommandResult, withCommandResult } from '../../../tasks/decide/request-record.ts';
import type { ResponseToRecord } from '../../rpc/messages.ts';
import type { OperationOutcome, SubmitOutcome } from '../../rpc/outcomes.ts';
import { deletedOutcome, REQUEST_COMPLETED_MESSAGE, refusedOutcome } from './outcomes.ts';
import { propose } from './propose.ts';
import type { Leader, Submission } from './write.ts';

/** Idempotency by command id and request id (I15): a result is stored for a while, so that a retry can replay it. */

const REQUEST_COMPLETED = refusedOutcome(createRefusal('request_completed', REQUEST_COMPLETED_MESSAGE));

/** Whether runs that were claimed before this command must no longer be sent. */
export const invalidatesClaims = ({ type }: Command): boolean =>
  ['PauseTask', 'UpdateTask', 'PutTask', 'EnqueueJob', 'CancelTask', 'CancelRun', 'SkipRun'].includes(type);

/** Resolves to null if no result is stored under the command id. */
export async function replayCommand(leader: Leader, submission: Submission): Promise<SubmitOutcome | null> {
  const { projection, replica, waitForSenders, contextOf } = leader;
  const { command, by, commandId } = submission;
  const row = commandId === null ? undefined : await projection.readKey(formatCommandResultKey(commandId));
  if (row === undefined) return null;
  const result = toCommandResult(row);
  if (result.kind === 'response') return REQUEST_COMPLETED;
  const { taskId, version } = result;
  const current = await projection.readTask(taskId);
  if (current === undefined) return deletedOutcome(taskId);
  const created = command.type === 'CreateTask' || ('draft' in command && version === null);
  // An earlier leader committed the command, and may not have waited for the nodes that held claims then.
  if (!created && invalidatesClaims(command) && !(await waitForSenders(replica.appliedIndex, null)))
    return { outcome: 'unknown', taskId };
  const change: ChangeCommand =
    'draft' in command ? { type: 'UpdateTask', taskId, version: null, changes: command.draft } : command;
  const task = reconstructTaskAtVersion(current, version ?? (created ? 1 : current.version), change, contextOf(by));
  if (command.type !== 'PutTask') return { outcome: 'committed', task, created };
  return { outcome: 'committed', task, created, put: { result: created ? 'created' : 'changed', changed: [] } };
}

/** Returns the outcome of a command whose decision failed because another copy had used its command id or request id. */
export async function replayOtherCopy(leader: Leader, submission: Submission): Promise<SubmitOutcome> {
  const replayed = await replayCommand(leader, submission);
  if (replayed !== null) return replayed;
  return submission.command.request === undefined ? { outcome: 'unknown', taskId: null } : REQUEST_COMPLETED;
}

/** Stores the response to a request, unless the request already has a result. */
export async function recordResponse(leader: Leader, record: ResponseToRecord, by: string): Promise<OperationOutcome> {
  const { projection, replica, waitForSenders } = leader;
  const { requestId, response, isRefusal } = record;
  const row = await projection.readKey(formatCommandResultKey(requestId));
  if (row !== undefined) {
    // The client gets the other copy's change instead of the refusal, so that change must be in force (I6).
    const replaysChange = isRefusal && toCommandResult(row).kind === 'task';
    if (replaysChange && !(await waitForSenders(replica.appliedIndex, null))) return { outcome: 'unknown' };
    return { outcome: 'done', changed: false };
  }
  const result = response === null ? { taskId: NO_TASK } : { taskId: NO_TASK, recordedResponse: response };
  const decision = withCommandResult({ requires: [], events: [], by }, requestId, result);
  const { kind } = await propose(leader, { decision });
  if (kind === 'not-applied') return recordResponse(leader, record, by);
  return kind === 'applied' ? { outcome: 'done', changed: true } : { outcome: 'unknown' };
}
