import assert from 'node:assert/strict';
import { test } from 'node:test';
import { API_ROUTES } from '../../../src/api/http/routes/api-routes.ts';
import { assertProblem, jsonBodyOf, type TestResponse } from '../../api/http/test-server.ts';
import { type ServedCluster, serveCluster } from '../../harness/served-cluster.ts';

/**
 * Two teams share a cluster. Each has a token for its own namespace and uses the same 30 keys. Each team must get
 * exactly the responses that it would get if it were alone.
 */

const HOUR_MS = 3_600_000;
const TEN_MS = Date.UTC(2027, 0, 1, 10);
const ADMIN = { authorization: 'Bearer admin' };
const KEYS = Array.from({ length: 30 }, (_, index) => `key-${index}`);

interface Team {
  readonly name: string;
  readonly headers: { readonly authorization: string };
  /** All responses that the team has received. */
  readonly transcript: string[];
}

/** Normalizes a response. Ids and exact times differ between runs, and log positions count the entries of all teams. */
const normalizeResponse = ({ status, text }: TestResponse): string =>
  `${status} ${text}`
    .replace(/\d{18}/g, 'ID')
    .replace(/c1(-[0-9a-z]+)+/g, 'EVENT')
    .replace(/(?<=T\d\d:\d\d):\d\d\.\d{3}Z/g, 'Z')
    .replace(/"next_cursor":"[^"]+"/, '"next_cursor":"…"')
    .replace(/"(node_id|uuid)":"[^"]+"(,"incarnation":\d)?/g, '');

async function requestAs(
  { request }: ServedCluster,
  { headers, transcript }: Team,
  method: (typeof API_ROUTES)[number]['method'],
  path: string,
  json?: object,
): Promise<TestResponse> {
  const response = await request(method, path, { headers, ...(json === undefined ? {} : { json }) });
  transcript.push(`${method} ${path.replace(/cursor=.*/, 'cursor=…')}: ${normalizeResponse(response)}`);
  return response;
}

async function tokenFor({ request }: ServedCluster, name: string, namespace: string): Promise<Team['headers']> {
  const response = await request('POST', '/v1/tokens', { headers: ADMIN, json: { name, role: 'editor', namespace } });
  assert.equal(response.status, 201, response.text);
  return { authorization: `Bearer ${jsonBodyOf(response).token}` };
}

const taskOf = (team: string, index: number) => ({
  name: `${team} ${index}`,
  tags: [index % 2 === 0 ? 'even' : 'odd'],
  schedule: index < 10 ? new Date(TEN_MS + index * 1_000).toISOString() : `${index} * * * *`,
  misfire: 'skip',
  callback: { url: `https://${team}.example/`, body: `a secret of ${team}` },
});

async function register(served: ServedCluster, team: Team): Promise<void> {
  const tasks = KEYS.map((key, index) => ({ key, ...taskOf(team.name, index) }));
  for (const result of ['created', 'unchanged']) {
    const response = await requestAs(served, team, 'POST', `/v1/namespaces/${team.name}/tasks/bulk`, { tasks });
    const { items } = jsonBodyOf(response) as { readonly items: readonly { readonly result: string }[] };
    assert.ok(items.length === KEYS.length && items.every((one) => one.result === result), response.text);
  }
  const json = { url: `https://${team.name}.example/`, concurrency: 7 };
  assert.equal((await served.request('PUT', '/v1/targets', { headers: ADMIN, json })).status, 200);
}

/** Reads all pages of a list and returns the number of items. */
async function readAll(served: ServedCluster, team: Team, path: string): Promise<number> {
  let count = 0;
  for (let cursor = ''; ;) {
    const response = await requestAs(served, team, 'GET', `${path}?limit=4${cursor}`);
    const page = jsonBodyOf(response) as { readonly items: readonly object[]; readonly next_cursor: string | null };
    count += page.items.length;
    if (page.next_cursor === null) return count;
    cursor = `&cursor=${page.next_cursor}`;
  }
}

/** Reads all events in the log. The stream ends when its token is revoked. */
async function readEvents(served: ServedCluster, { name, transcript }: Team): Promise<void> {
  const headers = await tokenFor(served, `${name}-events`, name);
  const events = served.request('GET', '/v1/events?after=oldest', { headers });
  await served.clock.advance(1_000);
  await served.request('DELETE', `/v1/tokens/${name}-events`, { headers: ADMIN });
  const { text } = await events;
  assert.equal(text.match(/event: TaskCreated/g)?.length, KEYS.length, text);
  // Claims of runs that are due soon may come before or after the completions of other runs.
  transcript.push(
    ...normalizeResponse(await events)
      .split('\n\n')
      .sort(),
  );
}

