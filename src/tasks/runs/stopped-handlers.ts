import type { EntityStore, StateMeta, StoppedHandler } from '../entities.ts';
import type { AttemptRef } from '../evolve/event.ts';
import { type Execution, getLeaseMs } from '../execution.ts';
import type { TaskId } from '../task.ts';

/**
 * The handlers that may still run although a client has stopped their runs. The state lists them until their worker
 * reports, so that a new leader waits for them too (Q11 in `scheduler.ts`).
 */

/** An election ends the wait for older ones. This determines hashed state, so a change needs a new entry version. */
const STOPPED_HANDLERS_MAX = 256;

const isSameAttempt = (one: AttemptRef, other: AttemptRef): boolean =>
  one.taskId === other.taskId && one.run === other.run && one.attempt === other.attempt;

export const isStoppedHandler = ({ stoppedHandlers }: StateMeta, attempt: AttemptRef): boolean =>
  stoppedHandlers?.some((handler) => isSameAttempt(handler, attempt)) === true;

/** Takes the run as it was before the stop. An attempt with a status only waits for a report, and has no handler. */
export function addStoppedHandler(state: EntityStore, { taskId, run, attempts }: Execution, atMs: number): void {
  const last = attempts.at(-1);
  if (last?.isPolled !== true || last.result !== 'open' || last.status !== null) return;
  const added = { taskId, run, attempt: last.number, stoppedAtMs: atMs, leaseMs: getLeaseMs(last) };
  storeUnexpired(state, [...(state.meta().stoppedHandlers ?? []), added], atMs);
  updateDequeueTime(state, taskId, atMs);
}

export function removeStoppedHandler(state: EntityStore, attempt: AttemptRef, atMs: number): void {
  const handlers = state.meta().stoppedHandlers ?? [];
  const returned = handlers.find((handler) => isSameAttempt(handler, attempt));
  const others = handlers.filter((handler) => handler !== returned);
  storeUnexpired(state, others, atMs);
  if (returned !== undefined && getRemainingWaitMs(returned, atMs) > 0) updateDequeueTime(state, attempt.taskId, atMs);
}

/** The wait of `overlap: queue` does not count towards `start_within` (I17). No event marks the end of a lease here. */
function updateDequeueTime(state: EntityStore, taskId: TaskId, atMs: number): void {
  const task = state.task(taskId);
  if (task?.definition.overlap !== 'queue' || task.definition.startWithinMs === undefined) return;
  const own = state.meta().stoppedHandlers?.filter((handler) => handler.taskId === taskId) ?? [];
  const waitMs = Math.max(0, ...own.map((handler) => getRemainingWaitMs(handler, atMs)));
  state.putTask({ ...task, dequeuedAtMs: atMs + waitMs });
}

/** It is at most one lease, even after a backward clock step. */
export const getRemainingWaitMs = ({ stoppedAtMs, leaseMs }: StoppedHandler, nowMs: number): number =>
  leaseMs - Math.max(0, nowMs - stoppedAtMs);

function storeUnexpired(state: EntityStore, handlers: readonly StoppedHandler[], atMs: number): void {
  const { stoppedHandlers: _, ...meta } = state.meta();
  const unexpired = handlers.filter((handler) => getRemainingWaitMs(handler, atMs) > 0);
  state.putMeta(unexpired.length === 0 ? meta : { ...meta, stoppedHandlers: unexpired.slice(-STOPPED_HANDLERS_MAX) });
}
