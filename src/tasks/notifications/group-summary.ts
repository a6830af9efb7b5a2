import type { AttemptRef } from '../evolve/event.ts';
import type { TaskId } from '../task.ts';
import type { SummaryLines } from './summary-content.ts';

/** How long a summary collects failures, and how long a group outlasts its last message. */
export const FAILURE_SUMMARY_DELAY_MS = 300_000;
/** Past this limit, the group that failed longest ago is forgotten. Its next failure is notified as a first one. */
export const FAILURE_GROUPS_MAX = 1_000;

/** A delayed notification task with the number of a group's failures. */
export interface FailureSummary {
  readonly taskId: TaskId;
  readonly dueAtMs: number;
  /** Whether this failure creates the task. Otherwise it updates it. */
  readonly isNew: boolean;
  readonly count: number;
  readonly sinceMs: number;
  /** Absent in a summary of the one-time jobs of one type. */
  readonly lines?: SummaryLines;
}

export type RunEnd = Pick<AttemptRef, 'taskId' | 'run'> & { readonly type: string };

/** Several runs of a schedule can end at once. */
export const formatEndKey = ({ type, taskId, run }: RunEnd): string => `${type} ${taskId} ${run}`;
