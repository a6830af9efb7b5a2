import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { serveCluster } from '../../../harness/served-cluster.ts';
import { START_MS } from '../../../tasks/scenario.ts';

const CHAT = 'http://chat.test/private-topic';
const PAGER = 'http://pager.test/';

async function start(
  t: TestContext,
  nodeIds: readonly string[],
  status: number,
  onProblemUrl = PAGER,
  onFailureUrl = CHAT,
) {
  const logged: (string | null)[] = [];
  const served = await serveCluster(nodeIds, START_MS, undefined, {
    events: { alertChannelChanged: (_, problem) => logged.push(problem) },
    settingsOf: () => ({ onFailureUrl, onProblemUrl }),
  });
  const { cluster, clock, request } = served;
  t.after(async () => {
    await served.stop();
    assert.deepEqual(cluster.failures, []);
  });
  const statuses = { [CHAT]: status, [PAGER]: 200 };
  cluster.setTargetStatus(({ url }) => statuses[url] ?? 404);
  const post = async (path: string, json: object) => {
    assert.ok((await request('POST', path, { json })).status < 300);
    await clock.advance(200);
  };
  return {
    ...{ ...served, logged, statuses, post },
    failTask: () => post('/v1/tasks', { schedule: 'now', retry: { attempts: 1 }, callback: { url: 'http://a.test/' } }),
    sendTest: () => post('/v1/notifications/test', { url: CHAT }),
    async problemsAfter(seconds: number) {
      await clock.advance(seconds * 1_000);
      return cluster
        .leader()
        .node.status()
        .problems.map(({ subject }) => subject);
    },
    notified: () =>
      cluster.sent
        .map(({ request }) => JSON.parse(request.body ?? '{}'))
        .filter(({ type }) => type === 'problems.changed')
        .map(({ started }) => (started.length > 0 ? 'started' : 'resolved')),
  };
}

for (const nodeIds of [['n1'], ['n1', 'n2', 'n3']])
  for (const status of [404, 500, 502])
    test(`alerts that get ${status} are one problem until one succeeds, across terms of ${nodeIds}`, async (t) => {
      const { failTask, loseLeader, problemsAfter, notified, logged, statuses } = await start(t, nodeIds, status);
      await failTask();
      await loseLeader();
      assert.deepEqual(await problemsAfter(110), ['--on-failure-url']);
      assert.equal(logged.length, 1);
      assert.match(logged[0], new RegExp(`status ${status}`));
      assert.doesNotMatch(logged[0], /private/);
      await loseLeader();
      assert.deepEqual(await problemsAfter(80), ['--on-failure-url']);
      statuses[CHAT] = 200;
      await failTask();
      await loseLeader();
      assert.deepEqual(await problemsAfter(100), []);
      assert.deepEqual(notified(), ['started', 'resolved']);
    });

test('a test ends a problem but starts none, and a broken channel gets no alert about itself', async (t) => {
  const { failTask, sendTest, problemsAfter, notified, logged, statuses } = await start(t, ['n1'], 404, CHAT);
  await sendTest();
  assert.deepEqual(await problemsAfter(60), []);
  await failTask();
  assert.deepEqual(await problemsAfter(200), ['--on-failure-url']);
  statuses[CHAT] = 200;
  await sendTest();
  assert.deepEqual(await problemsAfter(100), []);
  assert.deepEqual([notified(), logged.slice(1)], [[], [null]]);
});

test('a brief failure is no problem, and two broken channels cause one alert', async (t) => {
  const { failTask, problemsAfter, notified, logged, statuses } = await start(t, ['n1'], 500);
  await failTask();
  await problemsAfter(6);
  statuses[CHAT] = 200;
  assert.deepEqual([await problemsAfter(60), logged], [[], []]);
  Object.assign(statuses, { [CHAT]: 400, [PAGER]: 400 });
  await failTask();
  assert.deepEqual(await problemsAfter(400), ['--on-failure-url', '--on-problem-url']);
  assert.deepEqual(notified(), ['started']);
});

for (const hasElection of [false, true])
  test(`an open circuit breaker is a problem once it holds an alert (election: ${hasElection})`, async (t) => {
    const { post, failTask, loseLeader, problemsAfter, notified } = await start(
      t,
      ['n1'],
      200,
      PAGER,
      'xcron://ops/alert',
    );
    await post('/v1/tasks', { schedule: 'now', callback: { url: 'xcron://ops/other' } });
    assert.deepEqual(await problemsAfter(60), []);
    await failTask();
    if (hasElection) await loseLeader();
    assert.deepEqual(await problemsAfter(110), ['--on-failure-url']);
    assert.deepEqual(notified(), ['started']);
  });
