import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCliInProcess } from '../../../cli/cli-harness.ts';
import { type SignOnNode, startSignOnNode } from '../../../support/sign-on-node.ts';
import { ROOT_TOKEN } from '../../../support/tenant-node.ts';

interface Task {
  readonly id: string;
  readonly namespace: string | null;
  readonly state: string;
}

const naming = (namespace: string) => ({ 'xcron-namespace': namespace });
const draftFor = ({ target }: SignOnNode) => ({ schedule: '0 0 1 1 *', callback: { url: target }, tags: ['all'] });
const SELECTION = { filter: { tag: 'all' } };

async function createTeamTasks(node: SignOnNode): Promise<readonly Task[]> {
  const create = (name: string) => node.call<Task>(ROOT_TOKEN, 'POST', `/v1/namespaces/${name}/tasks`, draftFor(node));
  return [await create('billing'), await create('search')];
}

/** Returns the namespace and the state of every task. */
async function listTasks({ call }: SignOnNode): Promise<readonly string[]> {
  const { items } = await call<{ items: Task[] }>(ROOT_TOKEN, 'GET', '/v1/tasks');
  return items.map(({ namespace, state }) => `${namespace} ${state}`).sort();
}

test('a write that names a namespace that the person lacks changes nothing', async (t) => {
  const node = await startSignOnNode(t);
  await createTeamTasks(node);
  const before = await listTasks(node);
  const body = draftFor(node);
  for (const request of [
    { path: '/v1/tasks/bulk/cancel', body: SELECTION, headers: naming('search') },
    { path: '/v1/tasks/bulk/cancel?namespace=search', body: SELECTION },
    { path: '/v1/namespaces/search/tasks/bulk/cancel', body: SELECTION, headers: naming('billing') },
    { path: '/v1/namespaces/%73earch/tasks', body },
    { path: '/v1/%6eamespaces/search/tasks', body },
    { path: '/v1/namespaces/search/tasks', body },
    { path: '/v1/namespaces/search/receivers/shop/poll', body: {} },
    { path: '/xcron/deleteTask', body: { task_id: 1 }, headers: naming('search') },
  ]) {
    const { status, text } = await node.send(node.signIn('billing'), { method: 'POST', ...request });
    assert.equal(status, 403, request.path);
    assert.match(text, /no role in the namespace of this request, only in billing/);
  }
  const path = '/v1/namespaces/billing/tasks';
  await node.send(node.signIn('billing'), { method: 'POST', path, body: { ...body, namespace: 'search' } });
  const inSearch = (task: string): boolean => task.startsWith('search');
  assert.deepEqual((await listTasks(node)).slice(0, 1), before.slice(0, 1));
  assert.deepEqual((await listTasks(node)).filter(inSearch), before.filter(inSearch));
});

test('a person with several namespaces must name one for a write, but not for a read', async (t) => {
  const node = await startSignOnNode(t);
  await createTeamTasks(node);
  const token = node.signIn('search', 'billing');
  const { text } = await node.send(token, { method: 'POST', path: '/v1/tasks/bulk/cancel', body: SELECTION });
  assert.match(text, /name one of your namespaces \(billing, search\)/);
  await node.call(token, 'POST', '/v1/schedule/preview', { schedule: '0 0 1 1 *' });
  await node.call(token, 'GET', '/v1/health?namespace=search');
  const { items } = await node.call<{ items: Task[] }>(token, 'GET', '/v1/tasks');
  assert.deepEqual(
    items.map(({ namespace }) => namespace),
    ['billing'],
  );
});

for (const groups of [['billing', 'search'], ['support', 'search'], ['developers'], ['platform']])
  test(`the header limits a write of a member of ${groups.join(' and ')} to its namespace`, async (t) => {
    const node = await startSignOnNode(t);
    await createTeamTasks(node);
    const [billing] = await listTasks(node);
    const send = (method: string, path: string, body: object) =>
      node.send(node.signIn(...groups), { method, path, body, headers: naming('search') });
    assert.equal((await send('POST', '/v1/tasks/bulk/pause', SELECTION)).status, 200);
    assert.match((await send('POST', '/v1/tasks', draftFor(node))).text, /namespace_refused/);
    assert.match((await send('PUT', '/v1/tasks/key:report', draftFor(node))).text, /namespace_refused/);
    assert.match((await send('PUT', '/v1/calendars/days', ['2027-05-01'])).text, /namespace_refused/);
    assert.deepEqual(await listTasks(node), [billing, 'search paused']);
  });

test('the header limits neither the cluster operations of an admin nor a write by ID', async (t) => {
  const node = await startSignOnNode(t);
  const [billing] = await createTeamTasks(node);
  for (const path of [`/v1/tasks/${billing?.id}/pause`, '/v1/cluster/pause']) {
    const request = { method: 'POST', path, body: {}, headers: naming('search') };
    const { status, text } = await node.send(node.signIn('platform'), request);
    assert.equal(status, 200, text);
  }
});

