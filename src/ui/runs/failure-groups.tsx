import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import type { FailureCause, FailureGroup, ResponseOf } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Button } from '../components/button.tsx';
import { Fetched } from '../components/fetched.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { type Column, Table } from '../components/table.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { FailureActions } from './failure-actions.tsx';
import { Excerpt, JOB_COLUMNS, RunLink, TASK_COLUMN } from './run-table.tsx';

const COLLAPSED_TASKS = 10;
/** The API's maximum page size. */
const TASKS_MAX = 100;
const POLL_INTERVAL_MS = 15_000;

interface FailureGroupsProps {
  readonly client: ApiClient;
  /** The filter that selects the runs of the cause. */
  readonly filter: Readonly<Record<string, string>>;
  readonly cause: FailureCause;
  readonly onDone: () => void;
}

/** Shows the message of a cause's latest failure. The time range spares the node a scan of the other dead letters. */
export function ExampleMessage({ client, filter, cause }: Omit<FailureGroupsProps, 'onDone'>) {
  const path = scopePath(useSelectedNamespace(), 'v1/dead-letters/groups');
  const range = { from: cause.last_at, to: new Date(Date.parse(cause.last_at) + 1).toISOString() };
  const { value } = useFetch<ResponseOf<'listFailureGroups'>>(client, path, { ...filter, ...range, limit: 1 }, 0);
  return <Excerpt text={value?.items[0]?.newest?.attempts.at(-1)?.excerpt} />;
}

/** Lists the tasks or jobs that failed for one cause, each with its latest run. */
export function FailureGroups({ client, filter, cause, onDone }: FailureGroupsProps) {
  const [limit, setLimit] = useState(COLLAPSED_TASKS);
  const path = scopePath(useSelectedNamespace(), 'v1/dead-letters/groups');
  const fetched = useFetch<ResponseOf<'listFailureGroups'>>(client, path, { ...filter, limit }, POLL_INTERVAL_MS);
  useEffect(fetched.reload, [cause.runs, cause.last_at]);
  const isJob = cause.job !== undefined;
  const columns: readonly Column<FailureGroup>[] = [
    ...(isJob ? JOB_COLUMNS : [TASK_COLUMN]),
    { title: 'Latest run', cell: ({ newest }) => newest && <RunLink run={newest} /> },
    { title: 'Failed', cell: ({ last_at }) => <Timestamp at={last_at} /> },
    { title: 'Runs', isNumeric: true, cell: ({ count }) => count },
    { title: isJob ? 'Error' : 'Response', cell: ({ newest }) => <Excerpt text={newest?.attempts.at(-1)?.excerpt} /> },
    {
      title: 'Actions',
      cell: ({ task, job }) => (
        <FailureActions
          client={client}
          filter={{ ...filter, task_id: task.id }}
          description={isolateBidi(job === undefined ? formatTaskLabel(task) : `${job.name} ${job.key ?? task.id}`)}
          onDone={onDone}
        />
      ),
    },
  ];
  return (
    <div class="run-table cause-tasks">
      <Fetched state={fetched} lines={2}>
        {({ items }) => <Table label="Failed runs" columns={columns} rows={items} keyOf={({ task }) => task.id} />}
      </Fetched>
      {cause.tasks <= limit ? null : (
        <div class="card-foot quiet">
          {limit < TASKS_MAX ? (
            <Button onClick={() => setLimit(TASKS_MAX)}>Show more</Button>
          ) : (
            `These are the latest ${TASKS_MAX}. Narrow the filter to see others.`
          )}
        </div>
      )}
    </div>
  );
}
