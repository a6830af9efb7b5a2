import { type ExecutionLifecycleEvent, executionMachine } from '../../machines/execution.ts';
import { type TargetLifecycleEvent, targetMachine } from '../../machines/target.ts';
import { type TaskLifecycleEvent, taskMachine } from '../../machines/task.ts';
import { invariant } from '../lib/base/invariant.ts';
import type { ExecutionState } from './execution.ts';
import type { TaskState } from './task.ts';

/**
 * A transition table, extracted once from a state machine. Running a machine costs microseconds, and a million tasks
 * cannot have an actor each, so new states are looked up in the table. A test compares the tables with every path of
 * both machines.
 */
type TransitionTable = Readonly<Record<string, Readonly<Record<string, string>>>>;

interface ReadableState {
  readonly key: string;
  readonly on: Readonly<
    Record<string, readonly { readonly target?: readonly { readonly key: string }[] | undefined }[]>
  >;
}

function buildTransitionTable(states: Readonly<Record<string, ReadableState>>): TransitionTable {
  const table: Record<string, Record<string, string>> = {};
  for (const state of Object.values(states)) {
    const targets: Record<string, string> = {};
    for (const [event, transitions] of Object.entries(state.on))
      targets[event] = transitions[0]?.target?.[0]?.key ?? state.key;
    table[state.key] = targets;
  }
  return table;
}

const taskTransitions = buildTransitionTable(taskMachine.root.states as never);
const executionTransitions = buildTransitionTable(executionMachine.root.states as never);
const targetTransitions = buildTransitionTable(targetMachine.root.states as never);

export const canTransitionTask = (from: TaskState, event: TaskLifecycleEvent['type']): boolean =>
  taskTransitions[from]?.[event] !== undefined;

export function transitionTask(from: TaskState, event: TaskLifecycleEvent['type']): TaskState {
  const to = taskTransitions[from]?.[event];
  invariant(to !== undefined, 'I7', `a ${from} task cannot ${event}`);
  return to as TaskState;
}

export function transitionExecution(
  from: ExecutionState | 'due',
  event: ExecutionLifecycleEvent['type'],
): ExecutionState {
  const to = executionTransitions[from]?.[event];
  invariant(to !== undefined, 'I7', `an execution that is ${from} cannot ${event}`);
  return to as ExecutionState;
}

export type TargetState = 'up' | 'down' | 'returning';

export function transitionTarget(from: TargetState, event: TargetLifecycleEvent['type']): TargetState {
  const to = targetTransitions[from]?.[event];
  invariant(to !== undefined, 'I7', `a target that is ${from} cannot ${event}`);
  return to as TargetState;
}

/**
 * Returns the event that leads from one observed state of a target to the next, or null if it is not known. A `RESET`
 * looks like a quick recovery, so it is never returned.
 */
export const findTargetEvent = (from: TargetState, to: TargetState): string | null =>
  Object.entries(targetTransitions[from] ?? {}).find(([event, state]) => state === to && event !== 'RESET')?.[0] ??
  null;