test('the path outranks the header, also if it is percent-encoded and has a base path', async (t) => {
  const node = await startSignOnNode(t, { http_base_path: '/scheduler' });
  for (const name of ['search', '%73earch']) {
    const request = { path: `/v1/namespaces/${name}/tasks`, body: draftFor(node), headers: naming('billing') };
    const { text } = await node.send(node.signIn('billing', 'search'), { method: 'POST', ...request });
    assert.equal(JSON.parse(text).namespace, 'search', text);
  }
});

test('whoami lists all grants, and succeeds with a namespace that the person has lost', async (t) => {
  const { send, signIn } = await startSignOnNode(t);
  const { text } = await send(signIn('auditors', 'billing'), {
    method: 'GET',
    path: '/v1/whoami',
    headers: naming('x'),
  });
  const grants = ['viewer', 'editor'].map((role) => ({ role, namespace: 'billing' }));
  assert.partialDeepStrictEqual(JSON.parse(text), { role: 'editor', namespace: 'billing', grants });
});

test('the command line takes a long ID token, and the history names the person', async (t) => {
  const node = await startSignOnNode(t);
  const [, search] = await createTeamTasks(node);
  const environment = { XCRON_SERVER: node.url, XCRON_API_TOKEN: node.signIn('billing', 'search', 'x'.repeat(2_000)) };
  const { code, err } = await runCliInProcess(
    ['task', 'pause', search?.id ?? '', '--namespace', 'search'],
    environment,
  );
  assert.equal(code, 0, err);
  const { text } = await node.send(ROOT_TOKEN, { method: 'GET', path: `/v1/tasks/${search?.id}/events` });
  assert.match(text, /"user:ada@example.com"/);
});

const runAs = ({ url }: SignOnNode, token: string, ...args: string[]) =>
  runCliInProcess(args, { XCRON_SERVER: url, XCRON_API_TOKEN: token });

test('a command asks a person with several namespaces for one, and hides none', async (t) => {
  const node = await startSignOnNode(t);
  const [, search] = await createTeamTasks(node);
  const token = node.signIn('billing', 'search');
  const get = ['task', 'get', search?.id ?? ''];
  for (const args of [['status'], ['task', 'list'], get, ['task', 'get', 'key:bad']]) {
    const { code, out, err } = await runAs(node, token, ...args);
    assert.notEqual(code, 0, out);
    assert.match(err, /name one of your namespaces \(billing, search\), as with "--namespace"/);
  }
  assert.equal((await runAs(node, token, ...get, '--namespace', 'search')).code, 0);
  assert.equal((await runAs(node, token, 'status', '--namespace', 'search')).code, 0);
  assert.doesNotMatch((await runAs(node, token, 'cluster', 'status')).err, /--namespace/);
  for (const other of [node.signIn('search'), node.signIn('support', 'billing'), ROOT_TOKEN])
    assert.equal((await runAs(node, other, ...get)).code, 0);
});

test('xcron token whoami shows every grant of a person', async (t) => {
  const node = await startSignOnNode(t);
  const { out } = await runAs(node, node.signIn('billing', 'search', 'support'), 'token', 'whoami');
  for (const grant of [/editor +billing/, /editor +search/, /viewer +all/]) assert.match(out, grant);
});

test('a missing role names the namespaces in which the person has it', async (t) => {
  const node = await startSignOnNode(t);
  const resume = async (...groups: string[]) =>
    (await runAs(node, node.signIn(...groups), 'task', 'resume', 'key:inv')).err;
  assert.match(
    await resume('support', 'billing'),
    /has viewer: name a namespace .* \(billing\), as with "--namespace"/,
  );
  assert.match(await resume('support', 'billing', 'search'), /\(billing, search\)/);
  assert.match(await resume('support', 'auditors'), /has viewer$/m);
});

test('the advice for a rejected ID token is about ID tokens', async (t) => {
  const node = await startSignOnNode(t);
  for (const [claims, cause] of [
    [{ aud: 'wiki' }, /audience is not in oidc_audience/],
    [{ iss: 'https://other.example.com' }, /issuer is not oidc_issuer/],
    [{ exp: 1 }, /has expired/],
  ] as const) {
    const { err } = await runAs(node, node.provider.issue({ groups: ['billing'], ...claims }), 'task', 'list');
    assert.match(err, cause);
    assert.match(err, /new ID token/);
    assert.doesNotMatch(err, /API token of this node/);
  }
  assert.match((await runAs(node, 'wrong-token', 'task', 'list')).err, /API token of this node/);
});
