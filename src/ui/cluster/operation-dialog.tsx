import { useRef, useState } from 'preact/hooks';
import { type ApiClient, randomIdempotencyKey } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { ResponseOf } from '../api/responses.ts';
import { Alert, ProblemAlert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { Dialog } from '../components/dialog.tsx';
import type { ClusterOperation } from './operation.ts';

const OUTCOME_UNKNOWN_STATUS = 504;
const isDefiniteFailure = ({ kind, status }: RequestProblem): boolean =>
  kind === 'refused' && status !== OUTCOME_UNKNOWN_STATUS;

interface OperationDialogProps {
  readonly client: ApiClient;
  readonly operation: ClusterOperation;
  readonly onClose: () => void;
  /** Called after every response, because even a failed operation may have changed the cluster. */
  readonly onDone: () => void;
}

/** Asks the user to confirm a cluster operation, executes it once, and shows the outcome. */
export function OperationDialog({ client, operation, onClose, onDone }: OperationDialogProps) {
  const [state, setState] = useState<'asking' | 'busy' | 'done'>('asking');
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const [warning, setWarning] = useState<string | null>(null);
  const [isForced, setForced] = useState(false);
  // After a lost response, the retry reuses the idempotency key, so it counts as the same operation. After a rejection,
  // the retry gets a new key.
  const key = useRef('');
  const { verb, input, force } = operation;
  const canForce = force !== undefined && problem?.code === force.code;
  const submit = async (): Promise<void> => {
    setState('busy');
    if (key.current === '') key.current = randomIdempotencyKey();
    const body = JSON.stringify(isForced && force !== undefined ? { ...input, [force.field]: true } : input);
    const headers = { 'idempotency-key': key.current };
    const result = await client.send<ResponseOf<'drainCluster'>>('POST', `v1/cluster/${verb}`, { body, headers });
    if (!result.ok && isDefiniteFailure(result.problem)) key.current = '';
    setProblem(result.ok ? null : result.problem);
    setWarning(result.ok ? (result.value.warning ?? null) : null);
    setState(result.ok ? 'done' : 'asking');
    onDone();
  };
  return (
    <Dialog title={operation.title} onClose={onClose}>
      {state === 'done' ? (
        <Alert kind="good" title={operation.successMessage} />
      ) : (
        <div class="stack-small">
          {operation.consequences.map((sentence) => (
            <p key={sentence}>{sentence}</p>
          ))}
        </div>
      )}
      {warning === null ? null : (
        <Alert kind="warn" title="Warning">
          {warning}
        </Alert>
      )}
      <ProblemAlert problem={problem} />
      {canForce ? (
        <label class="check">
          <input type="checkbox" checked={isForced} onChange={(event) => setForced(event.currentTarget.checked)} />
          {force.label}
        </label>
      ) : null}
      <div class="buttons">
        <Button onClick={onClose}>{state === 'done' ? 'Close' : 'Cancel'}</Button>
        {state === 'done' ? null : (
          <Button
            kind={operation.danger === true ? 'danger' : 'main'}
            disabled={state === 'busy' || (canForce && !isForced)}
            onClick={() => void submit()}
          >
            {operation.confirmLabel ?? operation.title.replace(/\?$/, '')}
          </Button>
        )}
      </div>
    </Dialog>
  );
}
