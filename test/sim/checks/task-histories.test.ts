import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatCommand, TaskHistories } from './task-histories.ts';

/** The history of a task that is created in entry 1 and cancelled in entry 2. */
function createdAndCancelled(): TaskHistories {
  const histories = new TaskHistories();
  const create = histories.recordCall('t1', 'create');
  histories.recordApplied(1, formatCommand('t1', 'create', 1));
  histories.recordResponse(create, 't1', 1);
  const cancel = histories.recordCall('t1', 'cancel');
  histories.recordApplied(2, formatCommand('t1', 'cancel', 2).padEnd(1_000));
  // A second node applies the same entries, which changes nothing.
  histories.recordApplied(1, formatCommand('t1', 'create', 1));
  histories.recordResponse(cancel, 't1', 2);
  return histories;
}

test('task histories pass when reads return the latest state, and each task is checked separately', () => {
  const histories = createdAndCancelled();
  histories.recordResponse(histories.recordCall('t1', 'read'), 't1', 2);
  histories.recordResponse(histories.recordCall('t2', 'read'), 't2', 2);
  histories.recordCall('t2', 'create');
  assert.equal(histories.check(), 2);
});

test('a stale read after an acknowledged cancellation fails the check, which lists the calls', () => {
  const histories = createdAndCancelled();
  histories.recordResponse(histories.recordCall('t1', 'read'), 't1', 1);
  assert.throws(() => histories.check(), {
    rule: 'Linearizable Histories',
    message: /create 1–2 → live; cancel 3–4 → cancelled; read 5–6 → live/,
  });
});

test('a rejected create that was applied anyway fails the linearizability check', () => {
  const histories = new TaskHistories();
  histories.recordRejection(histories.recordCall('t1', 'create'));
  histories.recordApplied(1, formatCommand('t1', 'create', 1));
  histories.recordResponse(histories.recordCall('t1', 'read'), 't1', 1);
  assert.throws(() => histories.check(), { rule: 'Linearizable Histories' });
});
