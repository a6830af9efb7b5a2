import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { ChangeCommand, UpdateTask } from '../../../src/tasks/decide/command.ts';
import { reconstructTaskAtVersion } from '../../../src/tasks/decide/decide.ts';
import type { Task } from '../../../src/tasks/task.ts';
import { Scenario } from '../scenario.ts';

type Step = {
  readonly [K in ChangeCommand['type']]: Omit<Extract<ChangeCommand, { type: K }>, 'taskId'>;
}[ChangeCommand['type']];
const update = (changes: UpdateTask['changes']): Step => ({ type: 'UpdateTask', version: null, changes });

/** The part of a task that a client sees and bases its next change on. */
const clientViewOf = ({ version, state, finishedAtMs, definition: { name, schedule } }: Task) => ({
  version,
  state,
  isFinished: finishedAtMs !== null,
  name,
  schedule: schedule.format,
});

test('a retried task update returns the version and values that it originally produced, regardless of later updates', () => {
  const steps: readonly Step[] = [
    update({ name: 'mine' }),
    { type: 'PauseTask', version: null },
    update({ name: 'theirs', schedule: '@daily' }),
    { type: 'ResumeTask', version: null },
    update({ schedule: '@hourly' }),
    { type: 'CancelTask', version: null },
  ];
  const given = new Scenario().create({ name: 'first' });
  const results = steps.map((step) => {
    assert.equal(given.when(step), null);
    return given.task;
  });
  const { task, taskId, nowMs, state } = given;
  const context = {
    nowMs,
    logTimeMs: state.meta().logTimeMs,
    planner: schedulePlanner,
    by: 'test',
  };
  for (const [at, then] of results.entries()) {
    const command = { ...steps[at], taskId } as ChangeCommand;
    const late = reconstructTaskAtVersion(task, then.version, command, context);
    const { version, state: taskState, isFinished } = clientViewOf(then);
    assert.deepEqual(
      { ...clientViewOf(late), name: '', schedule: '' },
      { version, state: taskState, isFinished, name: '', schedule: '' },
    );
    if (command.type !== 'UpdateTask') continue;
    if (command.changes.name !== undefined) assert.equal(late.definition.name, command.changes.name);
    if (command.changes.schedule !== undefined) assert.equal(late.definition.schedule.format, command.changes.schedule);
  }
});

test('a retried update returns its original version and name, even if the one-time schedule that it set is now in the past', () => {
  const given = new Scenario().create();
  const schedule = new Date(given.nowMs + 1_000).toISOString();
  given.when(update({ schedule, name: 'mine' }));
  const { version } = given.task;
  given.when(update({ schedule: '@daily', name: 'theirs' }));
  given.after(3_600_000);
  const { task, taskId, nowMs, state } = given;
  const context = {
    nowMs,
    logTimeMs: state.meta().logTimeMs,
    planner: schedulePlanner,
    by: 'test',
  };
  const command = { type: 'UpdateTask', taskId, version: null, changes: { schedule, name: 'mine' } } as const;
  const late = reconstructTaskAtVersion(task, version, command, context);
  assert.deepEqual([late.version, late.definition.name], [version, 'mine']);
});
