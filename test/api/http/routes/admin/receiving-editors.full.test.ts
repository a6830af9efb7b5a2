import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect } from '../../../../../src/client/client.ts';
import { startNode } from '../../../../../src/embedded/embedded.ts';
import { sendJson } from '../../../../harness/client.ts';
import { NEVER_DUE } from '../../../../harness/schedules.ts';
import { waitFor } from '../../../../harness/wait.ts';

const ADMIN = 'the-token-of-the-node';
const TAG = 'cron:web';
const WEB = { role: 'editor', tags: [TAG], receivers: ['web'] };

interface Page<Item> {
  readonly items: readonly Item[];
}
interface ListedWorker {
  readonly id: string;
  readonly running: number;
  readonly runs: readonly { readonly task_id: string }[];
}

async function openNode(t: TestContext) {
  const { url, client: admin, stop } = await startNode({ dataDir: null, token: ADMIN });
  t.after(stop);
  const headersOf = (token: string) => ({ authorization: `Bearer ${token}`, 'content-type': 'application/json' });
  const send = <T>(token: string, path: string, body?: object) =>
    sendJson<T>(body === undefined ? 'GET' : 'POST', url + path, body, headersOf(token));
  let count = 0;
  return {
    url,
    admin,
    send,
    createToken: async (grant: object) =>
      (await send<{ readonly token: string }>(ADMIN, '/v1/tokens', { name: `t${count++}`, ...grant })).token,
    /** Resolves to the status and the body, for requests that may be refused. */
    async attempt(token: string, path: string, body?: object) {
      const request = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) };
      const response = await fetch(url + path, { headers: headersOf(token), ...request });
      return `${response.status} ${await response.text()}`;
    },
    /** Takes one run as the worker `worker`. */
    take: (token: string, path: string, worker: string) =>
      waitFor(
        async () => {
          const poll = { id: `p${count++}`, worker, take: 1, wait_ms: 1_000 };
          return (await send<{ readonly jobs: readonly object[] }>(token, `${path}/poll`, poll)).jobs[0];
        },
        () => `${worker} got no run`,
      ),
  };
}

const dueTask = (app: string, tags: readonly string[]) => ({
  schedule: 'now',
  timeout: '1h',
  tags: [...tags],
  callback: { url: `xcron://${app}/line` },
});

for (const namespace of [undefined, 'shop'])
  test(`an editor with a tag and a receiver name manages and runs its app, ${namespace ? 'in a' : 'without a'} namespace`, async (t) => {
    const { url, createToken, send, take } = await openNode(t);
    const prefix = namespace === undefined ? '/v1' : `/v1/namespaces/${namespace}`;
    const token = await createToken({ ...WEB, namespace });
    const client = connect({ url, token, namespace });
    const admin = connect({ url, token: ADMIN, namespace });
    const foreign = await admin.create({ ...dueTask('db', ['cron:db']), key: 'db:line' });

    const line = { ...dueTask('web', [TAG]), schedule: NEVER_DUE };
    const { id } = await client.create({ ...line, key: 'web:line' });
    await client.update(id, { tags: [TAG, 'cron-removed'] });
    assert.deepEqual((await client.pause(id)).tags, [TAG, 'cron-removed']);
    await client.resume({ key: 'web:line' });
    assert.deepEqual((await client.put('web:line', line)).task.tags, [TAG]);
    assert.equal((await client.get({ key: 'web:line' }))?.id, id);

    const due = await client.create(dueTask('web', [TAG]));
    await take(token, `${prefix}/receivers/web`, 'own');
    const running = await client.allExecutions({ task_id: due.id, state: ['attempting', 'running'] }).next();
    assert.equal(running.done, false);
    assert.equal((await send<Page<object>>(token, `${prefix}/tasks/${due.id}/executions`)).items.length, 1);
    assert.deepEqual((await send<Page<object>>(token, `${prefix}/missed?tag=${TAG}`)).items, []);
    for (const path of ['/v1', prefix]) {
      const { items } = await send<Page<ListedWorker>>(token, `${path}/workers?app=web`);
      assert.deepEqual(items[0]?.runs[0]?.task_id, due.id);
    }
    const listed: string[] = [];
    for await (const task of client.list()) listed.push(task.id);
    assert.deepEqual(listed.sort(), [id, due.id].sort());
    assert.equal((await client.cancel(id)).state, 'cancelled');
    await assert.rejects(client.cancel(foreign.id), { code: 'task_not_found' });
  });

