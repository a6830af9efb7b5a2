import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createTestServer, jsonBodyOf } from '../../http/serving.ts';
import { fakeNode, problem, runHere } from '../running.ts';

/**
 * Runs the commands against the real API. Paths that match `refuses` are answered with an error from their second
 * request on.
 */
async function running(t: TestContext, refuses = /^$/) {
  const api = createTestServer();
  const asked: string[] = [];
  const node = await fakeNode(t, async ({ method, url, body }) => {
    if (refuses.test(url) && asked.includes(url)) return problem(409, 'task_busy', 'too much is under way');
    asked.push(url);
    const told = await api.inject(method as 'GET', url, body === '' ? {} : { text: body });
    return { status: told.status, body: told.text, headers: told.headers as Record<string, string> };
  });
  const json = { schedule: '@hourly', key: 'report', callback: { url: 'https://example.com/' } };
  assert.equal((await api.inject('POST', '/v1/tasks', { json })).status, 201);
  const run = (...args: readonly string[]) => runHere(['task', ...args, '--server', node.url]);
  return { api, run };
}

test('the next run is skipped, and the one that was meant alone', async (t) => {
  const { run } = await running(t);
  const at = '2027-01-01T01:00:00.000Z';
  const skipped = `the run of ${at} is skipped; next at 2027-01-01T02:00:00.000Z`;
  assert.equal((await run('skip', 'key:report')).out, skipped);
  assert.equal((await run('skip', 'key:report', '--at', at)).out, skipped);
  const other = await run('skip', 'key:report', '--at', '2027-01-01T05:00:00Z');
  assert.deepEqual([other.code, /only the next run/.test(other.err)], [1, true], other.err);
});

test('a task is run with another body', async (t) => {
  const { api, run } = await running(t);
  assert.equal((await run('run', 'key:report', '--body', '{"day": 1.0}')).code, 0);
  const execution = await api.inject('GET', '/v1/tasks/key:report/executions/1');
  assert.ok(execution.text.endsWith('"body":{"day": 1.0}}'), execution.text);
  assert.equal((await run('run', '--all', '--body', 'x')).err, 'xcron: --body needs the ids of tasks');
});

test('a range is run in as many requests as it takes, counted first, and stopped', async (t) => {
  const { api, run } = await running(t);
  const range = ['--from', '2026-11-01T00:00:00Z', '--to', '2027-01-01T00:00:00Z'];
  const backfill = (...more: readonly string[]) => run('backfill', 'key:report', ...more);
  assert.equal((await backfill(...range, '--dry-run')).out, '1464 runs would be requested');
  assert.equal((await backfill(...range)).out, '1464 runs requested');
  const again = '0 runs requested; 1464 had run already (--again runs them, too)';
  assert.equal((await backfill(...range)).out, again);
  assert.equal((jsonBodyOf(await api.inject('GET', '/v1/tasks/key:report')).backfills as unknown[]).length, 2);
  assert.equal((await backfill('--stop')).out, 'stopped; runs that have begun go on');
  assert.deepEqual(jsonBodyOf(await api.inject('GET', '/v1/tasks/key:report')).backfills, []);
  assert.equal((await backfill()).err, 'xcron: give either --from or --stop');
});

test('where a range cannot be finished, it is said how to go on', async (t) => {
  const { run } = await running(t, /backfill/);
  const told = await run('backfill', 'key:report', '--from', '2026-11-01T00:00:00Z');
  assert.equal(told.code, 1);
  assert.match(told.err, /1000 runs requested before that\. To continue, give --from 2026-12-12T16:00:00\.000Z/);
});

test('a preview takes what a task takes, or a task itself', async (t) => {
  const { run } = await running(t);
  const { out } = await run(
    'preview',
    '0 9 * * *',
    '--except',
    '2027-01-01',
    '--except',
    '2027-01-03',
    '--max-runs',
    '2',
  );
  assert.match(
    out,
    /2027-01-02T09:00:00\+00:00 {2}except: not on 2027-01-01\n.*2027-01-04.*max_runs: this is the last one$/,
  );
  const own = await run('preview', 'key:report', '--count', '1');
  assert.match(own.out, /2027-01-01T01:00:00\.000Z/);
  assert.equal((await run('preview', 'key:report', '--jitter', '5m')).code, 2);
  const hashed = await run('preview', 'H 9 * * *');
  assert.match(hashed.err, /an example/);
});
