import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TARGET_LIST_BYTES_MAX } from '../../../src/node/service/limits.ts';
import { buildTargetList, WINDOWS_LISTED_MAX } from '../../../src/node/service/target-queries.ts';
import { runCliInProcess, startFakeNode } from '../../cli/cli-harness.ts';
import { by, leaderOf } from '../../harness/cluster-actions.ts';
import { serveCluster } from '../../harness/served-cluster.ts';

const ORIGIN = 'https://api.example';
const TOKEN = 'correct-horse-battery-staple';
const ROUTE = `${ORIGIN}/remind`;

test('a follower lists a backlog window, but not for another namespace, until the concurrency is set', async (t) => {
  const served = await serveCluster(['n1', 'n2', 'n3'], Date.UTC(2027, 0, 1, 8, 59, 50), TOKEN);
  t.after(() => served.stop());
  const { cluster, clock } = served;
  await served.loseLeader();
  await clock.advance(1_000);
  cluster.setTargetStatus(504);
  const request = async (token: string, path: string, json?: object) => {
    const headers = { authorization: `Bearer ${token}` };
    const response = await served.request(json ? 'POST' : 'GET', path, { headers, json });
    assert.ok(response.status < 300, response.text);
    return response;
  };
  const createTenant = async (namespace: string, tasks: number, schedule: string) => {
    const { token } = (await request(TOKEN, '/v1/tokens', { name: namespace, role: 'editor', namespace })).json;
    for (let task = 0; task < tasks; task++)
      await request(token, `/v1/namespaces/${namespace}/tasks`, { schedule, callback: { url: ROUTE } });
    return token;
  };
  const own = await createTenant('eu', 70, '2027-01-01T09:00:00Z');
  const other = await createTenant('us', 1, '2027-01-02T09:00:00Z');
  await clock.advance(Date.UTC(2027, 0, 1, 9) - clock.nowMs() + 100);
  cluster.setTargetStatus(null);
  await clock.advance(20_000);

  const readWindows = async (path: string, token = TOKEN) =>
    (await request(token, path)).json.items.find(({ target }) => target === ORIGIN).backlog_windows;
  const windows = [{ route: ROUTE, namespace: 'eu', size: 1, held: 69 }];
  assert.deepEqual(await readWindows('/v1/targets'), windows);
  assert.deepEqual(await readWindows(`/v1/targets/stats?target=${ORIGIN}`, own), windows);
  assert.equal(await readWindows('/v1/targets/stats', other), undefined);

  const proxy = await startFakeNode(t, async ({ url }) => ({ status: 200, body: (await request(TOKEN, url)).text }));
  const { out, err } = await runCliInProcess(['target', 'list', '--server', proxy.url]);
  assert.match(out, /^https:\/\/api\.example\/remind\s+eu\s+1 at once\s+69$/m);
  assert.match(err, /xcron target set ORIGIN --concurrency N/);

  void leaderOf(cluster).node.operate({ type: 'set-target', target: ORIGIN, concurrency: 5 }, by, null);
  await clock.advance(1_000);
  assert.equal(await readWindows('/v1/targets'), undefined);
});

test('an origin lists only the windows that hold the most runs and fit into a message', () => {
  const list = (route: string) => {
    const windows = Array.from({ length: 50 }, (_, held) => ({
      origin: ORIGIN,
      route,
      namespace: `n${held}`,
      size: 1,
      held,
    }));
    return buildTargetList([], {}, {}, [], new Map(), windows).targets[0].backlogWindows;
  };
  assert.equal(list(ROUTE).length, WINDOWS_LISTED_MAX);
  assert.equal(list(ROUTE)[0].held, 49);
  assert.equal(list(ROUTE.padEnd(TARGET_LIST_BYTES_MAX, 'x')), undefined);
});
