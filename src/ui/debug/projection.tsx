import { useState } from 'preact/hooks';
import { buildTaskHistory } from '../../tasks/evolve/evolve.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import type { EntityChange, FoldedEntry, TraceEntityStore } from '../../trace/traced-tasks.ts';
import { Button } from '../components/button.tsx';
import { escapeBidiOverrides, isolateBidi } from '../components/names.ts';
import { pluralize } from '../components/numbers.ts';
import type { Debugger } from './debugger.ts';
import { DetailField, DetailSection } from './detail.tsx';
import { diffFields } from './differences.ts';
import { formatOptionalTimestamp } from './timestamps.ts';

/**
 * Shows the state of all tasks at the selected log entry, the changes that the entry made, and the history of one task.
 */

const VISIBLE_TASKS_MAX = 40;
const COLLAPSED_RUNS = 6;

export function ProjectionPanel({ debug }: { readonly debug: Debugger }) {
  const at = debug.folded;
  if (at === null) {
    return (
      <section class="card detail" aria-label="Projection">
        <h2>Projection</h2>
        <p class="quiet">There is no committed entry up to this point.</p>
      </section>
    );
  }
  const { entry, folded, state } = at;
  return (
    <section class="card detail" aria-label="Projection">
      <div class="trace-head">
        <h2>Projection at {entry.index}</h2>
        <span class="quiet small">
          {pluralize(state.tasks.size, 'task', 'tasks')}, {pluralize(state.runs.size, 'run', 'runs')}
        </span>
      </div>
      <Entry folded={folded} kind={entry.kind} debug={debug} />
      {debug.task === null ? null : <TaskHistory debug={debug} taskId={debug.task as TaskId} state={state} />}
      <DetailSection title="Tasks">
        {state.tasks.size === 0 ? (
          <p class="quiet">No task was created in this trace. The inspector shows the older ones.</p>
        ) : null}
        {state.older.size === 0 ? null : (
          <p class="quiet small">
            {state.older.size} more tasks are older than this trace. Only their changes since then are known.
          </p>
        )}
        <ul class="folded">
          {[...state.tasks.values()].slice(-VISIBLE_TASKS_MAX).map((task) => (
            <li key={task.taskId}>
              <button
                type="button"
                class="folded-task"
                aria-pressed={task.taskId === debug.task}
                onClick={() => debug.set({ task: task.taskId })}
              >
                <span class="folded-name">{escapeBidiOverrides(task.definition.name ?? task.taskId)}</span>
                <span class={`badge badge-${BADGE_TONE_BY_STATE[task.state]}`}>{task.state}</span>
              </button>
            </li>
          ))}
        </ul>
        {state.tasks.size > VISIBLE_TASKS_MAX ? (
          <p class="quiet small">Only the newest {VISIBLE_TASKS_MAX} are listed.</p>
        ) : null}
      </DetailSection>
    </section>
  );
}

const BADGE_TONE_BY_STATE: Readonly<Record<string, string>> = {
  scheduled: 'accent',
  paused: 'warn',
  completed: 'good',
  cancelled: '',
  attempting: 'accent',
  running: 'accent',
  waiting: 'warn',
  succeeded: 'good',
  failed: 'bad',
  skipped: '',
  unknown: 'bad',
};

function Entry({
  folded,
  kind,
  debug,
}: {
  readonly folded: FoldedEntry;
  readonly kind: string;
  readonly debug: Debugger;
}) {
  return (
    <DetailSection title={folded.atMs === null ? `Entry: ${kind}` : `Entry of ${formatOptionalTimestamp(folded.atMs)}`}>
      {folded.problem === null ? null : <p class="quiet">{folded.problem}.</p>}
      <ul class="plain">
        {folded.events.map(({ event, by, refused, older }, at) => {
          const { type, ...payload } = event;
          return (
            <li key={at} class={refused === null ? undefined : 'move-no'}>
              <code>{type}</code> <span class="quiet small">by {by}</span>
              {'taskId' in payload ? (
                <Button
                  kind="plain"
                  label={`Show task ${payload.taskId}`}
                  onClick={() => debug.set({ task: payload.taskId as string })}
                >
                  {payload.taskId as string}
                </Button>
              ) : null}
              {refused === null ? null : (
                <div class="move-why">No effect, because this precondition failed: {JSON.stringify(refused)}</div>
              )}
              {older ? <div class="quiet small">The task is older than this trace.</div> : null}
            </li>
          );
        })}
      </ul>
      <Changes changes={folded.changes} />
    </DetailSection>
  );
}

