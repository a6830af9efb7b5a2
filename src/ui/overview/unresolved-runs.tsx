import { SkipForward } from 'lucide-preact';
import { pluralize } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import type { PageContext } from '../page.ts';
import { EMPTY_RUN_FILTER, failuresUrl, runsUrl } from '../route.ts';
import { BackfillButton, useMissedRuns } from '../runs/missed-list.tsx';
import { useUnknownRuns } from '../runs/unknown-runs.tsx';

/** A missed run that nobody wants cannot be dismissed, so it leaves the overview by its age. */
const MISSED_FILTER = { ...EMPTY_RUN_FILTER, from: '7d' };
/** Each range costs the node a read of its task's history. Events reload the count sooner. */
const MISSED_RANGES_MAX = 20;
const MISSED_POLL_INTERVAL_MS = 60_000;

/** Counts the runs that stay open to a decision even after their task has become healthy again. */
export function UnresolvedRunsPanel({ page }: { readonly page: PageContext }) {
  const missed = useMissedRuns(page, MISSED_FILTER, { limit: MISSED_RANGES_MAX }, MISSED_POLL_INTERVAL_MS);
  const unknown = useUnknownRuns(page, EMPTY_RUN_FILTER);
  const ranges = missed.value?.items ?? [];
  const hasMore = missed.value?.next_cursor != null;
  const hasMissed = ranges.length > 0 || hasMore;
  if (!hasMissed && unknown.runs.length === 0) return null;
  const runs = ranges.reduce((sum, { count = 1 }) => sum + count, 0);
  const isLowerBound = hasMore || ranges.some(({ count }) => count === undefined);
  return (
    <Panel title="Missed and unknown runs" icon={SkipForward}>
      {hasMissed ? (
        <div class="status-line">
          <p>
            <a class="row-link" href={runsUrl(MISSED_FILTER, 'missed')}>
              {runs === 0 ? 'Check for older missed runs' : formatRuns(runs, 'missed', isLowerBound)}
            </a>{' '}
            <span class="quiet">in the last 7 days</span>
          </p>
          {hasMore ? null : (
            <BackfillButton client={page.client} fetched={missed} rows={ranges}>
              Backfill
            </BackfillButton>
          )}
        </div>
      ) : null}
      {unknown.runs.length === 0 ? null : (
        <div class="status-line">
          <p>
            <a class="row-link" href={failuresUrl({})}>
              {formatRuns(unknown.runs.length, 'unknown', unknown.hasMore)}
            </a>{' '}
            <span class="quiet">to check at the target</span>
          </p>
        </div>
      )}
    </Panel>
  );
}

const formatRuns = (count: number, state: string, isLowerBound: boolean): string =>
  `${isLowerBound ? 'At least ' : ''}${pluralize(count, `${state} run`, `${state} runs`)}`;
