import { ChartColumn, List, Send } from 'lucide-preact';
import { destinationOf } from '../../tasks/callbacks/destination.ts';
import { hasTargetOutcome } from '../../tasks/runs/diagnosis.ts';
import type { ApiClient } from '../api/client.ts';
import { type Execution, parseRunResponse, type Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { TimeSeriesChart } from '../charts/time-series-chart.tsx';
import { Fetched } from '../components/fetched.tsx';
import { Panel } from '../components/panel.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { formatDateTimeWithZone } from '../components/relative-time.ts';
import { runsUrl, runUrl } from '../route.ts';
import { attemptDurationMs } from '../runs/run-labels.ts';
import { TaskRunTable } from '../runs/run-table.tsx';
import { AttemptList, NextAttempt } from './executions.tsx';
import { JsonPanel } from './job-panels.tsx';

/** On a phone, each run takes a card, and the rest of the page is below the list. */
const countListedRuns = (): number => (matchMedia('(max-width: 40rem)').matches ? 3 : 15);
/** With fewer runs, the list is enough and no chart is shown. */
const CHART_RUNS_MIN = 5;

interface TaskRunsProps {
  readonly client: ApiClient;
  readonly task: Task;
  /** The latest runs, newest first. */
  readonly runs: readonly Execution[];
  readonly isPaused: boolean;
}

export function TaskRuns({ client, task, runs, isPaused }: TaskRunsProps) {
  return (
    <>
      <LatestAttempt client={client} task={task} runs={runs} isPaused={isPaused} />
      <Panel title="Runs" icon={List} actions={<a href={runsUrl({ task: task.id })}>All runs</a>}>
        {runs.length === 0 ? (
          <EmptyState title={task.run_count > 0 ? 'No stored runs' : 'No runs'} />
        ) : (
          <TaskRunTable runs={runs.slice(0, countListedRuns())} target={destinationOf(task).target} />
        )}
      </Panel>
      <DurationChart runs={runs} />
    </>
  );
}

/** Shows the response, the error, the progress or the result of the latest attempt. */
function LatestAttempt({ client, task, runs, isPaused }: TaskRunsProps) {
  const isJob = destinationOf(task).kind === 'worker';
  const isInformative = ({ result, report, deferred }: Execution['attempts'][number]): boolean =>
    (result !== 'withheld' || deferred !== undefined) && (result !== 'open' || report !== null);
  const execution = runs.find(({ attempts }) => attempts.some(isInformative));
  const attempt = execution?.attempts.findLast(isInformative);
  if (execution === undefined || attempt === undefined) return null;
  if (attempt.result === 'succeeded' && 'result' in execution) return <RunResult client={client} run={execution} />;
  if (attempt.result === 'succeeded' && isJob) return null;
  // The entry that records why a run was given up would otherwise hide the last response.
  const lastResponse = attempt.result === 'failed' ? execution.attempts.findLast(hasTargetOutcome) : undefined;
  const shown = execution.attempts.filter((one) => one === lastResponse || one === attempt);
  const link = <a href={runUrl(execution.task_id, execution.run)}>Open run {execution.run}</a>;
  return (
    <Panel title="Latest attempt" icon={Send} actions={link} isPadded>
      <AttemptList attempts={shown} isJob={isJob} />
      <NextAttempt execution={execution} isPaused={isPaused} isJob={isJob} />
    </Panel>
  );
}

/** Fetches the run on its own, for the exact text of its result. */
function RunResult({ client, run }: { readonly client: ApiClient; readonly run: Execution }) {
  const fetched = useFetch(client, `v1/tasks/${run.task_id}/executions/${run.run}`, {}, 0, parseRunResponse);
  return <Fetched state={fetched}>{({ resultText }) => <JsonPanel title="Result" text={resultText} />}</Fetched>;
}

/** Charts the duration of each run's last attempt at the time of its start. */
function DurationChart({ runs }: { readonly runs: readonly Execution[] }) {
  const points = runs
    .flatMap(({ task_id, run, state, ended_at, attempts }) => {
      const last = attempts.at(-1);
      if (ended_at === null || last?.started_at == null) return [];
      const atMs = Date.parse(last.started_at);
      const durationMs = attemptDurationMs(last);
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
