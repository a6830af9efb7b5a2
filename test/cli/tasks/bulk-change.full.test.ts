import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type FakeResponse, problemResponse, runCliInProcess, sampleTaskJson, startFakeNode } from '../cli-harness.ts';

const ok = (body: string, status = 200): FakeResponse => ({ status, body });

describe('bulk task actions', () => {
  const bulkResponse = (matched: number, done: number, next: string | null = null, failed: readonly object[] = []) =>
    ok(JSON.stringify({ matched, done, failed, next_cursor: next }));

  test('a bulk action follows the pagination cursor and sums the counts', async (t) => {
    const node = await startFakeNode(t, ({ body }) =>
      JSON.parse(body).cursor === null ? bulkResponse(900, 900, 'c1') : bulkResponse(300, 299),
    );
    const { code, out } = await runCliInProcess(['task', 'pause', '--tag', 'mail', '--server', node.url]);
    assert.deepEqual([code, out], [0, '1,199 tasks paused']);
    assert.deepEqual(
      node.requests.map(({ url, body }) => [url, JSON.parse(body)]),
      [null, 'c1'].map((cursor) => ['/v1/tasks/bulk/pause', { filter: { tag: 'mail' }, cursor, dry_run: false }]),
    );
  });

  test('a bulk action lists tasks with an unknown outcome, and prints the cursor after an interruption', async (t) => {
    const failed = [{ task_id: '7', error: { detail: 'no response' } }];
    const node = await startFakeNode(t, () => bulkResponse(2, 1, null, failed));
    const unknownOutcome = await runCliInProcess(['task', 'cancel', '--all', '--server', node.url]);
    assert.equal(unknownOutcome.code, 4);
    assert.match(unknownOutcome.err, /task 7: no response\n.*1 tasks may not have been cancelled/);
    const refusing = await startFakeNode(t, ({ body }) =>
      JSON.parse(body).cursor === null ? bulkResponse(1, 1, 'c1') : problemResponse(400, 'cursor_refused', 'no'),
    );
    const interrupted = await runCliInProcess(['task', 'run', '--all', '--server', refusing.url]);
    assert.match(interrupted.err, /1 task run manually before the error\. To continue, add --cursor c1/);
  });

  test('a bulk retry prints why it skipped a run, and still succeeds', async (t) => {
    const skipped = [{ task_id: '7', error: { detail: 'the task is cancelled' } }];
    const node = await startFakeNode(t, () => ok(JSON.stringify({ matched: 1, done: 0, skipped, next_cursor: null })));
    const { code, err } = await runCliInProcess(['task', 'retry', '--all', '--server', node.url]);
    assert.match(err, /task 7: the task is cancelled\n.*1 skipped/);
    assert.equal(code, 0);
  });

  test('a bulk action waits for a node that restarts between pages', async (t) => {
    let requestCount = 0;
    const node = await startFakeNode(t, () => {
      requestCount += 1;
      if (requestCount === 1) return bulkResponse(5, 5, 'c1');
      return requestCount < 8 ? problemResponse(503, 'no_leader', 'no leader') : bulkResponse(4, 4);
    });
    const { code, out } = await runCliInProcess(['task', 'resume', '--tag', 'a', '--server', node.url]);
    assert.deepEqual([code, out], [0, '9 tasks resumed']);
  });

  test('a task action requires either ids or a filter, but not both', async (t) => {
    const node = await startFakeNode(t, () => bulkResponse(0, 0));
    for (const [args, expected] of [
      [['pause'], /specify which tasks/],
      [['pause', '1', '--all'], /not both/],
      [['retry', '1', '--tag', 'a'], /not both/],
      [['retry', '1', '2', '--dry-run'], /omit the run number/],
    ] as const)
      assert.match((await runCliInProcess(['task', ...args, '--server', node.url])).err, expected);
    assert.deepEqual(node.requests, []);
  });

  test('task retry retries all failed runs of one task, and fails if the task does not exist', async (t) => {
    const node = await startFakeNode(t, ({ url }) => {
      if (url === '/v1/tasks/key%3Aa') return ok(sampleTaskJson({ id: '17' }));
      return url === '/v1/dead-letters/retry'
        ? bulkResponse(2, 2)
        : problemResponse(404, 'task_not_found', 'no such task');
    });
    assert.equal((await runCliInProcess(['task', 'retry', 'key:a', '--server', node.url])).out, '2 runs retried');
    assert.deepEqual(JSON.parse(node.requests.at(-1)?.body ?? '').filter, { task_id: '17' });
    const { code, err } = await runCliInProcess(['task', 'retry', 'key:b', '--server', node.url]);
    assert.deepEqual([code, err], [1, 'xcron: no such task']);
  });

  test('task retry includes waiting runs for a single task, but with a filter only if --waiting is given', async (t) => {
    const node = await startFakeNode(t, ({ url }) =>
      url.startsWith('/v1/tasks/key') ? ok(sampleTaskJson({ id: '17' })) : bulkResponse(0, 0),
    );
    const retry = async (...more: string[]) => {
      const { out, err } = await runCliInProcess(['task', 'retry', ...more, '--server', node.url]);
      return `${out}${err}`;
    };
    assert.equal(await retry('key:a'), '0 runs retried');
    assert.deepEqual(
      node.requests.slice(-2).map(({ url, body }) => [url, JSON.parse(body ?? '').filter]),
      [
        ['/v1/tasks/bulk/retry', { ids: ['17'] }],
        ['/v1/dead-letters/retry', { task_id: '17' }],
      ],
    );
    assert.equal(await retry('--tag', 'a'), '0 runs retried');
    assert.equal(node.requests.at(-1)?.url, '/v1/dead-letters/retry');
    assert.match(await retry('--tag', 'a', '--waiting'), /^0 runs retried\n0 tasks with waiting runs retried now$/);
    assert.match(await retry('--target', 'http://a/', '--waiting'), /xcron target retry/);
  });

  test('task discard deletes one dead letter, those of a task or those of a target, and retries nothing', async (t) => {
    const bulk = '/v1/dead-letters/discard';
    const node = await startFakeNode(t, ({ url }) => (url === bulk ? bulkResponse(3, 3) : ok(sampleTaskJson())));
    const discard = async (...args: string[]) =>
      (await runCliInProcess(['task', 'discard', ...args, '--server', node.url])).out;
    assert.equal(await discard('17', '4'), 'run 4 of task 17 is discarded');
    assert.equal(await discard('17'), '3 runs discarded');
    assert.equal(await discard('--target', 'http://a/'), '3 runs discarded');
    assert.equal(await discard(), '');
    assert.deepEqual(
      node.requests.map(({ url }) => url),
      ['/v1/tasks/17/executions/4/discard', '/v1/tasks/17', bulk, bulk],
    );
  });

  test('--job and --error-type select dead letters exactly', async (t) => {
    const node = await startFakeNode(t, () => bulkResponse(3, 3));
    await runCliInProcess(['task', 'discard', '--job', 'shop:mail', '--error-type', 'TypeError', '--server', node.url]);
    assert.deepEqual(JSON.parse(node.requests[0].body).filter, { app: 'shop', job: 'mail', error_type: 'TypeError' });
  });

  test('task retry retries one dead letter by run number, or all dead letters of a target', async (t) => {
    const node = await startFakeNode(t, ({ url }) =>
      url === '/v1/dead-letters/retry' ? bulkResponse(3, 3) : ok(sampleTaskJson(), 202),
    );
    assert.equal(
      (await runCliInProcess(['task', 'retry', 'key:a', '4', '--server', node.url])).out,
      'run 4 of task key:a is being retried',
    );
    assert.equal(node.requests.at(-1)?.url, '/v1/tasks/key%3Aa/executions/4/retry');
    assert.equal(
      (await runCliInProcess(['task', 'retry', '--target', 'http://a/', '--server', node.url])).out,
      '3 runs retried',
    );
  });
});
