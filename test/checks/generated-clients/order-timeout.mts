// Manages an order timeout, then sends each kind of body, and prints one line for each step.
import createClient from 'openapi-fetch';
import type { components, paths } from './schema.js';

const headers = { authorization: `Bearer ${process.env.XCRON_API_TOKEN}` };
const api = createClient<paths>({ baseUrl: process.env.XCRON_URL, headers });
const url = String(process.env.CALLBACK_URL);
const TASK = '/v1/tasks/{task_id}';

// This compiles only if a field with a default, here `kind`, stays optional.
({ node_id: 'n2', instance: '' }) satisfies components['schemas']['AddClusterRequest'];

async function dataOf<Data>(request: Promise<{ data?: Data; error?: unknown }>): Promise<Data> {
  const { data, error } = await request;
  if (data === undefined) throw new Error(JSON.stringify(error));
  return data;
}

const byKey = (key: string) => ({ path: { task_id: `key:${key}` } });

for (const order of [4711, 4712]) {
  const body = { schedule: 'in 2d', tags: ['orders'], callback: { url, body: { order } } };
  console.log('created', (await dataOf(api.PUT(TASK, { params: byKey(`订单 ${order}`), body }))).key);
}

// The search finds the order only if this correction keeps its body.
const params = byKey('订单 4711');
await dataOf(api.PATCH(TASK, { params, body: { callback: { url: `${url}-v2` } } }));

const found = await dataOf(api.GET('/v1/tasks', { params: { query: { payload: '4711' } } }));
for (const task of found.items) console.log('found', task.key);

const moved = await dataOf(api.PATCH(TASK, { params, body: { schedule: '2099-01-01T00:00:00Z' } }));
console.log(`moved to ${moved.next_at?.slice(0, 4)} with tags ${moved.tags.join(',')}`);

console.log((await dataOf(api.DELETE(TASK, { params }))).state);

await dataOf(api.POST('/v1/tasks/bulk/cancel', { body: { filter: { tag: 'orders' } } }));
console.log((await dataOf(api.GET(TASK, { params: byKey('订单 4712') }))).state, 'by tag');

const original = await dataOf(
  api.POST('/xcron/createTask', { body: { type: 2, format: 4070908800, callback: { url, body: 'hello' } } }),
);
console.log('createTask', String(original.code));

console.log('members', String((await dataOf(api.GET('/v1/cluster'))).members.length));

for (const callback of [{ url, body: { order: 4713 } }, { url, body: 'hello' }, { url, body: [1, 'two'] }, { url }]) {
  const { id } = await dataOf(api.POST('/v1/tasks', { body: { schedule: 'in 2d', callback } }));
  const task = await dataOf(api.GET(TASK, { params: { path: { task_id: id } } }));
  // The list of keys omits the field that the check's proxy adds to every object.
  console.log('body', JSON.stringify(task.callback.body, ['order']) ?? 'unset');
}
