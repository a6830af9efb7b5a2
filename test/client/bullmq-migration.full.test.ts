import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect } from '../../src/client/client.ts';
import { createTestServer } from '../api/http/test-server.ts';
import { createTemporaryDirectory, startFakeNode } from '../cli/cli-harness.ts';
import { captureChildOutput } from '../harness/node-process.ts';

/** Runs the script of docs/migrate-from-queues.md against a mock of BullMQ. */

/** What `getJobSchedulers` of BullMQ 6.9.0 returned, and the `runs` that BullMQ computes for each scheduler. */
const RECORDED = [
  {
    key: 'days',
    name: 'days',
    next: 3786944400000,
    iterationCount: 1,
    limit: 6,
    startDate: 3786912000000,
    tz: 'UTC',
    pattern: '0 9 */2 * 1',
    runs: [
      '2090-01-01T09:00Z',
      '2090-01-02T09:00Z',
      '2090-01-03T09:00Z',
      '2090-01-05T09:00Z',
      '2090-01-07T09:00Z',
      '2090-01-09T09:00Z',
    ],
  },
  {
    key: 'ends',
    name: 'ends',
    next: 3789277200000,
    iterationCount: 1,
    startDate: 3789244800000,
    endDate: 3789622800000,
    tz: 'UTC',
    pattern: '0 9 * * *',
    runs: ['2090-01-28T09:00Z', '2090-01-29T09:00Z', '2090-01-30T09:00Z', '2090-01-31T09:00Z', '2090-02-01T09:00Z'],
  },
  {
    key: 'fast',
    name: 'fast',
    next: 3786912000000,
    iterationCount: 1,
    limit: 2,
    startDate: 3786912000000,
    every: 500,
    runs: ['2090-01-01T00:00Z', '2090-01-01T00:00:00.500Z'],
  },
  {
    key: 'night',
    name: 'night',
    next: 3794088600000,
    iterationCount: 1,
    limit: 4,
    startDate: 3794040000000,
    tz: 'Europe/Berlin',
    pattern: '30 2 * * *',
    runs: ['2090-03-25T01:30Z', '2090-03-26T01:30Z', '2090-03-27T00:30Z', '2090-03-28T00:30Z'],
  },
  {
    key: 'three',
    name: 'three',
    next: 3800044800000,
    iterationCount: 1,
    limit: 3,
    startDate: 3799958400000,
    tz: 'Asia/Tokyo',
    pattern: '0 9 * * *',
    runs: ['2090-06-02T00:00Z', '2090-06-03T00:00Z', '2090-06-04T00:00Z'],
  },
  {
    key: 'weekdays',
    name: 'weekdays',
    next: 3787808400000,
    iterationCount: 1,
    limit: 6,
    startDate: 3787603200000,
    tz: 'UTC',
    pattern: '0 0 9 13 * */3',
    runs: [
      '2090-01-11T09:00Z',
      '2090-01-13T09:00Z',
      '2090-01-14T09:00Z',
      '2090-01-15T09:00Z',
      '2090-01-18T09:00Z',
      '2090-01-21T09:00Z',
    ],
  },
  {
    key: 'weekly',
    name: 'weekly',
    next: 3792474000000,
    iterationCount: 1,
    limit: 4,
    startDate: 3792474000000,
    every: 604800000,
    runs: ['2090-03-06T09:00Z', '2090-03-13T09:00Z', '2090-03-20T09:00Z', '2090-03-27T09:00Z'],
  },
];
const UNSUPPORTED = ['fast', 'night'];

async function migrate(t: TestContext, schedulers: readonly object[], jobs: readonly object[], skipped: string[] = []) {
  const api = createTestServer();
  const { url } = await startFakeNode(t, async ({ method, url, body }) => {
    const { status, text, headers } = await api.inject(method as 'GET', url, body === '' ? {} : { text: body });
    return { status, body: text, headers: headers as Record<string, string> };
  });
  const cwd = createTemporaryDirectory(t);
  writeFileSync(
    join(cwd, 'bullmq.mjs'),
    `export const defaultRepeatStrategy = (ms, { runs }) => runs.map(Date.parse).find((at) => at > ms);
    export class Queue {
      getJobSchedulers = () => ${JSON.stringify(schedulers)};
      getJobs = () => ${JSON.stringify(jobs)};
      close() {}
    }`,
  );
  const page = readFileSync(new URL('../../docs/migrate-from-queues.md', import.meta.url), 'utf8');
  const script = (/```js\n(.*?)```/s.exec(page)?.[1] ?? '')
    .replace("'bullmq'", "'./bullmq.mjs'")
    .replace('xcron/client', new URL('../../src/client/client.ts', import.meta.url).href)
    .replace('http://127.0.0.1:8000', url);
  writeFileSync(join(cwd, 'script.mjs'), script);
  const child = captureChildOutput(spawn(process.execPath, ['script.mjs', ...skipped], { cwd }));
  const code = await child.ended;
  const xcron = connect({ url });
  return { code, output: child.output(), xcron, tasks: await Array.fromAsync(xcron.list()) };
}

const toNextJob = ({ key, name, next }: { key: string; name: string; next: number }) => ({
  id: `repeat:${key}:${next}`,
  name,
  repeatJobKey: key,
});

test('imported schedulers have the same runs as in BullMQ', async (t) => {
  const { code, output, xcron, tasks } = await migrate(t, RECORDED, RECORDED.map(toNextJob), UNSUPPORTED);
  assert.deepEqual([code, tasks.length], [0, RECORDED.length - UNSUPPORTED.length], output);
  for (const { key, runs } of RECORDED.filter(({ key }) => !UNSUPPORTED.includes(key))) {
    const { next } = await xcron.upcoming({ key: `mail-${key}` }, { count: 20 });
    assert.deepEqual(
      next.map(({ at }) => Date.parse(at)),
      runs.map(Date.parse),
      key,
    );
  }
});

test('the script names every scheduler that would run at other times, and imports nothing', async (t) => {
  const { code, output, tasks } = await migrate(t, RECORDED, []);
  assert.deepEqual([code, tasks], [1, []]);
  assert.match(output, /fast cannot be imported: "500ms" is too short/);
  assert.match(output, /night cannot be imported: BullMQ runs at 2090-03-26T01:30.*xcron at 2090-03-26T01:00/);
});

test('the script counts past and overdue runs against the limit, and keeps the run after endDate', async (t) => {
  const every = 3_600_000;
  const future = Date.parse('2090-01-01T00:00Z');
  const past = Date.parse('2020-01-01T00:00Z');
  const overdue = { key: 'overdue', name: 'a', every, next: past, limit: 5, iterationCount: 2 };
  const schedulers = [
    overdue,
    { key: 'started', name: 'a', every, next: future, limit: 5, iterationCount: 2 },
    { key: 'finished', name: 'a', every, next: past, limit: 2, iterationCount: 2 },
    { key: 'ending', name: 'a', every, next: future, endDate: future + 1.5 * every },
  ];
  const { output, xcron, tasks } = await migrate(t, schedulers, [toNextJob(overdue)]);
  assert.deepEqual(
    Object.fromEntries(tasks.map(({ key, max_runs }) => [key, max_runs])),
    { [`mail:a:repeat:overdue:${past}`]: null, 'mail-overdue': 3, 'mail-started': 4, 'mail-ending': null },
    output,
  );
  assert.equal((await xcron.upcoming({ key: 'mail-ending' })).next.length, 3);
});
