import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblem, fieldsOf, type Told } from '../http/serving.ts';
import { type ServedCluster, serveCluster } from './served-cluster.ts';

/**
 * A task stays the same task for life: moved, corrected, and registered again after weeks. Between two requests the
 * leader is killed, and another node gets the second one.
 */

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const TEN_MS = Date.UTC(2027, 0, 1, 10);
const TEN = new Date(TEN_MS).toISOString();
const NOON = new Date(TEN_MS + 2 * HOUR_MS).toISOString();
const PATH = '/v1/tasks/key:a';

const url = 'https://shop.example/reminders';
const put = ({ ask }: ServedCluster, fields: object, headers = {}, path = PATH): Promise<Told> =>
  ask('PUT', path, { json: { callback: { url }, ...fields }, headers });
const resultOf = ({ status, headers, json }: Told) => [
  status,
  headers['xcron-result'],
  (json as { readonly over?: true }).over,
];
/** When each request was sent, where to, and with which text. */
const sentBy = ({ cluster }: ServedCluster) =>
  cluster.sent.map(({ atMs, request }) => [Math.floor((atMs - TEN_MS) / HOUR_MS), request.url, request.body]);

async function runsOf({ ask }: ServedCluster): Promise<readonly unknown[]> {
  const { items } = fieldsOf(await ask('GET', `${PATH}/executions`));
  return (items as readonly { readonly state: string }[]).map(({ state }) => state);
}

/** Days later, when nothing is left of tasks that are over. */
async function daysLater(at: ServedCluster, days: number): Promise<void> {
  await at.until(TEN_MS + days * DAY_MS);
  // Ages are measured by the time in the log, which only moves on with a new entry.
  await put(at, { schedule: '@yearly' }, {}, '/v1/tasks/key:other');
  await at.until(at.clock.nowMs() + HOUR_MS);
  assertProblem(await at.ask('GET', PATH), 'task_not_found');
}

