import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { PAYLOAD_BYTES_MAX } from '../../../src/api/http/limits.ts';
import type { PolledJob } from '../../../src/node/service/poll-relay.ts';
import { startPolledCluster } from './polled-cluster.ts';

/** A payload of the maximum size, which doubles when it is escaped again. */
const largest = (mark: string): string => `${mark}${'"'.repeat((PAYLOAD_BYTES_MAX - 2 - mark.length) / 2)}`;
const markOf = ({ body }: PolledJob): string => JSON.parse(body ?? '').data.slice(0, 2);

async function start(t: TestContext, names?: string[]) {
  const served = await startPolledCluster(t, names);
  async function enqueue(...jobs: object[]): Promise<string[]> {
    const json = { jobs: jobs.map((job) => ({ app: 'mail', job: 'send', ...job })) };
    const { text, json: response } = await served.request('POST', '/v1/jobs', { json });
    assert.doesNotMatch(text, /error/);
    return response.items.map(({ id }: { id: string }) => id);
  }
  return { ...served, enqueue };
}

test('the largest payload survives a replacement, keep, an edit and the retry of its dead letter', async (t) => {
  const { enqueue, request, take, poll, toResult, cluster } = await start(t);
  const options = { retry: { attempts: 1 }, on_failure: { url: 'xcron://ops/alert' } };
  const [id] = await enqueue({ key: 'k', data: largest('aa'), options });
  const first = await take();
  assert.ok(JSON.parse(first.body ?? '').data === largest('aa'));
  await enqueue({ key: 'k', data: largest('bb'), options });
  await enqueue({ key: 'k', data: largest('cc'), options, if_exists: 'keep' });
  const followUp = await take({ results: [toResult(first)] });
  assert.equal(markOf(followUp), 'bb');
  await poll({ results: [toResult(followUp, 500)] });
  assert.match((await take({ receiver: 'ops' })).body ?? '', /execution.failed/);

  const json = { callback: { body: { job: 'send', data: largest('dd'), validated: true } } };
  assert.equal((await request('PATCH', `/v1/tasks/${id}`, { json })).status, 200);
  assert.equal((await request('POST', `/v1/tasks/${id}/executions/2/retry`)).status, 202);
  assert.equal(markOf(await take()), 'dd');
  assert.deepEqual(cluster.failures, []);
});

test('a large job behind a small one waits for the next poll, and is not claimed in advance', async (t) => {
  const { enqueue, poll, toResult, readRun, clock } = await start(t, ['n1']);
  const large = { data: 'll'.repeat(100_000) };
  const ids = await enqueue({ data: 's1' }, large, large, large, { data: 's2' });
  const marks: string[][] = [];
  let jobs: readonly PolledJob[] = [];
  while (marks.flat().length < ids.length) {
    ({ jobs } = await poll({ take: 8, concurrency: 8, waitMs: 1_000, results: jobs.map((job) => toResult(job)) }));
    marks.push(jobs.map(markOf));
    // A prefetched claim would be returned in this time.
    await clock.advance(600);
  }
  assert.deepEqual(marks.toSorted(), [['ll'], ['ll'], ['ll'], ['s1'], ['s2']]);
  for (const id of ids) assert.equal((await readRun(id)).attempts.length, 1);
});

test('small jobs fill a poll while a large job runs, although more large ones wait', async (t) => {
  const { enqueue, poll, clock } = await start(t, ['n1']);
  const large = { job: 'large', data: 'll'.repeat(100_000) };
  const takeMarks = async () => (await poll({ take: 8, concurrency: 16, waitMs: 1_000 })).jobs.map(markOf).join();
  await enqueue(large, large, large);
  assert.equal(await takeMarks(), 'll');
  await enqueue(...new Array(20).fill({ data: 'ss' }));
  await clock.advance(10);
  assert.equal(await takeMarks(), new Array(8).fill('ss').join());
  assert.equal(await takeMarks(), 'll');
});

test('small jobs and quick large jobs get every other poll, and the small ones fill theirs', async (t) => {
  const { enqueue, poll, toResult, clock } = await start(t, ['n1']);
  await enqueue(...new Array(4).fill({ job: 'large', data: 'll'.repeat(100_000) }));
  let { jobs } = await poll({ take: 8, concurrency: 8, waitMs: 1_000 });
  await enqueue(...new Array(24).fill({ data: 'ss' }));
  const polls: string[] = [];
  while (polls.length < 6) {
    await poll({ take: 0, concurrency: 8, results: jobs.map((job) => toResult(job)) });
    await clock.advance(600);
    ({ jobs } = await poll({ take: 8, concurrency: 8, waitMs: 1_000 }));
    polls.push(`${jobs.length} ${[...new Set(jobs.map(markOf))]}`);
  }
  assert.deepEqual(polls, ['8 ss', '1 ll', '8 ss', '1 ll', '8 ss', '1 ll']);
});

test('lists of large jobs have short pages, and omit none', async (t) => {
  const { enqueue, request, take, poll, toResult } = await start(t, ['n1']);
  const job = { data: 'x'.repeat(700_000), options: { retry: { attempts: 1 } } };
  async function listPageSizes(path: string): Promise<number[]> {
    const sizes: number[] = [];
    for (let cursor = ''; ;) {
      const { items, next_cursor: next } = (await request('GET', `${path}${cursor}`)).json;
      if (items.length > 0) sizes.push(items.length);
      if (next === null) return sizes;
      cursor = `&cursor=${next}`;
    }
  }
  for (let count = 0; count < 18; count += 1) await enqueue(job);
  assert.deepEqual(await listPageSizes('/v1/tasks?limit=100'), [6, 6, 6]);
  assert.deepEqual(await listPageSizes('/v1/tasks?order=next'), [6, 6, 6]);
  for (let count = 0; count < 18; count += 1) await poll({ results: [toResult(await take(), 500)] });
  assert.deepEqual(await listPageSizes('/v1/dead-letters?limit=100'), [18]);
  const [group] = (await request('GET', '/v1/dead-letters/groups')).json.items;
  assert.match(group.job.payload, /^"x{199}$/);
});

test('the views of jobs load no payload', async (t) => {
  const { enqueue, request, cluster } = await start(t, ['n1']);
  const [id] = await enqueue({ data: largest('aa') });
  const { state } = cluster.leader() ?? assert.fail('the cluster has no leader');
  const readTask = t.mock.method(state, 'readTask');
  assert.equal((await request('GET', '/v1/jobs?app=mail')).json.items[0].id, id);
  assert.equal((await request('GET', `/v1/jobs/${id}`)).json.id, id);
  assert.equal(readTask.mock.callCount(), 0);
});
