import { destinationOf } from '../../tasks/callbacks/destination.ts';
import type { RecentRun, TaskWithRuns } from '../api/responses.ts';
import { formatDateTimeWithZone, formatRelativeTime } from '../components/relative-time.ts';
import { useNow } from '../components/timestamp.tsx';
import { describeLatestRun, formatRunState, type RunBlockers, withoutStatus } from './run-labels.ts';

const listRecentRuns = (task: TaskWithRuns): readonly RecentRun[] =>
  destinationOf(task).kind === 'worker' ? task.recent_runs.map(withoutStatus) : task.recent_runs;

/** Shows one mark per recent run, with the latest on the right. A failure differs in shape as well as in colour. */
export function RunMarks({ task }: { readonly task: TaskWithRuns }) {
  const runs = listRecentRuns(task);
  if (runs.length === 0) return null;
  const failed = runs.filter(countsAsFailed).length;
  return (
    <span class="run-marks" role="img" aria-label={`Last runs: ${failed} of ${runs.length} failed`}>
      {runs.toReversed().map((run) => (
        <span
          key={run.run}
          class={`run-mark run-${run.counts_as === 'failed' ? 'failed' : run.state}`}
          title={`Run ${run.run}, ${formatDateTimeWithZone(Date.parse(run.scheduled_at))}: ${formatRunState(run)}`}
        />
      ))}
    </span>
  );
}

function describeMissingRuns({ run_count, finished_at }: TaskWithRuns): string {
  if (run_count > 0) return 'run discarded or no longer stored';
  return finished_at === null ? 'no runs yet' : 'never sent';
}

/** Summarizes a task's latest run, such as "failed 3 min ago: 500". */
export function NewestRun({ task, ...blockers }: RunBlockers & { readonly task: TaskWithRuns }) {
  const nowMs = useNow();
  const [newest] = listRecentRuns(task);
  if (newest === undefined) return <span class="quiet">{describeMissingRuns(task)}</span>;
  const atMs = Date.parse(newest.ended_at ?? newest.scheduled_at);
  return (
    <time
      dateTime={newest.ended_at ?? newest.scheduled_at}
      title={`${formatDateTimeWithZone(atMs)}: ${formatRunState(newest)}`}
      class={hasFailed(newest) ? 'run-words tone-bad' : 'run-words'}
    >
      {describeLatestRun(newest, formatRelativeTime(atMs, nowMs), blockers)}
    </time>
  );
}

export const countsAsFailed = ({ state, counts_as }: RecentRun): boolean =>
  (counts_as ?? state) === 'failed' || state === 'unknown';

const hasFailed = (run: RecentRun): boolean =>
  countsAsFailed(run) || (run.state === 'waiting' && (run.status !== null || run.error !== null));
