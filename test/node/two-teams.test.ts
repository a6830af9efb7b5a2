import assert from 'node:assert/strict';
import { test } from 'node:test';
import { API_OPERATIONS } from '../../src/http/routes/api-operations.ts';
import { assertProblem, fieldsOf, type Told } from '../http/serving.ts';
import { type ServedCluster, serveCluster } from './served-cluster.ts';

/**
 * Two teams share a cluster. Each has a token for its namespace, and the same 30 keys as the other. It gets the very
 * answers that it gets when it is alone.
 */

const HOUR_MS = 3_600_000;
const TEN_MS = Date.UTC(2027, 0, 1, 10);
const ADMIN = { authorization: 'Bearer admin' };
const KEYS = Array.from({ length: 30 }, (_, place) => `key-${place}`);

interface Team {
  readonly name: string;
  readonly headers: { readonly authorization: string };
  /** All that it was told. */
  readonly told: string[];
}

/** Ids and exact times are others in each run, and positions in the log count the entries of everybody. */
const inShort = ({ status, text }: Told): string =>
  `${status} ${text}`
    .replace(/\d{18}/g, 'ID')
    .replace(/c1(-[0-9a-z]+)+/g, 'EVENT')
    .replace(/(?<=T\d\d:\d\d):\d\d\.\d{3}Z/g, 'Z')
    .replace(/"next_cursor":"[^"]+"/, '"next_cursor":"…"')
    .replace(/"(node_id|uuid)":"[^"]+"(,"incarnation":\d)?/g, '');

async function asked(
  { ask }: ServedCluster,
  { headers, told }: Team,
  method: (typeof API_OPERATIONS)[number]['method'],
  path: string,
  json?: object,
): Promise<Told> {
  const answer = await ask(method, path, { headers, ...(json === undefined ? {} : { json }) });
  told.push(`${method} ${path.replace(/cursor=.*/, 'cursor=…')}: ${inShort(answer)}`);
  return answer;
}

async function tokenFor({ ask }: ServedCluster, name: string, namespace: string): Promise<Team['headers']> {
  const told = await ask('POST', '/v1/tokens', { headers: ADMIN, json: { name, role: 'editor', namespace } });
  assert.equal(told.status, 201, told.text);
  return { authorization: `Bearer ${fieldsOf(told).token}` };
}

const taskOf = (team: string, place: number) => ({
  name: `${team} ${place}`,
  tags: [place % 2 === 0 ? 'even' : 'odd'],
  schedule: place < 10 ? new Date(TEN_MS + place * 1_000).toISOString() : `${place} * * * *`,
  misfire: 'skip',
  callback: { url: `https://${team}.example/`, body: `a secret of ${team}` },
});

async function register(at: ServedCluster, team: Team): Promise<void> {
  const tasks = KEYS.map((key, place) => ({ key, ...taskOf(team.name, place) }));
  for (const result of ['created', 'unchanged']) {
    const told = await asked(at, team, 'POST', `/v1/namespaces/${team.name}/tasks/bulk`, { tasks });
    const { items } = fieldsOf(told) as { readonly items: readonly { readonly result: string }[] };
    assert.ok(items.length === KEYS.length && items.every((one) => one.result === result), told.text);
  }
  const json = { url: `https://${team.name}.example/`, concurrency: 7 };
  assert.equal((await at.ask('PUT', '/v1/targets', { headers: ADMIN, json })).status, 200);
}

/** Reads a list to its end. */
async function readAll(at: ServedCluster, team: Team, path: string): Promise<number> {
  let count = 0;
  for (let cursor = ''; ; ) {
    const told = await asked(at, team, 'GET', `${path}?limit=4${cursor}`);
    const page = fieldsOf(told) as { readonly items: readonly object[]; readonly next_cursor: string | null };
    count += page.items.length;
    if (page.next_cursor === null) return count;
    cursor = `&cursor=${page.next_cursor}`;
  }
}

/** Reads all events in the log. The stream ends when its token does. */
async function readEvents(at: ServedCluster, { name, told }: Team): Promise<void> {
  const headers = await tokenFor(at, `${name}-events`, name);
  const events = at.ask('GET', '/v1/events?after=oldest', { headers });
  await at.clock.advance(1_000);
  await at.ask('DELETE', `/v1/tokens/${name}-events`, { headers: ADMIN });
  const { text } = await events;
  assert.equal(text.match(/event: TaskCreated/g)?.length, KEYS.length, text);
  // The claims of runs that are due soon may come before the ends of others, or after them.
  told.push(
    ...inShort(await events)
      .split('\n\n')
      .sort(),
  );
}

