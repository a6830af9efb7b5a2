import { useEffect, useState } from 'preact/hooks';
import { type ApiClient, BULK_BATCH_SIZE, sendWithRetries } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { BulkResponse, JobTypeResponse, ResponseOf } from '../api/responses.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { Dialog } from '../components/dialog.tsx';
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
  const [filter, setFilter] = useState<object>({});
  const [closed] = useState(() => new AbortController());
  const [progress, setProgress] = useState({ isDryRun: true, isBusy: true, count: 0, failed: 0 });
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  async function send(isDryRun: boolean, filter: object): Promise<void> {
    const path = scopePath(namespace ?? '', 'v1/tasks/bulk/cancel');
    let count = 0;
    let failed = 0;
    let cursor: string | null = null;
    do {
      setProgress({ isDryRun, isBusy: true, count, failed });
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
      count += isDryRun ? result.value.matched : result.value.done;
      failed += result.value.failed.length + (result.value.refused?.length ?? 0);
      cursor = result.value.next_cursor;
    } while (cursor !== null && !closed.signal.aborted);
    setProgress({ isDryRun, isBusy: false, count, failed });
    if (!isDryRun) onDone();
  }
  /** Later jobs are not counted, so they are not cancelled. The bound comes from the node, whose clock may differ. */
  async function countQueued(): Promise<void> {
    const query = { app, job, order: 'newest', limit: 1 };
    const newest = await client.get<ResponseOf<'listTasks'>>(scopePath(namespace ?? '', 'v1/tasks'), query);
    if (!newest.ok) return setProblem(newest.problem);
    const createdTo = new Date((Date.parse(newest.value.items[0]?.created_at ?? '') || 0) + 1).toISOString();
    const counted = { app, job, queued: true, created_to: createdTo };
    setFilter(counted);
    await send(true, counted);
  }
  useEffect(() => {
    void countQueued();
    return () => closed.abort();
  }, []);
  const { isDryRun, isBusy, count, failed } = progress;
  const outcome = isDryRun ? pluralize(count, 'job is waiting', 'jobs are waiting') : `${formatJobs(count)} cancelled`;
  const canConfirm = isDryRun && !isBusy && problem === null && count > 0;
  return (
    <Dialog title={`Cancel queued jobs of ${namespace === null ? '' : `${namespace}/`}${app}:${job}`} onClose={onClose}>
      <ProblemAlert problem={problem} />
      <p class="strong" role="status" hidden={isDryRun && problem !== null}>
        {isDryRun && isBusy ? 'Counting …' : `${outcome}${isBusy ? ' so far' : ''}.`}
        {failed === 0 ? '' : ` ${formatJobs(failed)} could not be cancelled.`}
      </p>
      {canConfirm ? (
        <p>This includes delayed jobs and pending retries, but not running jobs or schedules. It cannot be undone.</p>
      ) : null}
      <div class="buttons">
        <Button onClick={onClose}>{isBusy && !isDryRun ? 'Stop' : 'Close'}</Button>
        {canConfirm ? (
          <Button kind="danger" onClick={() => void send(false, filter)}>
            Cancel {formatJobs(count)}
          </Button>
        ) : null}
      </div>
    </Dialog>
  );
}
