import type {
  ExecutionDoubted,
  ExecutionFailed,
  ExecutionSucceeded,
  RunStalled,
  SuccessMissed,
  TaskEvent,
} from '../evolve/event.ts';

/** The events that a notification about a run reports. */
export type RunEndEvent = ExecutionSucceeded | ExecutionFailed | ExecutionDoubted | SuccessMissed | RunStalled;

export const STATE_BY_EVENT = {
  ExecutionSucceeded: 'succeeded',
  ExecutionFailed: 'failed',
  ExecutionDoubted: 'unknown',
  SuccessMissed: 'failed',
  RunStalled: 'failed',
} as const;

export const isRunEndEvent = (event: TaskEvent): event is RunEndEvent => event.type in STATE_BY_EVENT;

export const hasFailure = (end: RunEndEvent): end is ExecutionFailed | RunStalled =>
  end.type === 'ExecutionFailed' || end.type === 'RunStalled';
