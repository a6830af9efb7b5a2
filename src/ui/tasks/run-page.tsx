import { ChartNoAxesGantt, Reply, Send, Workflow } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import { prettyPrintJson } from '../api/json-text.ts';
import type { RequestProblem } from '../api/problem.ts';
import { type Execution, parseRunResponse, type RunWithBody, type Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { SchedulingPausedAlert, useSchedulingPaused } from '../cluster/scheduling-paused.tsx';
import { ProblemAlert } from '../components/alert.tsx';
import { Badge, StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { CopyButton } from '../components/copy-button.tsx';
import { escapeBidiOverrides, formatTaskLabel, isolateBidi } from '../components/names.ts';
import { PageHeader } from '../components/page-header.tsx';
import { Panel } from '../components/panel.tsx';
import { useHasRole } from '../components/permission.tsx';
import { LoadingPage, SkeletonLines } from '../components/placeholders.tsx';
import { useNow } from '../components/timestamp.tsx';
import { useTitle } from '../components/title.ts';
import { LiveBadge } from '../live/live-badge.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { inspectorUrl, runUrl } from '../route.ts';
import { deriveRunPath } from '../statechart/run-path.ts';
import { AttemptList, NextAttempt, TriggerBadges } from './executions.tsx';
import { describeRunStart } from './run-delays.ts';
import { buildRunTimeline, getRunStartMs } from './run-timeline.ts';
import { RunWaterfall, WithResourceLinks } from './run-waterfall.tsx';

/** The run is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;
/** No event announces that a run has left a queue. */
const QUEUED_POLL_INTERVAL_MS = 1_000;

interface RunPageProps {
  readonly page: PageContext;
  readonly taskId: string;
  readonly run: number;
}

/** The shareable page of one run: the request, the responses, and the reasons for any delay. */
export function RunPage({ page, taskId, run }: RunPageProps) {
  const { client, events } = page;
  const path = `v1/tasks/${taskId}`;
  const task = useFetch<Task>(client, path, {}, FALLBACK_POLL_INTERVAL_MS);
  const fetchedRun = useFetch<RunWithBody>(
    client,
    `${path}/executions/${run}`,
    {},
    FALLBACK_POLL_INTERVAL_MS,
    parseRunResponse,
  );
  const reload = (): void => {
    task.reload();
    fetchedRun.reload();
  };
  useReloadOnEvent(events, (event) => event.task_id === taskId, reload);
  const isQueued = fetchedRun.value?.queued != null;
  useEffect(() => {
    const timer = isQueued ? setInterval(fetchedRun.reload, QUEUED_POLL_INTERVAL_MS) : undefined;
    return () => clearInterval(timer);
  }, [isQueued, fetchedRun.reload]);
  const isSchedulingPaused = useSchedulingPaused(page);
  const nowMs = useNow();
  const name = task.value === null ? `task ${taskId}` : formatTaskLabel(task.value);
  useTitle(`Run ${run} of ${isolateBidi(name)}`);
  const problem = fetchedRun.problem ?? task.problem;
  if (fetchedRun.value === null) {
    if (problem === null) return <LoadingPage title={`Run ${run}`} />;
    return problem.code === 'execution_not_found' ? (
      <>
        <h1>Run not found</h1>
        <p>
          It may have been deleted: each task keeps only its newest runs.{' '}
          <a href={`#/tasks/${taskId}`}>Show the task</a>
        </p>
      </>
    ) : (
      <ProblemAlert problem={problem} />
    );
  }
  const execution = fetchedRun.value;
  const { state, attempts } = execution;
  const isOpen = execution.ended_at === null;
  const isPaused = task.value?.state === 'paused';
  return (
    <>
      <PageHeader
        breadcrumbs={[
          { label: 'Tasks', href: '#/tasks' },
          { label: isolateBidi(name), href: `#/tasks/${taskId}` },
        ]}
        title={
          <>
            Run {run} of <bdi>{escapeBidiOverrides(name)}</bdi>
          </>
        }
        status={
          <>
            {isQueued ? <Badge tone="warn">queued</Badge> : <StateBadge state={state} attempts={attempts.length} />}
            <TriggerBadges execution={execution} />
            <LiveBadge events={events} />
          </>
        }
        description={<WithResourceLinks text={describeRunStart(execution, nowMs)} />}
      >
        <RunActions client={client} execution={execution} onDone={reload} />
      </PageHeader>
      <ProblemAlert problem={problem} />
      {isOpen && isSchedulingPaused ? <SchedulingPausedAlert /> : null}
      <div class="run-columns">
        <div class="stack">
          <Panel title="Timeline" icon={ChartNoAxesGantt} note="Waits are summed per reason">
            <RunWaterfall startMs={getRunStartMs(execution)} spans={buildRunTimeline(execution, nowMs)} />
          </Panel>
          <Panel title="Attempts" icon={Reply} isPadded>
            {attempts.length === 0 ? (
              <p class="quiet">No attempts.</p>
            ) : (
              <AttemptList attempts={attempts} showsReason isExpanded />
            )}
            {state === 'waiting' && isPaused ? <p>The run is waiting because the task is paused.</p> : null}
            <NextAttempt execution={execution} isPaused={isSchedulingPaused || isPaused} />
          </Panel>
          <SentRequest run={execution} />
        </div>
        <Panel title="Statechart" icon={Workflow} note="The path that this run took">
          <RunStatechart run={execution} completion={task.value?.completion} />
        </Panel>
      </div>
    </>
  );
}

interface RunActionsProps {
  readonly client: ApiClient;
  readonly execution: Execution;
  readonly onDone: () => void;
}

function RunActions({ client, execution: { task_id, run, state }, onDone }: RunActionsProps) {
  const [busy, setBusy] = useState(false);
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const mayRetry = useHasRole('editor') && (state === 'failed' || state === 'waiting');
  const retry = async (): Promise<void> => {
    setBusy(true);
    const result = await client.send('POST', `v1/tasks/${task_id}/executions/${run}/retry`);
    setProblem(result.ok ? null : result.problem);
    setBusy(false);
    onDone();
  };
  return (
    <div class="stack">
      <div class="buttons">
        {mayRetry ? (
          <Button kind="main" disabled={busy} onClick={() => void retry()}>
            Retry
          </Button>
        ) : null}
        <CopyButton text={new URL(runUrl(task_id, run), location.href).href} subject="the link" showsSubject />
        <a class="button" href={inspectorUrl('run', `${task_id}/${run}`)}>
          Inspect
        </a>
      </div>
      <ProblemAlert problem={problem} onDismiss={() => setProblem(null)} />
    </div>
  );
}

/** Shows the request as it was sent. The task may have changed since. */
function SentRequest({ run }: { readonly run: RunWithBody }) {
  const { sent, bodyText, attempts, ended_at, task_id } = run;
  const isSent = attempts.length > 0;
  const headers = Object.entries(sent?.headers ?? {});
  return (
    <Panel
      title={ended_at !== null || (isSent && run.queued == null) ? 'Sent request' : 'Pending request'}
      icon={Send}
      isPadded
    >
      {!isSent && ended_at !== null ? <p>The run ended before a request was sent.</p> : null}
      {sent == null ? (
        <p class="quiet">
          {sent === null
            ? 'The task has changed since this run, and the original request was not retained.'
            : 'This node does not report the sent request.'}{' '}
          <a href={`#/tasks/${task_id}`}>Show the current task</a>
        </p>
      ) : null}
      <dl class="facts">
        {sent == null ? null : (
          <>
            <dt>Request</dt>
            <dd class="mono small">
              {sent.method} {sent.url} <CopyButton text={sent.url} subject="the URL" />
            </dd>
          </>
        )}
        {headers.length === 0 ? null : (
          <>
            <dt>Headers</dt>
            <dd class="mono small">
              {headers.map(([name, value]) => (
                <div key={name}>
                  {name}: {value}
                </div>
              ))}
            </dd>
          </>
        )}
        {bodyText === null && sent == null ? null : (
          <>
            <dt>Body</dt>
            <dd>{bodyText === null ? 'none' : <pre class="code small">{prettyPrintJson(bodyText)}</pre>}</dd>
          </>
        )}
        <dt>webhook-id</dt>
        <dd class="mono small">
          {run.id} <CopyButton text={run.id} subject="the webhook-id" />
        </dd>
        {sent == null ? null : (
          <>
            <dt>Task</dt>
            <dd>version {sent.task_version}</dd>
          </>
        )}
      </dl>
    </Panel>
  );
}

type StatechartModule = typeof import('../statechart/statechart.tsx');

interface RunStatechartProps {
  readonly run: Execution;
  readonly completion: string | null | undefined;
}

/** Shows the path of a run through the execution machine. The charts are loaded on demand, because of their size. */
function RunStatechart({ run, completion }: RunStatechartProps) {
  const [module, setModule] = useState<StatechartModule | 'loading' | 'failed'>('loading');
  useEffect(() => {
    import('../statechart/statechart.tsx').then(setModule, () => setModule('failed'));
  }, []);
  if (module === 'loading') return <SkeletonLines lines={6} />;
  if (module === 'failed') return <p class="card-body quiet">The statechart could not be loaded. Reload the page.</p>;
  const { current, path } = deriveRunPath(run, completion);
  return <module.Statechart machine="execution" current={current} path={path} />;
}
