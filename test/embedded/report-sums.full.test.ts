import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { sendJson } from '../harness/client.ts';
import { startRestartableNode } from './restartable-node.ts';

/** Gives each kind of one-time work every outcome, over several days. */
async function startEventfulNode(t) {
  const node = await startRestartableNode(t, '2027-03-01T00:00:00Z');
  const { clock, target, url, client, stopUntil, put } = node;
  target.respond = ({ path }) => (path === '/bad' ? 400 : 204);
  await put('daily', { schedule: '0 9 * * *' });
  const kinds = [
    (path, fields) => sendJson('POST', `${url()}/v1/tasks`, { callback: { url: `${target.url}/${path}` }, ...fields }),
    ...['', '/namespaces/eu'].map((prefix) => async (path, { schedule, ...options }) => {
      const job = { app: 'shop', job: 'mail', url: `${target.url}/${path}`, at: schedule, options };
      const { items } = await sendJson('POST', `${url()}/v1${prefix}/jobs`, { jobs: [job] });
      return items[0].id === undefined ? assert.fail(JSON.stringify(items)) : items[0];
    }),
  ];
  const rerun = [];
  for (const create of kinds) {
    for (const time of ['01T10', '01T23', '02T00', '02T10', '02T11', '09T00'])
      await create('good', { schedule: `2027-03-${time}:00:00Z` });
    await create('bad', { schedule: '2027-03-02T10:00:00Z' });
    await create('good', { schedule: '2027-03-03T10:00:00Z', give_up_after: '1m' });
    const change = async (action, schedule) => client()[action]((await create('good', { schedule })).id);
    for (const action of ['pause', 'cancel', 'run', 'skip']) await change(action, '2027-03-02T12:00:00Z');
    await change('run', '2027-03-09T00:00:00Z');
    rerun.push((await create('good', { schedule: '2027-03-01T12:00:00Z' })).id);
  }
  await clock.advance('2027-03-03T00:00:00Z');
  for (const id of rerun) await client().run(id);
  await clock.advance('1m');
  await stopUntil('2027-03-04T00:00:00Z');
  await clock.advance('1h');
  return node;
}

async function readItems(url, query) {
  const items = [];
  for (let cursor = ''; cursor !== null;) {
    const page = await sendJson('GET', `${url}/v1/report?${query}${cursor && `&cursor=${cursor}`}`);
    items.push(...page.items);
    cursor = page.next_cursor;
  }
  return items;
}

function countByType(items) {
  const counts = {};
  for (const { task, kind, tasks = 1, days, exceptions, unknown_period } of items) {
    const add = (what, count) => {
      const key = `${kind} ${task.namespace} ${task.name} ${what}`;
      counts[key] = (counts[key] ?? 0) + count;
    };
    add('tasks', tasks);
    add(JSON.stringify(unknown_period), tasks);
    for (const { date, outcomes } of days)
      for (const [outcome, count] of Object.entries(outcomes)) add(`${date} ${outcome}`, count);
    for (const { outcome, from, count } of exceptions) add(`${from} ${outcome}`, count);
  }
  return counts;
}

test('the sums of a report count what the reports of the single tasks count', async (t) => {
  const { url } = await startEventfulNode(t);
  for (const period of [
    'since=30d',
    'since=2027-03-02&until=2027-03-02',
    'timezone=Asia/Tokyo',
    'since=1h',
    'since=400d',
  ]) {
    const single = await readItems(url(), period);
    for (const query of ['sum=uneventful', 'sum=uneventful&limit=2', 'sum=idle'])
      assert.deepEqual(
        countByType(await readItems(url(), `${period}&${query}`)),
        countByType(single),
        `${period}&${query}`,
      );
  }
  const listSums = async (query) =>
    (await readItems(url(), query)).flatMap(({ tasks, total }) =>
      tasks === undefined ? [] : `${tasks} ${total.succeeded}`,
    );
  assert.deepEqual(await listSums('sum=uneventful'), ['7 5', '7 5', '7 5']);
  assert.deepEqual(await listSums('sum=idle&since=2027-03-02'), ['4 0', '4 0', '4 0']);
});

test('the table of a report has one row for each job type also in a pipe, and CSV one for each task', async (t) => {
  const { url } = await startEventfulNode(t);
  const report = async (...flags) =>
    (await runCliInProcess(['report', '--since', '2027-03-02', ...flags, '--server', url()])).out;
  assert.match(await report(), /^shop:mail +8 +4 +2 +2 +0 +0 .*\neu\/shop:mail +8 +4 .*15 tasks and 2 job types/ms);
  const due = (await readItems(url(), 'since=2027-03-02')).flatMap(({ task, days }) => days.map(() => task.id));
  const rows = (await report('--csv')).trim().split('\n').slice(1);
  assert.deepEqual(
    rows.map((row) => /\d+/.exec(row)[0]),
    due,
  );
});
