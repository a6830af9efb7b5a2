import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { AttemptRef } from '../../tasks/evolve/event.ts';
import type { ExecutionId } from '../../tasks/execution.ts';
import type { TaskId } from '../../tasks/task.ts';

/**
 * Report tokens authenticate a target's report on the outcome of a run. A token is an HMAC that is valid for one
 * attempt. Every node can create and verify tokens with the key in the replicated state, so tokens are not stored.
 */

const KEY_BYTES = 32;
const TOKEN = /^([1-9]\d{0,14})\.([1-9]\d{0,14})\.([\w-]{43})$/;
const EXECUTION_ID = /^([1-9]\d{0,18})-(?:run-)?\d{1,16}$/;

export const generateReportKey = (): string => randomBytes(KEY_BYTES).toString('base64url');

export const createReportToken = (key: string, executionId: ExecutionId, run: number, attempt: number): string =>
  `${run}.${attempt}.${signatureOf(key, executionId, run, attempt)}`;

const signatureOf = (key: string, executionId: string, run: number, attempt: number): string =>
  createHmac('sha256', key).update(`${executionId} ${run} ${attempt}`).digest('base64url');

/** Returns the attempt that a token was issued for, or null if the token is not valid for this execution. */
export function verifyReportToken(key: string | undefined, executionId: string, token: string): AttemptRef | null {
  const [, taskId] = EXECUTION_ID.exec(executionId) ?? [];
  const [, run, attempt, signature = ''] = TOKEN.exec(token) ?? [];
  if (key === undefined || taskId === undefined || run === undefined) return null;
  const subject = { taskId: taskId as TaskId, run: Number(run), attempt: Number(attempt) };
  const expected = signatureOf(key, executionId, subject.run, subject.attempt);
  return timingSafeEqual(Buffer.from(signature), Buffer.from(expected)) ? subject : null;
}

/** A lease names its execution, and contains the report token of its attempt. */
export const createLease = (key: string, executionId: ExecutionId, run: number, attempt: number): string =>
  `${executionId}.${createReportToken(key, executionId, run, attempt)}`;

/** Splits a lease without verifying it. */
export function parseLease(lease: string): { executionId: string; taskId: TaskId; token: string } | null {
  const at = lease.indexOf('.');
  const [executionId, taskId] = EXECUTION_ID.exec(lease.slice(0, at)) ?? [];
  return executionId === undefined ? null : { executionId, taskId: taskId as TaskId, token: lease.slice(at + 1) };
}

export function verifyLease(key: string | undefined, lease: string): AttemptRef | null {
  const parsed = parseLease(lease);
  return parsed === null ? null : verifyReportToken(key, parsed.executionId, parsed.token);
}
