import type { SequentialModel } from './linearizability.ts';

/**
 * A sequential model of one task and every call that a client can make on it. A node's response must equal the state
 * after the call.
 */

export type TaskClientCall =
  /** `complete` is not a client call: it means that the task's last run has finished. */
  | { readonly kind: 'create' | 'read' | 'rename' | 'pause' | 'resume' | 'cancel' | 'run' | 'complete' }
  | { readonly kind: 'update'; readonly body: string };

export type ModelTask =
  | { readonly life: 'absent' }
  | { readonly life: 'active' | 'paused' | 'cancelled'; readonly version: number; readonly body: string };

/**
 * A task as a node returns it. A task can also be completed, because its last due time has passed. That is not caused
 * by the client, and it hides whether the task was paused.
 */
export type ObservedTask = ModelTask | { readonly life: 'completed'; readonly version: number; readonly body: string };

export type TaskClientResult =
  | { readonly task: ObservedTask }
  /** The call was rejected because of the task's state. */
  | { readonly refused: 'task_paused' | 'task_not_paused' | 'task_finished' | 'task_not_found' };

const ABSENT: ModelTask = { life: 'absent' };

export const taskLifecycleModel: SequentialModel<ModelTask, TaskClientCall, TaskClientResult> = {
  initial: ABSENT,
  apply(state, call) {
    const after = applyCall(state, call);
    return 'refused' in after ? { state, result: after } : { state: after.task, result: after };
  },
  isSame,
  isRead: ({ kind }) => kind === 'read',
  keyOf: formatTask,
  keyOfCall: formatClientCall,
};

type ModelResult = { readonly task: ModelTask } | Extract<TaskClientResult, { readonly refused: string }>;

function applyCall(state: ModelTask, call: TaskClientCall): ModelResult {
  if (call.kind === 'read') return { task: state };
  if (call.kind === 'create')
    return state.life === 'absent' ? { task: { life: 'active', version: 1, body: '0' } } : { task: state };
  if (state.life === 'absent') return { refused: 'task_not_found' };
  if (state.life === 'cancelled') return { refused: 'task_finished' };
  const version = state.version + 1;
  switch (call.kind) {
    case 'rename':
      return { task: { ...state, version } };
    case 'update':
      return { task: { ...state, version, body: call.body } };
    case 'pause':
      return state.life === 'paused' ? { refused: 'task_paused' } : { task: { ...state, version, life: 'paused' } };
    case 'resume':
      return state.life === 'paused' ? { task: { ...state, version, life: 'active' } } : { refused: 'task_not_paused' };
    case 'cancel':
      return { task: { ...state, version, life: 'cancelled' } };
    case 'complete':
      // Completion clears the pause. If the task runs again, it is active without having been resumed.
      return { task: { ...state, life: 'active' } };
    case 'run':
      // A run does not change the task itself.
      return state.life === 'paused' ? { refused: 'task_paused' } : { task: state };
  }
}

function isSame(expected: TaskClientResult, seen: TaskClientResult): boolean {
  if (!('task' in expected && 'task' in seen) || seen.task.life !== 'completed')
    return formatClientResult(expected) === formatClientResult(seen);
  const { task } = expected;
  const mayComplete = task.life === 'active' || task.life === 'paused';
  return mayComplete && formatTask({ ...task, life: 'completed' }) === formatTask(seen.task);
}

function formatTask(task: ObservedTask): string {
  return task.life === 'absent' ? 'absent' : `${task.life} v${task.version} ${task.body}`;
}

export const formatClientResult = (seen: TaskClientResult): string =>
  'refused' in seen ? seen.refused : formatTask(seen.task);

export function formatClientCall(call: TaskClientCall): string {
  return call.kind === 'update' ? `update ${call.body}` : call.kind;
}
