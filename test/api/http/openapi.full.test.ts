import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TSchema } from 'typebox';
import { Compile } from 'typebox/compile';
import { listRouteErrorCodes } from '../../../src/api/http/openapi.ts';
import { ERROR_CODES } from '../../../src/api/http/responses/error-catalogue.ts';
import { COMMAND_RESULT_RETENTION_MS, IDEMPOTENCY_KEY_RETENTION_MS } from '../../../src/tasks/limits.ts';
import { createTestServer, jsonBodyOf } from './test-server.ts';

interface DocumentedRoute {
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

async function fetchOpenApi(basePath = '') {
  const { inject, http } = createTestServer({ basePath });
  const response = await inject('GET', `${basePath}/openapi.json`);
  assert.equal(response.status, 200);
  return { http, document: jsonBodyOf(response), text: response.text };
}

test('/openapi.json is OpenAPI 3.1 with unique IDs, resolvable references and schemas that compile', async () => {
  const { document, text } = await fetchOpenApi();
  assert.equal(document.openapi, '3.1.0');
  const paths = document.paths as Record<string, Record<string, DocumentedRoute>>;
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
  const resolveRefs = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(resolveRefs);
    if ('$ref' in value) return resolveRefs(schemas[String(value.$ref).split('/').at(-1) ?? '']);
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, resolveRefs(inner)]));
  };
  const compileSchemas = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    for (const [key, inner] of Object.entries(value)) {
      if (key === 'schema') {
        Compile(resolveRefs(inner) as TSchema).Check(null);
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

test('/openapi.json defines domain schemas as named components and references them', async () => {
  const { document } = await fetchOpenApi();
  const { schemas } = document.components as { readonly schemas: Readonly<Record<string, { properties?: object }>> };
  const refersTo = (name: string) => ({ $ref: `#/components/schemas/${name}` });
  const contentOf = (body: unknown) =>
    (body as { content: { 'application/json': { schema: unknown } } }).content['application/json'].schema;
  const paths = document.paths as Record<string, Record<string, DocumentedRoute & { readonly requestBody: unknown }>>;
  const { post, get } = paths['/v1/tasks'] ?? {};
  assert.deepEqual(contentOf(post?.requestBody), refersTo('CreateTask'));
  assert.deepEqual(contentOf(post?.responses['201']), refersTo('Task'));
  assert.deepEqual(contentOf(get?.responses['200']), refersTo('TaskPage'));
  const execution = schemas.Execution?.properties as { readonly attempts: object } | undefined;
  assert.deepEqual(execution?.attempts, { type: 'array', items: refersTo('Attempt') });
});

test('/openapi.json contains every route and every error code', async () => {
  const { http, document } = await fetchOpenApi();
  const paths = document.paths as Record<string, Record<string, DocumentedRoute>>;
  for (const operation of http.routes) {
    const described = paths[operation.path]?.[operation.method.toLowerCase()];
    assert.equal(described?.operationId, operation.id, operation.path);
    assert.deepEqual(described?.['x-error-codes'], listRouteErrorCodes(operation));
  }
  const documentedCodes = new Set(http.routes.flatMap(listRouteErrorCodes));
  // These error codes belong to no route.
  const routeless = ['route_not_found', 'method_not_allowed'];
  assert.deepEqual(
    ERROR_CODES.filter((code) => !documentedCodes.has(code)),
    routeless,
  );
  assert.deepEqual(Object.keys(document['x-error-codes'] as object).sort(), [...ERROR_CODES].sort());
});

test('/openapi.json documents 304 for reads with an ETag, but not for writes', async () => {
  const { document } = await fetchOpenApi();
  const { get, patch } =
    (document.paths as Record<string, Record<string, DocumentedRoute>>)['/v1/tasks/{task_id}'] ?? {};
  assert.deepEqual([get?.responses['304']?.content, get?.parameters?.at(-1)?.name], [undefined, 'If-None-Match']);
  assert.match(get?.responses['304']?.description ?? '', /still/);
  assert.equal(patch?.responses['304'], undefined);
});

test('/openapi.json states the actual Idempotency-Key retention for creates and admin operations', async () => {
  const { document } = await fetchOpenApi();
  const paths = document.paths as Record<string, Record<string, DocumentedRoute>>;
  const keyDescriptionOf = (path: string): string =>
    paths[path]?.post?.parameters?.find(({ name }) => name === 'Idempotency-Key')?.description ?? '';
  assert.match(
    keyDescriptionOf('/v1/tasks'),
    new RegExp(`for ${IDEMPOTENCY_KEY_RETENTION_MS / 3_600_000} hours.* is rejected`),
  );
  for (const verb of ['run-task', 'drain', 'backup']) {
    assert.match(
      keyDescriptionOf(`/v1/cluster/${verb}`),
      new RegExp(`for ${COMMAND_RESULT_RETENTION_MS / 60_000} minutes`),
      verb,
    );
    assert.doesNotMatch(keyDescriptionOf(`/v1/cluster/${verb}`), /refused|rejected/);
  }
});

test('the base path prefixes every route, the Location header and the OpenAPI server URL', async () => {
  const { document } = await fetchOpenApi('/scheduler');
  assert.deepEqual(document.servers, [{ url: '/scheduler' }]);
  const { inject } = createTestServer({ basePath: '/scheduler' });
  const json = { schedule: '@daily', callback: { url: 'https://example.com/hook' } };
  const created = await inject('POST', '/scheduler/v1/tasks', { json });
  assert.match(String(created.headers.location), /^\/scheduler\/v1\/tasks\/\d+$/);
  assert.equal((await inject('GET', String(created.headers.location))).status, 200);
  assert.equal((await inject('GET', '/v1/tasks')).status, 404);
  assert.equal((await inject('PUT', '/scheduler/v1/tasks', { json })).status, 405);
  assert.equal((await inject('GET', '/scheduler/livez')).status, 200);
  assert.equal(jsonBodyOf(await inject('POST', '/scheduler/xcron/createTask', { json: {} })).code, 1020);
});
