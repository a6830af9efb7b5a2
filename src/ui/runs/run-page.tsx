import { ChartNoAxesGantt, Reply, Workflow } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import { destinationOf } from '../../tasks/callbacks/destination.ts';
import { diagnoseRuns } from '../../tasks/runs/diagnosis.ts';
import type { LabelledTask } from '../../tasks/task-label.ts';
import type { ApiClient } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import { type Execution, parseRunResponse, parseTaskResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { SchedulingPausedAlert, useSchedulingPaused } from '../cluster/scheduling-paused.tsx';
import { ProblemAlert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { CopyButton } from '../components/copy-button.tsx';
import { Dialog } from '../components/dialog.tsx';
import { recoverFocus } from '../components/focus.ts';
import { escapeBidiOverrides, formatTaskLabel, isolateBidi } from '../components/names.ts';
import { PageHeader } from '../components/page-header.tsx';
import { Panel } from '../components/panel.tsx';
import { useHasRole } from '../components/permission.tsx';
import { LoadingPage, SkeletonLines } from '../components/placeholders.tsx';
import { useNow } from '../components/timestamp.tsx';
import { useTitle } from '../components/title.ts';
import { useModule } from '../components/use-module.ts';
import { deriveRunPath } from '../debugger/statechart/run-path.ts';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { inspectorUrl, runUrl } from '../route.ts';
import { DiagnosisAlert } from '../tasks/diagnosis-alert.tsx';
import { AttemptList, NextAttempt, RunBadge, RunRequester, TriggerBadges } from '../tasks/executions.tsx';
import { JobHeartbeats, JsonPanel, PriorityAndGroup } from '../tasks/job-panels.tsx';
import { DiscardDialog, isDiscardable } from '../tasks/task-actions.tsx';
import { getParentPage } from '../tasks/task-page.tsx';
import { describeOpenAttempt, useSender } from './open-attempt.ts';
import { describeRunStart } from './run-delays.ts';
import { RunRequests } from './run-requests.tsx';
import { RunWaterfall, WithResourceLinks } from './run-waterfall.tsx';
import { ResolveButton } from './unknown-runs.tsx';
import { UpstreamRuns } from './upstream-runs.tsx';
import { awaitsUpstream } from './upstream-wait.ts';

/** The run is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;
/** No event announces that a run has left a queue, or a worker's progress. */
const ACTIVE_POLL_INTERVAL_MS = 700;

interface RunPageProps {
  readonly page: PageContext;
  readonly taskId: string;
  readonly run: number;
}

/** The shareable page of one run: its input, its outcome, and the reasons for any delay. */
export function RunPage({ page, taskId, run }: RunPageProps) {
  const { client, events } = page;
  const path = `v1/tasks/${taskId}`;
  const task = useFetch(client, path, {}, FALLBACK_POLL_INTERVAL_MS, parseTaskResponse);
  const fetchedRun = useFetch(client, `${path}/executions/${run}`, {}, FALLBACK_POLL_INTERVAL_MS, parseRunResponse);
  const reload = (): void => {
    task.reload();
    fetchedRun.reload();
  };
  useReloadOnEvent(events, (event) => event.task_id === taskId, reload);
  const isActive = fetchedRun.value?.queued != null || fetchedRun.value?.attempts.at(-1)?.result === 'open';
  useEffect(() => {
    const timer = isActive ? setInterval(fetchedRun.reload, ACTIVE_POLL_INTERVAL_MS) : undefined;
    return () => clearInterval(timer);
  }, [isActive, fetchedRun.reload]);
  const isSchedulingPaused = useSchedulingPaused(page);
  const nowMs = useNow();
  const sender = useSender(client, fetchedRun.value);
  const name = task.value === null ? `task ${taskId}` : formatTaskLabel(task.value);
  useTitle(`Run ${run} of ${isolateBidi(name)}`);
  const problem = fetchedRun.problem ?? task.problem;
  if (fetchedRun.value === null || task.value === null || problem?.code === 'execution_not_found') {
    if (problem === null) return <LoadingPage title={`Run ${run}`} />;
    return problem.code === 'execution_not_found' ? (
      <>
        <h1>Run not found</h1>
        <p>
          It may have been discarded or deleted: each task keeps only its newest runs.{' '}
          <a href={`#/tasks/${taskId}`}>Show the task</a>
        </p>
      </>
    ) : (
      <ProblemAlert problem={problem} />
    );
  }
  const execution = fetchedRun.value;
  const { state, attempts } = execution;
  const timing = describeOpenAttempt(execution, task.value, sender, nowMs);
  const isOpen = execution.ended_at === null;
  const isPaused = task.value.state === 'paused';
  const isJob = destinationOf({ callback: execution.sent ?? task.value.callback }).kind === 'worker';
  return (
    <>
      <PageHeader
        breadcrumbs={[getParentPage(task.value), { label: isolateBidi(name), href: `#/tasks/${taskId}` }]}
        title={
          <>
            Run {run} of <bdi>{escapeBidiOverrides(name)}</bdi>
          </>
        }
        status={
          <>
            <RunBadge run={execution} />
            <TriggerBadges execution={execution} />
          </>
        }
        description={
          <>
            <WithResourceLinks text={describeRunStart(execution, nowMs)} />
            <RunRequester execution={execution} />
          </>
        }
      >
        <RunActions client={client} task={task.value} execution={execution} onDone={reload} />
      </PageHeader>
      <ProblemAlert problem={problem} />
      {isOpen && isSchedulingPaused ? <SchedulingPausedAlert /> : null}
      <DiagnosisAlert diagnosis={isJob ? null : diagnoseRuns([execution])} />
      <PriorityAndGroup task={task.value} />
      <JobHeartbeats client={client} task={task.value} runs={[execution]} />
      <Panel title="Timeline" icon={ChartNoAxesGantt} note="Waits are summed per reason">
        <RunWaterfall run={execution} nowMs={nowMs} isJob={isJob} />
      </Panel>
      <div class="task-page-columns">
        <div class="stack">
          <UpstreamRuns client={client} task={task.value} run={execution} />
          {execution.resultText === null ? null : <JsonPanel title="Result" text={execution.resultText} />}
          <Panel title="Attempts" icon={Reply} isPadded>
            {attempts.length === 0 ? (
              <p class="quiet">No attempts.</p>
            ) : (
              <AttemptList attempts={attempts} isJob={isJob} />
            )}
            {timing === null ? null : <p class="small">{timing}</p>}
            {state === 'waiting' && isPaused ? <p>The run is waiting because the task is paused.</p> : null}
            <NextAttempt execution={execution} isPaused={isSchedulingPaused || isPaused} isJob={isJob} />
          </Panel>
        </div>
        <RunRequests run={execution} task={task.value} isJob={isJob} />
      </div>
      <Panel title="Statechart" icon={Workflow} note="The path that this run took">
        <RunStatechart run={execution} completion={task.value.completion} />
      </Panel>
    </>
  );
}

interface RunActionsProps {
  readonly client: ApiClient;
  readonly task: LabelledTask;
  readonly execution: Execution;
  readonly onDone: () => void;
}

function RunActions({ client, task, execution, onDone }: RunActionsProps) {
  const { task_id, run } = execution;
  const [dialog, setDialog] = useState<'discard' | 'stop' | null>(null);
  const [busy, setBusy] = useState(false);
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const isEditor = useHasRole('editor');
  // The usual repair is to retry the upstream run, so forcing this one is not the main action.
  const isForced = awaitsUpstream(execution);
  const showTask = (): void => location.replace(`#/tasks/${task_id}`);
  const act = async (action: 'retry' | 'discard' | 'cancel'): Promise<void> => {
    setDialog(null);
    setBusy(true);
    recoverFocus();
    const result = await client.send('POST', `v1/tasks/${task_id}/executions/${run}/${action}`);
    setProblem(result.ok ? null : result.problem);
    setBusy(false);
    if (result.ok && action === 'discard') showTask();
    else onDone();
  };
  return (
    <div class="stack">
      <div class="buttons">
        {isEditor && (execution.state === 'failed' || execution.state === 'waiting') ? (
          <Button {...(!isForced && { kind: 'main' })} disabled={busy} onClick={() => void act('retry')}>
            {isForced ? 'Run without waiting' : 'Retry'}
          </Button>
        ) : null}
        {isEditor && execution.state === 'unknown' ? (
          <ResolveButton client={client} run={{ ...execution, task }} action="Send again" onDone={showTask} />
        ) : null}
        {isEditor && isDiscardable(execution) ? (
          <Button disabled={busy} onClick={() => setDialog('discard')}>
            Discard
          </Button>
        ) : null}
        {isEditor && execution.ended_at === null ? (
          <Button disabled={busy} onClick={() => setDialog('stop')}>
            Stop run
          </Button>
        ) : null}
        <CopyButton text={new URL(runUrl(task_id, run), location.href).href} subject="the link" showsSubject />
        <a class="button" href={inspectorUrl('run', `${task_id}/${run}`)}>
          Inspect
        </a>
      </div>
      <ProblemAlert problem={problem} onDismiss={() => setProblem(null)} />
      {dialog === 'stop' ? (
        <Dialog title={`Stop run ${run}?`} onClose={() => setDialog(null)}>
          <p>The run is cancelled and not retried. Work that it has done is not undone. Later runs start as usual.</p>
          <div class="buttons">
            <Button onClick={() => setDialog(null)}>Keep it</Button>
            <Button kind="danger" onClick={() => void act('cancel')}>
              Stop run
            </Button>
          </div>
        </Dialog>
      ) : null}
      {dialog === 'discard' ? (
        <DiscardDialog onConfirm={() => void act('discard')} onClose={() => setDialog(null)} />
      ) : null}
    </div>
  );
}

const loadStatechart = () => import('../debugger/statechart/statechart.tsx');

interface RunStatechartProps {
  readonly run: Execution;
  readonly completion: string | null | undefined;
}

/** Shows the path of a run through the execution machine. The charts are loaded on demand, because of their size. */
function RunStatechart({ run, completion }: RunStatechartProps) {
  const module = useModule(loadStatechart);
  if (module === null) return <SkeletonLines lines={6} />;
  if (module === 'failed') return <p class="card-body quiet">The statechart could not be loaded. Reload the page.</p>;
  const { current, path } = deriveRunPath(run, completion);
  return (
    <div class="run-statechart">
      <module.Statechart machine="execution" current={current} path={path} />
    </div>
  );
}
