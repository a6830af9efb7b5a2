import type { ExecutionState, Task, TaskState } from '../api/responses.ts';

type Tone = 'good' | 'bad' | 'warn' | 'accent' | 'idle';
type State = TaskState | ExecutionState | NonNullable<Task['job_state']>;

const TONE_BY_STATE: Readonly<Record<State, Tone>> = {
  scheduled: 'accent',
  paused: 'warn',
  completed: 'idle',
  cancelled: 'idle',
  attempting: 'accent',
  running: 'accent',
  queued: 'accent',
  waiting: 'warn',
  retrying: 'warn',
  succeeded: 'good',
  failed: 'bad',
  skipped: 'warn',
  unknown: 'bad',
};

const LABEL_BY_STATE: Partial<Record<State, string>> = {
  attempting: 'running',
  skipped: 'missed',
  waiting: 'waiting to retry',
};

export interface StateBadgeProps {
  readonly state: State;
  /** The number of attempts of the run. A waiting run with no attempts is not labelled as a retry. */
  readonly attempts?: number | undefined;
}

export const formatState = ({ state, attempts }: StateBadgeProps): string =>
  state === 'waiting' && attempts === 0 ? state : (LABEL_BY_STATE[state] ?? state);

/** Shows the state of a task or run. The colour only repeats what the label says. */
export function StateBadge({ state, attempts }: StateBadgeProps) {
  const tone = state === 'waiting' && attempts === 0 ? 'idle' : TONE_BY_STATE[state];
  return <Badge tone={tone}>{formatState({ state, attempts })}</Badge>;
}

type TaskProgress = Pick<Task, 'state' | 'job_state' | 'run_count'>;

/** Whether the task has ended without a run, although nobody has cancelled it. */
export const wasNeverSent = ({ state, job_state, run_count }: TaskProgress): boolean =>
  state === 'completed' && run_count === 0 && job_state !== 'cancelled';

export const TaskStateBadge = ({ task }: { readonly task: TaskProgress }) =>
  wasNeverSent(task) ? <Badge tone="warn">not sent</Badge> : <StateBadge state={task.job_state ?? task.state} />;

export function Badge({ tone, children }: { readonly tone: Tone; readonly children: string }) {
  return <span class={`badge badge-${tone}`}>{children}</span>;
}
