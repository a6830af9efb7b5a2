import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Task } from '../../../src/tasks/task.ts';
import { Scenario } from '../../tasks/scenario.ts';
import { ClientHistories } from './client-histories.ts';

/** A cancelled task at the given version, as a cancellation returns it. */
function cancelled(version: number): Task {
  const { task } = new Scenario().create();
  const { callback } = task.definition;
  const definition = { ...task.definition, callback: { ...callback, body: '0' } };
  return { ...task, definition, version, state: 'cancelled' };
}

function afterCancel(task: Task): ClientHistories {
  const histories = new ClientHistories();
  const recorded = histories.addToTask(task.taskId, histories.recordCall({ kind: 'cancel' }));
  histories.recordResponse(recorded, { outcome: 'committed', task, created: false });
  return histories;
}

test('the history check accepts a manual run of a paused task only if the task completed after the pause', () => {
  const { task } = new Scenario().create();
  const historyWithRun = (isCompleted: boolean): ClientHistories => {
    const histories = new ClientHistories();
    const record = (kind: 'pause' | 'run', returned: Task): void => {
      const recorded = histories.addToTask(task.taskId, histories.recordCall({ kind }));
      histories.recordResponse(recorded, { outcome: 'committed', task: returned, created: false });
    };
    const definition = { ...task.definition, callback: { ...task.definition.callback, body: '0' } };
    const paused: Task = { ...task, definition, version: 2, state: 'paused' };
    record('pause', paused);
    if (isCompleted) histories.recordCompletion({ ...paused, state: 'completed' });
    record('run', { ...paused, state: 'scheduled' });
    return histories;
  };
  assert.equal(historyWithRun(true).check(), 1);
  assert.throws(() => historyWithRun(false).check(), /Linearizable Histories/);
});

test('the history check accepts the cancellation of a task whose creation got no response', () => {
  assert.equal(afterCancel(cancelled(2)).check(), 1);
  // Version 3 is impossible: no recorded call could have changed the task before the cancellation.
  assert.throws(() => afterCancel(cancelled(3)).check(), /Linearizable Histories/);
});
