import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  BULK_ACTION_BATCH_SIZE,
  BULK_BODY_BYTES_MAX,
  BULK_TASKS_MAX,
  BULK_WRITE_BATCH_SIZE,
  IDEMPOTENCY_KEY_CHARS_MAX,
  PAGE_CHARS_MAX,
} from '../../../../../src/api/http/limits.ts';
import { assertProblem, createTestServer } from '../../test-server.ts';

const callback = { url: 'http://127.0.0.1:9000/run' };
const task = (more: object = {}) => ({ schedule: '0 9 * * *', callback, ...more });

interface Item {
  readonly result: string;
  readonly task_id: string | null;
  readonly changed: readonly string[];
  readonly task?: { readonly name: string | null };
  readonly error?: { readonly code: string; readonly errors: readonly { readonly path: string }[] };
}

async function write(
  server: ReturnType<typeof createTestServer>,
  body: object,
  headers = {},
): Promise<readonly Item[]> {
  const response = await server.inject('POST', '/v1/tasks/bulk', { json: body, headers });
  assert.equal(response.status, 200, response.text);
  return (response.json as { items: readonly Item[] }).items;
}

describe('POST /v1/tasks/bulk', () => {
  test('a bulk write reports a result per task, and a rejected task does not block the others', async () => {
    const server = createTestServer();
    const tasks = [task(), task({ key: 'a' }), task({ schedule: 'never' }), task({ key: 'b', timeout: 5 })];
    const items = await write(server, { tasks });
    assert.deepEqual(
      items.map(({ result }) => result),
      ['created', 'created', 'refused', 'refused'],
    );
    assert.deepEqual([items[2]?.error?.code, items[3]?.error?.errors[0]?.path], ['schedule_refused', '/timeout']);
    const again = await write(server, { tasks: [task({ key: 'a', name: 'x' }), task({ key: 'a', name: 'x' })] });
    assert.deepEqual(
      again.map(({ result, changed, task_id }) => [result, changed, task_id]),
      [
        ['changed', ['name'], items[1]?.task_id],
        ['unchanged', [], items[1]?.task_id],
      ],
    );
  });

  test('in a bulk write, a task key repeated in a later batch waits for the earlier batch, so the last write wins', async () => {
    const server = createTestServer();
    const { submitMany } = server.node;
    const batches: (() => void)[] = [];
    server.node.submitMany = async (...args) => {
      await new Promise<void>((resume) => batches.push(resume));
      return submitMany.apply(server.node, args);
    };
    const others = Array.from({ length: BULK_WRITE_BATCH_SIZE - 1 }, () => task());
    const pending = write(server, { tasks: [task({ key: 'a', name: 'x' }), ...others, task({ key: 'a', name: 'y' })] });
    while (batches.length === 0) await new Promise((resolve) => setImmediate(resolve));
    for (let turns = 0; turns < 10; turns += 1) await new Promise((resolve) => setImmediate(resolve));
    assert.equal(batches.length, 1, 'the second batch must wait for the first');
    batches[0]?.();
    while (batches.length === 1) await new Promise((resolve) => setImmediate(resolve));
    batches[1]?.();
    assert.deepEqual((await pending).at(-1)?.changed, ['name']);
  });

  test('consecutive bulk writes to one key go into separate batches, so the last write wins', async () => {
    const server = createTestServer();
    const { submitMany } = server.node;
    const batches: (readonly string[])[] = [];
    server.node.submitMany = (commands, context) => {
      batches.push(commands.map(({ draft: { name } }) => name ?? ''));
      return submitMany.call(server.node, commands, context);
    };
    const names = ['old', 'new', 'old'];
    await write(server, { tasks: [task({ name: 'other' }), ...names.map((name) => task({ key: 'a', name }))] });
    // A node compares all tasks of a batch with the state from before the batch.
    assert.deepEqual(batches, [['other', 'old'], ['new'], ['old']]);
  });

  test('a bulk dry run reports the results without writing anything', async () => {
    const server = createTestServer();
    await write(server, { tasks: [task({ key: 'a' })] });
    const tasks = [task({ key: 'a' }), task({ key: 'a', name: 'x' }), task({ key: 'b' }), task({ schedule: 'never' })];
    const items = await write(server, { tasks, dry_run: true });
    assert.deepEqual(
      items.map(({ result }) => result),
      ['unchanged', 'changed', 'created', 'refused'],
    );
    assert.equal(server.node.tasks.size, 1);
  });

  test('repeating a bulk write with the same Idempotency-Key creates no duplicates', async () => {
    const server = createTestServer();
    const headers = { 'idempotency-key': 'monday' };
    const first = await write(server, { tasks: [task(), task()] }, headers);
    const second = await write(server, { tasks: [task(), task()] }, headers);
    assert.deepEqual(
      second.map((item) => item.task_id),
      first.map((item) => item.task_id),
    );
    assert.equal(server.node.tasks.size, 2);
  });

  test('a bulk write with idempotency_keys returns full tasks, and a later single create with one of those keys returns the same task', async () => {
    const server = createTestServer();
    const texts = [task({ name: 'a' }), task({ schedule: 'never' }), task({ name: 'c' })];
    const bulkBody = { tasks: texts, idempotency_keys: ['1', '2', '3'] };
    const first = await write(server, bulkBody);
    assert.deepEqual(
      first.map(({ result, task: fullTask }) => [result, fullTask?.name]),
      [
        ['created', 'a'],
        ['refused', undefined],
        ['created', 'c'],
      ],
    );
    const headers = { 'idempotency-key': '3' };
    const single = await server.inject('POST', '/v1/tasks', { json: texts[2], headers });
    assert.deepEqual([single.headers['idempotent-replayed'], single.json], ['true', first[2]?.task]);
    assert.deepEqual((await write(server, bulkBody))[0], { ...first[0], result: 'unchanged' });
    assert.equal(server.node.tasks.size, 2);
    const tooFew = await server.inject('POST', '/v1/tasks/bulk', { json: { ...bulkBody, idempotency_keys: ['4'] } });
    assertProblem(tooFew, 'validation_failed', '/idempotency_keys', /one key for each task/);
  });

  test('a bulk response with full tasks stays within the page size limit', async () => {
    const server = createTestServer();
    const tasks = Array.from({ length: 100 }, () => task());
    const bulkBody = { tasks, idempotency_keys: tasks.map((_, at) => `${at}`) };
    const body = 'x'.repeat(128 * 1_024);
    for (const { task_id } of await write(server, bulkBody))
      await server.inject('PATCH', `/v1/tasks/${task_id}`, { json: { callback: { body } } });
    const fullTasks = (await write(server, bulkBody)).filter((item) => item.task !== undefined);
    assert.equal(fullTasks.length, Math.ceil(PAGE_CHARS_MAX / JSON.stringify(fullTasks[0]?.task).length));
  });

  test('a bulk write creates nothing if its Idempotency-Key becomes too long once the last task’s index is appended', async () => {
    const server = createTestServer();
    const headers = { 'idempotency-key': 'k'.repeat(IDEMPOTENCY_KEY_CHARS_MAX - '/99'.length) };
    const tasks = Array.from({ length: BULK_TASKS_MAX }, () => task());
    const response = await server.inject('POST', '/v1/tasks/bulk', { json: { tasks }, headers });
    assert.equal(response.status, 400, response.text);
    assert.equal(server.node.tasks.size, 0);
  });

  test('a bulk write stores callback bodies verbatim', async () => {
    const server = createTestServer();
    const body = '{"b":1.0, "a":289057701458138645}';
    const text = `{"tasks":[{"schedule":"@daily","callback":{"url":"http://127.0.0.1:9000/","body":${body}}}]}`;
    assert.equal((await server.inject('POST', '/v1/tasks/bulk', { text })).status, 200);
    assert.equal([...server.node.tasks.values()][0]?.definition.callback.body, body);
  });

  test('a bulk write above the task or size limit is rejected, and the error states the limit', async () => {
    const server = createTestServer();
    const tooMany = await server.inject('POST', '/v1/tasks/bulk', {
      json: { tasks: Array.from({ length: BULK_TASKS_MAX + 1 }, () => 0) },
    });
    assert.match(tooMany.text, new RegExp(`at most ${BULK_TASKS_MAX} items`));
    const tooLong = await server.inject('POST', '/v1/tasks/bulk', { text: ' '.repeat(BULK_BODY_BYTES_MAX + 1) });
    assert.match(tooLong.text, new RegExp(`at most ${BULK_BODY_BYTES_MAX} bytes`));
  });

  test('a bulk item with too many JSON members is rejected before schema validation', async () => {
    const tags = Array.from({ length: 80_000 }, () => 0);
    const [item] = await write(createTestServer(), { tasks: [task({ tags })] });
    assert.equal(item?.error?.code, 'validation_failed');
  });
});

