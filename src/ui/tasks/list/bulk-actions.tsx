import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { ApiClient } from '../../api/client.ts';
import type { RequestProblem } from '../../api/problem.ts';
import type { TaskWithRuns } from '../../api/responses.ts';
import { ProblemAlert } from '../../components/alert.tsx';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Menu } from '../../components/menu.tsx';
import { formatTaskLabel, isolateBidi } from '../../components/names.ts';
import { formatCount } from '../../components/numbers.ts';
import { seemsToAwaitUpstream } from '../../runs/upstream-wait.ts';
import { parseOneOffScheduleMs } from '../schedule-text.ts';
import { WriteWarnings } from '../write-warnings.tsx';
import { type BulkAction, formatTaskCount, runBulkAction, type TaskSelection } from './bulk.ts';

const VERBS: readonly (readonly [verb: BulkAction, word: string])[] = [
  ['pause', 'Pause'],
  ['resume', 'Resume'],
  ['run', 'Run now'],
  ['cancel', 'Cancel'],
];

interface BulkRequest {
  readonly verb: BulkAction;
  readonly ids: readonly string[];
  /** The affected tasks, such as "12 tasks". */
  readonly description: string;
}

interface BulkActions {
  readonly busy: boolean;
  act(request: BulkRequest): void;
  /** The result of the last action, or the confirmation dialog for the next one. */
  readonly feedback: ComponentChildren;
}

/**
 * Runs bulk actions on the task list. Asks for confirmation if an action cancels tasks or affects tasks that are not
 * shown.
 */
export function useBulkActions(client: ApiClient, shown: readonly string[], onDone: () => void): BulkActions {
  const [statusText, setStatusText] = useState('');
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const [warnings, setWarnings] = useState<readonly string[]>([]);
  const [busy, setBusy] = useState(false);
  const [pending, setPending] = useState<BulkRequest | null>(null);
  const showProgress = (message: string, warningsSoFar: readonly string[]): void => {
    setStatusText(message);
    setWarnings(warningsSoFar);
  };
  const execute = async ({ verb, ids }: BulkRequest): Promise<void> => {
    setPending(null);
    setBusy(true);
    showProgress('', []);
    setProblem(await runBulkAction(client, verb, ids, showProgress));
    setBusy(false);
    onDone();
  };
  const countHidden = ({ ids }: BulkRequest): number => ids.filter((id) => !shown.includes(id)).length;
  const title = pending === null ? '' : `${VERBS.find(([verb]) => verb === pending.verb)?.[1]} ${pending.description}`;
  return {
    busy,
    act: (request) =>
      request.verb === 'cancel' || countHidden(request) > 0 ? setPending(request) : void execute(request),
    feedback: (
      <>
        <div class="small quiet said" role="status">
          {/* During a leader election, the first response takes a few seconds. */}
          {busy && statusText === '' ? 'One moment …' : statusText}
        </div>
        <ProblemAlert problem={problem} onDismiss={() => setProblem(null)} />
        <WriteWarnings warnings={warnings} onDismiss={() => setWarnings([])} />
        {pending === null ? null : (
          <Dialog title={`${title}?`} onClose={() => setPending(null)}>
            <p>
              {pending.verb === 'cancel'
                ? 'No more callbacks are sent. You can restore a schedule, but not a one-time task. '
                : ''}
              {countHidden(pending) > 0 &&
                `This includes ${formatTaskCount(countHidden(pending))} that this page does not show.`}
            </p>
            <div class="buttons">
              <Button onClick={() => setPending(null)}>Go back</Button>
              <Button kind={pending.verb === 'cancel' ? 'danger' : 'main'} onClick={() => void execute(pending)}>
                {title}
              </Button>
            </div>
          </Dialog>
        )}
      </>
    ),
  };
}

interface SelectionBarProps {
  readonly bulk: BulkActions;
  readonly selection: TaskSelection;
  readonly maySelectAll: boolean;
}

/** The toolbar with the actions for the selected tasks. */
export function SelectionBar({ bulk, selection, maySelectAll }: SelectionBarProps) {
  const { ids, isLoading } = selection;
  if (ids.size === 0) return null;
  return (
    <section class="selection-bar" aria-label="Selected tasks">
      <strong>{isLoading ? 'Selecting …' : `${formatCount(ids.size)} selected`}</strong>
      <div class="buttons">
        {VERBS.map(([verb, label]) => (
          <Button
            key={verb}
            disabled={bulk.busy || isLoading}
            {...(verb === 'cancel' ? { kind: 'danger' } : {})}
            onClick={() => bulk.act({ verb, ids: [...ids], description: formatTaskCount(ids.size) })}
          >
            {label}
          </Button>
        ))}
        {maySelectAll ? (
          <Button disabled={isLoading} onClick={selection.selectAll}>
            Select all that match
          </Button>
        ) : null}
        <Button kind="plain" onClick={selection.clear}>
          Clear
        </Button>
      </div>
      <ProblemAlert problem={selection.problem} />
    </section>
  );
}

interface RowMenuProps {
  readonly task: TaskWithRuns;
  readonly act: (verb: BulkAction) => void;
}

function formatRunLabel(task: TaskWithRuns): string {
  if (task.health_cause?.upstream !== undefined || seemsToAwaitUpstream(task)) return 'Run out of order';
  return task.state === 'completed' ? 'Run again' : 'Run now';
}

/** The action menu of one row in the task list. */
export function RowMenu({ task, act }: RowMenuProps) {
  const { id, state } = task;
  const isOpen = task.finished_at === null;
  const renderAction = (verb: BulkAction, label: string) => (
    <Button kind="plain" onClick={() => act(verb)}>
      {label}
    </Button>
  );
  return (
    <Menu label={`Actions: ${isolateBidi(formatTaskLabel(task))}`}>
      {state === 'scheduled' || state === 'completed' ? renderAction('run', formatRunLabel(task)) : null}
      {state === 'scheduled' ? renderAction('pause', 'Pause') : null}
      {state === 'paused' ? renderAction('resume', 'Resume') : null}
      {state === 'cancelled' && parseOneOffScheduleMs(task.schedule) === null
        ? renderAction('restore', 'Restore')
        : null}
      {isOpen ? (
        <a class="button button-plain" href={`#/tasks/${id}/edit`}>
          Edit
        </a>
      ) : null}
      <a class="button button-plain" href={`#/new?like=${id}`}>
        Duplicate
      </a>
      {isOpen ? renderAction('cancel', 'Cancel') : null}
    </Menu>
  );
}
