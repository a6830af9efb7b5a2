import { useState } from 'preact/hooks';
import type { Attempt, Execution, PaginatedResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { Badge, StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { ResponseExcerpt } from '../components/copy-button.tsx';
import { formatMilliseconds } from '../components/numbers.ts';
import { EmptyState, SkeletonLines } from '../components/placeholders.tsx';
import { formatDateTimeWithZone } from '../components/relative-time.ts';
import { Timestamp } from '../components/timestamp.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { Plot } from '../plots/plot.tsx';
import { runUrl } from '../route.ts';
import { describeSendTime, START_DELAY_THRESHOLD_MS } from './run-delays.ts';
import {
  attemptDurationMs,
  createNextAttemptFormatter,
  describeAttempt,
  formatElapsed,
  formatExcerptTitle,
  getRetryAdvice,
  startDelayMs,
} from './run-labels.ts';

const PAGE_SIZE = 20;
/** The page size on narrow screens, where the rest of the page is below the run list. */
const NARROW_PAGE_SIZE = 5;
const initialPageSize = (): number => (matchMedia('(max-width: 60rem)').matches ? NARROW_PAGE_SIZE : PAGE_SIZE);
/** The API's maximum page size. Older executions are available only through the API. */
const ITEMS_MAX = 100;

interface RunListProps {
  readonly page: PageContext;
  readonly taskId: string;
  readonly isPaused: boolean;
  readonly intervalMs: number;
}

/** Lists the runs of a task with their results, newest first. */
export function RunList({ page, taskId, isPaused, intervalMs }: RunListProps) {
  const [limit, setLimit] = useState(initialPageSize);
  const path = `v1/tasks/${taskId}/executions`;
  const { value, problem, reload } = useFetch<PaginatedResponse<Execution>>(page.client, path, { limit }, intervalMs);
  useReloadOnEvent(page.events, (event) => event.task_id === taskId, reload);
  const more = value !== null && value.next_cursor !== null && limit < ITEMS_MAX;
  return (
    <section class="card" aria-labelledby="executions">
      <div class="card-head">
        <h2 id="executions">Runs</h2>
      </div>
      {/* The page already shows an alert if the node is unreachable. */}
      {problem === null || problem.kind === 'unreachable' ? null : <ProblemAlert problem={problem} />}
      {value === null ? (
        problem === null ? (
          <SkeletonLines lines={6} />
        ) : null
      ) : value.items.length === 0 ? (
        <EmptyState title="No runs yet">
          <p>Each run of the task appears here, with its target’s response.</p>
        </EmptyState>
      ) : (
        <ol class="timeline">
          {value.items.map((execution, at) => (
            <ExecutionItem key={execution.run} execution={execution} isNewest={at === 0} isPaused={isPaused} />
          ))}
        </ol>
      )}
      {more ? (
        <div class="card-foot">
          <Button onClick={() => setLimit(Math.min(limit + 2 * PAGE_SIZE, ITEMS_MAX))}>Show older runs</Button>
        </div>
      ) : null}
    </section>
  );
}

interface ExecutionItemProps {
  readonly execution: Execution;
  readonly isNewest: boolean;
  readonly isPaused: boolean;
}

function ExecutionItem({ execution, isNewest, isPaused }: ExecutionItemProps) {
  const { task_id, state, run, scheduled_at, trigger, attempts } = execution;
  // A backfill run is scheduled in the past, so it never counts as late.
  const lateMs = trigger === 'backfill' ? null : startDelayMs(scheduled_at, attempts);
  return (
    <li class={`execution execution-${state}`}>
      <div class="execution-head">
        <StateBadge state={state} attempts={attempts.length} />
        <a class="strong number" href={runUrl(task_id, run)}>
          Run {run}
        </a>
        <Timestamp at={scheduled_at} full />
        <TriggerBadges execution={execution} />
        {lateMs === null || lateMs < START_DELAY_THRESHOLD_MS ? null : (
          <span class="quiet small number">delayed by {formatElapsed(lateMs)}</span>
        )}
      </div>
      <AttemptList attempts={attempts} showsReason={isNewest && state !== 'succeeded'} />
      <NextAttempt execution={execution} isPaused={isPaused} />
    </li>
  );
}

/** Shows when a run will be retried. */
export function NextAttempt({ execution, isPaused }: Omit<ExecutionItemProps, 'isNewest'>) {
  const { state, attempts, next_attempt_at, deadline_at } = execution;
  const last = attempts.at(-1);
  return (
    <>
      {next_attempt_at === null || state !== 'waiting' || isPaused || last === undefined ? null : (
        <p class="small quiet">
          Next attempt <Timestamp at={next_attempt_at} format={createNextAttemptFormatter(last)} />
        </p>
      )}
      {deadline_at == null ? null : (
        <p class="small quiet">
          Next attempt unless the target reports first: <Timestamp at={deadline_at} />
        </p>
      )}
    </>
  );
}

/** Shows badges for a manual or backfill run, and for a run that started late. */
export const TriggerBadges = ({ execution: { trigger, late } }: { readonly execution: Execution }) => (
  <>
    {trigger === 'schedule' ? null : <Badge tone="idle">{trigger === 'manual' ? 'manual' : 'backfill'}</Badge>}
    {late ? <Badge tone="warn">late</Badge> : null}
  </>
);

interface AttemptListProps {
  readonly attempts: readonly Attempt[];
  /** Whether the response of the latest attempt is expanded. */
  readonly showsReason: boolean;
  /** Whether all responses are expanded and shown with their send times. */
  readonly isExpanded?: boolean;
}

export function AttemptList({ attempts, showsReason, isExpanded = false }: AttemptListProps) {
  return (
    <ol class="attempts">
      {attempts.map((attempt, at) => (
        <AttemptItem
          key={attempt.number}
          attempt={attempt}
          isOpen={isExpanded || (showsReason && attempt === attempts.at(-1))}
          times={isExpanded ? describeSendTime(attempt, attempts[at - 1]) : null}
        />
      ))}
    </ol>
  );
}

interface AttemptItemProps {
  readonly attempt: Attempt;
  readonly isOpen: boolean;
  readonly times: string | null;
}

function AttemptItem({ attempt, isOpen, times }: AttemptItemProps) {
  const took = attemptDurationMs(attempt);
  const remedy = getRetryAdvice(attempt);
  return (
    <li class="attempt">
      <span class={`attempt-mark attempt-${attempt.result}`} aria-hidden="true" />
      <div>
        <span class="number">Attempt {attempt.number}</span> {describeAttempt(attempt)}
        <span class="quiet small">
          {' '}
          · from {attempt.node_id}
          {took === null ? '' : ` · took ${formatElapsed(took)}`}
          {times === null ? '' : ` · ${times}`}
        </span>
        {remedy === null ? null : (
          <p class="small">
            {remedy} <a href="#/failed">Failures</a>.
          </p>
        )}
        {/* Hides the last progress report of a successful job, which would make the job look unfinished. */}
        {attempt.report == null || attempt.result === 'succeeded' ? null : <Report report={attempt.report} />}
        {attempt.excerpt === null || attempt.excerpt === '' ? null : (
          <details class="excerpt" open={isOpen}>
            <summary class="small">{formatExcerptTitle(attempt)}</summary>
            <ResponseExcerpt text={attempt.excerpt} />
          </details>
        )}
      </div>
    </li>
  );
}

/** The progress that the target has reported, with its message. */
function Report({ report }: { readonly report: NonNullable<Attempt['report']> }) {
  const { at, progress, message } = report;
  return (
    <p class="small">
      {progress === null ? null : (
        <>
          <progress max={100} value={progress} aria-label="Progress" /> <span class="number">{progress} %</span>{' '}
        </>
      )}
      {message === null ? null : <bdi>{message}</bdi>}
      <span class="quiet">
        {' '}
        · reported <Timestamp at={at} />
      </span>
    </p>
  );
}

const CHART_RUNS = 50;
/** With fewer runs, the list is enough and no chart is shown. */
const CHART_RUNS_MIN = 5;
const CHART_REFRESH_INTERVAL_MS = 30_000;
const CHART_RELOAD_THROTTLE_MS = 5_000;

/** Charts the duration of each run's last attempt, highlighting failed runs. */
export function RunChart({ page, taskId }: { readonly page: PageContext; readonly taskId: string }) {
  const path = `v1/tasks/${taskId}/executions`;
  const query = { limit: CHART_RUNS };
  const { value, reload } = useFetch<PaginatedResponse<Execution>>(page.client, path, query, CHART_REFRESH_INTERVAL_MS);
  useReloadOnEvent(page.events, (event) => event.task_id === taskId, reload, CHART_RELOAD_THROTTLE_MS);
  const runs = value?.items.filter(({ ended_at }) => ended_at !== null).toReversed() ?? [];
  if (runs.length < CHART_RUNS_MIN) return null;
  const took = (hasSucceeded: boolean) =>
    runs.map(({ state, attempts }) => {
      const last = attempts.at(-1);
      return (state === 'succeeded') === hasSucceeded && last !== undefined ? attemptDurationMs(last) : null;
    });
  const failed = runs.filter(({ state }) => state !== 'succeeded').length;
  return (
    <Plot
      heading="h2"
      title={`The last ${runs.length} runs`}
      summary={`${failed === 0 ? 'None' : failed} of the last ${runs.length} runs failed. The list below has the details.`}
      kind="bars"
      series={[
        { name: 'succeeded (response time)', tone: 'good', values: took(true) },
        { name: 'failed', tone: 'bad', values: took(false) },
      ]}
      times={runs.map(({ run, scheduled_at }) => `Run ${run}, ${formatDateTimeWithZone(Date.parse(scheduled_at))}`)}
      marks={[runs[0], runs[Math.floor(runs.length / 2)], runs.at(-1)].map((one) => `run ${one?.run ?? ''}`)}
      format={formatMilliseconds}
      onPick={(at) => {
        const picked = runs[at];
        if (picked !== undefined) location.hash = runUrl(taskId, picked.run);
      }}
    />
  );
}
