import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Compile } from 'typebox/compile';
import {
  deadLetterSchema,
  executionSchema,
  pageSchema,
  taskRecordSchema,
  taskSchema,
} from '../../../../../src/api/http/responses/schemas.ts';
import { TASK_FIELD_ENTRIES } from '../../../../../src/tasks/fields/task-fields.ts';
import { assertProblem, createTestServer, jsonBodyOf, type TestResponse, type TestServer } from '../../test-server.ts';

const TASK = { schedule: '*/5 * * * *', callback: { url: 'https://example.com/hook' } };
const conforms = {
  task: Compile(taskSchema),
  tasks: Compile(pageSchema(taskSchema)),
  deadLetters: Compile(pageSchema(deadLetterSchema)),
};

async function create({ inject }: TestServer, fields: object = {}): Promise<TestResponse> {
  const response = await inject('POST', '/v1/tasks', { json: { ...TASK, ...fields } });
  assert.equal(response.status, 201, response.text);
  return response;
}
const idOf = (response: TestResponse): string => String(jsonBodyOf(response).id);
/** Returns the ETag without its checksum. */
const versionIn = ({ headers }: TestResponse) => /^"(\d+-\d+)\.[0-9a-z]+"$/.exec(String(headers.etag))?.[1];

test('POST /v1/tasks returns the full task with its defaults', async () => {
  const server = createTestServer();
  const response = await create(server);
  assert.ok(conforms.task.Check(response.json), response.text);
  assert.equal(response.headers.location, `/v1/tasks/${idOf(response)}`);
  assert.equal(versionIn(response), `${idOf(response)}-1`);
  const { id, ...rest } = jsonBodyOf(response);
  assert.equal(typeof id, 'string');
  const others = TASK_FIELD_ENTRIES.map(([name, { show }]) => [name, show(undefined)]);
  assert.deepEqual(rest, {
    ...Object.fromEntries(others),
    namespace: null,
    key: null,
    name: null,
    tags: [],
    schedule: '*/5 * * * *',
    timezone: 'UTC',
    dst: 'once',
    callback: { url: 'https://example.com/hook', method: 'POST', headers: {} },
    retry: { attempts: 16, backoff: '1s', backoff_max: '20m' },
    timeout: '30s',
    misfire: 'latest',
    ...{ misfire_max: 100, starts_at: null, ends_at: null, max_runs: null, limit: null, except: [], jitter: null },
    ...{ signature: null, on_failure: null, on_success: null, completion: 'response', deadline: null },
    overlap: 'allow',
    delivery: 'at_least_once',
    timeout_kind: 'automatic',
    automatic_timeout: '5m',
    state: 'scheduled',
    ...{ health: 'healthy', health_since: null, health_cause: null },
    version: 1,
    next_at: '2027-01-01T00:05:00.000Z',
    last_scheduled_at: null,
    run_count: 0,
    open_executions: 0,
    backfills: [],
    last_run: null,
    queued: null,
    created_at: '2027-01-01T00:00:00.000Z',
    updated_at: '2027-01-01T00:00:00.000Z',
    finished_at: null,
  });
  assert.equal((await server.inject('GET', `/v1/tasks/${id}`)).text, response.text);
});

