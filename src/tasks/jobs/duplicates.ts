import type { Command, CommandId, CreateTask, EnqueueJob, JobReceipt } from '../decide/command.ts';
import type { IdempotencyRecord, StateMeta } from '../entities.ts';
import { IDEMPOTENCY_KEY_RETENTION_MS } from '../limits.ts';
import type { LogDecision } from '../log/entry.ts';
import { ageCutoffMs } from '../occurrences/clock-jumps.ts';
import type { TaskId } from '../task.ts';

/**
 * Calls that are dropped if their job exists: those with `if_exists: keep` or an idempotency key.
 *
 * Each such call stores its receipt under its own id, also if it is dropped. A copy of the call then gets the same
 * receipt. It is no duplicate of the job that the call created, and creates no job after the existing one has ended.
 * Without a request id, a client's retry of the call that created the job is reported as a duplicate.
 */

export type JobCall = CreateTask | EnqueueJob;

type DeduplicatedCall = JobCall & ({ readonly deduplicationId: string } | { readonly keepsExisting: true });

export const dropsDuplicates = (command: Command): command is DeduplicatedCall =>
  (command.type === 'CreateTask' && command.deduplicationId !== undefined) ||
  (command.type === 'EnqueueJob' && (command.deduplicationId ?? command.keepsExisting) !== undefined);

export const keepsExisting = (call: JobCall): boolean => call.type === 'EnqueueJob' && call.keepsExisting === true;

/** The keys of this file contain a space, which a request id or an Idempotency-Key cannot contain. */
export const getDeduplicationKey = ({ deduplicationId, draft }: JobCall): string | null =>
  deduplicationId === undefined ? null : `job ${draft.namespace ?? ''} ${deduplicationId}`;

export const hasExpired = ({ expiresAtMs }: IdempotencyRecord, nowMs: number, { leaps }: StateMeta): boolean =>
  expiresAtMs - IDEMPOTENCY_KEY_RETENTION_MS < ageCutoffMs(nowMs, IDEMPOTENCY_KEY_RETENTION_MS, leaps);

/**
 * Whether the call's token could access the deleted job of this record. The record outlives its job, so its
 * `fingerprint` holds the job's tags. Older versions left it empty.
 */
export function wasInScope({ fingerprint }: IdempotencyRecord, { within }: JobCall): boolean {
  if (within === undefined || fingerprint === '') return true;
  return (JSON.parse(fingerprint) as readonly string[]).some((tag) => within.includes(tag));
}

/** Identifies a call without a request id by its command id, which its copies share. */
export const withCallId = (call: JobCall, commandId: CommandId | null): JobCall =>
  call.idempotency !== null || commandId === null
    ? call
    : { ...call, idempotency: { key: `call ${commandId}`, fingerprint: '', isGenerated: true } };

/** Adds the call's receipt to its decision. Without `receipt`, it names the run that the decision leaves. */
export function withReceipt(decision: LogDecision, call: JobCall, taskId: TaskId, receipt?: JobReceipt): LogDecision {
  const key = getDeduplicationKey(call);
  const records = [
    call.idempotency ?? [],
    key === null ? [] : { key, fingerprint: JSON.stringify(call.draft.tags) },
  ].flat();
  if (records.length === 0) return decision;
  return {
    ...decision,
    requires: [...decision.requires, ...records.map(({ key }) => ({ type: 'key-is-free', key }) as const)],
    events: [...decision.events, { type: 'ReceiptStored', taskId, records, ...(receipt && { receipt }) }],
  };
}
