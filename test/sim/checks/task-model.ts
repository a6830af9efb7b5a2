import type { SequentialModel } from './linearizability.ts';

/** The calls of a minimal sequential task model: a task can be created once and cancelled once. */

export type TaskModelCall = 'create' | 'read' | 'cancel';
/** The task's state after a call. Creating or cancelling it a second time changes nothing. */
export type TaskModelState = 'absent' | 'live' | 'cancelled';

export const taskModel: SequentialModel<TaskModelState, TaskModelCall, TaskModelState> = {
  initial: 'absent',
  apply(state, call) {
    const next = applyTaskCall(state, call);
    return { state: next, result: next };
  },
  isSame: (expected, seen) => expected === seen,
  isRead: (call) => call === 'read',
  keyOf: (state) => state,
  keyOfCall: (call) => call,
};

export function applyTaskCall(state: TaskModelState, call: TaskModelCall): TaskModelState {
  if (call === 'create' && state === 'absent') return 'live';
  if (call === 'cancel' && state === 'live') return 'cancelled';
  return state;
}