test('a token with tags lists only the workers of its names and namespace, with only its own runs', async (t) => {
  const { url, admin, createToken, send, attempt, take } = await openNode(t);
  const own = await admin.create(dueTask('web', [TAG]));
  await admin.create(dueTask('web', ['other']));
  await admin.create(dueTask('db', [TAG]));
  await connect({ url, token: ADMIN, namespace: 'shop' }).create(dueTask('web', [TAG]));
  await take(ADMIN, '/v1/receivers/web', 'web');
  await take(ADMIN, '/v1/receivers/web', 'web');
  await take(ADMIN, '/v1/receivers/db', 'db');
  await take(ADMIN, '/v1/namespaces/shop/receivers/web', 'shop');
  const list = async (token: string) =>
    (await send<Page<ListedWorker>>(token, '/v1/workers?app=web')).items.map(({ id, running, runs }) => ({
      id,
      running,
      hasOwnRuns: runs.map(({ task_id }) => task_id === own.id).sort(),
    }));

  const inShop = { id: 'shop', running: 1, hasOwnRuns: [false] };
  assert.deepEqual(await list(ADMIN), [inShop, { id: 'web', running: 2, hasOwnRuns: [false, true] }]);
  const token = await createToken(WEB);
  assert.deepEqual(await list(token), [{ id: 'web', running: 1, hasOwnRuns: [true] }]);
  assert.deepEqual(await list(await createToken({ ...WEB, namespace: 'shop' })), [inShop]);
  for (const path of ['/v1/workers', '/v1/workers?app=db'])
    assert.match(await attempt(token, path), /^403 .*must be one of: web/);
  for (const path of ['/v1/namespaces/shop/workers?app=web', '/v1/job-types?app=web', '/v1/stats', '/metrics'])
    assert.match(await attempt(token, path), /^403 /, path);
});

test('an editor polls only as its own names in its own namespace, and the refusal names the token to create', async (t) => {
  const { createToken, attempt } = await openNode(t);
  const poll = (token: string, path: string) => attempt(token, `/v1/${path}/poll`, { id: 'poll' });
  for (const token of [await createToken(WEB), await createToken({ role: 'editor', receivers: ['web'] })]) {
    assert.match(await poll(token, 'receivers/web'), /^200 /);
    assert.match(await poll(token, 'receivers/db'), /^403 .*--receive db.* receiver, or editor/);
    assert.match(await poll(token, 'namespaces/shop/receivers/web'), /^403 /);
  }
  const inShop = await createToken({ ...WEB, namespace: 'shop' });
  assert.match(await poll(inShop, 'namespaces/shop/receivers/web'), /^200 /);
  for (const path of ['receivers/web', 'namespaces/mail/receivers/web'])
    assert.match(await poll(inShop, path), /^403 /);
});

test('the kinds of tokens of 0.3.0 gain no permission, and only receivers and editors can have receiver names', async (t) => {
  const { createToken, attempt } = await openNode(t);
  for (const role of ['viewer', 'editor', 'operator'])
    assert.match(await attempt(await createToken({ role }), '/v1/receivers/web/poll', { id: 'poll' }), /^403 /);
  for (const role of ['viewer', 'editor']) {
    const token = await createToken({ role, tags: [TAG] });
    assert.match(await attempt(token, '/v1/receivers/web/poll', { id: 'poll' }), /^403 /);
    assert.match(await attempt(token, '/v1/workers?app=web'), /^403 .*covers a whole namespace/);
  }
  const receiver = await createToken({ role: 'receiver', receivers: ['web'] });
  for (const path of ['/v1/workers?app=web', '/v1/tasks']) assert.match(await attempt(receiver, path), /^403 /);
  for (const role of ['viewer', 'operator', 'admin'])
    assert.match(await attempt(ADMIN, '/v1/tokens', { name: 'a', role, receivers: ['web'] }), /^4\d\d .*\/receivers/);
});
