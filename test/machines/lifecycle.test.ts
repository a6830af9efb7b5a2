import assert from 'node:assert/strict';
import { test } from 'node:test';
import { getSimplePaths } from 'xstate/graph';
import { executionMachine } from '../../machines/execution.ts';
import { taskMachine } from '../../machines/task.ts';
import { InvariantBroken } from '../../src/lib/base/invariant.ts';
import type { ExecutionState } from '../../src/tasks/execution.ts';
import { canTransitionTask, transitionExecution, transitionTask } from '../../src/tasks/lifecycle.ts';
import type { TaskState } from '../../src/tasks/task.ts';

test('the task transition table agrees with every path of the task machine', () => {
  const paths = getSimplePaths(taskMachine);
  assert.ok(paths.length >= 4);
  for (const path of paths) {
    let state: TaskState = 'scheduled';
    for (const { event, state: reached } of path.steps) {
      if ((event.type as string) === 'xstate.init') continue;
      state = transitionTask(state, event.type);
      assert.equal(state, reached.value);
    }
  }
});

test('the execution transition table agrees with every path of the execution machine', () => {
  const paths = getSimplePaths(executionMachine);
  assert.ok(paths.length >= 8);
  for (const path of paths) {
    let state: ExecutionState | 'due' = 'due';
    for (const { event, state: reached } of path.steps) {
      if ((event.type as string) === 'xstate.init') continue;
      state = transitionExecution(state, event.type);
      assert.equal(state, reached.value);
    }
  }
});

test('a task or run transition that the state machine does not define throws an invariant error (I7)', () => {
  assert.throws(() => transitionTask('cancelled', 'RESUME'), InvariantBroken);
  assert.throws(() => transitionExecution('succeeded', 'CLAIM'), InvariantBroken);
  assert.equal(canTransitionTask('cancelled', 'UPDATE'), false);
});
