import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblem, jsonBodyOf, type TestResponse } from '../../api/http/test-server.ts';
import { type ServedCluster, serveCluster } from '../../harness/served-cluster.ts';

/**
 * A keyed task keeps its identity when it is rescheduled, corrected, or registered again weeks later. Between two
 * requests the leader is killed, and a different node receives the second request.
 */

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const TEN_MS = Date.UTC(2027, 0, 1, 10);
const TEN = new Date(TEN_MS).toISOString();
const NOON = new Date(TEN_MS + 2 * HOUR_MS).toISOString();
const PATH = '/v1/tasks/key:a';

const url = 'https://shop.example/reminders';
const put = ({ request }: ServedCluster, fields: object, headers = {}, path = PATH): Promise<TestResponse> =>
  request('PUT', path, { json: { callback: { url }, ...fields }, headers });
const resultOf = ({ status, headers, json }: TestResponse) => [
  status,
  headers['xcron-result'],
  (json as { readonly over?: true }).over,
];
/** Returns the hour, URL and body of each callback that was sent. */
const sentBy = ({ cluster }: ServedCluster) =>
  cluster.sent.map(({ atMs, request }) => [Math.floor((atMs - TEN_MS) / HOUR_MS), request.url, request.body]);

async function runsOf({ request }: ServedCluster): Promise<readonly unknown[]> {
  const { items } = jsonBodyOf(await request('GET', `${PATH}/executions`));
  return (items as readonly { readonly state: string }[]).map(({ state }) => state);
}

/** Advances the clock by `days`, and asserts that the finished task has been purged. */
async function advanceUntilPurged(served: ServedCluster, days: number): Promise<void> {
  await served.advanceTo(TEN_MS + days * DAY_MS);
  // Retention uses log time, which advances only with a new entry.
  await put(served, { schedule: '@yearly' }, {}, '/v1/tasks/key:other');
  await served.advanceTo(served.clock.nowMs() + HOUR_MS);
  assertProblem(await served.request('GET', PATH), 'task_not_found');
}

