import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { taskCreateBodySchema } from '../../src/api/http/requests/task-schema.ts';
import { taskSchema } from '../../src/api/http/responses/schemas.ts';
import { connect, defineJob } from '../../src/client/client.ts';
import { TASK_FIELD_ENTRIES } from '../../src/tasks/fields/task-fields.ts';
import { startFakeNode } from '../cli/cli-harness.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { ROOT } from '../support/project-files.ts';
import { connectTestClient } from './test-client.ts';

/** Returns the first group of each match of `member`, in the declarations that begin with one of `heads`. */
function readMembers(file: string, heads: readonly string[], end: string, member: RegExp): readonly string[] {
  const source = readFileSync(join(ROOT, file), 'utf8');
  return heads.flatMap((head) => {
    const start = source.indexOf(head);
    assert.notEqual(start, -1, `${file} has no ${head}`);
    const declaration = source.slice(start, source.indexOf(end, start));
    return [...declaration.matchAll(member)].map(([, name = '']) => name);
  });
}

const readGoFields = (type: string): readonly string[] =>
  readMembers('clients/go/task.go', [`type ${type} struct`], '\n}', /`json:"(\w+)/g);

const SDK_FIELDS: Readonly<Record<string, () => readonly string[]>> = {
  TypeScript: () =>
    readMembers(
      'src/client/types.ts',
      ['interface TaskSettings ', 'interface NewTask '],
      '\n}',
      /^ {2}readonly (\w+)/gm,
    ),
  Python: () =>
    readMembers(
      'clients/python/xcron/_types.py',
      ['_Except = ', 'class _Settings(', 'class NewTask('],
      '\n\n\n',
      /(?:^ {4}|\{")(\w+)"?:/gm,
    ),
  Go: () => readGoFields('NewTask'),
};

const WRITABLE = Object.keys(taskCreateBodySchema.properties);
/** Writes accept and ignore these. */
const IGNORED = ['automatic_timeout', 'failed_runs'];

for (const [sdk, readFields] of Object.entries(SDK_FIELDS)) {
  test(`a new task in the ${sdk} SDK has exactly the fields of the table and of the request`, () => {
    const expected = new Set([...TASK_FIELD_ENTRIES.map(([name]) => name), ...WRITABLE]).difference(new Set(IGNORED));
    assert.deepEqual(new Set(readFields()), expected);
  });
}

/** Never extend these lists. A released Go SDK sends every other field back, so a write must accept it. */
const GO_STATUS_FIELDS = 'job_state health health_since health_cause backfills queued over dropped_runs'.split(' ');
const GO_TASK_FIELDS = [
  ...'id namespace state version next_at last_scheduled_at run_count open_executions last_run'.split(' '),
  ...'created_at updated_at finished_at warnings'.split(' '),
];

test('a write accepts every field of a task that the Go SDK would send back', () => {
  const rejected = new Set(Object.keys(taskSchema.properties)).difference(new Set(WRITABLE));
  assert.deepEqual(rejected, new Set([...GO_STATUS_FIELDS, ...GO_TASK_FIELDS]));
  const omitted = readMembers('clients/go/unknown_fields.go', ['var statusFields'], '\n}', /"(\w+)"/g);
  assert.deepEqual(omitted, GO_STATUS_FIELDS);
  assert.deepEqual(new Set(readGoFields('Task')), new Set([...GO_TASK_FIELDS, ...IGNORED]));
});

test('the client keeps unknown fields between get and put, also in nested objects', async (t) => {
  const task = {
    id: '7',
    schedule: '@daily',
    budget: 5,
    callback: { url: 'xcron://a/', proxy: 'eu' },
    retry: { curve: 'flat' },
  };
  const node = await startFakeNode(t, () => ({ status: 200, body: JSON.stringify(task) }));
  const xcron = connect({ url: node.url });
  const read: object = (await xcron.get('7')) ?? assert.fail();
  await xcron.put('k', { schedule: '', callback: { url: '' }, ...read });
  assert.deepEqual(JSON.parse(node.requests.at(-1)?.body ?? ''), task);
});

test('the client writes and resets `variables` and `alert_after`, and can send them back', async (t) => {
  const { xcron } = await connectTestClient(t);
  const definition = { schedule: DISTANT_CRON, callback: { url: `https://shop.example/?day=\${run.date-1d}` } };
  const { task } = await xcron.put('k', { ...definition, variables: 'url', alert_after: 3 });
  assert.deepEqual([task.callback.url, task.variables, task.alert_after], [definition.callback.url, 'url', 3]);
  const { variables, alert_after } = await xcron.update(task.id, { variables: 'off', alert_after: null });
  assert.deepEqual([variables, alert_after], ['off', null]);

  const read = { ...definition, variables, alert_after, failed_runs: null };
  assert.equal((await xcron.put('k', read)).result, 'unchanged');
  assert.equal((await xcron.putAll([{ ...read, key: 'k' }]))[0]?.result, 'unchanged');
  assert.equal((await xcron.create(read)).variables, 'off');
});

test('the schedule of a job takes `alert_after`, and a job without a schedule rejects it', async (t) => {
  const { xcron } = await connectTestClient(t);
  const options = { alert_after: 4, run(): void {} };
  await xcron.app('shop', { poll: defineJob('poll', { ...options, schedule: DISTANT_CRON }) }).sync();
  assert.equal((await xcron.get({ key: 'shop:poll' }))?.alert_after, 4);
  assert.throws(() => defineJob('poll', options), /alert_after of the job poll is unknown or needs a schedule/);
});
