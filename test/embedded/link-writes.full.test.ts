import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '../../src/client/client.ts';
import { startNode } from '../../src/embedded/embedded.ts';
import { ANCESTORS_MAX } from '../../src/tasks/limits.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

const ADMIN_TOKEN = 'a-token-that-is-long-enough-for-a-node';

test('a write of `after` is refused with its cause, also in a dry run', async (t) => {
  const { put, client, toTask } = await startLinkedTasks(t);
  await put('a', { schedule: NIGHTLY });
  await put('b', { after: ['a'] });
  await put('other', { schedule: '0 3 * * *' });
  await put('once', { schedule: '2030-01-01T00:00:00Z' });
  for (const [key, fields, path, message] of [
    ['x', { after: ['typo'] }, '/after', /no scheduled or paused task has the key "typo"/],
    ['x', { after: ['x'] }, '/after', /wait for itself/],
    ['a', { after: ['b'], schedule: NIGHTLY }, '/after', /cycle/],
    ['x', { after: ['once'] }, '/after', /one-time task/],
    ['x', { after: ['a'], schedule: 'in 1h' }, '/after', /only to recurring tasks/],
    ['x', { after: ['a', 'other'] }, '/after', /give the task a schedule/],
    ['x', { after: ['a'], jitter: '5m' }, '/jitter', /also inherits "jitter"/],
    ['b', { schedule: '@after' }, '/schedule', /needs "after"/],
  ] as const)
    for (const dryRun of [true, false]) {
      const [{ error }] = await client().putAll([{ ...toTask(key, fields), key }], { dryRun });
      assert.deepEqual([error?.code, error?.errors[0].path], ['schedule_refused', path], JSON.stringify(fields));
      assert.match(error.detail, message);
    }
  await assert.rejects(client().update({ key: 'once' }, { after: ['a'] }), /only to recurring tasks/);
  await assert.rejects(put('x', { after: [] }), /schedule is required/);
});

