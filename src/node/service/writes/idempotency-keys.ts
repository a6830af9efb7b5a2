import { createRefusal, type Idempotency, type Refusal } from '../../../tasks/decide/command.ts';
import type { SubmitOutcome } from '../../rpc/outcomes.ts';
import { deletedOutcome, refusedOutcome } from './outcomes.ts';
import type { Leader } from './write.ts';

const KEY_REUSED = refusedOutcome(
  createRefusal('idempotency_key_reused', 'this Idempotency-Key was already used for a different request'),
);

/** The prefix contains line breaks, which a client's key cannot contain. */
export const toNamespacedIdempotencyKey = (namespace: string, key: string): string => `namespace\n${namespace}\n${key}`;

/** Returns the outcome of the first request with this Idempotency-Key, or null if there was none. */
export async function replayKey(leader: Leader, idempotency: Idempotency | null): Promise<SubmitOutcome | null> {
  const record = idempotency === null ? undefined : await leader.projection.readKey(idempotency.key);
  if (record === undefined) return null;
  if (record.fingerprint !== idempotency?.fingerprint) return KEY_REUSED;
  const task = await leader.projection.readTask(record.taskId);
  if (task === undefined) return deletedOutcome(record.taskId, record.receipt);
  return { outcome: 'committed', task, created: false };
}

/** A repeated request gets the same outcome as the first, even if it would now be refused because its time has passed. */
export async function replayKeyOrRefuse(leader: Leader, idempotency: Idempotency | null, refusal: Refusal) {
  return (await replayKeyAfterBarrier(leader, idempotency)) ?? refusedOutcome(refusal);
}

export async function replayKeyAfterBarrier(
  leader: Leader,
  idempotency: Idempotency | null,
): Promise<SubmitOutcome | null> {
  return idempotency !== null && (await leader.replica.readBarrier()) ? replayKey(leader, idempotency) : null;
}
