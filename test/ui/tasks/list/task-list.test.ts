import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { EMPTY_TASK_FILTER } from '../../../../src/ui/route.ts';
import { toggleSelection } from '../../../../src/ui/tasks/list/bulk.ts';
import { addSavedView, matchesNewTask, parseSavedViews } from '../../../../src/ui/tasks/list/list-filters.ts';

describe('the task list reloads for a new task that matches its filter', () => {
  const created = { id: '1', kind: 'TaskCreated', name: 'Morning Report', tags: ['billing'] };
  for (const [filter, listed] of [
    [{}, true],
    [{ name: 'report' }, true],
    [{ name: 'backup' }, false],
    [{ tag: 'billing', state: 'scheduled' }, true],
    [{ tag: 'bill' }, false],
    [{ state: 'paused' }, false],
    [{ payload: '4711' }, false],
  ] as const) {
    test(`a new task matches the list filter ${JSON.stringify(filter)}: ${listed}`, () =>
      assert.equal(matchesNewTask({ ...EMPTY_TASK_FILTER, ...filter }, created), listed));
  }
  test('a notification task does not match a filter by the tags that it inherits', () => {
    const notification = { ...created, tags: ['xcron:notice', 'billing'] };
    assert.equal(matchesNewTask({ ...EMPTY_TASK_FILTER, tag: 'billing' }, notification), false);
    assert.equal(matchesNewTask({ ...EMPTY_TASK_FILTER, tag: 'xcron:notice' }, notification), true);
  });
  test('the task list’s live filter matches no unnamed task by name, and no event other than a task creation', () => {
    assert.equal(
      matchesNewTask({ ...EMPTY_TASK_FILTER, name: 'x' }, { id: '1', kind: 'TaskCreated', name: null }),
      false,
    );
    assert.equal(matchesNewTask(EMPTY_TASK_FILTER, { id: '1', kind: 'TaskPaused' }), false);
  });
});

test('a shift-click selects or deselects the whole range of tasks', () => {
  const shown = ['a', 'b', 'c', 'd', 'e'];
  const selected = toggleSelection(toggleSelection(new Set(), shown, 'b', null), shown, 'd', 'b');
  assert.deepEqual([...selected], ['b', 'c', 'd']);
  assert.deepEqual([...toggleSelection(selected, shown, 'c', 'd')], ['b']);
  assert.deepEqual([...toggleSelection(selected, shown, 'e', 'gone')], ['b', 'c', 'd', 'e']);
});

test('saved views round-trip through storage, and invalid items are ignored', () => {
  const views = addSavedView([], { ...EMPTY_TASK_FILTER, name: 'nightly', tag: 'db', state: 'paused', order: 'next' });
  assert.deepEqual(parseSavedViews(JSON.stringify(views)), views);
  assert.equal(views[0]?.name, '“nightly”, db, paused, by next run');
  assert.deepEqual(parseSavedViews('[{"name":"x","address":"https://example.com"},{"name":1}]'), []);
  assert.deepEqual(parseSavedViews('{}'), []);
});
