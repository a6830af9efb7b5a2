import { formatTarget } from '../../tasks/callbacks/target-filter.ts';
import type { FailureCause, FailureCausesResponse } from '../api/responses.ts';
import { formatTargetName } from '../cluster/target-labels.ts';
import { pluralize } from '../components/numbers.ts';
import { describeFailureReason } from './run-labels.ts';

type RunAndTaskCounts = FailureCausesResponse['retriable']['at_least_once'];
type CauseKey = Pick<FailureCause, 'target' | 'reason' | 'job' | 'error_type'>;

/** Returns a key that uniquely identifies a failure cause. */
export const formatCauseId = ({ target, reason, job, error_type }: CauseKey): string =>
  [target, reason, job, error_type].join(' ').trimEnd();

/** Describes a failure cause, such as `api.example returned 500`. */
export function describeFailureCause({ target, reason, job, error_type }: CauseKey): string {
  const subject = job === undefined ? formatTargetName({ target }) : `${formatTarget(target)}:${job}`;
  if (error_type !== undefined) return `${subject} failed with ${error_type}`;
  const isStatus = /^\d+$/.test(reason);
  if (isStatus && job !== undefined) return `${subject} failed`;
  return `${subject}${isStatus ? ' returned ' : ': '}${describeFailureReason(reason)}`;
}

/** Sorts causes by first occurrence, newest first, so that a row keeps its position while its count grows. */
export const sortByFirstFailure = (causes: readonly FailureCause[]): readonly FailureCause[] =>
  causes.toSorted((one, other) => Date.parse(other.first_at) - Date.parse(one.first_at));

const formatRunAndTaskCounts = ({ runs, tasks }: RunAndTaskCounts): string =>
  `${pluralize(runs, 'run', 'runs')} of ${pluralize(tasks, 'task', 'tasks')}`;

/** The content of the dialog that confirms an action on failed runs. */
interface Confirmation {
  readonly title: string;
  /** The number of runs that are affected if the user confirms. */
  readonly runs: number;
  /** The label of the checkbox that includes at-most-once runs, or null if there are no such runs. */
  readonly atMostOnceLabel: string | null;
  /** The message about runs that cannot be retried, or null if there are no such runs. */
  readonly skippedLabel: string | null;
}

export function buildRetryConfirmation(
  { items, retriable, next_cursor }: FailureCausesResponse,
  includesAtMostOnce: boolean,
): Confirmation {
  const { at_least_once: atLeastOnce, at_most_once: atMostOnce } = retriable;
  // Each task has exactly one delivery guarantee, so the sum counts no task twice.
  const chosen = includesAtMostOnce
    ? { runs: atLeastOnce.runs + atMostOnce.runs, tasks: atLeastOnce.tasks + atMostOnce.tasks }
    : atLeastOnce;
  const skipped = items.reduce((sum, { runs }) => sum + runs, 0) - atLeastOnce.runs - atMostOnce.runs;
  return {
    title:
      chosen.runs === 0
        ? 'No runs selected for retry'
        : `Retry ${next_cursor === null ? '' : 'at least '}${formatRunAndTaskCounts(chosen)}?`,
    runs: chosen.runs,
    atMostOnceLabel:
      atMostOnce.runs === 0
        ? null
        : `Include ${formatRunAndTaskCounts(atMostOnce)} with at-most-once delivery. The target may have executed them already.`,
    skippedLabel:
      skipped === 0
        ? null
        : `${pluralize(skipped, 'run will not be retried, because its task is', 'runs will not be retried, because their tasks are')} paused or cancelled.`,
  };
}

export function buildDiscardConfirmation({ items, next_cursor }: FailureCausesResponse): Confirmation {
  const runs = items.reduce((sum, cause) => sum + cause.runs, 0);
  const count = `${next_cursor === null ? '' : 'at least '}${pluralize(runs, 'failed run', 'failed runs')}`;
  return {
    title: runs === 0 ? 'No runs to discard' : `Discard ${count}?`,
    runs,
    atMostOnceLabel: null,
    skippedLabel: null,
  };
}
