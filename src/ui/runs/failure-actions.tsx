import { useState } from 'preact/hooks';
import { type ApiClient, BULK_BATCH_SIZE, sendWithRetries } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { FailureCausesResponse, RetryResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { BatchDialog, useBatchAction } from '../components/batch-dialog.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { useNamespacedPath } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';
import { useHasRole } from '../components/permission.tsx';
import { SkeletonLines } from '../components/placeholders.tsx';
import { buildDiscardConfirmation, buildRetryConfirmation } from './causes.ts';

const CAUSES_MAX = 100;

const ACTIONS = {
  retry: {
    verb: 'Retry',
    past: 'retried',
    kind: 'main',
    effect: 'The runs start immediately, with their original IDs.',
  },
  discard: {
    verb: 'Discard',
    past: 'discarded',
    kind: 'danger',
    effect: 'The runs are deleted. This cannot be undone.',
  },
} as const;

interface FailureActionsProps {
  readonly client: ApiClient;
  /** The filter, in the form that the dead letter routes accept. */
  readonly filter: Readonly<Record<string, string>>;
  /** A description of the filter, or null if it selects everything in the list. */
  readonly description: string | null;
  readonly onDone: () => void;
}

/** The buttons that retry or discard the failed runs that match a filter. */
export function FailureActions(props: FailureActionsProps) {
  const { description } = props;
  if (!useHasRole('editor')) return null;
  return (
    <div class="buttons row-actions">
      {(['retry', 'discard'] as const).map((action) => (
        <Button
          key={action}
          label={description === null ? undefined : `${ACTIONS[action].verb}: ${description}`}
          onClick={() => openDialog((close) => <ActionDialog {...props} action={action} onClose={close} />)}
        >
          {ACTIONS[action].verb}
          {description === null ? ' all' : ''}
        </Button>
      ))}
    </div>
  );
}

interface ActionDialogProps extends FailureActionsProps {
  readonly action: keyof typeof ACTIONS;
  readonly onClose: () => void;
}

/** Shows how many runs the action affects, and applies it after confirmation. */
function ActionDialog({ client, action, filter, description, onClose, onDone }: ActionDialogProps) {
  const { verb, past, kind, effect } = ACTIONS[action];
  const path = useNamespacedPath('v1/dead-letters');
  const query = { ...filter, limit: CAUSES_MAX };
  const { value, problem: loadError } = useFetch<FailureCausesResponse>(client, `${path}/causes`, query, 0);
  const [includesAtMostOnce, setIncludesAtMostOnce] = useState(false);
  const batches = useBatchAction();
  const [{ done, skipped }, setCounts] = useState({ done: 0, skipped: 0 });
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const apply = async (causes: FailureCausesResponse): Promise<void> => {
    // Excludes failures that are newer than the ones the user confirmed, including retried runs that fail again.
    const newestMs = Math.max(...causes.items.map(({ last_at }) => Date.parse(last_at)));
    const oldestMs = Math.min(...causes.items.map(({ first_at }) => Date.parse(first_at)));
    const { name, ...others } = filter;
    const chosen = {
      ...others,
      name_contains: name,
      ...(causes.next_cursor === null ? { from: new Date(oldestMs).toISOString() } : {}),
      to: new Date(newestMs + 1).toISOString(),
      ...(includesAtMostOnce || action === 'discard' ? {} : { delivery: 'at_least_once' }),
    };
    let cursor: string | null = null;
    do {
      const body: string = JSON.stringify({ filter: chosen, limit: BULK_BATCH_SIZE, cursor });
      const result = await sendWithRetries<RetryResponse>(client, `${path}/${action}`, body);
      if (!result.ok) {
        setProblem(result.problem);
        break;
      }
      const batch = result.value;
      setCounts((sum) => ({ done: sum.done + batch.done, skipped: sum.skipped + batch.matched - batch.done }));
      cursor = batch.next_cursor;
    } while (cursor !== null && batches.mayContinue());
    onDone();
  };
  const confirmation =
    value === null
      ? null
      : action === 'discard'
        ? buildDiscardConfirmation(value)
        : buildRetryConfirmation(value, includesAtMostOnce);
  const isAsking = batches.state === 'asking';
  const confirmButton = value !== null && confirmation !== null && (
    <Button kind={kind} disabled={confirmation.runs === 0} onClick={() => batches.start(() => apply(value))}>
      {confirmation.runs === 0 || value.next_cursor !== null
        ? verb
        : `${verb} ${pluralize(confirmation.runs, 'run', 'runs')}`}
    </Button>
  );
  return (
    <BatchDialog
      title={confirmation !== null && isAsking ? confirmation.title : `${verb} failed runs`}
      action={batches}
      progress={`${pluralize(done, 'run was', 'runs were')} ${past}`}
      confirmButton={confirmButton}
      onClose={onClose}
    >
      {description === null ? null : <p class="strong">{description}</p>}
      <ProblemAlert problem={loadError} />
      <ProblemAlert problem={problem} />
      {skipped > 0 && action === 'retry' ? (
        <p>{pluralize(skipped, 'run was', 'runs were')} not retried: the task is paused, cancelled or busy.</p>
      ) : null}
      {!isAsking ? null : confirmation === null ? (
        loadError === null && <SkeletonLines lines={2} />
      ) : (
        <div class="stack-small">
          {confirmation.runs === 0 ? null : <p>{effect}</p>}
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
    </BatchDialog>
  );
}
