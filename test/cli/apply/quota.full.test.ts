import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { serveCluster } from '../../harness/served-cluster.ts';
import { createTemporaryDirectory, problemResponse, runCliInProcess, startFakeNode } from '../cli-harness.ts';

const START_MS = Date.UTC(2027, 0, 4, 8);

/** Every task has its own URL, so that none is taken for a renamed one. */
const task = (key: string, fields: object = {}) => ({
  key,
  schedule: '@yearly',
  callback: { url: `http://127.0.0.1:9000/${key}` },
  ...fields,
});

async function startShop(t: TestContext, { mayReadQuota = true } = {}) {
  const served = await serveCluster(['n1'], START_MS);
  t.after(() => served.stop());
  let queue: Promise<unknown> = Promise.resolve();
  const { url } = await startFakeNode(t, async ({ method, url: path, body }) => {
    if (!mayReadQuota && path.endsWith('/quota')) return problemResponse(403, 'forbidden', 'scoped to tags');
    const response = queue.then(() => served.request(method as 'GET', path, body === '' ? {} : { text: body }));
    queue = response;
    return { status: (await response).status, body: (await response).text };
  });
  const file = join(createTemporaryDirectory(t), 'tasks.json');
  function apply(tasks: readonly (string | object)[], flags: readonly string[] = [], settings: object = {}) {
    const entries = tasks.map((one) => ({ namespace: 'shop', ...(typeof one === 'string' ? task(one) : one) }));
    writeFileSync(file, JSON.stringify({ set: 's', tasks: entries, ...settings }));
    return runCliInProcess(['apply', file, ...flags, '--server', url]);
  }
  const setQuota = (tasks: number) =>
    served.request('POST', '/v1/cluster/set-quota', { json: { namespace: 'shop', tasks } });
  async function listScheduled(): Promise<string> {
    const { items } = JSON.parse((await served.request('GET', '/v1/tasks?state=scheduled')).text);
    return items
      .map(({ key }: { key: string }) => key)
      .sort()
      .join('');
  }
  await setQuota(3);
  return { served, apply, setQuota, listScheduled };
}

for (const mayReadQuota of [true, false])
  test(`apply --prune replaces tasks at the quota, ${mayReadQuota ? 'with' : 'without'} access to it`, async (t) => {
    const { apply, listScheduled } = await startShop(t, { mayReadQuota });
    await apply([...'abc']);
    assert.equal((await apply([...'ade'], ['--prune', '--dry-run'])).code, 0);
    const { code, err } = await apply([...'ade'], ['--prune']);
    assert.deepEqual([code, await listScheduled()], [0, 'ade'], err);
    assert.deepEqual([(await apply([...'adfg'], ['--prune'])).code, await listScheduled()], [1, 'ade']);
  });

test('an apply that ends above the quota fails in its dry run too, and changes nothing', async (t) => {
  const { apply, listScheduled } = await startShop(t);
  await apply([...'ab']);
  for (const [keys, flags] of [
    ['acde', ['--prune', '--dry-run']],
    ['acde', ['--prune']],
    ['cd', []],
  ] as const) {
    const { code, err } = await apply([...keys], flags);
    assert.match(err, /shop would have 4 unfinished tasks, but its task quota is 3.*nothing was changed/s);
    assert.deepEqual([code, await listScheduled()], [1, 'ab']);
  }
  const raised = await apply([...'abcd'], [], { quotas: [{ namespace: 'shop', tasks: 4 }] });
  assert.deepEqual([raised.code, await listScheduled()], [0, 'abcd'], raised.err);
});

test('above the quota, apply may change tasks, but not revive a completed one', async (t) => {
  const { served, apply, setQuota, listScheduled } = await startShop(t);
  const once = task('c', { schedule: '2027-01-04T09:00:00Z' });
  await apply(['a', 'b', once]);
  await served.advanceTo(START_MS + 2 * 3_600_000);
  await setQuota(1);
  assert.equal(await listScheduled(), 'ab');
  const changed = await apply([task('a', { schedule: '@monthly' }), 'b', { ...once, name: 'done' }]);
  assert.match(changed.out, /2 changed/, changed.err);
  assert.match((await apply([...'abc'], ['--dry-run'])).err, /would have 3 unfinished tasks/);
});
