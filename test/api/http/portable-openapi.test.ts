import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestServer, jsonBodyOf } from './test-server.ts';

type Schema = Readonly<Record<string, unknown>>;

const document = jsonBodyOf(await createTestServer().inject('GET', '/openapi.json'));
const { schemas } = document.components as { readonly schemas: Readonly<Record<string, Schema>> };

/** Lists every object with its path, and follows references. */
function listObjects(value: unknown, path: string): readonly (readonly [Schema, string])[] {
  if (typeof value !== 'object' || value === null) return [];
  if ('$ref' in value) return listObjects(schemas[String(value.$ref).replace(/.*\//, '')], path);
  const members = Object.entries(value).flatMap(([key, inner]) => listObjects(inner, `${path}/${key}`));
  return [[value as Schema, path], ...members];
}

const objects = listObjects(document.paths, '');
const typesOf = ({ type }: Schema) => [type].flat().filter((name) => name !== 'null');
const valueTypesOf = (schema: Schema) =>
  new Set([schema.enum ?? schema.const ?? []].flat().flatMap((value) => (value === null ? [] : [typeof value])));

const HARMFUL: Readonly<Record<string, (schema: Schema, path: string) => boolean>> = {
  'field with several types': (schema) => typesOf(schema).length > 1 || valueTypesOf(schema).size > 1,
  'boolean constant': (schema) => typesOf(schema).includes('boolean') && valueTypesOf(schema).size > 0,
  'pattern that PHP rejects or matches by byte': ({ pattern }) => /\\[uxpP]|[^ -~]/.test(String(pattern)),
  'text constraint on a list': (schema) => schema.type === 'array' && ('pattern' in schema || 'maxLength' in schema),
  'integer of 32 bits': (schema) => typesOf(schema).includes('integer') && schema.format !== 'int64',
  'response that forbids new fields': (schema, path) =>
    path.includes('/responses/') && schema.additionalProperties === false,
  'untyped field, which Java sends as null': (schema, path) =>
    /\/requestBody\/.*\/properties\/\w+$/.test(path) && Object.keys(schema).join() === 'description',
  'list that Java empties in a PATCH': (schema, path) =>
    path.includes('/patch/requestBody/') && schema.type === 'array',
};

for (const [name, isHarmful] of Object.entries(HARMFUL)) {
  test(`/openapi.json has no ${name}`, () => {
    assert.equal(objects.find(([schema, path]) => isHarmful(schema, path))?.[1], undefined);
  });
}

test('/openapi.json keeps the harmless constraints of requests', () => {
  assert.equal(schemas.CreateTask?.additionalProperties, false);
  assert.match(JSON.stringify(schemas.NewRetry), /"pattern"/);
  assert.match(JSON.stringify(schemas.OriginalCreateTaskRequest), /"type":"integer","enum":\[1,2\]/);
});

test('PATCH keeps omitted tags, and removes them for null or an empty list', async () => {
  const { inject } = createTestServer();
  const path = '/v1/tasks/key:order';
  const json = { schedule: '@daily', tags: ['orders'], callback: { url: 'https://example.com/hook' } };
  for (const [tags, expected] of [
    [undefined, ['orders']],
    [null, []],
    [[], []],
  ]) {
    await inject('PUT', path, { json });
    assert.deepEqual(jsonBodyOf(await inject('PATCH', path, { json: { schedule: '@hourly', tags } })).tags, expected);
  }
});
