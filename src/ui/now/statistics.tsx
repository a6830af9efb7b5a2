import { useState } from 'preact/hooks';
import type { SlowTargetResponse, StatisticsBucketResponse, StatisticsResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { formatCount, formatMilliseconds } from '../components/numbers.ts';
import { Skeleton } from '../components/placeholders.tsx';
import {
  formatDateTime,
  formatDateTimeWithZone,
  formatRelativeTime,
  formatTimeOfDay,
} from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { formatDisplayZoneName } from '../components/time-zone.ts';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { Plot } from '../plots/plot.tsx';
import { failuresUrl } from '../route.ts';

const REFRESH_INTERVAL_MS = 10_000;
/** The minimum time between event-triggered reloads. */
const RELOAD_THROTTLE_MS = 2_000;
const VISIBLE_BUCKETS_MIN = 30;

/** Shows the run statistics of the last hour or day. */
export function StatisticsPanel({ page }: { readonly page: PageContext }) {
  const [window, setWindow] = useState<'hour' | 'day'>('hour');
  const { value, problem, reload } = useFetch<StatisticsResponse>(
    page.client,
    'v1/stats',
    { window },
    REFRESH_INTERVAL_MS,
  );
  useReloadOnEvent(page.events, affectsStatistics, reload, RELOAD_THROTTLE_MS);
  // A token that is scoped to tags may not read cluster-wide statistics.
  if (problem?.code === 'forbidden') return null;
  return (
    <section class="stack" aria-labelledby="overview">
      <div class="title-row">
        <h2 id="overview">{formatWindowTitle(window, value)}</h2>
        <div class="buttons">
          <Button pressed={window === 'hour'} onClick={() => setWindow('hour')}>
            Hour
          </Button>
          <Button pressed={window === 'day'} onClick={() => setWindow('day')}>
            Day
          </Button>
        </div>
      </div>
      {/* The page already shows an alert if the node is unreachable. */}
      {problem === null || problem.kind === 'unreachable' ? null : <ProblemAlert problem={problem} />}
      {value !== null ? <StatisticsCharts stats={value} /> : problem === null ? <Skeleton lines={6} /> : null}
    </section>
  );
}

const WINDOW_MS = { hour: 3_600_000, day: 86_400_000 } as const;

/**
 * Returns the title of the statistics panel. A recently restarted node has no data for the full window, so the title
 * "The last hour" would make its zeros misleading.
 */
function formatWindowTitle(window: 'hour' | 'day', stats: StatisticsResponse | null): string {
  const sinceMs = stats === null ? 0 : Date.parse(stats.since);
  if (Date.now() - sinceMs < WINDOW_MS[window])
    return `Since this node started, ${formatRelativeTime(sinceMs, Date.now())}`;
  return window === 'hour' ? 'The last hour' : 'The last day';
}

const affectsStatistics = ({ kind }: LiveEvent): boolean =>
  kind === 'TaskCreated' || kind.startsWith('Execution') || kind.startsWith('Attempt') || kind === 'DueTimesSkipped';

/**
 * Drops the buckets from before the node started counting, which would otherwise look like a period without activity.
 */
function bucketsSinceStart({ buckets, since }: StatisticsResponse): readonly StatisticsBucketResponse[] {
  const sinceMs = Date.parse(since);
  const first = buckets.findIndex(({ at }) => Date.parse(at) >= sinceMs);
  const known = first === -1 ? 1 : buckets.length - first + 1;
  return buckets.slice(-Math.max(VISIBLE_BUCKETS_MIN, known));
}

const lostOrSkippedCount = ({
  unknown,
  lost_attempts,
  skips,
}: Pick<StatisticsBucketResponse, 'unknown' | 'lost_attempts' | 'skips'>): number => unknown + lost_attempts + skips;

/** Returns the URL of the failures page, filtered to one bucket. */
const failuresUrlOf = ({ at }: StatisticsBucketResponse, bucketMs: number): string =>
  failuresUrl({ from: at, to: new Date(Date.parse(at) + bucketMs).toISOString() });

const BUCKET_MS: Readonly<Record<StatisticsResponse['window'], number>> = { hour: 30_000, day: 600_000 };

function StatisticsCharts({ stats }: { readonly stats: StatisticsResponse }) {
  const { total } = stats;
  const buckets = bucketsSinceStart(stats);
  const times = buckets.map(({ at }) => formatTimeOfDay(Date.parse(at)));
  const ended = total.succeeded + total.dead_letters + total.unknown;
  const { lateness } = total;
  const bucketMs = BUCKET_MS[stats.window];
  const pick = (at: number): void => {
    const bucket = buckets[at];
    if (bucket !== undefined) location.hash = failuresUrlOf(bucket, bucketMs);
  };
  return (
    <>
      <dl class="tiles">
        <Tile name="Runs" value={formatCount(total.fires)} />
        <Tile name="Succeeded" value={ended === 0 ? '–' : `${formatCount((100 * total.succeeded) / ended)} %`} />
        <Tile name="p99 start delay" value={lateness === null ? '–' : formatMilliseconds(lateness.p99_ms)} />
        <Tile name="Dead letters" value={formatCount(total.dead_letters)} bad={total.dead_letters > 0} />
      </dl>
      <div class="plots">
        <Plot
          title="Runs"
          summary={`${formatCount(total.fires)} runs. The table below has the numbers.`}
          kind="bars"
          series={[{ name: 'runs', tone: 'accent', values: buckets.map(({ fires }) => fires) }]}
          times={times}
          format={formatCount}
          onPick={pick}
        />
        <Plot
          title="Delay of first attempts"
          summary={
            lateness === null
              ? 'No attempts were sent.'
              : `p50 ${formatMilliseconds(lateness.p50_ms)}, p99 ${formatMilliseconds(lateness.p99_ms)}, max ${formatMilliseconds(lateness.max_ms)}. The table below has the numbers.`
          }
          kind="lines"
          series={[
            { name: 'p50', tone: 'accent', values: buckets.map((one) => one.lateness?.p50_ms ?? null) },
            { name: 'p99', tone: 'warn', values: buckets.map((one) => one.lateness?.p99_ms ?? null) },
          ]}
          times={times}
          format={formatMilliseconds}
        />
        <Plot
          title="Failures"
          summary={`${formatCount(total.failed_attempts)} attempts failed, ${formatCount(total.dead_letters)} runs failed permanently, ${formatCount(lostOrSkippedCount(total))} were lost, unknown or skipped. The table below has the numbers.`}
          kind="bars"
          series={[
            {
              name: 'failed, retried',
              tone: 'warn',
              values: buckets.map((one) => one.failed_attempts - one.dead_letters),
            },
            { name: 'dead letters', tone: 'bad', values: buckets.map((one) => one.dead_letters) },
            { name: 'lost or skipped', tone: 'idle', values: buckets.map(lostOrSkippedCount) },
          ]}
          times={times}
          format={formatCount}
          onPick={pick}
        />
      </div>
      <SlowTargets targets={stats.slow_targets ?? []} />
      <details class="small">
        <summary>Show as a table</summary>
        <div class="card">
          <Table
            label="Statistics over time"
            columns={columnsOf(bucketMs)}
            rows={rowsOf(buckets)}
            keyOf={({ at }) => at}
          />
        </div>
      </details>
      <p class="small quiet">
        Click a bar to see the failures in that interval. The statistics cover the whole cluster in intervals of{' '}
        {stats.bucket}, as counted by this node since {formatDateTimeWithZone(Date.parse(stats.since))}.
      </p>
    </>
  );
}

function Tile({ name, value, bad = false }: { readonly name: string; readonly value: string; readonly bad?: boolean }) {
  return (
    <div class="tile card">
      <dt>{name}</dt>
      <dd class={bad ? 'tile-bad' : undefined}>{value}</dd>
    </div>
  );
}

function SlowTargets({ targets }: { readonly targets: readonly SlowTargetResponse[] }) {
  if (targets.length === 0) return null;
  return (
    <section class="card" aria-labelledby="slow-targets">
      <div class="card-head">
        <h3 id="slow-targets">Slow targets</h3>
      </div>
      <Table label="Slow targets" columns={SLOW_COLUMNS} rows={targets} keyOf={({ target }) => target} />
    </section>
  );
}

const SLOW_COLUMNS: readonly Column<SlowTargetResponse>[] = [
  { title: 'Target', cell: ({ target }) => <span class="strong">{target}</span> },
  {
    title: 'Responses of 1 s or more',
    cell: ({ answers }) => <span class="number">{formatCount(answers)}</span>,
  },
  { title: 'Average', cell: ({ mean_ms }) => <span class="number">{formatMilliseconds(mean_ms)}</span> },
  { title: 'Slowest', cell: ({ max_ms }) => <span class="number">{formatMilliseconds(max_ms)}</span> },
];

/** Returns the table rows, newest first, without the buckets that have no activity. */
const rowsOf = (buckets: readonly StatisticsBucketResponse[]): readonly StatisticsBucketResponse[] =>
  buckets
    .filter((one) => one.fires + one.created + one.succeeded + one.failed_attempts + lostOrSkippedCount(one) > 0)
    .toReversed();

const numberColumn = (
  title: string,
  value: (bucket: StatisticsBucketResponse) => string,
): Column<StatisticsBucketResponse> => ({
  title,
  cell: (bucket) => <span class="number">{value(bucket)}</span>,
});

const columnsOf = (bucketMs: number): readonly Column<StatisticsBucketResponse>[] => [
  {
    title: `From (${formatDisplayZoneName(Date.now())})`,
    cell: ({ at }) => <time dateTime={at}>{formatDateTime(Date.parse(at))}</time>,
  },
  numberColumn('Runs', ({ fires }) => formatCount(fires)),
  numberColumn('Succeeded', ({ succeeded }) => formatCount(succeeded)),
  numberColumn('Failed attempts', ({ failed_attempts }) => formatCount(failed_attempts)),
  {
    title: 'Dead letters',
    cell: (bucket) =>
      bucket.dead_letters === 0 ? (
        <span class="number">0</span>
      ) : (
        <a class="number" href={failuresUrlOf(bucket, bucketMs)}>
          {formatCount(bucket.dead_letters)}
        </a>
      ),
  },
  numberColumn('Lost or skipped', (one) => formatCount(lostOrSkippedCount(one))),
  numberColumn('p50 delay', ({ lateness }) => (lateness === null ? '–' : formatMilliseconds(lateness.p50_ms))),
  numberColumn('p99 delay', ({ lateness }) => (lateness === null ? '–' : formatMilliseconds(lateness.p99_ms))),
];