test('a created task keeps every given field, and responses return its body byte for byte', async () => {
  const server = createTestServer({ defaults: { timezone: 'Asia/Tokyo' } });
  const body = String.raw`{ "2":1, "1":2, "k":3, "k":4, "id":289057701458138645, "s":"\u00e9", "a":1.0 }`;
  const text = `{"name":"n","tags":["a","b"],"schedule":"30 2 * * *","timezone":"America/New_York","dst":"once",
    "callback":{"url":"http://127.0.0.1:9000/x","method":"PUT","headers":{"Authorization":"Bearer s"},"body":${body}},
    "retry":{"attempts":3,"backoff":"1500ms","backoff_max":"120s"},"misfire":"latest","overlap":"allow","delivery":"at_most_once"}`;
  const response = await server.inject('POST', '/v1/tasks', { text });
  assert.equal(response.status, 201, response.text);
  assert.ok(conforms.task.Check(response.json), response.text);
  assert.ok(response.text.includes(`"body":${body}}`), response.text);
  const fields = jsonBodyOf(response);
  assert.deepEqual(fields.retry, { attempts: 3, backoff: '1500ms', backoff_max: '2m' });
  assert.equal(fields.timezone, 'America/New_York');
  assert.equal(fields.next_at, '2027-01-01T07:30:00.000Z');
  assert.equal(fields.delivery, 'at_most_once');
  const page = await server.inject('GET', '/v1/tasks');
  assert.ok(conforms.tasks.Check(page.json), page.text);
  assert.ok(page.text.includes(`"body":${body}}`));
  assert.equal(jsonBodyOf(await create(server)).timezone, 'Asia/Tokyo');
  assert.equal(jsonBodyOf(await create(server, { schedule: '@every 90s' })).timezone, 'Asia/Tokyo');
});

test('a repeated Idempotency-Key replays the create, and is rejected with a different body', async () => {
  const server = createTestServer();
  const headers = { 'idempotency-key': 'a' };
  const first = await server.inject('POST', '/v1/tasks', { json: TASK, headers });
  const second = await server.inject('POST', '/v1/tasks', { json: TASK, headers });
  assert.equal(first.headers['idempotent-replayed'], undefined);
  assert.deepEqual([second.status, second.headers['idempotent-replayed'], second.text], [201, 'true', first.text]);
  assertProblem(
    await server.inject('POST', '/v1/tasks', { json: { ...TASK, name: 'x' }, headers }),
    'idempotency_key_reused',
  );
  for (const key of ['', 'a b', 'é', 'k'.repeat(256)]) {
    const response = await server.inject('POST', '/v1/tasks', { json: TASK, headers: { 'idempotency-key': key } });
    assertProblem(response, 'idempotency_key_refused');
  }
  assert.equal(server.node.tasks.size, 1);
});

test('GET /v1/tasks paginates with cursors and applies its filters', async () => {
  const server = createTestServer();
  const ids: string[] = [];
  for (let n = 0; n < 7; n += 1) {
    ids.push(idOf(await create(server, { name: `Job ${n}`, tags: n % 2 === 0 ? ['even'] : [] })));
  }
  for (const order of ['oldest', 'newest']) {
    const listed: string[] = [];
    let cursor: unknown = null;
    let pages = 0;
    do {
      const from = cursor === null ? '' : `&cursor=${String(cursor)}`;
      const response = await server.inject('GET', `/v1/tasks?order=${order}&limit=3${from}`);
      assert.ok(conforms.tasks.Check(response.json), response.text);
      const { items, next_cursor: next } = jsonBodyOf(response) as {
        items: { id: string }[];
        next_cursor: string | null;
      };
      listed.push(...items.map((item) => item.id));
      cursor = next;
      pages += 1;
    } while (cursor !== null);
    assert.deepEqual([listed, pages], [order === 'oldest' ? ids : ids.toReversed(), 3]);
  }
  const count = async (query: string) =>
    (jsonBodyOf(await server.inject('GET', `/v1/tasks?${query}`)).items as unknown[]).length;
  await server.inject('POST', `/v1/tasks/${ids[0]}/pause`);
  assert.deepEqual(
    [await count('tag=even'), await count('name=job'), await count('name=B+3'), await count('state=paused')],
    [4, 7, 1, 1],
  );
  for (const [query, path] of [
    ['limit=0', '/limit'],
    ['limit=1001', '/limit'],
    ['limit=x', '/limit'],
    ['state=odd', '/state'],
    ['order=up', '/order'],
    ['nothing=1', '/nothing'],
    ['tag=a&tag=b', '/tag'],
  ] as const) {
    assertProblem(await server.inject('GET', `/v1/tasks?${query}`), 'validation_failed', path);
  }
  const foreign = Buffer.from('executions:3').toString('base64url');
  for (const bad of ['x', foreign, '']) {
    assertProblem(await server.inject('GET', `/v1/tasks?cursor=${bad}`), 'cursor_refused', '/cursor');
  }
});

