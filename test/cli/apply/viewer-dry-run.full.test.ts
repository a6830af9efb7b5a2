import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ROOT_TOKEN, startTenantNode } from '../../support/tenant-node.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

test('apply --dry-run prints the same plan for a viewer as for an admin', async (t) => {
  const node = await startTenantNode(t);
  const viewer = await node.createToken('viewer', { role: 'viewer' });
  const file = join(createTemporaryDirectory(t), 'tasks.json');
  const apply = (token: string, ...flags: string[]) =>
    runCliInProcess(['apply', file, '--prune', ...flags, '--server', node.url], { XCRON_API_TOKEN: token });
  const task = (key: string, schedule = '@daily') => ({ key, schedule, callback: { url: `${node.target}/${key}` } });
  writeFileSync(file, JSON.stringify({ set: 's', tasks: [task('same'), task('changed'), task('pruned')] }));
  await apply(ROOT_TOKEN);
  const tasks = [task('same'), task('changed', '@hourly'), { ...task('new'), except: ['days'], limit: 'mail' }];
  const settings = { calendars: [{ name: 'days', days: ['2099-01-01'] }], limits: [{ name: 'mail', concurrency: 1 }] };
  writeFileSync(file, JSON.stringify({ set: 's', tasks, ...settings }));
  const plan = await apply(ROOT_TOKEN, '--dry-run');
  assert.match(JSON.stringify(plan), /1 created · 1 changed · 1 unchanged/);
  assert.deepEqual(await apply(viewer, '--dry-run'), plan);
  assert.match(JSON.stringify(await apply(viewer)), /requires the role editor/);
  assert.deepEqual(await apply(ROOT_TOKEN, '--dry-run'), plan);
});

test("a viewer's dry run writes nothing, and shows neither the node's secrets nor tasks outside its scope", async (t) => {
  const node = await startTenantNode(t, { known: 'a-value' });
  const viewer = await node.createToken('viewer', { role: 'viewer' });
  const tagged = await node.createToken('tagged', { role: 'viewer', tags: ['a'] });
  const tenant = await node.createToken('tenant', { role: 'viewer', namespace: 'shop' });
  const task = { key: 'a', schedule: '@daily', callback: { url: node.target } };
  const send = (token: string, body: object, path = '/v1/tasks/bulk') =>
    node.send(token, { method: 'POST', path, body: { tasks: [task], dry_run: true, ...body } });
  const calendar = { method: 'PUT', path: '/v1/calendars/days?dry_run=false', body: ['2099-01-01'] };
  for (const refused of [
    await send(viewer, { dry_run: false }),
    await send(viewer, { dry_run: 'true' }),
    await send(viewer, { dry_run: undefined }, '/v1/tasks/bulk?dry_run=true'),
    await send(tagged, {}),
    await send(tenant, {}, '/v1/namespaces/other/tasks/bulk'),
    await node.send(viewer, calendar),
  ])
    assert.equal(refused.status, 403, refused.text);

  const absent = await send(tenant, {});
  await node.call(ROOT_TOKEN, 'POST', '/v1/tasks', task);
  assert.deepEqual(await send(tenant, {}), absent);
  assert.match((await send(tenant, {}, '/v1/namespaces/shop/tasks/bulk')).text, /"created"/);

  const probe = (token: string, name: string) => {
    const reference = `\${secret:${name}}`;
    const callback = { url: `${node.target}/${reference}`, headers: { 'x-key': reference } };
    return send(token, { tasks: [{ ...task, callback, signature: name }] });
  };
  assert.match((await probe(viewer, 'known')).text, /"result":"changed"/);
  assert.deepEqual(await probe(viewer, 'missing'), await probe(viewer, 'known'));
  assert.match((await probe(ROOT_TOKEN, 'missing')).text, /"refused"/);
  const malformed = { ...task, callback: { url: 'ftp://127.0.0.1/' } };
  assert.match((await send(viewer, { tasks: [malformed] })).text, /"refused"/);
});

