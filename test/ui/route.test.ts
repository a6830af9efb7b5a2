import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createShortcutMatcher } from '../../src/ui/components/shortcuts.ts';
import {
  EMPTY_RUN_FILTER,
  EMPTY_TASK_FILTER,
  failuresUrl,
  paginatedUrl,
  parseRoute,
  runUrl,
  targetUrl,
  taskListUrl,
  URL_CURSORS_MAX,
} from '../../src/ui/route.ts';

const NO_FILTER = EMPTY_TASK_FILTER;

describe('dashboard routes', () => {
  for (const hash of ['', '#', '#/']) {
    test(`"${hash}" routes to the overview page`, () => assert.deepEqual(parseRoute(hash), { page: 'now' }));
  }
  for (const hash of ['#/tasks', '#/tasks/', '#/tasks?other=1']) {
    test(`"${hash}" routes to the task list`, () =>
      assert.deepEqual(parseRoute(hash), { page: 'tasks', filter: NO_FILTER, cursors: [] }));
  }
  test('the task, edit, run and duplicate routes carry the task ID', () => {
    const taskId = '117926962005016576';
    assert.deepEqual(parseRoute(`#/tasks/${taskId}`), { page: 'task', taskId });
    assert.deepEqual(parseRoute(`#/tasks/${taskId}/edit`), { page: 'edit', taskId });
    assert.deepEqual(parseRoute(runUrl(taskId, 7)), { page: 'run', taskId, run: 7 });
    assert.deepEqual(parseRoute(`#/new?like=${taskId}`), { page: 'new', like: taskId });
    assert.deepEqual(parseRoute('#/new?like=x'), { page: 'new', like: null });
  });
  for (const hash of [
    '#/tasks/x',
    '#/tasks/1/2',
    '#/other',
    '#/failed/1',
    '#/tasks/00',
    '#/tasks/1/edit/2',
    '#/tasks/1/runs',
    '#/tasks/1/runs/x',
  ]) {
    test(`"${hash}" routes to the not-found page`, () => assert.deepEqual(parseRoute(hash), { page: 'nowhere' }));
  }
  test('the name of a resource round-trips through the URL, and a malformed one is not found', () => {
    const name = 'https://api.example:8443/a%20b?';
    assert.deepEqual(parseRoute(targetUrl(name)), { page: 'target', name });
    assert.deepEqual(parseRoute('#/limits/%'), { page: 'nowhere' });
  });
  test('failed runs and missed runs have separate routes', () => {
    assert.deepEqual(parseRoute('#/failed'), { page: 'failed', filter: EMPTY_RUN_FILTER, cursors: [] });
    assert.deepEqual(parseRoute('#/missed'), { page: 'missed', filter: EMPTY_RUN_FILTER, cursors: [] });
    assert.deepEqual(parseRoute('#/failed?since=week'), parseRoute('#/failed?from=7d'));
  });
  test('pagination cursors round-trip through the URL, up to CURSORS_MAX', () => {
    const filter = { ...EMPTY_TASK_FILTER, name: 'a b' };
    const cursors = ['a+/=', 'b&c'];
    assert.deepEqual(parseRoute(paginatedUrl(taskListUrl(filter), cursors)), { page: 'tasks', filter, cursors });
    assert.deepEqual(parseRoute(paginatedUrl('#/failed', cursors)), {
      page: 'failed',
      filter: EMPTY_RUN_FILTER,
      cursors,
    });
    assert.equal(paginatedUrl('#/missed', []), '#/missed');
    const far = Array.from({ length: URL_CURSORS_MAX + 1 }, (_, at) => `${at}`);
    assert.deepEqual(parseRoute(paginatedUrl('#/failed', far)), {
      page: 'failed',
      filter: EMPTY_RUN_FILTER,
      cursors: far.slice(1),
    });
  });
  test('list filters round-trip through the URL', () => {
    const filter = {
      name: 'a b&c=#',
      state: 'paused',
      health: 'blocked',
      tag: '%',
      target: 'https://a',
      payload: '"order":7',
      order: 'next',
      jobs: 'true',
      recurring: 'false',
    };
    assert.deepEqual(parseRoute(taskListUrl(filter)), { page: 'tasks', filter, cursors: [] });
    assert.equal(taskListUrl(NO_FILTER), '#/tasks');
    const failures = { ...EMPTY_RUN_FILTER, from: '1h', target: 'https://a.b:1' };
    assert.deepEqual(parseRoute(failuresUrl(failures)), { page: 'failed', filter: failures, cursors: [] });
  });
});

test('two key presses form one keyboard shortcut only if they occur in quick succession', () => {
  const read = createShortcutMatcher();
  assert.equal(read('g', 0), null);
  assert.equal(read('t', 500)?.url, '#/tasks');
  assert.equal(read('t', 600), null);
  assert.equal(read('g', 1_000), null);
  assert.equal(read('n', 9_000)?.url, '#/new');
});
