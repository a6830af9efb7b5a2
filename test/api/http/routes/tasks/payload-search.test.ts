import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ROOT_TOKEN, startTenantNode } from '../../../../support/tenant-node.ts';

interface Page {
  readonly items: readonly { readonly name: string }[];
  readonly note?: string;
}

test('the search by payload', async (t) => {
  const node = await startTenantNode(t);
  const create = (namespace: string, name: string, order: number) =>
    node.call(ROOT_TOKEN, 'POST', `/v1/namespaces/${namespace}/tasks`, {
      name,
      tags: [name],
      schedule: '@every 1h',
      callback: { url: `${node.target}/fail`, body: { order: `no-${order}` } },
    });
  await create('shop', 'timeout', 4711);
  await create('shop', 'other', 4712);
  await create('mail', 'reminder', 4711);
  await node.clock.advance('61m');
  const read = (path: string, token = ROOT_TOKEN) => node.call<Page>(token, 'GET', `/v1/${path}`);
  const list = async (path: string, token?: string) => (await read(path, token)).items.map(({ name }) => name).sort();

  await t.test('applies to every kind of list, and names the bodies that it omits', async () => {
    for (const query of ['order=oldest', 'order=newest', 'order=next', 'health=failing', 'failing=true']) {
      assert.deepEqual(await list(`tasks?payload=no-4711&${query}`), ['reminder', 'timeout'], query);
      assert.match((await read(`tasks?payload=absent&${query}`)).note ?? '', /4000 characters or more/, query);
    }
    assert.deepEqual(await read('tasks?search=no-4711'), { items: [], next_cursor: null });
  });

  await t.test('finds only what the token may read', async () => {
    for (const scope of [{ namespace: 'shop' }, { tags: ['timeout', 'other'] }]) {
      const token = await node.createToken(`by-${Object.keys(scope)}`, { role: 'viewer', ...scope });
      for (const query of ['order=oldest', 'order=next', 'health=failing', 'failing=true'])
        assert.deepEqual(await list(`tasks?payload=no-4711&${query}`, token), ['timeout'], query);
    }
    assert.deepEqual(await list('namespaces/mail/tasks?payload=no-4711'), ['reminder']);
    // Only the masked URL of the node's alerts has this text.
    assert.deepEqual(await list('tasks?payload=opsmarker', await node.createToken('editor', {})), []);
  });

  await t.test('refuses an empty or long text', async () => {
    for (const text of ['', 'x'.repeat(301)])
      assert.equal((await node.send(ROOT_TOKEN, { method: 'GET', path: `/v1/tasks?payload=${text}` })).status, 400);
  });

  await t.test('is refused by bulk actions', async () => {
    const actions = ['pause', 'resume', 'run', 'retry', 'cancel'].map((action) => `/v1/tasks/bulk/${action}`);
    for (const path of actions) {
      for (const request of [
        { path, body: { filter: { tag: 'other', payload: '4711' } } },
        { path: `${path}?payload=4711`, body: { filter: { tag: 'other' } } },
      ]) {
        const { status, text } = await node.send(ROOT_TOKEN, { method: 'POST', ...request });
        assert.equal(status, 400, request.path);
        assert.match(text, /payload/);
      }
    }
  });
});
