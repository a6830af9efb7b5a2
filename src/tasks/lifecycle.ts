import type { ExecutionLifecycleEvent } from '../../machines/execution.ts';
import { executionMachine } from '../../machines/execution.ts';
import type { TargetLifecycleEvent } from '../../machines/target.ts';
import { targetMachine } from '../../machines/target.ts';
import type { TaskLifecycleEvent } from '../../machines/task.ts';
import { taskMachine } from '../../machines/task.ts';
import { invariant } from '../invariant.ts';
import type { ExecutionState } from './execution.ts';
import type { TaskState } from './task.ts';

/**
 * The allowed transitions, read once from the state machines. Running a machine costs microseconds, and a million tasks
 * cannot have an actor each. So the new state is looked up in this table. A test compares the table with every path of
 * both machines.
 */
type Table = Readonly<Record<string, Readonly<Record<string, string>>>>;

interface ReadableState {
  readonly key: string;
  readonly on: Readonly<
    Record<string, readonly { readonly target?: readonly { readonly key: string }[] | undefined }[]>
  >;
}

function transitionTable(states: Readonly<Record<string, ReadableState>>): Table {
  const table: Record<string, Record<string, string>> = {};
  for (const state of Object.values(states)) {
    const moves: Record<string, string> = {};
    for (const [event, transitions] of Object.entries(state.on))
      moves[event] = transitions[0]?.target?.[0]?.key ?? state.key;
    table[state.key] = moves;
  }
  return table;
}

const taskMoves = transitionTable(taskMachine.root.states as never);
const executionMoves = transitionTable(executionMachine.root.states as never);
const targetMoves = transitionTable(targetMachine.root.states as never);

export const mayMoveTask = (from: TaskState, event: TaskLifecycleEvent['type']): boolean =>
  taskMoves[from]?.[event] !== undefined;

export function moveTask(from: TaskState, event: TaskLifecycleEvent['type']): TaskState {
  const to = taskMoves[from]?.[event];
  invariant(to !== undefined, 'I7', `a ${from} task cannot ${event}`);
  return to as TaskState;
}

export function moveExecution(from: ExecutionState | 'due', event: ExecutionLifecycleEvent['type']): ExecutionState {
  const to = executionMoves[from]?.[event];
  invariant(to !== undefined, 'I7', `an execution that is ${from} cannot ${event}`);
  return to as ExecutionState;
}

export type TargetState = 'up' | 'down' | 'returning';

export function moveTarget(from: TargetState, event: TargetLifecycleEvent['type']): TargetState {
  const to = targetMoves[from]?.[event];
  invariant(to !== undefined, 'I7', `a target that is ${from} cannot ${event}`);
  return to as TargetState;
}
