import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TSchema } from 'typebox';
import { Compile } from 'typebox/compile';
import { ERROR_CODES } from '../../src/http/answers/error-catalogue.ts';
import { errorsOf } from '../../src/http/openapi.ts';
import { COMMAND_RESULT_RETENTION_MS, IDEMPOTENCY_KEY_RETENTION_MS } from '../../src/tasks/limits.ts';
import { fieldsOf, serving } from './serving.ts';

interface Described {
  readonly operationId: string;
  readonly responses: Readonly<Record<string, { readonly description: string; readonly content?: object }>>;
  readonly parameters?: readonly {
    readonly name: string;
    readonly in: string;
    readonly description?: string;
    readonly schema: object;
  }[];
  readonly 'x-error-codes': readonly string[];
}

async function describe(basePath = '') {
  const { ask, http } = serving({ basePath });
  const told = await ask('GET', `${basePath}/openapi.json`);
  assert.equal(told.status, 200);
  return { http, document: fieldsOf(told), text: told.text };
}

test('the description is OpenAPI 3.1: ids are unique, references lead somewhere, schemas compile', async () => {
  const { document, text } = await describe();
  assert.equal(document.openapi, '3.1.0');
  const paths = document.paths as Record<string, Record<string, Described>>;
  const described = Object.values(paths).flatMap((item) => Object.values(item));
  const ids = described.map(({ operationId }) => operationId);
  assert.equal(new Set(ids).size, ids.length);
  for (const [, reference] of text.matchAll(/"\$ref":"#\/([^"]+)"/g)) {
    const target = (reference ?? '')
      .split('/')
      .reduce<unknown>((at, key) => (at as Record<string, unknown>)?.[key], document);
    assert.ok(target, reference);
  }
  let compiled = 0;
  const { schemas } = document.components as { readonly schemas: Readonly<Record<string, unknown>> };
  const whole = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(whole);
    if ('$ref' in value) return whole(schemas[String(value.$ref).split('/').at(-1) ?? '']);
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, whole(inner)]));
  };
  const compileSchemas = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    for (const [key, inner] of Object.entries(value)) {
      if (key === 'schema') {
        Compile(whole(inner) as TSchema).Check(null);
        compiled += 1;
      }
      compileSchemas(inner);
    }
  };
  compileSchemas(paths);
  assert.ok(compiled > 40);
  for (const [path, item] of Object.entries(paths)) {
    assert.match(path, /^\/[\w./{}-]+$/);
    for (const operation of Object.values(item)) {
      const inPath = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
      const declared = (operation.parameters ?? []).filter((one) => one.in === 'path').map(({ name }) => name);
      assert.deepEqual(declared, inPath);
      for (const response of Object.values(operation.responses)) assert.notEqual(response.description, '');
    }
  }
});

test('what generated clients have types for has a name, and is referred to', async () => {
  const { document } = await describe();
  const { schemas } = document.components as { readonly schemas: Readonly<Record<string, { properties?: object }>> };
  const refersTo = (name: string) => ({ $ref: `#/components/schemas/${name}` });
  const contentOf = (body: unknown) =>
    (body as { content: { 'application/json': { schema: unknown } } }).content['application/json'].schema;
  const paths = document.paths as Record<string, Record<string, Described & { readonly requestBody: unknown }>>;
  const { post, get } = paths['/v1/tasks'] ?? {};
  assert.deepEqual(contentOf(post?.requestBody), refersTo('CreateTask'));
  assert.deepEqual(contentOf(post?.responses['201']), refersTo('Task'));
  assert.deepEqual(contentOf(get?.responses['200']), refersTo('TaskPage'));
  const execution = schemas.Execution?.properties as { readonly attempts: object } | undefined;
  assert.deepEqual(execution?.attempts, { type: 'array', items: refersTo('Attempt') });
});

test('every route and every error code is in it', async () => {
  const { http, document } = await describe();
  const paths = document.paths as Record<string, Record<string, Described>>;
  for (const operation of http.operations) {
    const described = paths[operation.path]?.[operation.method.toLowerCase()];
    assert.equal(described?.operationId, operation.id, operation.path);
    assert.deepEqual(described?.['x-error-codes'], errorsOf(operation));
  }
  const told = new Set(http.operations.flatMap(errorsOf));
  // These answers do not belong to any operation.
  const ofNone = ['route_not_found', 'method_not_allowed'];
  // The original API reports these errors as numbers.
  assert.deepEqual(
    ERROR_CODES.filter((code) => !told.has(code)),
    ofNone,
  );
  assert.deepEqual(Object.keys(document['x-error-codes'] as object).sort(), [...ERROR_CODES].sort());
});

test('a read with an ETag can be answered without a body', async () => {
  const { document } = await describe();
  const { get, patch } = (document.paths as Record<string, Record<string, Described>>)['/v1/tasks/{task_id}'] ?? {};
  assert.deepEqual([get?.responses['304']?.content, get?.parameters?.at(-1)?.name], [undefined, 'If-None-Match']);
  assert.match(get?.responses['304']?.description ?? '', /still/);
  assert.equal(patch?.responses['304'], undefined);
});

test('how long an Idempotency-Key holds is said as it is: for creations, and for operations of the cluster', async () => {
  const { document } = await describe();
  const paths = document.paths as Record<string, Record<string, Described>>;
  const saidOf = (path: string): string =>
    paths[path]?.post?.parameters?.find(({ name }) => name === 'Idempotency-Key')?.description ?? '';
  assert.match(
    saidOf('/v1/tasks'),
    new RegExp(`within ${IDEMPOTENCY_KEY_RETENTION_MS / 3_600_000} hours.* is refused`),
  );
  for (const verb of ['run-task', 'drain', 'backup']) {
    assert.match(
      saidOf(`/v1/cluster/${verb}`),
      new RegExp(`for ${COMMAND_RESULT_RETENTION_MS / 60_000} minutes`),
      verb,
    );
    assert.doesNotMatch(saidOf(`/v1/cluster/${verb}`), /refused/);
  }
});

test('a base path stands before everything', async () => {
  const { document } = await describe('/scheduler');
  assert.deepEqual(document.servers, [{ url: '/scheduler' }]);
  const { ask } = serving({ basePath: '/scheduler' });
  const json = { schedule: '@daily', callback: { url: 'https://example.com/hook' } };
  const created = await ask('POST', '/scheduler/v1/tasks', { json });
  assert.match(String(created.headers.location), /^\/scheduler\/v1\/tasks\/\d+$/);
  assert.equal((await ask('GET', String(created.headers.location))).status, 200);
  assert.equal((await ask('GET', '/v1/tasks')).status, 404);
  assert.equal((await ask('PUT', '/scheduler/v1/tasks', { json })).status, 405);
  assert.equal((await ask('GET', '/scheduler/livez')).status, 200);
  assert.equal(fieldsOf(await ask('POST', '/scheduler/xcron/createTask', { json: {} })).code, 1020);
});