test("a viewer's dry run compares the real values without showing them, and its export refuses a mask", async (t) => {
  const node = await startTenantNode(t, { known: 'a-value' });
  const viewer = await node.createToken('viewer', { role: 'viewer' });
  const file = join(createTemporaryDirectory(t), 'tasks.json');
  const run = async (token: string, ...words: string[]) =>
    JSON.stringify(await runCliInProcess([...words, '--server', node.url], { XCRON_API_TOKEN: token }));
  const apply = (token: string, changes: object, ...flags: string[]) => {
    const { key, path, query, header, topic, body } = { key: 'a', path: 'x', body: '…', ...STORED, ...changes };
    const headers = { authorization: header, 'x-api-key': STORED.header };
    const callback = { url: `${node.target}/${path}?token=${query}`, headers, body };
    const task = { key, schedule: '@daily', callback, on_failure: { url: `${node.target}/${topic}` } };
    writeFileSync(file, JSON.stringify({ set: 's', tasks: [task] }));
    return run(token, 'apply', file, '--prune', ...flags);
  };
  const STORED = { query: 'hush-query', header: 'Bearer hush-header', topic: 'hush-topic' };
  await apply(ROOT_TOKEN, {});
  for (const [changes, expected] of [
    [{}, []],
    [{ header: 'Bearer hush-new' }, ['callback.headers.authorization']],
    [{ query: 'hush-new' }, ['callback.url']],
    [{ path: 'y', topic: 'hush-new' }, ['callback.url', 'on_failure.url']],
    [{ body: 'more…' }, ['callback.body']],
  ] as const) {
    const plan = await apply(viewer, changes, '--dry-run');
    assert.deepEqual(plan.match(/(?:callback|on_failure)\.[\w.-]+/g) ?? [], expected);
    assert.match(plan, expected.length === 0 ? /1 unchanged/ : /1 changed/);
    assert.doesNotMatch(plan, /hush/);
  }
  assert.match(await apply(viewer, { path: 'y' }, '--dry-run'), /\/y\?token=…/);
  assert.match(await apply(viewer, { key: 'b' }, '--dry-run'), /key \(was a\)/);
  assert.doesNotMatch(await apply(viewer, { key: 'b', query: 'hush-new' }, '--dry-run'), /key \(was a\)/);

  for (const flags of [[], ['--all']]) {
    const refused = await run(viewer, 'export', ...flags);
    assert.match(refused, /callback.url of the task \\"a\\" is masked for your token/);
    assert.doesNotMatch(refused, /tasks:/);
    assert.match(await run(ROOT_TOKEN, 'export', ...flags), /hush-query/);
  }
  const secret = '$' + '{secret:known}';
  const callback = {
    url: `${node.target}/?token=${secret}`,
    headers: { authorization: `Bearer ${secret}` },
    body: '…',
  };
  const on_failure = { url: `${node.target}/hooks/${secret}` };
  await node.call(ROOT_TOKEN, 'PUT', '/v1/tasks/key:a', { schedule: '@daily', callback, on_failure });
  assert.equal(await run(viewer, 'export'), await run(ROOT_TOKEN, 'export'));
});

test("a health check is sent with its key, which a viewer's dry run and export do not get", async (t) => {
  const node = await startTenantNode(t);
  const viewer = await node.createToken('viewer', { role: 'viewer' });
  const file = join(createTemporaryDirectory(t), 'tasks.json');
  const run = async (token: string, ...words: string[]) =>
    JSON.stringify(await runCliInProcess([...words, '--server', node.url], { XCRON_API_TOKEN: token }));
  const apply = (token: string, check: string, ...flags: string[]) => {
    writeFileSync(file, JSON.stringify({ health_checks: [{ url: node.target, health_check: check }] }));
    return run(token, 'apply', file, ...flags);
  };
  await apply(ROOT_TOKEN, '/up?deep=1&key=hush');
  await node.clock.advance('11s');
  assert.ok(node.received.some(({ url }) => url === '/up?deep=1&key=hush'));

  const same = await apply(viewer, '/up?deep=1&key=hush', '--dry-run');
  assert.match(same, /1 unchanged/);
  assert.match(same, /masked for your token, and was not compared/);
  const moved = await apply(viewer, '/ready?key=hush', '--dry-run');
  assert.match(moved, /\/ready\?key=…/);
  assert.doesNotMatch(same + moved, /hush/);
  assert.match(await run(viewer, 'export', '--all'), /"code":1,"out":"".*is masked for your token/);

  assert.doesNotMatch(await apply(ROOT_TOKEN, '/up?deep=1&key=hush'), /masked|1 changed/);
  assert.match(await apply(ROOT_TOKEN, '/up?deep=1&key=other'), /1 changed/);
  assert.match(await run(await node.createToken('editor', {}), 'export', '--all'), /deep=1&key=other/);
});
