import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskFilter } from '../../../src/store/state/task-filter.ts';
import { createTaskOn, withNode } from '../../harness/running-node.ts';
import { draft } from '../../tasks/scenario.ts';

const callback = (url: string) => ({ ...draft({}).callback, url });

test('the filters by target and limit give the same tasks before and after a flush', () =>
  withNode(async (node) => {
    await node.operate({ type: 'set-limit', name: 'db', limit: { concurrency: 1 } }, { by: 'test' }, null);
    const schedule = '2099-01-01T00:00:00Z';
    const tasks = {
      user: { callback: callback('https://API.example:443/users/7?full=1'), limit: 'db' },
      usersList: { callback: callback('https://api.example/users-list') },
      lookalike: { callback: callback('https://api.example.org/users/7') },
      worker: { callback: callback('xcron://jobs/send') },
      mailWorker: { callback: callback('xcron://jobs/send'), namespace: 'mail' },
      shopWorker: { callback: callback('xcron://jobs'), namespace: 'mail.shop' },
    };
    for (const [name, fields] of Object.entries(tasks)) await createTaskOn(node, { name, schedule, ...fields });
    const cases: readonly (readonly [TaskFilter, readonly string[]])[] = [
      [{ target: 'https://api.example' }, ['user', 'usersList']],
      [{ target: 'https://api.example/users/*' }, ['user']],
      [{ target: 'https://api.example/users' }, ['user']],
      [{ target: 'xcron://jobs' }, ['worker']],
      [{ target: 'xcron://jobs.mail' }, ['mailWorker']],
      [{ target: 'xcron://jobs.mail.shop', namespace: 'mail.shop' }, ['shopWorker']],
      [{ limit: 'db' }, ['user']],
      [{ limit: 'db', target: 'xcron://jobs' }, []],
    ];
    const assertCases = async (): Promise<void> => {
      for (const [filter, names] of cases) {
        const read = await node.read('tasks', { filter, after: null, limit: 10 });
        assert.deepEqual(read.ok && read.value.map(({ definition }) => definition.name), names, JSON.stringify(filter));
      }
    };
    await assertCases();
    // Listing the namespaces flushes the state to the file.
    assert.deepEqual(await node.read('namespaces', 10), { ok: true, value: ['mail', 'mail.shop'] });
    assert.deepEqual(await node.read('namespaces', 1), { ok: true, value: ['mail'] });
    await assertCases();
  }));
