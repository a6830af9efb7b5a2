import { ChartColumn, List, Send } from 'lucide-preact';
import type { Execution } from '../api/responses.ts';
import { TimeSeriesChart } from '../charts/time-series-chart.tsx';
import { Panel } from '../components/panel.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { formatDateTimeWithZone } from '../components/relative-time.ts';
import { runsUrl, runUrl } from '../route.ts';
import { TaskRunTable } from '../runs/run-table.tsx';
import { AttemptList, NextAttempt } from './executions.tsx';
import { attemptDurationMs } from './run-labels.ts';

/** On a phone, each run takes a card, and the rest of the page is below the list. */
const countListedRuns = (): number => (matchMedia('(max-width: 40rem)').matches ? 3 : 15);
/** With fewer runs, the list is enough and no chart is shown. */
const CHART_RUNS_MIN = 5;

interface TaskRunsProps {
  readonly taskId: string;
  /** The latest runs, newest first. */
  readonly runs: readonly Execution[];
  readonly isPaused: boolean;
}

export function TaskRuns({ taskId, runs, isPaused }: TaskRunsProps) {
  return (
    <>
      <LatestAttempt runs={runs} isPaused={isPaused} />
      <Panel title="Runs" icon={List} actions={<a href={runsUrl({ task: taskId })}>All runs</a>}>
        {runs.length === 0 ? (
          <EmptyState title="No runs yet">
            <p>Each run of the task appears here, with its target’s response.</p>
          </EmptyState>
        ) : (
          <TaskRunTable runs={runs.slice(0, countListedRuns())} />
        )}
      </Panel>
      <DurationChart runs={runs} />
    </>
  );
}

/** Shows the response of the latest request if it failed, or the progress that its target has reported. */
function LatestAttempt({ runs, isPaused }: Omit<TaskRunsProps, 'taskId'>) {
  const isInformative = ({ result, report }: Execution['attempts'][number]): boolean =>
    result !== 'withheld' && (result !== 'open' || report !== null);
  const execution = runs.find(({ attempts }) => attempts.some(isInformative));
  const attempt = execution?.attempts.findLast(isInformative);
  if (execution === undefined || attempt === undefined || attempt.result === 'succeeded') return null;
  const link = <a href={runUrl(execution.task_id, execution.run)}>Open run {execution.run}</a>;
  return (
    <Panel title="Latest attempt" icon={Send} actions={link} isPadded>
      <AttemptList attempts={[attempt]} showsReason />
      <NextAttempt execution={execution} isPaused={isPaused} />
    </Panel>
  );
}

/** Charts the duration of each run's last attempt at the time of its start. */
function DurationChart({ runs }: { readonly runs: readonly Execution[] }) {
  const points = runs
    .flatMap(({ task_id, run, state, ended_at, attempts }) => {
      const last = attempts.at(-1);
      if (ended_at === null || last?.started_at == null) return [];
      const [atMs, durationMs] = [Date.parse(last.started_at), attemptDurationMs(last)];
      return [{ run, url: runUrl(task_id, run), hasSucceeded: state === 'succeeded', atMs, durationMs }];
    })
    .sort((a, b) => a.atMs - b.atMs);
  if (points.length < CHART_RUNS_MIN) return null;
  const valuesOf = (hasSucceeded: boolean) =>
    points.map((point) => (point.hasSucceeded === hasSucceeded ? point.durationMs : null));
  const succeeded = points.filter(({ hasSucceeded }) => hasSucceeded).length;
  return (
    <Panel title="Duration" icon={ChartColumn} note={`the last ${points.length} runs`} isPadded>
      <TimeSeriesChart
        label="Duration of the last attempt of each run"
        summary={`${succeeded} of the last ${points.length} runs succeeded.`}
        unit="milliseconds"
        timesMs={points.map(({ atMs }) => atMs)}
        series={[
          { name: 'succeeded', tone: 'good', values: valuesOf(true) },
          { name: 'did not succeed', tone: 'bad', values: valuesOf(false) },
        ]}
        describePoint={(index) => `Run ${points[index]?.run}, ${formatDateTimeWithZone(points[index]?.atMs ?? 0)}`}
        pointUrl={(index) => points[index]?.url ?? null}
      />
    </Panel>
  );
}