/** Positions in the log, and who was elected. */
const OF_THE_CLUSTER = /^\/v1\/cluster(?:\/members|\/history)?$/;

async function work(at: ServedCluster, team: Team): Promise<void> {
  const own = `/v1/namespaces/${team.name}`;
  const task = { ...taskOf(team.name, 13), name: `${team.name} changed` };
  const changed = await asked(at, team, 'PUT', `${own}/tasks/key:key-13`, task);
  assert.equal(changed.headers['xcron-result'], 'changed', changed.text);
  assertProblem(await asked(at, team, 'PUT', '/v1/tasks/key:key-13', task), 'namespace_refused');
  for (const base of [own, '/v1']) {
    assert.equal(await readAll(at, team, `${base}/tasks`), 30);
    assert.equal(await readAll(at, team, `${base}/dead-letters`), 10);
    assert.equal(await readAll(at, team, `${base}/dead-letters/groups`), 10);
    assert.equal(await readAll(at, team, `${base}/missed`), 20);
  }
  const cancelled = await asked(at, team, 'POST', `${own}/tasks/bulk/cancel`, { filter: { tag: 'odd' } });
  assert.equal(fieldsOf(cancelled).done, 10, cancelled.text);
  await readEvents(at, team);
  for (const { method, path } of API_OPERATIONS.filter(({ id }) => !id.startsWith('readEvents')))
    if (method === 'GET' && !OF_THE_CLUSTER.test(path)) {
      const named = path.replace('{namespace}', team.name).replace('{task_id}', 'key:key-2').replace('{run}', '1');
      await asked(at, team, method, named);
    }
}

/** Makes every request with the id of a task of the other team and with its namespace, as after a wrong configuration. */
async function useIdsOf(at: ServedCluster, { name, headers }: Team, other: string): Promise<void> {
  const theirs = async () => (await at.ask('GET', `/v1/namespaces/${other}/tasks`, { headers: ADMIN })).text;
  const before = await theirs();
  const [id = ''] = /\d{18}/.exec(before) ?? [];
  for (const { method, path } of API_OPERATIONS.filter((one) => /\{(task_id|namespace)\}/.test(one.path))) {
    const tried = async (namespace: string, taskId: string): Promise<Told> => {
      const named = path.replace('{namespace}', namespace).replace('{task_id}', taskId).replace('{run}', '1');
      const json = method === 'GET' ? {} : { json: method === 'PUT' ? taskOf(name, 1) : {} };
      return at.ask(method, named, { headers, ...json });
    };
    if (path.includes('{task_id}')) {
      const [told, none] = [await tried(name, id), await tried(name, '132407466439737344')];
      assert.ok(told.status >= 400, `${method} ${path}: ${told.text}`);
      assert.equal(inShort(told), inShort(none), 'it seems not to exist');
    }
    if (path.includes('{namespace}')) assertProblem(await tried(other, 'key:key-20'), 'forbidden');
  }
  const filter = { ids: [id] };
  const bulk = await at.ask('POST', '/v1/tasks/bulk/cancel', { headers, json: { filter } });
  assert.equal(fieldsOf(bulk).matched, 0, bulk.text);
  assert.equal(await theirs(), before);
}

/** Resolves to what the last team was told. */
async function live(names: readonly string[], teamNames: readonly string[]): Promise<readonly string[]> {
  const at = await serveCluster(names, TEN_MS - HOUR_MS / 2, 'admin');
  const teams: Team[] = [];
  for (const name of teamNames) teams.push({ name, headers: await tokenFor(at, name, name), told: [] });
  for (const team of teams) await register(at, team);
  at.cluster.targetsAnswer(404);
  await at.until(TEN_MS);
  // With a leap, several runs would be due at once, and end in any order.
  await at.clock.advance(10_000);
  await at.loseLeader();
  // Nothing is sent for an hour and a half, and the tasks that repeat miss their runs.
  await at.until(TEN_MS + 1.5 * HOUR_MS);
  for (const team of teams) await work(at, team);
  const [mail, billing] = teams;
  if (mail !== undefined && billing !== undefined) {
    await useIdsOf(at, mail, billing.name);
    await useIdsOf(at, billing, mail.name);
  }
  assert.deepEqual(at.cluster.failures, []);
  await at.stop();
  return teams.at(-1)?.told ?? [];
}

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  test(`two teams with the same keys learn nothing of each other, on ${names.length === 1 ? 'one node' : 'three nodes'}`, async () => {
    // Billing comes second, and could learn of all that mail did.
    const together = await live(names, ['mail', 'billing']);
    const alone = await live(names, ['billing']);
    for (const [place, told] of together.entries()) assert.equal(told, alone[place]);
    assert.equal(together.length, alone.length);
  });
