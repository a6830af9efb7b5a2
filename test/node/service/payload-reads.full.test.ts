import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { sendJson } from '../../harness/client.ts';
import { startNodeProcess } from '../../harness/node-process.ts';
import { until } from '../../harness/wait.ts';
import { startPolledCluster } from './polled-cluster.ts';

interface Page {
  readonly items: readonly { readonly id: string; readonly job?: { readonly payload: string } }[];
  readonly next_cursor: string | null;
}

const PAYLOAD = `€${'x'.repeat(740_000)}`;
/** The payloads of this many jobs exceed the text that one request may scan for runs. */
const FAILED = 40;
/** More than two pages of tasks. */
const JOBS = 14;

test("large payloads do not shorten a tenant's page of runs", async (t) => {
  const target = createServer((request, response) => request.resume().on('end', () => response.writeHead(404).end()));
  await once(target.listen(0, '127.0.0.1'), 'listening');
  t.after(() => target.close().closeAllConnections());
  const url = `http://127.0.0.1:${(target.address() as AddressInfo).port}/`;
  const failing = { callback: { url }, schedule: 'now', retry: { attempts: 1 } };
  const directory = mkdtempSync(join(tmpdir(), 'xcron-payload-reads-'));
  let node = await startNodeProcess(directory);
  t.after(async () => {
    await node.kill('SIGKILL');
    removeOwn(directory);
  });
  const get = (path: string) => sendJson<Page>('GET', `${node.url}/v1/${path}`);
  const post = (path: string, body: object) =>
    sendJson<{ readonly id: string }>('POST', `${node.url}/v1/${path}`, body);

  await post('namespaces/other/tasks', failing);
  const body = { job: 'send', data: PAYLOAD };
  for (let count = 0; count < FAILED; count += 1)
    await post('tasks', { ...failing, name: 'mail:send', callback: { url, body } });
  await until(
    async () => (await get('jobs?state=failed&limit=100')).items.length === FAILED,
    () => 'the jobs have not failed',
  );
  // After a restart, all runs are read from the file.
  await node.kill('SIGTERM');
  node = await startNodeProcess(directory);

  const { items, next_cursor: next } = await get('namespaces/other/executions');
  assert.deepEqual([items.length, next], [1, null]);
  const previews = (await get('executions?app=mail&limit=30')).items.map(({ job }) => job?.payload);
  assert.deepEqual(previews, new Array(30).fill(`"${PAYLOAD.slice(0, 199)}`));
});

test('a read loads only the payloads that it shows', async (t) => {
  const { request, cluster, take, poll, toResult } = await startPolledCluster(t, ['n1']);
  const body = { job: 'send', data: PAYLOAD };
  async function create(schedule: string): Promise<string> {
    const json = { name: 'mail:send', schedule, retry: { attempts: 1 }, callback: { url: 'xcron://mail/send', body } };
    return (await request('POST', '/v1/tasks', { json })).json.id;
  }
  const failed: string[] = [];
  const waiting: string[] = [];
  for (let count = 0; count < JOBS; count += 1) {
    failed.push(await create('now'));
    await poll({ results: [toResult(await take(), 500)] });
    waiting.push(await create('2027-02-01T00:00:00Z'));
  }
  const { state } = cluster.leader() ?? assert.fail('the cluster has no leader');
  const spies = [t.mock.method(state, 'readTask'), t.mock.method(state, 'listTasks')];
  async function read(path: string): Promise<Page & { readonly loaded: number }> {
    for (const { mock } of spies) mock.resetCalls();
    const { status, text, json } = await request('GET', `/v1/${path}`);
    assert.equal(status, 200, text);
    const results = await Promise.all(spies.flatMap(({ mock }) => mock.calls.map(({ result }) => result)));
    return { ...json, loaded: results.flat().length };
  }

  for (const path of [
    'jobs?app=mail&job=send',
    'report',
    'namespaces/other/executions',
    'namespaces/other/dead-letters',
    'namespaces/other/dead-letters/groups',
    'namespaces/other/tasks?failing=true',
    'namespaces/other/tasks?order=next',
    'executions?name=absent',
    'executions',
    'dead-letters',
    'dead-letters/groups',
    'dead-letters/causes',
    'tasks?health=blocked',
    'tasks?health=overdue&order=next',
    'tasks?search=absent',
    'health',
    'namespaces',
    'job-types',
    'schedule/forecast',
    'calendars?usage=true',
    `tasks/${failed[0]}/executions`,
    `tasks/${failed[1]}/events`,
  ])
    assert.equal((await read(path)).loaded, 0, path);

  for (const [path, expected] of [
    ['tasks?health=healthy&state=scheduled', waiting],
    ['tasks?order=next', waiting],
    ['tasks?queued=true', waiting],
    ['tasks?failing=true', failed],
  ] as const) {
    const ids: string[] = [];
    for (let cursor: string | null = ''; cursor !== null;) {
      const { items, next_cursor: next, loaded } = await read(`${path}${cursor}`);
      assert.equal(loaded, items.length, path);
      assert.ok(items.length <= 6, path);
      ids.push(...items.map(({ id }) => id));
      cursor = next && `&cursor=${next}`;
    }
    assert.deepEqual(ids.toSorted(), expected.toSorted(), path);
  }
});