const ROWS: Readonly<Record<string, (at: ServedCluster) => Promise<void>>> = {
  async 'a reminder that is moved while its target fails comes at the new time only'(at) {
    at.cluster.targetsAnswer(503);
    await put(at, { schedule: TEN, callback: { url, body: 'old' } });
    await at.until(TEN_MS);
    assert.ok(sentBy(at).length > 0);
    // It may be tried again until it is moved.
    await at.loseLeader();
    at.cluster.targetsAnswer(200);
    const moved = await put(at, { schedule: NOON, callback: { url, body: 'new' } });
    const before = sentBy(at).length;
    assert.deepEqual(resultOf(moved), [200, 'changed', undefined]);
    assert.deepEqual(await runsOf(at), ['cancelled']);
    await at.until(TEN_MS + HOUR_MS);
    assert.equal(sentBy(at).length, before);
    await at.until(Date.parse(NOON));
    assert.deepEqual(sentBy(at).slice(before), [[2, url, 'new']]);
    assert.deepEqual(await runsOf(at), ['succeeded', 'cancelled']);
  },
  async 'a reminder that failed on a wrong URL gets the right one, and a retry uses it'(at) {
    at.cluster.targetsAnswer(404);
    await put(at, { schedule: TEN, callback: { url: 'https://shop.example/wrong' } });
    await at.until(TEN_MS);
    assert.deepEqual(await runsOf(at), ['failed']);
    await at.loseLeader();
    at.cluster.targetsAnswer(200);
    assert.deepEqual(resultOf(await put(at, { schedule: TEN })), [200, 'changed', undefined]);
    const body = 'corrected';
    assert.equal((await at.ask('PATCH', PATH, { json: { callback: { body } } })).status, 200);
    assert.equal((await at.ask('POST', '/v1/dead-letters/retry', { json: { filter: { all: true } } })).status, 200);
    await at.clock.advance(1_000);
    assert.deepEqual(sentBy(at).slice(1), [[0, url, body]]);
    assert.deepEqual(await runsOf(at), ['succeeded']);
  },
  async 'a reminder that came 12 days ago is over, and creates nothing'(at) {
    await put(at, { schedule: TEN });
    await at.until(TEN_MS);
    await daysLater(at, 12);
    await at.loseLeader();
    assert.deepEqual(resultOf(await put(at, { schedule: TEN })), [200, 'unchanged', true]);
    assertProblem(await at.ask('GET', PATH), 'task_not_found');
    assert.equal(sentBy(at).length, 1);
  },
  async 'a task that had its two runs 12 days ago has no more of them'(at) {
    const task = { schedule: '0 * * * *', max_runs: 2 };
    await put(at, task);
    for (const hour of [0, 1]) await at.until(TEN_MS + hour * HOUR_MS);
    await daysLater(at, 12);
    await at.loseLeader();
    assert.deepEqual(resultOf(await put(at, task)), [200, 'unchanged', true]);
    await at.until(at.clock.nowMs() + 3 * HOUR_MS);
    assert.equal(sentBy(at).length, 2);
  },
  async 'a task that had its last run 12 days ago is over, though its end is still to come'(at) {
    const monthly = { schedule: '0 10 1 * *', ends_at: '2027-01-20T00:00:00Z' };
    await put(at, monthly);
    await at.until(TEN_MS);
    await daysLater(at, 12);
    await at.loseLeader();
    assert.deepEqual(resultOf(await put(at, monthly)), [200, 'unchanged', true]);
    assertProblem(await put(at, monthly, {}, '/v1/tasks/key:new'), 'schedule_refused');
  },
  async 'two teams with the same key have two tasks'(at) {
    const of = (team: string) => put(at, { schedule: TEN, name: team }, {}, `/v1/namespaces/${team}/tasks/key:cleanup`);
    assert.deepEqual(resultOf(await of('billing')), [201, 'created', undefined]);
    await at.loseLeader();
    assert.deepEqual(resultOf(await of('mail')), [201, 'created', undefined]);
    assert.deepEqual(resultOf(await of('billing')), [200, 'unchanged', undefined]);
    await at.until(TEN_MS);
    assert.equal(sentBy(at).length, 2);
  },
  async 'a put with If-None-Match: * leaves a key alone that exists'(at) {
    await put(at, { schedule: TEN });
    await at.loseLeader();
    assertProblem(await put(at, { schedule: NOON }, { 'if-none-match': '*' }), 'version_mismatch');
    assert.equal(fieldsOf(await at.ask('GET', PATH)).schedule, TEN);
  },
  async 'the ETag of a deleted task does not delete the next one with its key'(at) {
    await put(at, { schedule: TEN });
    const { etag } = (await at.ask('GET', PATH)).headers;
    await at.ask('DELETE', PATH);
    await at.loseLeader();
    assert.deepEqual(resultOf(await put(at, { schedule: TEN })), [201, 'created', undefined]);
    assertProblem(await at.ask('DELETE', PATH, { headers: { 'if-match': etag } }), 'version_mismatch');
    assert.equal(fieldsOf(await at.ask('GET', PATH)).state, 'scheduled');
  },
  async 'a completed task whose max_runs is raised from 2 to 5 has 5 runs in all'(at) {
    const task = { schedule: '0 * * * *', max_runs: 2 };
    const { id } = fieldsOf(await put(at, task));
    for (const hour of [0, 1]) await at.until(TEN_MS + hour * HOUR_MS);
    await at.loseLeader();
    const raised = await put(at, { ...task, max_runs: 5 });
    assert.deepEqual([...resultOf(raised), fieldsOf(raised).id], [200, 'changed', undefined, id]);
    for (const hour of [2, 3, 4, 5, 6]) await at.until(TEN_MS + hour * HOUR_MS);
    assert.deepEqual(
      sentBy(at).map(([hour]) => hour),
      [0, 1, 2, 3, 4],
    );
  },
};

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  for (const [row, happens] of Object.entries(ROWS))
    test(`${row}, on ${names.length === 1 ? 'one node' : 'three nodes'}`, async () => {
      const at = await serveCluster(names, TEN_MS - HOUR_MS / 2);
      await happens(at);
      assert.deepEqual(at.cluster.failures, []);
      await at.stop();
    });