describe('bulk actions on tasks that match a filter', () => {
  const runAction = async (server: ReturnType<typeof createTestServer>, action: string, body: object) => {
    const response = await server.inject('POST', `/v1/tasks/bulk/${action}`, { json: body });
    assert.equal(response.status, 200, response.text);
    return response.json as { matched: number; done: number; failed: unknown[]; next_cursor: string | null };
  };
  const statesOf = (server: ReturnType<typeof createTestServer>) =>
    [...server.node.tasks.values()].map(({ state }) => state).sort();

  test('bulk pause, resume and cancel are paginated and idempotent', async () => {
    const server = createTestServer();
    const tasks = Array.from({ length: 130 }, (_, at) => task({ tags: [at % 2 === 0 ? 'even' : 'odd'] }));
    await write(server, { tasks });
    const filter = { tag: 'even' };
    const first = await runAction(server, 'pause', { filter, limit: 60 });
    assert.deepEqual([first.matched, first.done], [60, 60]);
    const second = await runAction(server, 'pause', { filter, limit: 60, cursor: first.next_cursor });
    assert.deepEqual(second, { matched: 5, done: 5, failed: [], next_cursor: null });
    assert.deepEqual(await runAction(server, 'pause', { filter }), {
      matched: 0,
      done: 0,
      failed: [],
      next_cursor: null,
    });
    assert.deepEqual(await runAction(server, 'resume', { filter: { all: true }, dry_run: true }), {
      matched: 65,
      done: 0,
      failed: [],
      next_cursor: null,
    });
    assert.equal((await runAction(server, 'resume', { filter })).done, 65);
    assert.equal((await runAction(server, 'cancel', { filter })).done, 65);
    assert.deepEqual(statesOf(server), [...Array(65).fill('cancelled'), ...Array(65).fill('scheduled')]);
  });

  test('a bulk run derives an idempotency key per task, so a repeated request runs no task twice', async () => {
    const server = createTestServer();
    const items = await write(server, { tasks: [task(), task()] });
    const run = (key: string) =>
      server.inject('POST', '/v1/tasks/bulk/run', {
        json: { filter: { all: true } },
        headers: { 'idempotency-key': key },
      });
    const keys = (): unknown[] =>
      server.node.submitted
        .splice(0)
        .flatMap((command) => (command.type === 'RunTask' ? [command.idempotency?.key] : []));
    assert.equal((await run('night')).status, 200);
    const expected = items.map(({ task_id }) => `night/${task_id}`);
    assert.deepEqual(keys(), expected);
    await run('night');
    assert.deepEqual(keys(), expected);
    const refused = await run('x'.repeat(IDEMPOTENCY_KEY_CHARS_MAX));
    assert.equal(refused.status, 400);
    const charsMax = Number(/1 to ([0-9]+) visible/.exec(refused.text)?.[1]);
    assert.equal((await run('x'.repeat(charsMax))).status, 200, refused.text);
    server.node.submitted.splice(0);
    await runAction(server, 'run', { filter: { all: true } });
    assert.deepEqual(keys(), [undefined, undefined]);
  });

  test('a bulk action reports its progress and a cursor when the node becomes unavailable midway', async () => {
    const server = createTestServer();
    await write(server, { tasks: Array.from({ length: BULK_ACTION_BATCH_SIZE + 10 }, () => task()) });
    const { read } = server.node;
    let lists = 0;
    Object.assign(server.node, {
      read: (...args: Parameters<typeof read>) =>
        args[0] === 'tasks' && ++lists === 2 ? { ok: false, reason: 'no_leader', retryAfterMs: 1 } : read(...args),
    });
    const filter = { all: true };
    const first = await runAction(server, 'pause', { filter });
    assert.deepEqual([first.matched, first.done], [BULK_ACTION_BATCH_SIZE, BULK_ACTION_BATCH_SIZE]);
    const rest = await runAction(server, 'pause', { filter, cursor: first.next_cursor });
    assert.deepEqual(rest, { matched: 10, done: 10, failed: [], next_cursor: null });
  });

  test('a bulk action by IDs skips tasks that do not exist', async () => {
    const server = createTestServer();
    const items = await write(server, { tasks: Array.from({ length: 100 }, () => task()) });
    const ids = items.slice(1).map(({ task_id }) => task_id);
    const pause = (filter: object, cursor: string | null = null) =>
      server.inject('POST', '/v1/tasks/bulk/pause', { json: { filter, cursor, limit: 60 } });
    const first = (await pause({ ids: [...ids, '1', String(2n ** 63n)] })).json as {
      done: number;
      next_cursor: string;
    };
    const rest = (await pause({ ids }, first.next_cursor)).json as { done: number; next_cursor: null };
    assert.deepEqual([first.done, rest.done, rest.next_cursor], [60, 39, null]);
    assert.equal([...server.node.tasks.values()].filter(({ state }) => state === 'scheduled').length, 1);
    assert.equal((await pause({ ids, tag: 'x' })).status, 400);
  });

  test('a bulk action rejects an empty filter', async () => {
    const server = createTestServer();
    const response = await server.inject('POST', '/v1/tasks/bulk/cancel', { json: { filter: {} } });
    assert.equal(response.status, 400);
    assert.match(response.text, /must select tasks/);
  });
});
