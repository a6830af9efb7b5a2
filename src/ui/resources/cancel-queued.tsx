import { useEffect, useState } from 'preact/hooks';
import { type ApiClient, BULK_BATCH_SIZE, sendWithRetries } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { BulkResponse, JobTypeResponse, ResponseOf } from '../api/responses.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { BatchDialog, useBatchAction } from '../components/batch-dialog.tsx';
import { Button } from '../components/button.tsx';
import { scopePath } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';

interface CancelQueuedProps {
  readonly client: ApiClient;
  readonly type: JobTypeResponse;
  readonly onDone: () => void;
  readonly onClose: () => void;
}

const formatJobs = (count: number): string => pluralize(count, 'job', 'jobs');

/** Counts the jobs of a type that have not started, and cancels them after confirmation. */
export function CancelQueuedDialog({ client, type: { namespace, app, job }, onDone, onClose }: CancelQueuedProps) {
  // Null until the jobs are counted.
  const [filter, setFilter] = useState<object | null>(null);
  const action = useBatchAction();
  const [{ count, failed }, setCounts] = useState({ count: 0, failed: 0 });
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  async function send(isDryRun: boolean, filter: object): Promise<void> {
    const path = scopePath(namespace ?? '', 'v1/tasks/bulk/cancel');
    setCounts({ count: 0, failed: 0 });
    let cursor: string | null = null;
    do {
      const body: string = JSON.stringify({
        filter,
        cursor,
        ...(isDryRun ? { dry_run: true } : { limit: BULK_BATCH_SIZE }),
      });
      const result = await sendWithRetries<BulkResponse>(client, path, body);
      if (!result.ok) {
        setProblem(result.problem);
        break;
      }
      const batch = result.value;
      setCounts((sum) => ({
        count: sum.count + (isDryRun ? batch.matched : batch.done),
        failed: sum.failed + batch.failed.length + (batch.refused?.length ?? 0),
      }));
      cursor = batch.next_cursor;
    } while (cursor !== null && action.mayContinue());
    if (!isDryRun) onDone();
  }
  /** Later jobs are not counted, so they are not cancelled. The bound comes from the node, whose clock may differ. */
  async function countQueued(): Promise<void> {
    const query = { app, job, order: 'newest', limit: 1 };
    const newest = await client.get<ResponseOf<'listTasks'>>(scopePath(namespace ?? '', 'v1/tasks'), query);
    if (!newest.ok) return setProblem(newest.problem);
    const createdTo = new Date((Date.parse(newest.value.items[0]?.created_at ?? '') || 0) + 1).toISOString();
    const counted = { app, job, queued: true, created_to: createdTo };
    await send(true, counted);
    setFilter(counted);
  }
  useEffect(() => void countQueued(), []);
  const isAsking = action.state === 'asking' && problem === null;
  const canConfirm = isAsking && filter !== null && count > 0;
  const confirmButton = canConfirm && (
    <Button kind="danger" onClick={() => action.start(() => send(false, filter))}>
      Cancel {formatJobs(count)}
    </Button>
  );
  return (
    <BatchDialog
      title={`Cancel queued jobs of ${namespace === null ? '' : `${namespace}/`}${app}:${job}`}
      action={action}
      progress={`${formatJobs(count)} cancelled`}
      confirmButton={confirmButton}
      cancelLabel="Close"
      onClose={onClose}
    >
      <ProblemAlert problem={problem} />
      {isAsking ? (
        <p class="strong" role="status">
          {filter === null ? 'Counting …' : `${pluralize(count, 'job is waiting', 'jobs are waiting')}.`}
        </p>
      ) : null}
      {failed === 0 ? null : <p>{formatJobs(failed)} could not be cancelled.</p>}
      {canConfirm ? (
        <p>This includes delayed jobs and pending retries, but not running jobs or schedules. It cannot be undone.</p>
      ) : null}
    </BatchDialog>
  );
}
