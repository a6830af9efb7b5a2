import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DISTANT_CRON } from '../../../../harness/schedules.ts';
import { startPolledCluster } from '../../../../node/service/polled-cluster.ts';

for (const isFlushed of [false, true])
  test(`a bulk pause finds the dependent tasks in each namespace with one query, ${isFlushed ? 'after' : 'before'} a flush`, async (t) => {
    const { request, cluster } = await startPolledCluster(t, ['n1']);
    const callback = { url: 'http://127.0.0.1:9/' };
    const first = ['a', 'b', 'c'].map((key) => ({ key, schedule: DISTANT_CRON, tags: ['first'], callback }));
    const write = (namespace: string, dependents: object[]) =>
      request('POST', `/v1/namespaces/${namespace}/tasks/bulk`, { json: { tasks: [...first, ...dependents] } });
    await write('eu', [{ key: 'eu-report', after: ['a', 'b'], callback }]);
    await write('us', [
      { key: 'us-report', after: ['a'], callback },
      { key: 'paused-too', after: ['c'], tags: ['first'], callback },
    ]);
    if (isFlushed) await request('GET', '/v1/namespaces');
    const read = t.mock.method(cluster.leader().node, 'read');
    const { json } = await request('POST', '/v1/tasks/bulk/pause', { json: { filter: { tag: 'first' } } });
    const named = json.warnings.map((warning) => `${/"(\w)"/.exec(warning)[1]} ${warning.split(': ').at(-1)}`);
    assert.deepEqual([json.done, named], [7, ['a eu-report', 'b eu-report', 'a us-report']]);
    assert.equal(read.mock.calls.filter(({ arguments: [name] }) => name === 'dependentTasks').length, 1);
  });