test('a page of large tasks ends early, and its cursor continues the list', async () => {
  const server = createTestServer();
  const ids: string[] = [];
  const callback = { url: 'https://example.com/', body: 'x'.repeat(100_000) };
  for (let n = 0; n < 120; n += 1) ids.push(idOf(await create(server, { callback })));
  const first = await server.inject('GET', '/v1/tasks?limit=1000');
  assert.ok(first.text.length < 5_000_000);
  const { items, next_cursor: next } = jsonBodyOf(first) as { items: { id: string }[]; next_cursor: string };
  const listed = items.map(({ id }) => id);
  const rest: readonly string[] = await followPages(server, next);
  assert.deepEqual([...listed, ...rest], ids);
});

async function followPages(server: TestServer, from: string): Promise<string[]> {
  const listed: string[] = [];
  for (let cursor: string | null = from; cursor !== null;) {
    const response = await server.inject('GET', `/v1/tasks?limit=1000&cursor=${cursor}`);
    const page = jsonBodyOf(response) as { items: { id: string }[]; next_cursor: string | null };
    listed.push(...page.items.map(({ id }) => id));
    cursor = page.next_cursor;
  }
  return listed;
}

test('PATCH merges: omitted fields stay, null removes a field, and a new body is kept verbatim', async () => {
  const server = createTestServer();
  const callback = { url: 'https://example.com/a', headers: { 'X-One': '1', 'X-Two': '2' }, body: { a: 1 } };
  const id = idOf(await create(server, { name: 'old', callback, retry: { attempts: 2 } }));
  const text =
    '{"name":null,"callback":{"headers":{"x-one":null,"X-Three":"3"},"body": [1.0] },"retry":{"backoff":"2s"}}';
  const response = await server.inject('PATCH', `/v1/tasks/${id}`, {
    text,
    headers: { 'content-type': 'application/merge-patch+json' },
  });
  assert.equal(response.status, 200, response.text);
  assert.equal(versionIn(response), `${id}-2`);
  assert.ok(response.text.includes('"body":[1.0]}'));
  const fields = jsonBodyOf(response);
  assert.equal(fields.name, null);
  assert.deepEqual(fields.retry, { attempts: 2, backoff: '2s', backoff_max: '20m' });
  assert.deepEqual(fields.callback, {
    url: 'https://example.com/a',
    method: 'POST',
    headers: { 'X-Two': '2', 'X-Three': '3' },
    body: [1],
  });
  const removed = await server.inject('PATCH', `/v1/tasks/${id}`, { json: { callback: { body: null } } });
  assert.ok(!('body' in (jsonBodyOf(removed).callback as object)));
  const kept = await server.inject('PATCH', `/v1/tasks/${id}`, {
    json: { callback: { url: 'https://example.com/b' } },
  });
  assert.deepEqual((jsonBodyOf(kept).callback as { headers: object }).headers, { 'X-Two': '2', 'X-Three': '3' });
  const moved = await server.inject('PATCH', `/v1/tasks/${id}`, {
    json: { schedule: '0 0 * * *', timezone: 'Asia/Tokyo' },
  });
  assert.equal(jsonBodyOf(moved).next_at, '2027-01-01T15:00:00.000Z');
});

