import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { checkLinearizable, type HistoryOperation } from './linearizability.ts';
import { type TaskClientCall, type TaskClientResult, taskLifecycleModel } from './task-lifecycle-model.ts';

type ClientOperation = HistoryOperation<TaskClientCall, TaskClientResult>;

const ok = (
  call: TaskClientCall,
  invokedAt: number,
  returnedAt: number,
  result: TaskClientResult,
): ClientOperation => ({
  call,
  invokedAt,
  outcome: { kind: 'ok', result, returnedAt },
});
const unknown = (call: TaskClientCall, invokedAt: number): ClientOperation => ({
  call,
  invokedAt,
  outcome: { kind: 'unknown' },
});
const task = (
  life: 'active' | 'paused' | 'cancelled' | 'completed',
  version: number,
  body: string,
): TaskClientResult => ({
  task: { life, version, body },
});
const update = (body: string): TaskClientCall => ({ kind: 'update', body });
const created = ok({ kind: 'create' }, 1, 2, task('active', 1, '0'));
const verdict = (...history: readonly ClientOperation[]): string => checkLinearizable(history, taskLifecycleModel).kind;

describe('the sequential model of a task’s lifecycle', () => {
  test('a read that starts after an acknowledged task change must see it', () => {
    const history = [
      created,
      ok(update('1'), 3, 4, task('active', 2, '1')),
      ok({ kind: 'pause' }, 5, 6, task('paused', 3, '1')),
      ok({ kind: 'run' }, 7, 8, { refused: 'task_paused' }),
      ok({ kind: 'resume' }, 9, 10, task('active', 4, '1')),
      ok({ kind: 'run' }, 11, 12, task('active', 4, '1')),
      ok({ kind: 'cancel' }, 13, 14, task('cancelled', 5, '1')),
    ];
    assert.equal(verdict(...history, ok({ kind: 'read' }, 15, 16, task('cancelled', 5, '1'))), 'linearizable');
    assert.equal(verdict(...history, ok({ kind: 'read' }, 15, 16, task('active', 4, '1'))), 'contradiction');
  });

  test('a task change with an unknown outcome may or may not be seen, but once seen it must stay visible', () => {
    const maybe = [created, unknown({ kind: 'pause' }, 3)];
    const before = ok({ kind: 'read' }, 4, 5, task('active', 1, '0'));
    const after = (at: number): ClientOperation => ok({ kind: 'read' }, at, at + 1, task('paused', 2, '0'));
    assert.equal(verdict(...maybe, before, after(6)), 'linearizable');
    const staleRead = ok({ kind: 'read' }, 8, 9, task('active', 1, '0'));
    assert.equal(verdict(...maybe, before, after(6), staleRead), 'contradiction');
  });

  test('the linearizability check fails for a request that was rejected based on a stale task state', () => {
    const resumed = [
      created,
      ok({ kind: 'pause' }, 3, 4, task('paused', 2, '0')),
      ok({ kind: 'resume' }, 5, 6, task('active', 3, '0')),
    ];
    assert.equal(verdict(...resumed, ok({ kind: 'run' }, 7, 8, { refused: 'task_paused' })), 'contradiction');
    assert.equal(verdict(...resumed, ok({ kind: 'resume' }, 7, 8, { refused: 'task_not_paused' })), 'linearizable');
  });

  test('two concurrent task updates must produce consecutive versions', () => {
    const first = ok(update('1'), 3, 6, task('active', 2, '1'));
    assert.equal(verdict(created, first, ok(update('2'), 4, 5, task('active', 3, '2'))), 'linearizable');
    assert.equal(verdict(created, first, ok(update('2'), 4, 5, task('active', 2, '2'))), 'contradiction');
  });

  test('the task model allows an active or paused task to complete at its current version, but not a cancelled task', () => {
    const paused = [created, ok({ kind: 'pause' }, 3, 4, task('paused', 2, '0'))];
    assert.equal(verdict(...paused, ok({ kind: 'read' }, 5, 6, task('completed', 2, '0'))), 'linearizable');
    assert.equal(verdict(...paused, ok({ kind: 'read' }, 5, 6, task('completed', 1, '0'))), 'contradiction');
    const cancelled = [...paused, ok({ kind: 'cancel' }, 5, 6, task('cancelled', 3, '0'))];
    assert.equal(verdict(...cancelled, ok({ kind: 'read' }, 7, 8, task('completed', 3, '0'))), 'contradiction');
  });

  test('the task model accepts a manual run of a task that completed while paused, but not of a task that is still paused', () => {
    const paused = [created, unknown({ kind: 'pause' }, 3), ok({ kind: 'read' }, 4, 5, task('paused', 2, '0'))];
    const completed = [...paused, ok({ kind: 'complete' }, 6, 7, task('completed', 2, '0'))];
    const run = ok({ kind: 'run' }, 8, 9, task('active', 2, '0'));
    assert.equal(verdict(...completed, run), 'linearizable');
    assert.equal(verdict(...paused, run), 'contradiction');
    assert.equal(verdict(...completed, ok({ kind: 'read' }, 8, 9, task('paused', 2, '0'))), 'contradiction');
  });
});
