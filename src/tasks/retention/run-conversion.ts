import type { StateMeta } from '../entities.ts';
import { isLaterTaskId, type TaskId } from '../task.ts';

/**
 * The conversion of stored runs to their compact form. The form of a row is part of the state hash, so it depends only
 * on the log: `RunsConverted` events advance a watermark, and the runs of all tasks up to it are compact (I4).
 */

/** The highest possible task id. This watermark completes the conversion, and covers all future tasks. */
export const LAST_POSSIBLE_TASK_ID = '9223372036854775807' as TaskId;

type Watermark = Pick<StateMeta, 'runsConvertedThrough'>;

export const hasCompactRuns = ({ runsConvertedThrough }: Watermark, taskId: TaskId): boolean =>
  runsConvertedThrough !== undefined && !isLaterTaskId(taskId, runsConvertedThrough);

export const isRunConversionComplete = (meta: Watermark): boolean => hasCompactRuns(meta, LAST_POSSIBLE_TASK_ID);

/** The watermark never moves back, even if a new leader repeats a batch of its predecessor. */
export const advanceRunConversion = (meta: StateMeta, throughTaskId: TaskId): StateMeta =>
  hasCompactRuns(meta, throughTaskId) ? meta : { ...meta, runsConvertedThrough: throughTaskId };
