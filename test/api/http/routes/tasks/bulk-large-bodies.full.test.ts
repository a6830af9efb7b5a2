import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskId } from '../../../../../src/tasks/task.ts';
import { responseOutcome } from '../../../../tasks/scenario.ts';
import { createTestServer } from '../../test-server.ts';

const TASKS = 14;
/** Six of these bodies fill a batch. */
const LARGE_BODY = `€${'x'.repeat(740_000)}`;
const KEYS = Array.from({ length: TASKS }, (_, at) => `key-${at}`);
const task = (body: string) => ({ schedule: '0 9 * * *', callback: { url: 'http://127.0.0.1:9000/', body } });

interface BulkResponse {
  readonly done: number;
  readonly matched: number;
  readonly items: readonly { readonly result: string; readonly task_id: string }[];
  readonly next_cursor: string | null;
}

/** Stores the tasks, and then tracks the highest number of commands in flight. */
async function createServerWithTasks(body: string) {
  const server = createTestServer();
  const ids: string[] = [];
  for (const key of KEYS) {
    const created = await server.inject('POST', '/v1/tasks', { json: { ...task(body), key } });
    ids.push((created.json as { readonly id: string }).id);
  }
  const inFlight = { now: 0, max: 0 };
  const { submit } = server.node;
  server.node.submit = async (...args) => {
    inFlight.now += 1;
    inFlight.max = Math.max(inFlight.max, inFlight.now);
    const outcome = await submit(...args);
    inFlight.now -= 1;
    return outcome;
  };
  async function post(path: string, json: object): Promise<BulkResponse> {
    const response = await server.inject('POST', `/v1/${path}`, { json });
    assert.equal(response.status, 200, response.text);
    return response.json as BulkResponse;
  }
  /** Follows the cursor, and returns the sum of `done`. */
  async function postAll(path: string, filter: object): Promise<number> {
    let done = 0;
    let cursor: string | null = null;
    do {
      const page: BulkResponse = await post(path, { filter, cursor });
      done += page.done;
      cursor = page.next_cursor;
    } while (cursor !== null);
    return done;
  }
  return { server, ids, inFlight, post, postAll };
}

for (const { size, body, batchSize } of [
  { size: 'large', body: LARGE_BODY, batchSize: 6 },
  { size: 'small', body: 'small', batchSize: TASKS },
]) {
  for (const filter of [{ all: true }, { health: 'healthy' }])
    test(`a bulk action on ${JSON.stringify(filter)} changes ${batchSize} ${size} tasks at a time (I10)`, async () => {
      const { inFlight, post, postAll } = await createServerWithTasks(body);
      const dryRun = await post('tasks/bulk/cancel', { filter, dry_run: true });
      assert.deepEqual([dryRun.matched, dryRun.next_cursor], [TASKS, null]);
      assert.equal(await postAll('tasks/bulk/cancel', filter), TASKS);
      assert.equal(inFlight.max, batchSize);
    });

  test(`the dead letters of ${size} tasks are retried ${batchSize} at a time (I10)`, async () => {
    const { server, ids, inFlight, postAll } = await createServerWithTasks(body);
    server.clock.advance(9 * 3_600_000);
    for (const id of ids) server.node.fire(id as TaskId, responseOutcome(404));
    assert.equal(await postAll('dead-letters/retry', { all: true }), TASKS);
    assert.equal(inFlight.max, batchSize);
  });

  test(`one request retries a dead letter behind those of other ${size} tasks`, async () => {
    const { server, ids, post } = await createServerWithTasks(body);
    server.clock.advance(9 * 3_600_000);
    for (const id of ids) server.node.fire(id as TaskId, responseOutcome(404));
    const page = await post('dead-letters/retry', { filter: { task_id: ids[0] } });
    assert.deepEqual([page.done, page.next_cursor], [1, null]);
  });

  test(`one bulk action changes all listed ${size} tasks, ${batchSize} at a time (I10)`, async () => {
    const { ids, inFlight, post } = await createServerWithTasks(body);
    const page = await post('tasks/bulk/pause', { filter: { ids } });
    assert.deepEqual([page.done, page.next_cursor, inFlight.max], [TASKS, null, batchSize]);
  });

  test(`a bulk write replaces ${batchSize} ${size} tasks at a time, and responds in order (I10)`, async () => {
    const { ids, inFlight, post } = await createServerWithTasks(body);
    const tasks = [{ schedule: 'never' }, ...KEYS.map((key) => ({ ...task('new'), key }))];
    const { items } = await post('tasks/bulk', { tasks });
    assert.equal(items[0]?.result, 'refused');
    assert.deepEqual(
      items.slice(1).map((item) => [item.result, item.task_id]),
      ids.map((id) => ['changed', id]),
    );
    assert.equal(inFlight.max, batchSize);
  });
}
