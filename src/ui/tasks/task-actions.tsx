import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { BackfillResponse, Task, TaskWithBody } from '../api/responses.ts';
import { Alert, ProblemAlert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { Dialog } from '../components/dialog.tsx';
import { FormField } from '../components/field.tsx';
import { pluralize } from '../components/numbers.ts';
import { useHasRole } from '../components/permission.tsx';
import { formatDateTimeWithZone } from '../components/relative-time.ts';
import { TaskName } from '../components/task-name.tsx';
import { formatDisplayZoneName } from '../components/time-zone.ts';
import { buildBackfillRequest, buildRunRequest, describeBackfill, validateBackfillRange } from './manual-runs.ts';

interface TaskActionsProps {
  readonly client: ApiClient;
  readonly task: TaskWithBody;
  /** Called after an action, because the task may have changed. */
  readonly onDone: () => void;
}

/** The action buttons of a task. A completed task can be run again; a cancelled task can only be duplicated. */
export function TaskActions({ client, task, onDone }: TaskActionsProps) {
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const [busy, setBusy] = useState(false);
  const [statusText, setStatusText] = useState('');
  const [dialog, setDialog] = useState<'cancel' | 'run' | null>(null);
  const act = async (method: 'POST' | 'DELETE', path: string, successMessage: string, body?: string): Promise<void> => {
    setDialog(null);
    setBusy(true);
    setStatusText('');
    setProblem(null);
    const options = body === undefined ? {} : { body };
    const result = await client.send<Task>(method, `v1/tasks/${task.id}${path}`, options);
    setBusy(false);
    setProblem(result.ok ? null : result.problem);
    if (result.ok) setStatusText(successMessage);
    onDone();
  };
  const finished = task.finished_at !== null;
  if (!useHasRole('editor')) return null;
  return (
    <div class="stack">
      <div class="buttons">
        {task.state === 'scheduled' ? (
          <>
            <Button kind="main" disabled={busy} onClick={() => void act('POST', '/run', 'Run started.')}>
              Run now
            </Button>
            {task.next_at === null ? null : (
              <Button
                disabled={busy}
                onClick={() =>
                  void act('POST', '/skip', 'The next run is skipped.', JSON.stringify({ at: task.next_at }))
                }
              >
                Skip the next run
              </Button>
            )}
            <Button
              disabled={busy}
              onClick={() => void act('POST', '/pause', 'Paused. No callbacks are sent until you resume it.')}
            >
              Pause
            </Button>
          </>
        ) : null}
        {task.state === 'completed' ? (
          <Button kind="main" disabled={busy} onClick={() => void act('POST', '/run', 'Run started.')}>
            Run again
          </Button>
        ) : null}
        {task.state === 'paused' ? (
          <Button kind="main" disabled={busy} onClick={() => void act('POST', '/resume', 'Resumed.')}>
            Resume
          </Button>
        ) : null}
        {task.state === 'scheduled' || task.state === 'completed' ? (
          <Button disabled={busy} onClick={() => setDialog('run')}>
            Custom run or backfill …
          </Button>
        ) : null}
        {task.backfills.length === 0 ? null : (
          <Button
            disabled={busy}
            onClick={() => void act('DELETE', '/backfill', 'Stopped. Runs that have already started will continue.')}
          >
            Stop the backfill
          </Button>
        )}
        {finished ? null : (
          <a class="button" href={`#/tasks/${task.id}/edit`}>
            Edit
          </a>
        )}
        <a class="button" href={`#/new?like=${task.id}`}>
          Duplicate
        </a>
        {finished ? null : (
          <Button kind="danger" disabled={busy} onClick={() => setDialog('cancel')}>
            Cancel the task
          </Button>
        )}
      </div>
      <div class="small quiet said" role="status">
        {statusText}
      </div>
      <ProblemAlert problem={problem} onDismiss={() => setProblem(null)} />
      {dialog === 'run' ? (
        <RunDialog
          client={client}
          task={task}
          act={(path, body, successMessage) => void act('POST', path, successMessage, body)}
          onClose={() => setDialog(null)}
        />
      ) : null}
      {dialog === 'cancel' ? (
        <Dialog title="Cancel the task?" onClose={() => setDialog(null)}>
          <p>
            No more callbacks of{' '}
            <strong>
              <TaskName task={task} />
            </strong>{' '}
            are sent. This cannot be undone. The task can still be viewed for at least seven days.
          </p>
          <div class="buttons">
            <Button onClick={() => setDialog(null)}>Keep it</Button>
            <Button kind="danger" onClick={() => void act('DELETE', '', 'Cancelled.')}>
              Cancel the task
            </Button>
          </div>
        </Dialog>
      ) : null}
    </div>
  );
}

const DEBOUNCE_MS = 300;

interface RunDialogProps {
  readonly client: ApiClient;
  readonly task: TaskWithBody;
  /** Sends the request and closes the dialog. */
  readonly act: (path: string, body: string, successMessage: string) => void;
  readonly onClose: () => void;
}

/** The dialog for manual runs: one run with a different body, or a backfill of past due times. */
function RunDialog({ client, task, act, onClose }: RunDialogProps) {
  const [body, setBody] = useState(task.bodyText ?? '');
  const request = buildRunRequest(body);
  return (
    <Dialog title="Manual run or backfill" onClose={onClose}>
      <FormField label="Body for a manual run" problem={request.problem} hint="The task’s own body does not change.">
        {(control) => (
          <textarea
            {...control}
            rows={4}
            spellcheck={false}
            value={body}
            onInput={(event) => setBody(event.currentTarget.value)}
          />
        )}
      </FormField>
      <div class="buttons">
        <Button
          disabled={request.problem !== undefined}
          onClick={() => act('/run', request.text, 'Run started with this body.')}
        >
          Run with this body
        </Button>
      </div>
      <BackfillForm client={client} task={task} act={act} />
      <div class="buttons">
        <Button onClick={onClose}>Close</Button>
      </div>
    </Dialog>
  );
}

/** The backfill form. A dry run counts the runs before the user confirms them. */
function BackfillForm({ client, task, act }: Omit<RunDialogProps, 'onClose'>) {
  const [range, setRange] = useState({ from: '', to: '' });
  const [isConfirming, setConfirming] = useState(false);
  const [dryRun, setDryRun] = useState<BackfillResponse | string | null>(null);
  const request = buildBackfillRequest(range);
  useEffect(() => {
    setDryRun(null);
    setConfirming(false);
    if (request === null) return;
    let isCancelled = false;
    const timer = setTimeout(async () => {
      const body = JSON.stringify({ ...request, dry_run: true });
      const result = await client.send<BackfillResponse>('POST', `v1/tasks/${task.id}/backfill`, { body });
      if (!isCancelled) setDryRun(result.ok ? result.value : result.problem.title);
    }, DEBOUNCE_MS);
    return () => {
      isCancelled = true;
      clearTimeout(timer);
    };
  }, [client, task.id, range]);
  const summary = validateBackfillRange(range) ?? (dryRun === null ? '…' : describeDryRun(dryRun));
  const runs = dryRun === null || typeof dryRun === 'string' ? 0 : dryRun.matched;
  const createdAt = formatDateTimeWithZone(Date.parse(task.created_at));
  const isBeforeTask = request !== null && request.from < task.created_at;
  return (
    <>
      {(['from', 'to'] as const).map((end) => (
        <FormField
          key={end}
          label={`Backfill ${end === 'from' ? 'from' : 'until'} (${formatDisplayZoneName(Date.now())})`}
        >
          {(control) => (
            <input
              {...control}
              type="datetime-local"
              value={range[end]}
              onInput={(event) => setRange({ ...range, [end]: event.currentTarget.value })}
            />
          )}
        </FormField>
      ))}
      <p class="small quiet" role="status">
        {summary}
      </p>
      {isConfirming ? (
        <Alert kind="warn" title={`Call the target ${pluralize(runs, 'time', 'times')}?`}>
          <div class="stack-small">
            <span>
              The runs start with the earliest due time. You can stop the backfill on the task page.
              {isBeforeTask ? ` Some are for times before the task was created, ${createdAt}.` : ''}
            </span>
            <div class="buttons">
              <Button onClick={() => setConfirming(false)}>Go back</Button>
              <Button
                kind="main"
                onClick={() =>
                  act(
                    '/backfill',
                    JSON.stringify(request),
                    'Backfill requested. The runs start with the earliest due time.',
                  )
                }
              >
                Start {pluralize(runs, 'run', 'runs')}
              </Button>
            </div>
          </div>
        </Alert>
      ) : (
        <div class="buttons">
          <Button disabled={runs === 0} onClick={() => setConfirming(true)}>
            Backfill …
          </Button>
        </div>
      )}
    </>
  );
}

const describeDryRun = (dryRun: BackfillResponse | string): string =>
  typeof dryRun === 'string' ? dryRun : describeBackfill(dryRun);