test('a new cron expression inherits the time zone and dst of an interval, and otherwise gets the defaults', async () => {
  const server = createTestServer({ defaults: { timezone: 'Asia/Tokyo' } });
  for (const [fields, expected] of [
    [{ schedule: '@every 1h', timezone: 'Europe/Berlin', dst: 'skip' }, ['Europe/Berlin', 'skip']],
    [{ schedule: '@every 1h', timezone: 'UTC' }, ['UTC', 'once']],
    [{ schedule: '@every 1h' }, ['Asia/Tokyo', 'once']],
    [{ schedule: 'in 5 minutes' }, ['Asia/Tokyo', 'once']],
  ] as const) {
    const id = idOf(await create(server, fields));
    const response = await server.inject('PATCH', `/v1/tasks/${id}`, { json: { schedule: '0 9 * * *' } });
    assert.deepEqual([jsonBodyOf(response).timezone, jsonBodyOf(response).dst], expected);
  }
});

test('an update that sends back a task’s current timezone value is accepted, even if that value is null', async () => {
  const server = createTestServer({ defaults: { timezone: 'Asia/Tokyo' } });
  for (const schedule of ['@every 1h', '2027-01-01T00:05:00Z', '0 9 * * *']) {
    const read = jsonBodyOf(await create(server, { schedule }));
    const { id, timezone, dst, next_at: nextAt } = read;
    const response = await server.inject('PATCH', `/v1/tasks/${id}`, { json: { schedule, timezone, dst } });
    assert.equal(response.status, 200, response.text);
    assert.equal(jsonBodyOf(response).next_at, nextAt);
    assert.equal(jsonBodyOf(await create(server, { schedule, timezone, dst })).timezone, timezone);
  }
  const id = idOf(await create(server, { schedule: '0 9 * * *', timezone: 'Europe/Berlin' }));
  const response = await server.inject('PATCH', `/v1/tasks/${id}`, { json: { timezone: null } });
  assert.equal(jsonBodyOf(response).timezone, 'Asia/Tokyo', 'null resets the zone to the default');
});

test('PATCH without If-Match retries after a concurrent change, and finally fails with update_contended', async () => {
  const server = createTestServer();
  const id = idOf(await create(server));
  server.node.beforeSubmit(() => {
    server.node.beforeSubmit(() => {});
    const callback = { url: 'https://example.com/theirs', method: 'POST', headers: {}, body: null } as const;
    void server.node.submit(
      { type: 'UpdateTask', taskId: id as never, version: null, changes: { callback } },
      { by: 'other' },
    );
  });
  const response = await server.inject('PATCH', `/v1/tasks/${id}`, { json: { callback: { headers: { mine: '1' } } } });
  assert.equal(response.status, 200);
  assert.deepEqual(jsonBodyOf(response).callback, {
    url: 'https://example.com/theirs',
    method: 'POST',
    headers: { mine: '1' },
  });
  server.node.stubOutcome({ outcome: 'refused', refusal: { code: 'version_mismatch', message: 'again', errors: [] } });
  assertProblem(await server.inject('PATCH', `/v1/tasks/${id}`, { json: { name: 'x' } }), 'update_contended');
});

test('pause, resume, run and delete change the task’s state and reject invalid transitions', async () => {
  const server = createTestServer();
  const id = idOf(await create(server));
  const act = (action: string) => server.inject('POST', `/v1/tasks/${id}/${action}`);
  assertProblem(await act('resume'), 'task_not_paused');
  const paused = await act('pause');
  assert.deepEqual([jsonBodyOf(paused).state, jsonBodyOf(paused).next_at], ['paused', null]);
  assertProblem(await act('pause'), 'task_paused');
  assertProblem(await act('run'), 'task_paused');
  assert.equal(jsonBodyOf(await act('resume')).next_at, '2027-01-01T00:05:00.000Z');
  const run = await act('run');
  assert.deepEqual([run.status, run.headers.location], [202, `/v1/tasks/${id}/executions`]);
  assert.equal(jsonBodyOf(run).open_executions, 1);
  const refused = await server.inject('POST', `/v1/tasks/${id}/run`, { headers: { 'idempotency-key': 'k k' } });
  assertProblem(refused, 'idempotency_key_refused');
  assertProblem(await server.inject('POST', `/v1/tasks/${id}/run`, { json: { at: 1 } }), 'validation_failed', '/at');
  const cancelled = await server.inject('DELETE', `/v1/tasks/${id}`);
  assert.deepEqual(
    [jsonBodyOf(cancelled).state, jsonBodyOf(cancelled).finished_at],
    ['cancelled', '2027-01-01T00:00:00.000Z'],
  );
  assertProblem(await server.inject('DELETE', `/v1/tasks/${id}`), 'task_finished');
  assertProblem(await act('run'), 'task_finished');
  assertProblem(await server.inject('PATCH', `/v1/tasks/${id}`, { json: {} }), 'task_finished');
});

