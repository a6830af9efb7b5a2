import { useEffect, useRef, useState } from 'preact/hooks';
import { type ApiClient, BULK_BATCH_SIZE, sendWithRetries } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { FailureCausesResponse, RetryResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { Dialog } from '../components/dialog.tsx';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';
import { SkeletonLines } from '../components/placeholders.tsx';
import { buildRetryConfirmation } from './causes.ts';

const CAUSES_MAX = 100;

/** The failed runs that the user has selected for a retry. */
export interface RetrySelection {
  /** The filter, in the form that the dead letter lists and `POST /v1/dead-letters/retry` accept. */
  readonly filter: Readonly<Record<string, string>>;
  /** A description of the filter, or null if the selection is everything on the page. */
  readonly description: string | null;
}

interface RetryDialogProps {
  readonly client: ApiClient;
  readonly selection: RetrySelection;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** Shows how many runs would be retried, and retries them after confirmation. */
export function RetryDialog({ client, selection: { filter, description }, onClose, onDone }: RetryDialogProps) {
  const namespace = useSelectedNamespace();
  const query = { ...filter, limit: CAUSES_MAX };
  const { value, problem: loadError } = useFetch<FailureCausesResponse>(
    client,
    scopePath(namespace, 'v1/dead-letters/causes'),
    query,
    0,
  );
  const [includesAtMostOnce, setIncludesAtMostOnce] = useState(false);
  const [state, setState] = useState<'asking' | 'busy' | 'done'>('asking');
  const [statusText, setStatusText] = useState('');
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const isClosed = useRef(false);
  useEffect(
    () => () => {
      isClosed.current = true;
    },
    [],
  );
  const retry = async (causes: FailureCausesResponse): Promise<void> => {
    setState('busy');
    setProblem(null);
    // Excludes failures that are newer than the ones the user confirmed, including retried runs that fail again.
    const newestMs = Math.max(...causes.items.map(({ last_at }) => Date.parse(last_at)));
    const chosen = {
      ...filter,
      to: new Date(newestMs + 1).toISOString(),
      ...(includesAtMostOnce ? {} : { delivery: 'at_least_once' }),
    };
    let cursor: string | null = null;
    let [matched, retried] = [0, 0];
    do {
      const body: string = JSON.stringify({ filter: chosen, limit: BULK_BATCH_SIZE, cursor });
      const result = await sendWithRetries<RetryResponse>(client, scopePath(namespace, 'v1/dead-letters/retry'), body);
      if (!result.ok) {
        setProblem(result.problem);
        break;
      }
      matched += result.value.matched;
      retried += result.value.done;
      cursor = result.value.next_cursor;
      setStatusText(`${pluralize(retried, 'run was', 'runs were')} retried${cursor === null ? '' : ' so far'}.`);
    } while (cursor !== null && !isClosed.current);
    const skipped = matched - retried;
    if (skipped > 0)
      setStatusText(
        (before) =>
          `${before} ${pluralize(skipped, 'run was', 'runs were')} not retried: the task is paused, cancelled or busy.`,
      );
    setState('done');
    onDone();
  };
  const confirmation = value === null ? null : buildRetryConfirmation(value, includesAtMostOnce);
  return (
    <Dialog
      title={confirmation === null || state !== 'asking' ? 'Retry failed runs' : confirmation.title}
      onClose={onClose}
    >
      {description === null ? null : <p class="strong">{description}</p>}
      <ProblemAlert problem={loadError} />
      <ProblemAlert problem={problem} />
      {state !== 'asking' ? (
        <p role="status">{state === 'busy' && statusText === '' ? 'Retrying …' : statusText}</p>
      ) : confirmation === null ? (
        <SkeletonLines lines={2} />
      ) : (
        <div class="stack-small">
          {confirmation.runs === 0 ? null : <p>The runs are sent immediately, with their original IDs.</p>}
          {confirmation.atMostOnceLabel === null ? null : (
            <label class="check">
              <input
                type="checkbox"
                checked={includesAtMostOnce}
                onChange={(event) => setIncludesAtMostOnce(event.currentTarget.checked)}
              />
              {confirmation.atMostOnceLabel}
            </label>
          )}
          {confirmation.skippedLabel === null ? null : <p class="quiet">{confirmation.skippedLabel}</p>}
        </div>
      )}
      <div class="buttons">
        <Button onClick={onClose}>{state === 'asking' ? 'Cancel' : state === 'busy' ? 'Stop' : 'Close'}</Button>
        {state !== 'asking' || value === null || confirmation === null ? null : (
          <Button kind="main" disabled={confirmation.runs === 0} onClick={() => void retry(value)}>
            {confirmation.runs === 0 ? 'Retry' : `Retry ${pluralize(confirmation.runs, 'run', 'runs')}`}
          </Button>
        )}
      </div>
    </Dialog>
  );
}
