import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { z } from 'zod';
import { defineJob } from '../../../src/client/jobs/job-definition.ts';
import { copyJson, preparePayload } from '../../../src/client/jobs/stored-payload.ts';

const store = async (data: unknown, input?: z.ZodType): Promise<unknown> =>
  copyJson((await preparePayload(defineJob('j', { input, run() {} }), data)).pinned);

let counter = 0;
const next = (): number => {
  counter += 1;
  return counter;
};
const id = z.number().default(next);

test('the stored payload parses to the same value every time, whatever its other fields are', async () => {
  const neighbors = [
    [z.coerce.date().default(() => new Date(next())), undefined],
    [z.number().transform((cents) => cents * 100), 3],
    [z.string().default('1').transform(Number), undefined],
    [z.array(z.string()).transform((names) => new Set(names)), ['a']],
    [z.string().transform(BigInt), '7'],
    [z.array(z.object({ id })), [{}, { id: 0 }]],
    [z.object({ id }).default(() => ({ id: next() })), undefined],
    [z.object({ a: z.number().optional() }).transform(({ a }) => ({ b: a })), { a: 1 }],
    [z.strictObject({ a: z.number() }).transform(({ a }) => ({ a, b: a })), { a: 1 }],
  ] as const;
  for (const [at, [schema, other]] of neighbors.entries()) {
    const input = z.object({ id, other: schema });
    counter = 0;
    const expected = input.parse({ other });
    counter = 0;
    assert.deepEqual(input.parse(await store({ other }, input)), expected, `case ${at}`);
  }
});

test('fields that the schema strips are not stored, and may hold any value', async () => {
  const data = { name: 'Ada', passwordHash: 'x', roles: new Set(['admin']) };
  assert.deepEqual(await store(data, z.object({ name: z.string() })), { name: 'Ada' });
});

test('a value whose content JSON would drop is rejected by its path', async () => {
  const foreignSet = runInNewContext('new Set([1])');
  const values = [new Set([1]), foreignSet, new Map([[1, 2]]), /a/, new Error('a'), Promise.resolve()];
  for (const value of [...values, Infinity, 1n, new ArrayBuffer(1), new URLSearchParams('a=1')])
    for (const input of [undefined, z.object({ users: z.any() })])
      await assert.rejects(store({ users: [value] }, input), {
        code: 'validation_failed',
        message: /\/users\/0: JSON/,
      });
  await assert.rejects(store(new Set([1])), /invalid: JSON cannot represent this Set/);
});

test('dates, empty collections and values with toJSON are accepted', async () => {
  const listed = Object.assign(new Set([1]), { toJSON: () => [1] });
  assert.deepEqual(await store([new Date(0), new Set(), listed, null]), ['1970-01-01T00:00:00.000Z', {}, [1], null]);
});

test('NaN and an invalid Date have no content to lose, and arrive as null', async () => {
  assert.deepEqual(await store([Number.NaN, new Date('x')]), [null, null]);
});

test('fields that a transform adds are not stored, but the defaults beside them are', async () => {
  const user = z
    .object({ id, plan: z.string().default('free') })
    .transform((fields) => ({ ...fields, apiKey: `secret-${fields.id}` }));
  counter = 0;
  assert.deepEqual(await store({}, user), { id: 1, plan: 'free' });
  assert.deepEqual(await store([{ id: 7, plan: 'pro' }], z.array(user)), [{ id: 7, plan: 'pro' }]);
});
