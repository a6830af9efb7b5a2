import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, type ExecutionFilter } from '../../src/client/client.ts';
import { startRestartableNode } from './restartable-node.ts';

/** Creates two hourly tasks and a failing one. The runs before 02:30 are in state.db, and later ones in the overlay. */
async function setUp(t: TestContext) {
  const fixture = await startRestartableNode(t, '2027-03-01T00:30:00Z');
  const { clock, target, put, url } = fixture;
  target.respond = ({ path }) => (path === '/broken' ? 404 : 204);
  await put('sync', { schedule: '0 * * * *', tags: ['ops'] });
  await put('broken', { schedule: '10 2 * * *', on_failure: { url: `${target.url}/alert` } });
  await connect({ url: url(), namespace: 'mail' }).put('digest', {
    schedule: '5 * * * *',
    callback: { url: `${target.url}/digest` },
  });
  await clock.advance('2027-03-01T02:29:00Z');
  await fixture.stopUntil('2027-03-01T02:30:00Z');
  await clock.advance('2027-03-01T03:30:00Z');
  const list = async (filter: ExecutionFilter, namespace?: string) =>
    (await Array.fromAsync(connect({ url: url(), namespace }).allExecutions(filter))).map(
      ({ task, scheduled_at }) => `${task.key ?? 'notification'} ${scheduled_at.slice(11, 16)}`,
    );
  return { ...fixture, list };
}

const DIGESTS = ['digest 03:05', 'digest 02:05', 'digest 01:05'];
const SYNCS = ['sync 03:00', 'sync 02:00', 'sync 01:00'];

test('/v1/executions lists the runs of all tasks, and applies each filter', async (t) => {
  const { list, client, target } = await setUp(t);
  const all = await list({ notifications: false });
  assert.deepEqual(all, [DIGESTS[0], SYNCS[0], 'broken 02:10', DIGESTS[1], SYNCS[1], DIGESTS[2], SYNCS[2]]);
  assert.deepEqual(await list({ tag: 'xcron:notice' }), ['notification 02:10']);
  assert.equal((await list({})).length, all.length + 1);
  assert.deepEqual(await list({ state: ['failed', 'unknown'] }), ['broken 02:10']);
  assert.deepEqual(await list({ tag: 'ops' }), SYNCS);
  assert.deepEqual(await list({ task_id: (await client().get({ key: 'sync' }))?.id, to: '1h' }), SYNCS.slice(1));
  assert.deepEqual(await list({ namespace: 'mail' }), DIGESTS);
  assert.deepEqual(await list({}, 'mail'), DIGESTS);
  assert.deepEqual(await list({ namespace: 'other' }, 'mail'), []);
  assert.deepEqual(await list({ target: `${target.url}/`, notifications: false }), all);
  assert.deepEqual(await list({ target: `${target.url}/sync` }), SYNCS);
  assert.deepEqual(await list({ target: 'xcron://reports' }), []);
  assert.deepEqual(await list({ from: '2027-03-01T01:05:00Z', to: '2027-03-01T02:05:00Z' }), [SYNCS[1], DIGESTS[2]]);
});

test('/v1/executions filters flushed runs by the current tags of their task', async (t) => {
  const { list, client } = await setUp(t);
  await client().update({ key: 'sync' }, { tags: ['billing'] });
  assert.deepEqual(await list({ tag: 'billing' }), SYNCS);
  assert.deepEqual(await list({ tag: 'ops' }), []);
});

test('/v1/executions paginates without an empty last page, and rejects invalid filters', async (t) => {
  const { url } = await setUp(t);
  const get = async (query: string) =>
    (await (await fetch(`${url()}/v1/executions?${query}`)).json()) as {
      items: readonly { id: string }[];
      next_cursor: string | null;
      errors?: readonly { path: string }[];
    };
  const first = await get('limit=4');
  const second = await get(`limit=4&cursor=${first.next_cursor}`);
  assert.deepEqual([...first.items, ...second.items], (await get('')).items);
  assert.equal(second.next_cursor, null);
  for (const query of [
    'state=held',
    'state=failed,',
    'task_id=abc',
    'target=example.com:80',
    'namespace=a/b',
    'from=soon',
    'to=2h&from=1h',
    'cursor=abc',
  ])
    assert.equal((await get(query)).errors?.[0]?.path, `/${query.split('=')[0]}`, query);
});

test('/v1/report reports one task by its id', async (t) => {
  const { client } = await setUp(t);
  const totals = async (id: string | undefined) =>
    (await Array.fromAsync(client().taskReports({ task_id: id }))).map(({ task, total }) => [task.key, total.failed]);
  assert.deepEqual(await totals((await client().get({ key: 'broken' }))?.id), [['broken', 1]]);
  assert.deepEqual(await totals('1'), []);
});
