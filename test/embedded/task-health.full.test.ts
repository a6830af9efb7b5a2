import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Compile } from 'typebox/compile';
import { healthReportSchema } from '../../src/api/http/routes/tasks/task-health.ts';
import type { HealthReport, HealthState } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { HEALTH_STATES } from '../../src/tasks/health/health-states.ts';
import { reservePort } from '../harness/ports.ts';
import { startCallbackTarget } from './callback-target.ts';

const START = '2027-01-01T00:00:30.000Z';
const TOKEN = 'the-token-of-this-test-node-0123456789';
const conforms = Compile(healthReportSchema);

async function setUp(t: TestContext) {
  const clock = movableClock(START);
  const target = await startCallbackTarget();
  target.respond = ({ path }) => (path.startsWith('/broken') ? 400 : 204);
  t.after(() => target.close());
  const node = await startNode({ clock, token: TOKEN, log: () => {} });
  t.after(() => node.stop());
  const { client } = node;
  const send = (path: string, body?: object, token = TOKEN) =>
    fetch(`${node.url}${path}`, {
      method: body === undefined ? 'GET' : 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
  const namesIn = async (health: HealthState) =>
    (await Array.fromAsync(client.list({ health }))).map(({ name }) => name);
  /** Reads the report, and checks that the lists and the task fields agree with it. */
  async function report(): Promise<HealthReport> {
    const read = await client.health();
    assert.ok(conforms.Check(read), JSON.stringify(read));
    const { items } = (await (await send('/v1/tasks?notifications=false&limit=1000&runs=1')).json()) as {
      items: { name: string; state: string; health: HealthState }[];
    };
    assert.equal(read.tasks.total, items.length);
    // The released `xcron export` would write these fields into its file.
    assert.doesNotMatch(await (await send('/v1/tasks')).text(), /"(?:health|health_since|health_cause|queued)":/);
    for (const health of HEALTH_STATES) {
      const names = items
        .filter((task) => task.health === health && task.state !== 'cancelled')
        .map(({ name }) => name);
      assert.deepEqual([read.tasks[health], await namesIn(health)], [names.length, names], health);
    }
    return read;
  }
  const minutely = (name: string, path = '/ok') => ({
    name,
    schedule: '* * * * *',
    retry: { attempts: 1 },
    callback: { url: `${target.url}${path}` },
  });
  return { clock, target, client, send, namesIn, report, minutely };
}

const summarize = ({ incidents }: HealthReport) =>
  incidents.map(({ kind, health, target, cause, task_count }) => [kind, health, target, cause, task_count]);

test('a paused task is overdue from its first missed deadline until it succeeds, and its alert is not counted', async (t) => {
  const { clock, client, send, report, minutely, target } = await setUp(t);
  const { id } = await client.create({
    ...minutely('report'),
    expect: { within: '2s' },
    on_failure: { url: `${target.url}/alert` },
  });
  const paused = await client.pause(id);
  assert.deepEqual([paused.health, paused.health_since, paused.health_cause], ['paused', START, null]);
  assert.equal((await report()).tasks.paused, 1);

  // After an hour, the task's history no longer holds the first missed deadline.
  for (const duration of ['1m', '1h']) {
    await clock.advance(duration);
    const task = await client.get(id);
    assert.deepEqual(
      [task?.state, task?.health, task?.health_since, task?.health_cause],
      ['paused', 'overdue', '2027-01-01T00:01:02.000Z', { kind: 'missed_deadline', name: null, alerted: true }],
    );
  }
  const overdue = await report();
  assert.deepEqual(overdue.tasks, {
    total: 1,
    overdue: 1,
    failing: 0,
    blocked: 0,
    paused: 0,
    healthy: 0,
    cancelled: 0,
  });
  assert.deepEqual(summarize(overdue), [['missed_deadline', 'overdue', null, null, 1]]);
  assert.deepEqual(await Array.fromAsync(client.list({ failing: true })), []);
  assert.match(await (await send('/metrics')).text(), /^xcron_task_health\{health="overdue"\} 1$/m);

  const countsOf = async (query: string) => {
    const { total } = (await (await send(`/v1/stats?window=day${query}`)).json()) as { total: Record<string, number> };
    return [total.created, total.fires, total.succeeded];
  };
  assert.deepEqual(await countsOf(''), [2, 1, 1]);
  assert.deepEqual(await countsOf('&notifications=false'), [1, 0, 0]);

  await client.resume(id);
  await clock.advance('1m');
  assert.deepEqual((await report()).incidents, []);
  assert.equal((await client.get(id))?.health, 'healthy');
});

test('eight tasks of one dead target are one incident, whether they failed or were never sent', async (t) => {
  const { clock, client, report, minutely, target } = await setUp(t);
  const dead = `http://127.0.0.1:${await reservePort()}`;
  for (let at = 0; at < 8; at += 1)
    await client.create({ name: `dead ${at}`, schedule: `${at} * * * * *`, callback: { url: `${dead}/job-${at}` } });
  await client.create(minutely('fine'));
  await client.create(minutely('broken', '/broken'));
  await client.create({ ...minutely('no worker'), callback: { url: 'xcron://billing/run' } });
  await clock.advance('1m');
  assert.deepEqual(summarize(await report())[0], ['target_down', 'failing', dead, 'connect_refused', 8]);
  // The next due time supersedes the only run that has failed.
  for (let step = 0; step < 40; step += 1) {
    await clock.advance('3s');
    assert.deepEqual(summarize(await client.health())[0], ['target_down', 'failing', dead, 'connect_refused', 8]);
  }
  const read = await report();
  assert.deepEqual(summarize(read), [
    ['target_down', 'failing', dead, 'connect_refused', 8],
    ['failed_runs', 'failing', target.url, 'HTTP 400', 1],
    ['no_worker', 'blocked', 'xcron://billing', null, 1],
  ]);
  assert.deepEqual(read.tasks, { total: 11, overdue: 0, failing: 2, blocked: 8, paused: 0, healthy: 1, cancelled: 0 });
  assert.deepEqual(
    read.incidents.map(({ since, tasks }) => [since.slice(0, 16), tasks.length]),
    [5, 1, 1].map((named) => ['2027-01-01T00:01', named]),
  );
});

test('a failing task keeps the time of its first failure, also while paused, and is healthy after a success', async (t) => {
  const { clock, client, report, minutely, target } = await setUp(t);
  const { id } = await client.create(minutely('broken', '/broken'));
  await clock.advance('20m');
  await report();
  const paused = await client.pause(id);
  assert.deepEqual([paused.health, paused.health_since?.slice(0, 16)], ['failing', '2027-01-01T00:01']);
  assert.deepEqual((await report()).tasks, {
    total: 1,
    overdue: 0,
    failing: 1,
    blocked: 0,
    paused: 0,
    healthy: 0,
    cancelled: 0,
  });
  target.respond = () => 204;
  await client.resume(id);
  await clock.advance('1m');
  assert.equal((await report()).tasks.healthy, 1);
});

test('paused scheduling blocks a task once its run is five seconds late', async (t) => {
  const { clock, client, send, report, minutely } = await setUp(t);
  await client.create(minutely('due'));
  await client.create({ ...minutely('not due'), schedule: '@daily' });
  assert.equal((await send('/v1/cluster/pause', {})).status, 200);
  await clock.advance('34s');
  assert.deepEqual((await report()).incidents, []);
  await clock.advance('1s');
  assert.deepEqual(summarize(await report()), [['scheduling_paused', 'blocked', null, null, 1]]);
});

test('a failed notification is an incident that shows only the origin of its URL', async (t) => {
  const { clock, client, report, minutely, target } = await setUp(t);
  await client.create({ ...minutely('fine'), on_success: { url: `${target.url}/broken/hidden?key=hidden` } });
  await clock.advance('2m');
  const read = await report();
  assert.deepEqual(summarize(read), [['notification_failed', 'failing', target.url, 'HTTP 400', 2]]);
  assert.deepEqual([read.tasks.total, read.tasks.healthy], [1, 1]);
  assert.doesNotMatch(JSON.stringify(read), /hidden|broken/);
});

test('a scoped token sees only its own tasks and incidents', async (t) => {
  const { clock, send, minutely } = await setUp(t);
  const worker = { ...minutely('mail'), callback: { url: 'xcron://mailer/send' } };
  await send('/v1/namespaces/mail/tasks', worker);
  await send('/v1/namespaces/mail/tasks', { ...minutely('fine'), tags: ['a', 'b'] });
  await send('/v1/namespaces/shop/tasks', { ...minutely('shop', '/broken'), tags: ['a'] });
  await clock.advance('1m');
  const createToken = async (name: string, scope: object) =>
    ((await (await send('/v1/tokens', { name, role: 'viewer', ...scope })).json()) as { token: string }).token;
  const read = async (query: string, token?: string) => {
    const { tasks, incidents } = (await (await send(`/v1/health${query}`, undefined, token)).json()) as HealthReport;
    return [tasks.total, tasks.healthy, ...incidents.map(({ kind }) => kind)];
  };
  const mail = await createToken('mail', { namespace: 'mail' });
  assert.deepEqual(await read('', mail), [2, 1, 'no_worker']);
  assert.deepEqual(await read('?namespace=shop'), [1, 0, 'failed_runs']);
  assert.deepEqual(await read('', await createToken('tagged', { tags: ['a', 'b'] })), [2, 1, 'failed_runs']);
  assert.equal((await send('/v1/health?namespace=shop', undefined, mail)).status, 403);
  assert.deepEqual(await (await send('/v1/tasks?health=failing', undefined, mail)).json(), {
    items: [],
    next_cursor: null,
  });
});

test('lists and bulk actions page through the tasks of one health state', async (t) => {
  const { clock, client, send, report, minutely } = await setUp(t);
  const drafts = Array.from({ length: 260 }, (_, at) => ({
    ...minutely(`task ${at}`, at % 2 === 0 ? '/broken' : '/ok'),
    schedule: '1 0 * * *',
  }));
  await client.putAll(drafts);
  await clock.advance('1m');
  assert.equal((await report()).tasks.failing, 130);
  const newest = (await (await send('/v1/tasks?health=failing&order=newest&limit=2')).json()) as {
    items: { name: string }[];
  };
  assert.deepEqual(
    newest.items.map(({ name }) => name),
    ['task 258', 'task 256'],
  );
  assert.equal((await client.pauseAll({ health: 'healthy' })).done, 130);
  assert.equal((await client.cancelAll({ health: 'failing' })).done, 130);
  assert.deepEqual((await report()).tasks, {
    total: 260,
    overdue: 0,
    failing: 0,
    blocked: 0,
    paused: 130,
    healthy: 0,
    cancelled: 130,
  });
});

test('a dead letter stays resolved after retention has deleted the success that followed it', async (t) => {
  const { clock, client, report, minutely, target } = await setUp(t);
  const { id } = await client.create({ ...minutely('nightly'), schedule: '@daily', history: { age: '1h' } });
  const runNextNight = async (status: number) => {
    target.respond = () => status;
    await clock.advance('1d');
  };
  await runNextNight(400);
  assert.equal((await report()).tasks.failing, 1);
  await runNextNight(204);
  // Retention uses log time, which advances only with a new entry.
  await client.create({ ...minutely('hourly'), schedule: '@hourly' });
  const listStates = async () => (await Array.fromAsync(client.executions(id))).map(({ state }) => state);
  for (let hours = 0; hours < 20 && (await listStates()).length > 1; hours += 1) await clock.advance('1h');
  assert.deepEqual(await listStates(), ['failed']);
  assert.equal((await report()).tasks.failing, 0);

  await runNextNight(400);
  const { health, health_since } = await client.get(id);
  assert.deepEqual([health, health_since?.slice(0, 10)], ['failing', '2027-01-04']);
});

test('the successful retry of an old dead letter does not resolve a newer failure', async (t) => {
  const { clock, client, report, minutely, target } = await setUp(t);
  const { id } = await client.create({ ...minutely('nightly'), schedule: '@daily' });
  for (const status of [400, 204, 204, 204, 204, 400]) {
    target.respond = () => status;
    await clock.advance('1d');
  }
  assert.equal((await report()).tasks.failing, 1);
  target.respond = () => 204;
  await client.retry({ task_id: id, run: 1 });
  await clock.advance('1m');
  assert.equal((await client.execution(id, 1))?.state, 'succeeded');
  assert.equal((await report()).tasks.failing, 1);
});