test('/v1/dead-letters lists failed runs with their tasks, newest first, with pagination', async () => {
  const server = createTestServer();
  const times = { startedAtMs: 1, endedAtMs: 2 };
  const refusal = { kind: 'response', status: 400, retryAfterMs: null, excerpt: 'no', ...times } as const;
  const ids: string[] = [];
  for (let n = 0; n < 3; n += 1) {
    const id = idOf(await create(server, { name: `Job ${n}`, schedule: '* * * * * *', retry: { attempts: 1 } }));
    server.clock.advance(1_000);
    server.node.fire(id as Parameters<typeof server.node.fire>[0], refusal);
    ids.push(id);
  }
  const listed: string[] = [];
  for (let cursor: string | null = ''; cursor !== null;) {
    const response = await server.inject('GET', `/v1/dead-letters?limit=2${cursor === '' ? '' : `&cursor=${cursor}`}`);
    assert.ok(conforms.deadLetters.Check(response.json), response.text);
    const page = response.json as { items: { task: { id: string } }[]; next_cursor: string | null };
    listed.push(...page.items.map(({ task }) => task.id));
    cursor = page.next_cursor;
  }
  assert.deepEqual(listed, ids.toReversed());
  for (const bad of [
    'x',
    Buffer.from('tasks:1').toString('base64url'),
    Buffer.from('letters:1-2').toString('base64url'),
  ])
    assertProblem(await server.inject('GET', `/v1/dead-letters?cursor=${bad}`), 'cursor_refused', '/cursor');
});

test('executions are listed newest first with their attempts, and can be read individually', async () => {
  const server = createTestServer();
  const id = idOf(await create(server, { schedule: '* * * * *' }));
  const response = { kind: 'response', retryAfterMs: null, startedAtMs: 1, endedAtMs: 2 } as const;
  for (let n = 0; n < 5; n += 1) {
    server.clock.advance(60_000);
    const status = n === 4 ? 503 : 200;
    server.node.fire(id as never, { ...response, status, excerpt: status === 503 ? 'busy' : null });
  }
  const page = await server.inject('GET', `/v1/tasks/${id}/executions?limit=2`);
  assert.ok(Compile(pageSchema(executionSchema)).Check(page.json), page.text);
  const { items, next_cursor: next } = jsonBodyOf(page) as { items: Record<string, unknown>[]; next_cursor: string };
  assert.deepEqual(
    items.map((item) => item.run),
    [5, 4],
  );
  assert.deepEqual(
    items.map((item) => item.state),
    ['waiting', 'succeeded'],
  );
  assert.equal(items[0]?.scheduled_at, '2027-01-01T00:05:00.000Z');
  const attempts = items[0]?.attempts as readonly Record<string, unknown>[] | undefined;
  assert.deepEqual(
    attempts?.map((attempt) => attempt.excerpt),
    ['busy'],
  );
  const rest = await server.inject('GET', `/v1/tasks/${id}/executions?cursor=${next}`);
  assert.deepEqual(
    (jsonBodyOf(rest).items as { run: number }[]).map((item) => item.run),
    [3, 2, 1],
  );
  assert.equal(jsonBodyOf(rest).next_cursor, null);
  const detail = await server.inject('GET', `/v1/tasks/${id}/executions/5`);
  assert.ok(Compile(executionSchema).Check(detail.json), detail.text);
  const { sent, ...run } = jsonBodyOf(detail);
  assert.deepEqual(run, items[0]);
  const { callback } = jsonBodyOf(await server.inject('GET', `/v1/tasks/${id}`));
  assert.deepEqual(sent, { task_version: 1, ...(callback as object) });
  for (const run of ['6', '0', 'x', '1.5']) {
    assertProblem(await server.inject('GET', `/v1/tasks/${id}/executions/${run}`), 'execution_not_found');
  }
  assertProblem(await server.inject('GET', `/v1/tasks/${id}/executions?limit=101`), 'validation_failed', '/limit');
  assertProblem(await server.inject('GET', `/v1/tasks/${id}/executions?cursor=zz`), 'cursor_refused');
});