const SCENARIOS: Readonly<Record<string, (served: ServedCluster) => Promise<void>>> = {
  async 'a reminder rescheduled while its target fails is sent only at the new time'(served) {
    served.cluster.setTargetStatus(503);
    await put(served, { schedule: TEN, callback: { url, body: 'old' } });
    await served.advanceTo(TEN_MS);
    assert.ok(sentBy(served).length > 0);
    // The run may be retried until it is rescheduled.
    await served.loseLeader();
    served.cluster.setTargetStatus(200);
    const moved = await put(served, { schedule: NOON, callback: { url, body: 'new' } });
    const before = sentBy(served).length;
    assert.deepEqual(resultOf(moved), [200, 'changed', undefined]);
    assert.deepEqual(await runsOf(served), ['cancelled']);
    await served.advanceTo(TEN_MS + HOUR_MS);
    assert.equal(sentBy(served).length, before);
    await served.advanceTo(Date.parse(NOON));
    assert.deepEqual(sentBy(served).slice(before), [[2, url, 'new']]);
    assert.deepEqual(await runsOf(served), ['succeeded', 'cancelled']);
  },
  async 'the retry of a failed reminder uses the corrected URL'(served) {
    served.cluster.setTargetStatus(404);
    await put(served, { schedule: TEN, callback: { url: 'https://shop.example/wrong' } });
    await served.advanceTo(TEN_MS);
    assert.deepEqual(await runsOf(served), ['failed']);
    await served.loseLeader();
    served.cluster.setTargetStatus(200);
    assert.deepEqual(resultOf(await put(served, { schedule: TEN })), [200, 'changed', undefined]);
    const body = 'corrected';
    assert.equal((await served.request('PATCH', PATH, { json: { callback: { body } } })).status, 200);
    assert.equal(
      (await served.request('POST', '/v1/dead-letters/retry', { json: { filter: { all: true } } })).status,
      200,
    );
    await served.clock.advance(1_000);
    assert.deepEqual(sentBy(served).slice(1), [[0, url, body]]);
    assert.deepEqual(await runsOf(served), ['succeeded']);
  },
  async 'a put for a reminder that was sent 12 days ago creates no task'(served) {
    await put(served, { schedule: TEN });
    await served.advanceTo(TEN_MS);
    await advanceUntilPurged(served, 12);
    await served.loseLeader();
    assert.deepEqual(resultOf(await put(served, { schedule: TEN })), [200, 'unchanged', true]);
    assertProblem(await served.request('GET', PATH), 'task_not_found');
    assert.equal(sentBy(served).length, 1);
  },
  async 'a put for a task that used up its two runs 12 days ago causes no further runs'(served) {
    const task = { schedule: '0 * * * *', max_runs: 2 };
    await put(served, task);
    for (const hour of [0, 1]) await served.advanceTo(TEN_MS + hour * HOUR_MS);
    await advanceUntilPurged(served, 12);
    await served.loseLeader();
    assert.deepEqual(resultOf(await put(served, task)), [200, 'unchanged', true]);
    await served.advanceTo(served.clock.nowMs() + 3 * HOUR_MS);
    assert.equal(sentBy(served).length, 2);
  },
  async 'a task whose last run was 12 days ago is finished even before its end date'(served) {
    const monthly = { schedule: '0 10 1 * *', ends_at: '2027-01-20T00:00:00Z' };
    await put(served, monthly);
    await served.advanceTo(TEN_MS);
    await advanceUntilPurged(served, 12);
    await served.loseLeader();
    assert.deepEqual(resultOf(await put(served, monthly)), [200, 'unchanged', true]);
    assertProblem(await put(served, monthly, {}, '/v1/tasks/key:new'), 'schedule_refused');
  },
  async 'a put stays unchanged after new holidays have removed every run, also once the task is purged'(served) {
    const setHolidays = (days: readonly string[]) => served.request('PUT', '/v1/calendars/office', { json: days });
    const period = { starts_at: '2027-01-20T00:00:00Z', ends_at: '2027-01-22T00:00:00Z' };
    const sale = { schedule: '0 10 * * *', except: ['office'], ...period };
    await setHolidays(['2027-12-24']);
    await put(served, sale);
    await setHolidays(['2027-01-20', '2027-01-21']);
    await served.loseLeader();
    assert.deepEqual(resultOf(await put(served, sale)), [200, 'unchanged', undefined]);
    assertProblem(await put(served, { ...sale, schedule: '0 11 * * *' }), 'schedule_refused');
    await advanceUntilPurged(served, 12);
    assert.deepEqual(resultOf(await put(served, sale)), [200, 'unchanged', true]);
    assertProblem(await put(served, sale, {}, '/v1/tasks/key:new'), 'schedule_refused');
  },
  async 'a finished task refuses an end with a mistyped year'(served) {
    const task = { schedule: '0 * * * *', max_runs: 1 };
    await put(served, task);
    await served.advanceTo(TEN_MS);
    await served.loseLeader();
    const mistyped = { ends_at: '2026-02-01T00:00:00Z' };
    assertProblem(await served.request('PATCH', PATH, { json: mistyped }), 'schedule_refused');
    assertProblem(await put(served, { ...task, ...mistyped }), 'schedule_refused');
    assertProblem(await put(served, { schedule: '30 * * * *', ...mistyped }), 'schedule_refused');
  },
  async 'the same key in two namespaces identifies two tasks'(served) {
    const putFor = (team: string) =>
      put(served, { schedule: TEN, name: team }, {}, `/v1/namespaces/${team}/tasks/key:cleanup`);
    assert.deepEqual(resultOf(await putFor('billing')), [201, 'created', undefined]);
    await served.loseLeader();
    assert.deepEqual(resultOf(await putFor('mail')), [201, 'created', undefined]);
    assert.deepEqual(resultOf(await putFor('billing')), [200, 'unchanged', undefined]);
    await served.advanceTo(TEN_MS);
    assert.equal(sentBy(served).length, 2);
  },
  async 'a put with If-None-Match: * does not overwrite an existing key'(served) {
    await put(served, { schedule: TEN });
    await served.loseLeader();
    assertProblem(await put(served, { schedule: NOON }, { 'if-none-match': '*' }), 'version_mismatch');
    assert.equal(jsonBodyOf(await served.request('GET', PATH)).schedule, TEN);
  },
  async 'the ETag of a deleted task does not delete the next one with its key'(served) {
    await put(served, { schedule: TEN });
    const { etag } = (await served.request('GET', PATH)).headers;
    await served.request('DELETE', PATH);
    await served.loseLeader();
    assert.deepEqual(resultOf(await put(served, { schedule: TEN })), [201, 'created', undefined]);
    assertProblem(await served.request('DELETE', PATH, { headers: { 'if-match': etag } }), 'version_mismatch');
    assert.equal(jsonBodyOf(await served.request('GET', PATH)).state, 'scheduled');
  },
  async 'a completed task whose max_runs is raised from 2 to 5 has 5 runs in total'(served) {
    const task = { schedule: '0 * * * *', max_runs: 2 };
    const { id } = jsonBodyOf(await put(served, task));
    for (const hour of [0, 1]) await served.advanceTo(TEN_MS + hour * HOUR_MS);
    await served.loseLeader();
    const raised = await put(served, { ...task, max_runs: 5 });
    assert.deepEqual([...resultOf(raised), jsonBodyOf(raised).id], [200, 'changed', undefined, id]);
    for (const hour of [2, 3, 4, 5, 6]) await served.advanceTo(TEN_MS + hour * HOUR_MS);
    assert.deepEqual(
      sentBy(served).map(([hour]) => hour),
      [0, 1, 2, 3, 4],
    );
  },
};

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  for (const [row, scenario] of Object.entries(SCENARIOS))
    test(`${row}, on ${names.length === 1 ? 'one node' : 'three nodes'}`, async () => {
      const served = await serveCluster(names, TEN_MS - HOUR_MS / 2);
      await scenario(served);
      assert.deepEqual(served.cluster.failures, []);
      await served.stop();
    });
