import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkIgnoredParameters } from '../../../../src/api/http/requests/ignored-parameters.ts';
import type { ApiRoute } from '../../../../src/api/http/route.ts';
import { API_ROUTES } from '../../../../src/api/http/routes/api-routes.ts';
import { ROOT_TOKEN, startTenantNode } from '../../../support/tenant-node.ts';

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
}

const listFields = (schema: unknown): readonly string[] => Object.keys((schema as Schema)?.properties ?? {});

/** These parameters of lists change only how the items are shown. */
const PRESENTATION = ['consistency', 'order', 'runs', 'days', 'sum', 'timezone'];
const CREATION = /^(?:createTask|enqueueJobs)/;

test('every write refuses a dry run, a filter or one of its own fields in a query that it would ignore', () => {
  const filters = API_ROUTES.flatMap(({ query, body }) => [
    ...(listFields(query).includes('cursor') ? listFields(query) : []),
    ...listFields((body as Schema | undefined)?.properties?.filter),
  ]).filter((name) => !PRESENTATION.includes(name));
  const isRefused = (route: ApiRoute, name: string): boolean =>
    checkIgnoredParameters(route, { params: {}, query: { [name]: 'true' }, headers: {}, json: null }) !== null;
  for (const route of API_ROUTES.filter(({ method }) => method !== 'GET')) {
    const isCreation = CREATION.test(route.id) || route.path === '/xcron/createTask';
    const selectors = isCreation ? [] : [...filters, 'filter[tag]', 'filter.tag', 'ids[]'];
    for (const name of new Set(['dry_run', 'dryRun', 'DRY-RUN', 'namespace', ...listFields(route.body), ...selectors]))
      assert.equal(isRefused(route, name), !listFields(route.query).includes(name), `${route.id}: ${name}`);
    for (const name of ['_', 't', 'cb', 'nocache', 'utm_source', 'api-version', 'constructor'])
      assert.equal(isRefused(route, name), false, `${route.id}: ${name}`);
  }
});

test('a node changes nothing for a parameter in the wrong place, but accepts one that is harmless', async (t) => {
  const node = await startTenantNode(t);
  const call = <T>(method: string, path: string, body?: unknown) => node.call<T>(ROOT_TOKEN, method, path, body);
  const task = { schedule: '@daily', callback: { url: node.target } };
  const { id } = await call<{ id: string }>('POST', '/v1/tasks?app=shop&_=1', task);
  await call('PUT', '/v1/calendars/days', ['2099-01-01']);
  const all = { filter: { all: true } };
  for (const [method, path, body] of [
    ['POST', '/v1/tasks/bulk/cancel?dry_run=true', all],
    ['POST', '/v1/tasks/bulk/cancel?tag=other', all],
    ['POST', '/v1/tasks/bulk?dry_run=true', { tasks: [task] }],
    ['POST', '/v1/dead-letters/discard?payload=1', all],
    ['POST', '/v1/cluster/pause?namespace=shop'],
    ['DELETE', `/v1/tasks/${id}?dry_run`],
    ['DELETE', `/v1/tasks/${id}?dry_run=false&dry_run=true`],
    ['DELETE', '/v1/calendars/days', { dry_run: true }],
    ['PUT', '/v1/calendars/days?dryRun=true', ['2099-01-02']],
    ['PUT', '/v1/calendars/days', { days: ['2099-01-02'], dry_run: true }],
  ] as const) {
    const { status, text } = await node.send(ROOT_TOKEN, { method, path, body });
    assert.deepEqual([status, JSON.parse(text).code], [400, 'validation_failed'], `${method} ${path}`);
  }
  assert.equal((await call<{ code: number }>('POST', '/xcron/deleteTask?dry_run=1', { task_id: id })).code, 1000);
  for (const dryRun of [{ dry_run: true }, { dry_run: 'true' }, { dry_run: 1 }, { dryRun: true }, { Dry_Run: true }])
    assert.equal((await call<{ code: number }>('POST', '/xcron/deleteTask', { task_id: id, ...dryRun })).code, 1000);
  await call('POST', '/v1/tasks/bulk/cancel?dry_run=true', { ...all, dry_run: true });
  const readState = async () => (await call<{ state: string }>('GET', `/v1/tasks/${id}`)).state;
  assert.equal(await readState(), 'scheduled');
  await call('POST', '/v1/tasks/bulk/cancel?_=1&dry_run=False&all=true', all);
  assert.equal(await readState(), 'cancelled');

  await call('DELETE', '/v1/calendars/days', { dry_run: false });
});