test('task events record which caller made the change', async () => {
  for (const token of [null, 'secret']) {
    const server = createTestServer({ token });
    const headers = token === null ? {} : { authorization: `Bearer ${token}` };
    const created = await server.inject('POST', '/v1/tasks', { json: TASK, headers });
    await server.inject('POST', `/v1/tasks/${idOf(created)}/pause`, { headers });
    const response = await server.inject('GET', `/v1/tasks/${idOf(created)}/events`, { headers });
    assert.ok(Compile(pageSchema(taskRecordSchema)).Check(response.json), response.text);
    const by = token === null ? 'anonymous' : 'token';
    const createdAt = '2027-01-01T00:00:00.000Z';
    assert.deepEqual(jsonBodyOf(response).items, [
      { at: createdAt, type: 'TaskCreated', by },
      { at: createdAt, type: 'TaskPaused', by },
    ]);
  }
});

test('every task route returns 404 for an unknown task', async () => {
  const { inject } = createTestServer();
  for (const id of ['1', '0', 'abc', '-1', '9223372036854775808']) {
    for (const path of ['', '/executions', '/events'])
      assertProblem(await inject('GET', `/v1/tasks/${id}${path}`), 'task_not_found');
    for (const action of ['pause', 'resume', 'run'])
      assertProblem(await inject('POST', `/v1/tasks/${id}/${action}`), 'task_not_found');
    assertProblem(await inject('PATCH', `/v1/tasks/${id}`, { json: {} }), 'task_not_found');
    assertProblem(await inject('DELETE', `/v1/tasks/${id}`), 'task_not_found');
  }
});

test('an unavailable node returns 503 with Retry-After, and an unknown outcome 504 with the task ID', async () => {
  const server = createTestServer();
  const id = idOf(await create(server));
  for (const reason of ['starting', 'no_leader', 'stopping', 'storage_failed', 'overloaded'] as const) {
    server.node.stubOutcome({ outcome: 'unavailable', reason, retryAfterMs: 1_200 });
    const response = await server.inject('POST', '/v1/tasks', { json: TASK });
    assertProblem(response, reason);
    assert.equal(response.headers['retry-after'], '2');
  }
  server.node.stubOutcome({ outcome: 'unknown', taskId: id as never });
  const response = await server.inject('POST', '/v1/tasks', { json: TASK });
  assertProblem(response, 'outcome_unknown');
  assert.equal(jsonBodyOf(response).task_id, id);
  server.node.setHealth({ state: 'recovering', ready: false, reason: 'x' }, 'refused');
  for (const path of ['', `/${id}`, `/${id}/executions`, `/${id}/executions/1`, `/${id}/events`]) {
    assertProblem(await server.inject('GET', `/v1/tasks${path}`), 'no_leader');
  }
  assertProblem(await server.inject('PATCH', `/v1/tasks/${id}`, { json: {} }), 'no_leader');
});