test('concurrent writes form no cycle, and neither does a key that was free', async (t) => {
  const { put, client } = await startLinkedTasks(t);
  await put('a', { schedule: NIGHTLY });
  await put('b', { schedule: NIGHTLY });
  const outcomes = await Promise.allSettled([
    client().update({ key: 'a' }, { after: ['b'] }),
    client().update({ key: 'b' }, { after: ['a'] }),
  ]);
  assert.deepEqual(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
  await put('first', { schedule: NIGHTLY });
  await put('second', { after: ['first'] });
  await put('third', { after: ['second'] });
  await client().cancel({ key: 'first' });
  await assert.rejects(client().update({ key: 'third' }, { key: 'first' }), /cycle/);
  // A worker repeats its definitions at every start.
  assert.match(String((await put('second', { after: ['first'] })).warnings), /"first" is cancelled/);
});

test('a bulk write orders its tasks, and limits the ancestors from both ends of a chain', async (t) => {
  const { put, client, toTask } = await startLinkedTasks(t);
  const chain = Array.from({ length: ANCESTORS_MAX + 2 }, (_, at) => ({
    ...toTask(`${at}`, at === 0 ? { schedule: NIGHTLY } : { after: [`step-${at - 1}`] }),
    key: `step-${at}`,
  })).toReversed();
  const resultsOf = async (tasks, dryRun) => (await client().putAll(tasks, { dryRun })).map(({ result }) => result);
  const created = Array(ANCESTORS_MAX + 1).fill('created');
  assert.deepEqual(await resultsOf(chain, true), ['refused', ...created]);
  assert.deepEqual(await resultsOf(chain, false), ['refused', ...created]);
  await put('root', { schedule: NIGHTLY });
  await assert.rejects(client().update({ key: 'step-0' }, { after: ['root'] }), /at most 100 tasks/);
});

test('a bulk write names a cycle as the cause, for its members only', async (t) => {
  const { put, client, toTask } = await startLinkedTasks(t);
  await put('stored', { schedule: NIGHTLY });
  const links = {
    behind: ['z'],
    last: ['behind'],
    x: ['y', 'free'],
    y: ['z'],
    z: ['x'],
    free: ['stored'],
    self: ['self'],
  };
  const tasks = Object.entries(links).map(([key, after]) => ({ ...toTask(key, { after }), key }));
  for (const dryRun of [true, false]) {
    const results = await client().putAll(tasks, { dryRun });
    const causes = results.map(
      ({ result, error }) => /cycle|itself|has the key/.exec(error?.detail ?? error?.message)?.[0] ?? result,
    );
    assert.deepEqual(causes, ['has the key', 'has the key', 'cycle', 'cycle', 'cycle', 'created', 'itself']);
  }
});

test('a very long `after` is told its own limit', async (t) => {
  const { url, toTask } = await startLinkedTasks(t);
  const task = toTask('a', { after: Array.from({ length: 3_000 }, (_, at) => `key-${at}`) });
  for (const [path, body] of [
    ['tasks', task],
    ['tasks/bulk', { tasks: [task] }],
  ]) {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    assert.match(await (await fetch(`${url()}/v1/${path}`, request)).text(), /\/after must have at most 20 items/);
  }
});

test('a dry run checks links against the tasks that its earlier items would write', async (t) => {
  const { put, client, toTask } = await startLinkedTasks(t);
  await put('a', { schedule: NIGHTLY, timezone: 'Europe/Berlin' });
  await put('b', { after: ['a'] });
  const write = async (tasks: Record<string, object>, dryRun: boolean) => {
    const items = Object.entries(tasks).map(([key, fields]) => ({ ...toTask(key, fields), key }));
    return (await client().putAll(items, { dryRun })).map(({ result, changed }) => [result, ...changed].join(' '));
  };
  for (const [tasks, results] of [
    [
      { a: { schedule: NIGHTLY, timezone: 'Europe/Berlin' }, b: { after: ['a'], name: 'renamed' } },
      ['unchanged', 'changed name'],
    ],
    [{ hourly: { schedule: '@hourly' }, join: { after: ['a', 'hourly'] } }, ['created', 'refused']],
    [{ once: { schedule: 'in 1d' }, next: { after: ['once'] } }, ['created', 'refused']],
    [
      { join: { after: ['a', 'b'] }, a: { schedule: '0 3 * * *', timezone: 'Europe/Berlin' } },
      ['created', 'changed schedule'],
    ],
  ] as const)
    for (const dryRun of [true, false]) assert.deepEqual(await write(tasks, dryRun), results);
});

test('a write warns of an upstream task that is due too late, in either season', async (t) => {
  const { put, client } = await startLinkedTasks(t);
  await put('utc', { schedule: '30 0 * * *' });
  await put('weekly', { schedule: '0 2 * * 0' });
  await put('often', { schedule: '*/10 * * * *' });
  for (const [fields, pattern] of [
    [{ after: ['utc'], schedule: '15 0 * * *' }, /^"utc" is due 15m after this task/],
    [{ after: ['utc'], schedule: '0 2 * * *', timezone: 'Europe/Berlin' }, /^for a part of the year, "utc" is due 30m/],
    [{ after: ['weekly'], schedule: '0 8 * * *' }, /"weekly" has no successful run yet/],
    [{ after: ['utc'], timezone: 'Asia/Tokyo' }, /^"timezone" has no effect/],
    [{ after: ['utc'], schedule: '30 0 * * *' }, /^undefined$/],
    [{ after: ['often'], schedule: '55 2 * * *' }, /^undefined$/],
    [{ schedule: NIGHTLY }, /^the task no longer runs after "often"$/],
  ] as const)
    assert.match(String((await put('b', fields)).warnings), pattern);
  await put('b', { after: ['utc'] });
  const { matched, refused } = await client().runAll({ all: true });
  assert.deepEqual([matched, refused?.length], [3, 1]);
  assert.match(String((await client().cancelAll({ key: 'utc' }, { dryRun: true })).warnings), /will fail .*: b$/);
  assert.equal((await client().cancelAll({ all: true }, { dryRun: true })).warnings, undefined);
});

test('a write warns of the weeks in which only one of two time zones has changed its clocks', async (t) => {
  const { put } = await startLinkedTasks(t);
  const warning = /^for a part of the year, "a" is due 30m after this task/;
  for (const [upstream, upstreamZone, schedule, timezone, pattern] of [
    ['0 7 * * *', 'Europe/London', '30 2 * * *', 'America/New_York', warning],
    ['0 14 * * 3', 'Europe/London', '30 9 * * 3', 'America/New_York', warning],
    ['0 7 * * *', 'Europe/London', '30 3 * * *', 'America/New_York', /^undefined$/],
    // Both tasks keep their order on the day on which 02:30 does not exist.
    ['30 2 * * *', 'Europe/Berlin', '0 3 * * *', 'Europe/Berlin', /^undefined$/],
  ] as const) {
    await put('a', { schedule: upstream, timezone: upstreamZone });
    assert.match(String((await put('b', { after: ['a'], schedule, timezone })).warnings), pattern, schedule);
  }
});

test('a restricted token can neither see nor take a key that others wait for', async (t) => {
  const node = await startNode({ dataDir: null, token: ADMIN_TOKEN });
  t.after(() => node.stop());
  const admin = node.client;
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}`, 'content-type': 'application/json' };
  const body = JSON.stringify({ name: 'team', role: 'editor', tags: ['team'] });
  const { token } = await (await fetch(`${node.url}/v1/tokens`, { method: 'POST', headers, body })).json();
  const team = connect({ url: node.url, token });
  const task = { schedule: DISTANT_CRON, callback: { url: 'http://127.0.0.1:9/' } };
  const { task: secret } = await admin.put('secret', task);
  await admin.put('waits', { ...task, after: ['secret'] });
  const own = { ...task, tags: ['team'] };
  await assert.rejects(team.put('mine', { ...own, after: ['secret'] }), /no scheduled or paused task has the key/);
  for (const [key, remedy] of [
    ['key:secret', 'write "secret", without "key:"'],
    ['key:absent', 'write "absent", without "key:"'],
    [
      secret.id,
      `write the key of the task, not its ID. "xcron task show NAME" shows a task's key, and "xcron task update ID --key KEY" sets one`,
    ],
  ]) {
    const [{ error }] = await team.putAll([{ ...own, key: 'mine', after: [key] }]);
    assert.equal(error.errors[0].message, `no scheduled or paused task has the key "${key}": ${remedy}`);
  }
  await admin.cancel({ key: 'secret' });
  await assert.rejects(team.put('secret', own), { code: 'key_taken' });
  await team.put('mine', own);
  await assert.rejects(team.update({ key: 'mine' }, { key: 'secret' }), { code: 'key_taken' });
  // A link from outside changes nothing for the token's own task.
  await admin.update({ key: 'waits' }, { after: ['mine'] });
  assert.equal((await team.put('mine', { ...own, name: 'renamed' })).result, 'changed');
  assert.equal((await team.cancel({ key: 'mine' })).warnings, undefined);
  assert.equal((await team.put('mine', own)).result, 'created');
});
