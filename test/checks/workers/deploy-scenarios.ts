import assert from 'node:assert/strict';
import type { Execution, Task } from '../../../src/client/types.ts';
import { waitFor } from '../../harness/wait.ts';
import type { Scenario } from './job-scenarios.ts';
import type { Queue } from './testbed.ts';

interface ListedWorker {
  readonly host: string | null;
  readonly pid: number | null;
  readonly sdk: string | null;
  readonly jobs: readonly string[] | null;
  readonly slots: number;
}

const wasRejected = ({ attempts }: Execution): boolean => attempts.some(({ deferred }) => deferred === 'rejected');

/** Cancels the follow-up of a running key, and then stops the worker so that the running job is interrupted. */
async function interruptAfterCancelQueued(queue: Queue, text: string) {
  const next = queue.startApp();
  const previous = await queue.startApp().work({ stopTimeoutMs: 100 });
  const job = await next.enqueue('act', { action: 'hold', text }, { key: 'cart' });
  const start = await previous.process.waitForEvent('start');
  await next.enqueue('act', { action: 'return', text: 'cancelled' }, { key: 'cart' });
  assert.equal(await next.cancelQueued('act'), 1);
  await previous.stop();
  next.process.finish(start);
  return { job, next: await next.work() };
}

/** The scenarios in which several versions of an application meet, by title. */
export const DEPLOY_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'a new job type and a changed payload wait for the new version, and use no attempt': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const next = queue.startApp({ version: 2 });
    const previous = await queue.startApp().work();
    const added = await next.enqueue('added', null);
    const changed = await next.enqueue('greet', { name: ['Ada'] });
    await queue.waitForRun(changed.id, wasRejected);
    assert.equal(await previous.run('greet', { name: 'Ada' }), 1);

    await next.work();
    assert.equal(await next.result(added), 2);
    await previous.stop();
    assert.equal(await next.result(changed), 2);
    for (const { id } of [added, changed]) await queue.expectEnd(id, 'succeeded');
  },

  'a rollback runs the rejected jobs, and logs that it reverts a schedule': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const previous = queue.startApp();
    const next = await queue.startApp({ version: 2 }).work({ sync: true });
    const readSchedule = async (): Promise<string> =>
      (await testbed.request<Task>('GET', `/v1/tasks/key:${queue.name}:report`)).schedule;
    const rejected = await previous.enqueue('greet', { name: 'Ada' });
    await queue.waitForRun(rejected.id, wasRejected);
    assert.equal(await readSchedule(), '0 2 29 2 *');

    await next.stop();
    await previous.work({ sync: true });
    assert.equal(await previous.result(rejected), 1);
    await queue.expectEnd(rejected.id, 'succeeded');
    assert.equal(await readSchedule(), '0 1 29 2 *');
    await previous.process.waitForStderr(new RegExp(`${queue.name}:report`));
  },

  'a job that outlasts the stop timeout is retried without waiting for its lease': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const next = queue.startApp({ version: 4 });
    const previous = await queue.startApp({ version: 4 }).work({ stopTimeoutMs: 100 });
    const job = await next.enqueue('act', { action: 'hang', text: 'render' });
    await previous.process.waitForEvent('start');
    await previous.stop();
    await next.work();
    assert.equal(await next.result(job), 'render');
    await queue.expectEnd(job.id, 'succeeded', 1);
    assert.deepEqual([previous.starts, next.starts], [['render 1'], ['render 2']]);
  },

  'a job that finishes just after the stop timeout runs once': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const producer = queue.startApp();
    const worker = await queue.startApp().work({ stopTimeoutMs: 100 });
    await producer.enqueue('act', { action: 'hold', text: 'aborted' });
    const job = await producer.enqueue('act', { action: 'outlast', text: 'finished' });
    await worker.process.waitForEvent('start', 2);
    await worker.stop();
    const { state } = await queue.waitForRun(job.id, (run) => run.attempts.at(-1)?.result !== 'open');
    assert.deepEqual([state, worker.starts.toSorted()], ['succeeded', ['aborted 1', 'finished 1']]);
    assert.equal(await producer.result(job), 'finished');
  },

  'an interrupted job whose follow-up was cancelled runs again with its own payload': async (t, testbed, command) => {
    const { job, next } = await interruptAfterCancelQueued(testbed.createQueue(t, command), 'own');
    assert.equal(await next.result(job), 'own');
    assert.deepEqual(next.starts, ['own 1']);
  },

  'an interrupted large job whose follow-up was cancelled becomes a dead letter': async (t, testbed, command) => {
    const { job, next } = await interruptAfterCancelQueued(testbed.createQueue(t, command), 'x'.repeat(5_000));
    await assert.rejects(next.result(job), { kind: 'failed', state: 'failed' });
    assert.deepEqual(next.starts, []);
  },

  'sync registers the schedules, and prunes only removed ones of its namespace': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const legacy = `${queue.name}:legacy`;
    const report = `${queue.name}:report`;
    const previous = queue.startApp();
    const next = queue.startApp({ version: 2 });
    const staging = queue.startApp({ namespace: 'staging' });
    for (const app of [previous, staging]) assert.deepEqual(await app.sync(), { created: [legacy, report] });
    await previous.enqueue('echo', 1, { key: 'customer', cron: '0 0 29 2 *' });
    assert.deepEqual(await next.sync(), { changed: [report] });

    await next.work({ sync: true });
    const { id, timezone } = await testbed.request<Task>('GET', `/v1/tasks/key:${report}`);
    assert.equal(timezone, 'Asia/Tokyo');
    await testbed.request('POST', `/v1/tasks/${id}/run`);
    assert.deepEqual((await queue.expectEnd(id, 'succeeded')).result, { pages: 3 });

    assert.deepEqual(await next.sync({ prune: true }), { unchanged: [report], pruned: [legacy] });
    assert.deepEqual(await next.sync({ prune: true }), { unchanged: [report] });
    assert.deepEqual(await staging.sync({ prune: true }), { unchanged: [legacy, report] });
    assert.equal(await staging.cancel('echo', 'customer'), false);
    assert.equal(await next.cancel('echo', 'customer'), true);
    await previous.sync();
    assert.equal((await testbed.request<Task>('GET', `/v1/tasks/key:${legacy}`)).finished_at, null);
  },

  'a full quota or an ended schedule fails sync, but does not stop the worker': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const namespace = queue.name;
    await testbed.request('POST', '/v1/cluster/set-quota', { namespace, tasks: 1 });
    const app = queue.startApp({ version: 3, namespace });
    const job = await app.enqueue('echo', 'backlog');
    await assert.rejects(app.enqueue('echo', 'excess'), { kind: 'refused', code: 'quota_exceeded' });
    await assert.rejects(app.sync(), { kind: 'refused', code: /quota_exceeded|schedule_refused/ });
    await app.work({ sync: true });
    assert.equal(await app.result(job), 'backlog');
    for (const name of ['report', 'ended']) await app.process.waitForStderr(new RegExp(`${queue.name}:${name}`));
    const path = `/v1/namespaces/${namespace}/tasks?name=${queue.name}:report`;
    await waitFor(
      async () => (await testbed.request<{ readonly items: readonly Task[] }>('GET', path)).items.length === 1,
      () => `the schedule was not registered when the quota had room: ${app.process.describe()}`,
    );
  },

  'a worker reports its identity and its job types': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = await queue.startApp().work();
    const path = `/v1/workers?app=${queue.name}`;
    const { host, pid, sdk, jobs, slots } = await waitFor(
      async () => (await testbed.request<{ readonly items: readonly ListedWorker[] }>('GET', path)).items[0],
      () => `the worker is not listed: ${app.process.describe()}`,
    );
    assert.ok(host && pid && sdk, JSON.stringify({ host, pid, sdk }));
    assert.deepEqual([jobs?.toSorted(), slots], [['act', 'echo', 'greet', 'legacy', 'report'], 2]);
  },
};
