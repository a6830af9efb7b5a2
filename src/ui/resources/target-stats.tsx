import { useState } from 'preact/hooks';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import type { PathLatencyResponse, TargetStatsResponse, TargetUsageResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { formatMilliseconds } from '../components/numbers.ts';
import { formatStartTime } from '../components/relative-time.ts';
import type { Column } from '../components/table.tsx';
import { useNow } from '../components/timestamp.tsx';
import type { PageContext } from '../page.ts';
import { describeCondition, isSlow, type TargetTerms } from './resource-labels.ts';
import { Missing, REFRESH_INTERVAL_MS } from './resource-parts.tsx';

/** What the list of targets and the page of one target share. */

const WINDOW_LABELS = { hour: 'Last hour', day: 'Last day' };
/** The period stays selected while the user moves between the pages. */
let lastWindow = 'hour';

/** Polls the statistics of one target or of all. Also returns the period's note and the buttons that select it. */
export function useTargetStats({ client }: PageContext, terms: TargetTerms, target?: string) {
  const [window, setWindow] = useState(lastWindow);
  const query = { target, window, namespace: useSelectedNamespace() || undefined };
  const state = useFetch<TargetStatsResponse>(client, 'v1/targets/stats', query, REFRESH_INTERVAL_MS);
  const select = (name: string): void => {
    lastWindow = name;
    setWindow(name);
  };
  const windowButtons = Object.entries(WINDOW_LABELS).map(([name, label]) => (
    <Button key={name} kind="chip" pressed={name === window} onClick={() => select(name)}>
      {label}
    </Button>
  ));
  const note = (
    <>
      {terms.requests.toLowerCase()} of all nodes <Since at={state.value?.since ?? null} />
    </>
  );
  return { state, note, windowButtons };
}

export function Since({ at }: { readonly at: string | null }) {
  const nowMs = useNow();
  return at === null ? null : <time dateTime={at}>since {formatStartTime(Date.parse(at), nowMs)}</time>;
}

interface ConditionProps {
  readonly usage: TargetUsageResponse;
  /** Since when requests are counted. */
  readonly countedSince: string | null;
}

export function Condition({ usage, countedSince }: ConditionProps) {
  const { label, tone, since } = describeCondition(usage);
  return (
    <span>
      <Badge tone={tone}>{label}</Badge>{' '}
      <span class="quiet small resource-since">
        <Since at={label === 'no requests' ? countedSince : since} />
      </span>
    </span>
  );
}

export const hasNoWorker = ({ target, state, connected_since: since }: TargetUsageResponse): boolean =>
  parseWorkerTarget(target) !== null && state !== null && since === null;

type Latency = Pick<PathLatencyResponse, 'p50_ms' | 'p99_ms' | 'max_ms'>;

export const latencyColumn = (title: string, field: keyof Latency): Column<Latency> => ({
  title,
  isNumeric: true,
  sortBy: (row) => row[field],
  cell(row) {
    const ms = row[field];
    if (ms === null) return <Missing />;
    return (
      <span class={field === 'p99_ms' && isSlow(row) ? 'strong tone-warn' : undefined}>{formatMilliseconds(ms)}</span>
    );
  },
});
