import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { createTemporaryDirectory, runCliInProcess } from '../cli/running.ts';
import { readJson, YEARLY } from './client.ts';
import { EVERY_FIELD } from './every-field.ts';
import { openClusterHere } from './nats-cluster.ts';

interface Schema {
  readonly maxProperties?: number;
  readonly $ref?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
}
interface ApiDocument {
  readonly paths: {
    readonly '/v1/tasks': {
      readonly post: {
        readonly requestBody: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> };
      };
    };
  };
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

/** The fields of a new task as /openapi.json has them, such as `timeout` and `retry.attempts`. */
async function fieldsOfApi(url: string): Promise<readonly string[]> {
  const { paths, components } = (await readJson<ApiDocument>(`${url}/openapi.json`)).value;
  const pathsIn = (schema: Schema | undefined): readonly string[] => {
    if (schema?.$ref !== undefined) return pathsIn(components.schemas[schema.$ref.replace(/.*\//, '')]);
    return Object.entries(schema?.properties ?? {}).flatMap(([name, inner]) => {
      const within = pathsIn(inner);
      // Of some fields, only one part can be given.
      return within.length === 0 || inner.maxProperties === 1 ? [name] : within.map((path) => `${name}.${path}`);
    });
  };
  return pathsIn(paths['/v1/tasks'].post.requestBody.content['application/json']?.schema);
}

const valueAt = (task: unknown, path: string): unknown =>
  path.split('.').reduce((value, name) => (value as Record<string, unknown> | null | undefined)?.[name], task);

async function send(method: string, url: string, body: unknown): Promise<unknown> {
  const answer = await fetch(url, {
    method,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  const text = await answer.text();
  assert.ok(answer.ok, `${method} ${url} with ${JSON.stringify(body)}: ${text}`);
  return JSON.parse(text);
}

test('each field of a task is the same after a change, a restart, on another member, and when exported and applied', async (t) => {
  const cluster = await openClusterHere(['n1']);
  t.after(() => cluster.close());
  const { url } = cluster.node('n1');
  const paths = await fieldsOfApi(url);
  for (const path of paths)
    assert.notEqual(
      valueAt(EVERY_FIELD, path),
      undefined,
      `the API has a new field ${path}: add it to EVERY_FIELD, with a value that is not its default`,
    );

  const compare = (station: string, task: unknown, key: string): void => {
    for (const path of paths) {
      const [is, was] = [valueAt(task, path), valueAt({ ...EVERY_FIELD, key }, path)];
      const message = `${station}: ${path} of "${key}" was ${JSON.stringify(was)} and is now ${JSON.stringify(is)}`;
      assert.ok(isDeepStrictEqual(is, was), message);
    }
  };
  const compareOnOther = async (station: string, keys: readonly string[]): Promise<void> => {
    for (const key of keys)
      compare(station, (await readJson(`${cluster.node('n2').url}/v1/tasks/key:${key}`)).value, key);
  };

  await send('POST', `${url}/v1/cluster/set-limit`, { name: EVERY_FIELD.limit, rate: '10/s' });
  compare('created by POST', await send('POST', `${url}/v1/tasks`, { ...EVERY_FIELD, key: 'posted' }), 'posted');
  compare('created by PUT', await send('PUT', `${url}/v1/tasks/key:put`, { ...EVERY_FIELD, key: 'put' }), 'put');
  const plain = await send('POST', `${url}/v1/tasks`, { ...YEARLY, key: 'plain' });
  for (const path of paths)
    assert.notDeepEqual(
      valueAt(plain, path),
      valueAt(EVERY_FIELD, path),
      `${path} in EVERY_FIELD must not be the default`,
    );

  // The log is shortened, so the new member can only get these tasks with a snapshot.
  await send('POST', `${url}/v1/cluster/snapshot`, {});
  await cluster.start('n2', { join: true });
  await compareOnOther('joined by snapshot', ['posted', 'put']);

  // Tasks without a key have a shorter form in the log.
  const { key: _, ...unkeyed } = EVERY_FIELD;
  const { id } = (await send('POST', `${url}/v1/tasks`, unkeyed)) as { readonly id: string };
  const read = (await readJson<object>(`${cluster.node('n2').url}/v1/tasks/${id}`)).value;
  compare('created without a key', { ...read, key: EVERY_FIELD.key }, EVERY_FIELD.key);

  // The second change has to keep what the first one has set.
  const { name, ...others } = { ...EVERY_FIELD, key: 'patched' };
  await send('PATCH', `${url}/v1/tasks/key:plain`, others);
  compare('changed by PATCH', await send('PATCH', `${url}/v1/tasks/key:patched`, { name }), 'patched');
  const keys = ['posted', 'put', 'patched'];
  await compareOnOther('read from the log', keys);
  await cluster.kill('n2', 'SIGTERM');
  await cluster.start('n2');
  await compareOnOther('restarted', keys);

  const exported = await runCliInProcess(['export', '--server', url]);
  const file = join(createTemporaryDirectory(t), 'tasks.yaml');
  writeFileSync(file, exported.out);
  for (const key of keys) await send('DELETE', `${url}/v1/tasks/key:${key}`, undefined);
  const applied = await runCliInProcess(['apply', file, '--server', url]);
  assert.match(applied.out, /^3 created/m, exported.err + applied.err);
  await compareOnOther('exported and applied', keys);
});
