import { CircleHelp } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { UNKNOWN_OUTCOME_ADVICE } from '../../tasks/runs/failure-reason.ts';
import type { LabelledTask } from '../../tasks/task-label.ts';
import type { ApiClient } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { BackfillResponse, Execution, ListedExecution, ResponseOf } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert, ProblemAlert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { Dialog, openDialog } from '../components/dialog.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { Panel } from '../components/panel.tsx';
import { useHasRole } from '../components/permission.tsx';
import { type Column, Table } from '../components/table.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import type { RunListFilter } from '../route.ts';
import type { RunListProps } from './run-list.tsx';
import { toRunQuery } from './run-query.ts';
import { RunLink, TASK_COLUMN } from './run-table.tsx';

const RUNS_MAX = 20;
/** The API's maximum page size. */
const LATER_RUNS_MAX = 100;
const POLL_INTERVAL_MS = 15_000;

export function useUnknownRuns({ client, events }: PageContext, filter: RunListFilter) {
  const query = { ...toRunQuery({ ...filter, state: 'unknown' }, useSelectedNamespace(), Date.now()), limit: RUNS_MAX };
  const { value, reload } = useFetch<ResponseOf<'listAllExecutions'>>(client, 'v1/executions', query, POLL_INTERVAL_MS);
  useReloadOnEvent(events, ({ kind }) => kind === 'ExecutionDoubted', reload);
  return { runs: value?.items ?? [], hasMore: value?.next_cursor != null, reload };
}

/** Lists the runs whose outcome is unknown. They are no dead letters, and each needs its own decision. */
export function UnknownRuns({ page, filter }: Pick<RunListProps, 'page' | 'filter'>) {
  const { runs, hasMore, reload } = useUnknownRuns(page, filter);
  const isEditor = useHasRole('editor');
  if (runs.length === 0) return null;
  const columns: readonly Column<ListedExecution>[] = [
    TASK_COLUMN,
    { title: 'Run', cell: (run) => <RunLink run={run} /> },
    { title: 'Due', cell: ({ scheduled_at }) => <Timestamp at={scheduled_at} full /> },
    {
      title: 'Actions',
      cell: (run) =>
        isEditor && (
          <div class="buttons row-actions">
            <ResolveButton client={page.client} run={run} action="Send again" onDone={reload} />
            <ResolveButton client={page.client} run={run} action="Discard" onDone={reload} />
          </div>
        ),
    },
  ];
  return (
    <Panel title="Unknown outcomes" icon={CircleHelp} note={hasMore ? `the latest ${runs.length}` : undefined}>
      <p class="card-body">{UNKNOWN_OUTCOME_ADVICE}</p>
      <div class="run-table">
        <Table
          label="Unknown outcomes"
          columns={columns}
          rows={runs}
          keyOf={({ task_id, run }) => `${task_id}/${run}`}
        />
      </div>
    </Panel>
  );
}

type UnknownRun = Execution & { readonly task: LabelledTask };

const describeRun = ({ run, task }: UnknownRun): string => `run ${run} of ${isolateBidi(formatTaskLabel(task))}`;

const EFFECTS = {
  'Send again': 'If the target has done the work, it does it twice. A new run for the same due time replaces this one.',
  Discard:
    'The run is deleted, and not sent again. Its time still counts as failed in reports and for dependent tasks.',
};
type Action = keyof typeof EFFECTS;

interface ResolveProps {
  readonly client: ApiClient;
  readonly run: UnknownRun;
  readonly action: Action;
  readonly onDone: () => void;
}

export function ResolveButton(props: ResolveProps) {
  const { run, action } = props;
  // A manual run has no due time that a backfill could repeat.
  if (action === 'Send again' && run.trigger === 'manual') return null;
  const open = (): void => openDialog((close) => <ResolveDialog {...props} onClose={close} />);
  return (
    <Button label={`${action}: ${describeRun(run)}`} onClick={open}>
      {action}
    </Button>
  );
}

/** Resolves to the reason why nothing was sent, or to null. */
async function sendAgain(client: ApiClient, run: Execution): Promise<RequestProblem | string | null> {
  const path = `v1/tasks/${run.task_id}`;
  // A backfill from elsewhere leaves the unknown run in the list.
  const runs = await client.get<ResponseOf<'listExecutions'>>(`${path}/executions`, { limit: LATER_RUNS_MAX });
  if (!runs.ok) return runs.problem;
  const later = runs.value.items.find((one) => one.run > run.run && one.nominal_at === run.nominal_at);
  if (later !== undefined) return `Run ${later.run} has already repeated this run, so you can discard it.`;
  const to = new Date(Date.parse(run.scheduled_at) + 1).toISOString();
  const body = JSON.stringify({ from: run.scheduled_at, to, again: true });
  const sent = await client.send<BackfillResponse>('POST', `${path}/backfill`, { body });
  if (!sent.ok) return sent.problem;
  return sent.value.done > 0 ? null : 'This time is already queued, or the schedule no longer has it.';
}

function ResolveDialog({ client, run, action, onDone, onClose }: ResolveProps & { readonly onClose: () => void }) {
  const [isAsking, setAsking] = useState(true);
  const [problem, setProblem] = useState<RequestProblem | string | null>(null);
  const resolve = async (): Promise<void> => {
    setAsking(false);
    const refusal = action === 'Send again' ? await sendAgain(client, run) : null;
    if (refusal !== null) return setProblem(refusal);
    const discarded = await client.send('POST', `v1/tasks/${run.task_id}/executions/${run.run}/discard`, {});
    if (!discarded.ok) return setProblem(discarded.problem);
    onDone();
    onClose();
  };
  return (
    <Dialog title={`${action}: ${describeRun(run)}?`} onClose={onClose}>
      <p>{EFFECTS[action]}</p>
      {typeof problem === 'string' ? (
        <Alert kind="warn" title="Nothing was sent">
          {problem}
        </Alert>
      ) : (
        <ProblemAlert problem={problem} />
      )}
      <div class="buttons">
        <Button onClick={onClose}>{isAsking ? 'Cancel' : 'Close'}</Button>
        <Button kind={action === 'Discard' ? 'danger' : 'main'} disabled={!isAsking} onClick={() => void resolve()}>
          {action}
        </Button>
      </div>
    </Dialog>
  );
}
