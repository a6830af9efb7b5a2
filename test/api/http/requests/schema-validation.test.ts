import assert from 'node:assert/strict';
import { test } from 'node:test';
import compilerOf from '@fastify/ajv-compiler';
import { createTestServer } from '../test-server.ts';

test('every body and query schema is a valid JSON Schema, because nodes skip that check at run time', () => {
  // This compiler validates schemas against the meta-schema, which `lazyValidatorCompiler` skips.
  const compile = compilerOf()({}, { customOptions: { strict: false } });
  const { routes } = createTestServer().http;
  const schemas = routes.flatMap(({ path, body, query }) => [body, query].map((schema) => ({ path, schema })));
  let compiled = 0;
  for (const { path, schema } of schemas) {
    if (schema === undefined) continue;
    assert.doesNotThrow(() => compile({ schema }), path);
    compiled += 1;
  }
  assert.ok(compiled > 10);
  assert.throws(() => compile({ schema: { type: 'objekt' } }));
});