/** Routes that show log positions and election results, which differ between runs. */
const CLUSTER_ROUTES = /^\/v1\/(?:cluster(?:\/members|\/history)?|debug\/actors)$/;

async function runWorkload(served: ServedCluster, team: Team): Promise<void> {
  const own = `/v1/namespaces/${team.name}`;
  const task = { ...taskOf(team.name, 13), name: `${team.name} changed` };
  const changed = await requestAs(served, team, 'PUT', `${own}/tasks/key:key-13`, task);
  assert.equal(changed.headers['xcron-result'], 'changed', changed.text);
  assertProblem(await requestAs(served, team, 'PUT', '/v1/tasks/key:key-13', task), 'namespace_refused');
  for (const base of [own, '/v1']) {
    assert.equal(await readAll(served, team, `${base}/tasks`), 30);
    assert.equal(await readAll(served, team, `${base}/dead-letters`), 10);
    assert.equal(await readAll(served, team, `${base}/dead-letters/groups`), 10);
    assert.equal(await readAll(served, team, `${base}/missed`), 20);
  }
  const cancelled = await requestAs(served, team, 'POST', `${own}/tasks/bulk/cancel`, { filter: { tag: 'odd' } });
  assert.equal(jsonBodyOf(cancelled).done, 10, cancelled.text);
  await readEvents(served, team);
  for (const { method, path } of API_ROUTES.filter(({ id }) => !id.startsWith('readEvents')))
    if (method === 'GET' && !CLUSTER_ROUTES.test(path)) {
      const named = path.replace('{namespace}', team.name).replace('{task_id}', 'key:key-2').replace('{run}', '1');
      await requestAs(served, team, method, named);
    }
}

/** The other team's task id gets the same response as an unknown id. tenant-routes.full.test.ts covers leaks and writes. */
async function assertTaskHidden(served: ServedCluster, { name, headers }: Team, other: string): Promise<void> {
  const theirs = await served.request('GET', `/v1/namespaces/${other}/tasks`, { headers: ADMIN });
  const [id = ''] = /\d{18}/.exec(theirs.text) ?? [];
  for (const { method, path } of API_ROUTES.filter((one) => one.path.includes('{task_id}'))) {
    const send = (taskId: string): Promise<TestResponse> => {
      const named = path.replace('{namespace}', name).replace('{task_id}', taskId).replace('{run}', '1');
      const json = method === 'GET' ? {} : { json: method === 'PUT' ? taskOf(name, 1) : {} };
      return served.request(method, named, { headers, ...json });
    };
    const response = await send(id);
    const none = await send('132407466439737344');
    assert.ok(response.status >= 400, `${method} ${path}: ${response.text}`);
    assert.equal(normalizeResponse(response), normalizeResponse(none), 'the task appears not to exist');
  }
}

/** Runs the scenario and resolves to the responses that the last team received. */
async function runScenario(names: readonly string[], teamNames: readonly string[]): Promise<readonly string[]> {
  const served = await serveCluster(names, TEN_MS - HOUR_MS / 2, 'admin');
  const teams: Team[] = [];
  for (const name of teamNames) teams.push({ name, headers: await tokenFor(served, name, name), transcript: [] });
  for (const team of teams) await register(served, team);
  served.cluster.setTargetStatus(404);
  await served.advanceTo(TEN_MS);
  // A clock jump would make several runs due at once, and they would end in any order.
  await served.clock.advance(10_000);
  await served.loseLeader();
  // Nothing is sent for an hour and a half, so the recurring tasks miss their runs.
  await served.advanceTo(TEN_MS + 1.5 * HOUR_MS);
  for (const team of teams) await runWorkload(served, team);
  const [mail, billing] = teams;
  if (mail !== undefined && billing !== undefined) {
    await assertTaskHidden(served, mail, billing.name);
    await assertTaskHidden(served, billing, mail.name);
  }
  assert.deepEqual(served.cluster.failures, []);
  await served.stop();
  return teams.at(-1)?.transcript ?? [];
}

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  test(`two namespaces with the same keys are fully isolated, on ${names.length === 1 ? 'one node' : 'three nodes'}`, async () => {
    // Billing runs second, so it could observe everything that mail did.
    const together = await runScenario(names, ['mail', 'billing']);
    const alone = await runScenario(names, ['billing']);
    for (const [index, response] of together.entries()) assert.equal(response, alone[index]);
    assert.equal(together.length, alone.length);
  });
