import { useEffect, useState } from 'preact/hooks';
import { type ApiClient, sendWithRetries } from '../api/client.ts';
import type { BackfillResponse, MissedRuns } from '../api/responses.ts';
import { Alert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { Dialog } from '../components/dialog.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { pluralize } from '../components/numbers.ts';
import { describeFailedRuns, describeUnknownRuns } from '../tasks/manual-runs.ts';
import { FailedRunsCheckbox } from './failed-runs-checkbox.tsx';

interface BackfillDialogProps {
  readonly client: ApiClient;
  readonly rows: readonly MissedRuns[];
  readonly onQueued: () => void;
  readonly onClose: () => void;
}

/** Counts the missed due times that have not run since, and backfills them after confirmation. */
export function BackfillDialog({ client, rows, onQueued, onClose }: BackfillDialogProps) {
  const [state, setState] = useState<'counting' | 'asking' | 'busy' | 'done'>('counting');
  const [runs, setRuns] = useState(0);
  const [unknown, setUnknown] = useState(0);
  const [failed, setFailed] = useState(0);
  const [sendsFailed, setSendsFailed] = useState(false);
  const [refusals, setRefusals] = useState<readonly string[]>([]);
  const [closed] = useState(() => new AbortController());
  const backfill = async (isDryRun: boolean): Promise<void> => {
    setState(isDryRun ? 'counting' : 'busy');
    setRuns(0);
    setUnknown(0);
    setFailed(0);
    setRefusals([]);
    for (const row of rows.toReversed()) {
      const to = new Date(Date.parse(row.through) + 1).toISOString();
      for (let from: string | null = row.from; from !== null && !closed.signal.aborted;) {
        const body: string = JSON.stringify({ from, to, failed: sendsFailed || undefined, dry_run: isDryRun });
        const path = `v1/tasks/${row.task.id}/backfill`;
        // A repeated request omits due times that have run or are queued, unless it sends those that have failed.
        const result = await (sendsFailed
          ? client.send<BackfillResponse>('POST', path, { body })
          : sendWithRetries<BackfillResponse>(client, path, body));
        const reasons = result.ok ? (result.value.warnings ?? []) : [result.problem.detail];
        const label = isolateBidi(formatTaskLabel(row.task));
        setRefusals((before) => [...before, ...reasons.map((reason) => `${label}: ${reason}`)]);
        if (result.ok) setRuns((before) => before + result.value.matched);
        if (result.ok) setUnknown((before) => before + (result.value.unknown ?? 0));
        if (result.ok) setFailed((before) => before + (result.value.failed ?? 0));
        from = result.ok ? result.value.next_from : null;
      }
    }
    setState(isDryRun ? 'asking' : 'done');
    if (!isDryRun) onQueued();
  };
  useEffect(() => void backfill(true), [sendsFailed]);
  useEffect(() => () => closed.abort(), []);
  const count = pluralize(runs, 'run', 'runs');
  const status = {
    counting: 'Counting …',
    asking: `${count} to backfill. Due times that have run or are queued are left out.`,
    busy: `${count} queued so far …`,
    done: `${count} queued.`,
  };
  return (
    <Dialog title="Backfill missed runs" onClose={onClose}>
      <p role="status">{status[state]}</p>
      {failed === 0 ? null : <p>{describeFailedRuns(failed)}</p>}
      {failed > 0 || sendsFailed ? (
        <FailedRunsCheckbox checked={sendsFailed} disabled={state !== 'asking'} onChange={setSendsFailed} />
      ) : null}
      {unknown === 0 ? null : <p>{describeUnknownRuns(unknown)}</p>}
      {rows.some(({ reason }) => reason === 'node_lost') ? (
        <p>Runs whose node was down may have been sent already.</p>
      ) : null}
      {refusals.length === 0 ? null : (
        <Alert kind="warn" title="Some runs cannot be backfilled">
          {[...new Set(refusals)].map((text) => (
            <div key={text}>{text}</div>
          ))}
        </Alert>
      )}
      <div class="buttons">
        <Button onClick={onClose}>{state === 'done' ? 'Close' : state === 'busy' ? 'Stop' : 'Cancel'}</Button>
        {state === 'asking' && runs > 0 ? (
          <Button kind="main" onClick={() => void backfill(false)}>
            Backfill {count}
          </Button>
        ) : null}
      </div>
    </Dialog>
  );
}