function Changes({ changes }: { readonly changes: readonly EntityChange[] }) {
  return (
    <dl class="debug-facts">
      {changes.map((change) => (
        <DetailField key={`${change.kind} ${change.id}`} name={`${change.kind} ${change.id}`}>
          <EntityDiff change={change} />
        </DetailField>
      ))}
    </dl>
  );
}

function EntityDiff({ change: { before, after } }: { readonly change: EntityChange }) {
  if (after === null) return <del>removed</del>;
  if (before === null) return <ins>new: {after.state}</ins>;
  const all = diffFields(flattenEntity(before), flattenEntity(after));
  return (
    <ul class="plain">
      {all.map(({ name, from, to }) => (
        <li key={name}>
          {name} <del>{String(from)}</del> <ins>{String(to)}</ins>
        </li>
      ))}
    </ul>
  );
}

function flattenEntity(entity: Task | Execution): Readonly<Record<string, unknown>> {
  const shown: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(entity)) {
    if (name === 'definition' || name === 'records') continue;
    if (name === 'attempts') {
      const last = (value as Execution['attempts']).at(-1);
      shown.attempt = last === undefined ? 'none' : `${last.number} on ${last.nodeId}: ${last.result}`;
    } else if (name.endsWith('AtMs'))
      shown[name.slice(0, -2)] = value === null ? 'none' : formatOptionalTimestamp(value as number);
    else shown[name] = Array.isArray(value) ? value.join(' ') || 'none' : value;
  }
  return shown;
}

interface TaskHistoryProps {
  readonly debug: Debugger;
  readonly taskId: TaskId;
  readonly state: TraceEntityStore;
}

function TaskHistory({ debug, taskId, state }: TaskHistoryProps) {
  const task = state.tasks.get(taskId);
  const all = [...state.runs.values()].filter((run) => run.taskId === taskId).sort((one, other) => other.run - one.run);
  const [more, setMore] = useState(false);
  const runs = more ? all : all.slice(0, COLLAPSED_RUNS);
  return (
    <DetailSection title={`Task ${isolateBidi(task?.definition.name ?? taskId)}`}>
      <div class="buttons">
        <Button onClick={() => debug.set({ filter: { ...debug.filter, task: taskId } })}>Show only its lines</Button>
        {debug.source === 'live' ? (
          <a class="button" href={`./#/tasks/${taskId}`}>
            Open in the dashboard
          </a>
        ) : null}
        <Button kind="plain" onClick={() => debug.set({ task: null })}>
          Close
        </Button>
      </div>
      {task === undefined ? (
        <p class="quiet">
          {state.older.has(taskId) ? 'This task is older than the trace.' : 'This task does not exist at this entry.'}
        </p>
      ) : (
        <>
          <dl class="debug-facts">
            <DetailField name="id">{taskId}</DetailField>
            <DetailField name="state">{task.state}</DetailField>
            <DetailField name="version">{task.version}</DetailField>
            <DetailField name="next">{formatOptionalTimestamp(task.nextAtMs)}</DetailField>
            <DetailField name="runs">{task.runCount}</DetailField>
          </dl>
          <ol class="life">
            {buildTaskHistory(task).map(({ atMs, type, by }) => (
              <li key={`${atMs} ${type}`}>
                <time>{formatOptionalTimestamp(atMs)}</time> <code>{type}</code> <span class="quiet">by {by}</span>
              </li>
            ))}
          </ol>
        </>
      )}
      {runs.length === all.length ? null : (
        <Button kind="plain" onClick={() => setMore(true)}>
          Show all {all.length} runs
        </Button>
      )}
      {runs.map((run) => (
        <div key={run.run} class="run">
          <div>
            <strong>Run {run.run}</strong>{' '}
            <span class={`badge badge-${BADGE_TONE_BY_STATE[run.state]}`}>{run.state}</span>{' '}
            <span class="quiet small">due {formatOptionalTimestamp(run.scheduledAtMs)}</span>
          </div>
          <ol class="plain small">
            {run.attempts.map((attempt) => (
              <li key={attempt.number}>
                Attempt {attempt.number} on {attempt.nodeId}: {attempt.result}
                {attempt.status === null ? '' : `, status ${attempt.status}`}
                {attempt.error === null ? '' : `, ${attempt.error}`}
                <span class="quiet"> claimed {formatOptionalTimestamp(attempt.claimedAtMs)}</span>
              </li>
            ))}
          </ol>
        </div>
      ))}
    </DetailSection>
  );
}
