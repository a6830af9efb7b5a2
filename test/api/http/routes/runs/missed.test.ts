import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Compile } from 'typebox/compile';
import { missedRunsSchema, pageSchema } from '../../../../../src/api/http/responses/schemas.ts';
import { assertProblem, createTestServer, jsonBodyOf } from '../../test-server.ts';

const conforms = Compile(pageSchema(missedRunsSchema));

test('/v1/missed lists missed due times with their tasks, newest first, with pagination', async () => {
  const server = createTestServer();
  const ok = {
    kind: 'response',
    status: 200,
    retryAfterMs: null,
    excerpt: null,
    startedAtMs: 1,
    endedAtMs: 2,
  } as const;
  const ids: string[] = [];
  for (let n = 0; n < 3; n += 1) {
    const json = { name: `Job ${n}`, schedule: '* * * * * *', callback: { url: 'https://example.com/hook' } };
    const id = String(jsonBodyOf(await server.inject('POST', '/v1/tasks', { json })).id);
    server.clock.advance(60_000);
    server.node.fire(id as Parameters<typeof server.node.fire>[0], ok);
    ids.push(id);
  }
  const listed: { task: { id: string; name: string }; at: string; from: string; through: string }[] = [];
  for (let cursor: string | null = ''; cursor !== null;) {
    const response = await server.inject('GET', `/v1/missed?limit=2${cursor === '' ? '' : `&cursor=${cursor}`}`);
    assert.ok(conforms.Check(response.json), response.text);
    const page = response.json as { items: typeof listed; next_cursor: string | null };
    listed.push(...page.items);
    cursor = page.next_cursor;
  }
  assert.deepEqual(
    listed.map(({ task }) => task.id),
    ids.toReversed(),
  );
  for (const { from, through } of listed) assert.ok(from < through, `${from} … ${through}`);
  for (const [query, expected] of Object.entries({
    [`until=${listed[1].at}`]: [ids[0]],
    [`task_id=${ids[1]}`]: [ids[1]],
    'name=job+2&target=https://example.com': [ids[2]],
    'target=https://example.org': [],
    'job=send': [],
  })) {
    const { json } = await server.inject('GET', `/v1/missed?${query}`);
    assert.deepEqual(
      json.items.map(({ task }) => task.id),
      expected,
      query,
    );
  }
  for (const bad of ['x', Buffer.from('letters:1-2-3').toString('base64url')])
    assertProblem(await server.inject('GET', `/v1/missed?cursor=${bad}`), 'cursor_refused', '/cursor');
});
