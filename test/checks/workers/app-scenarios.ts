import assert from 'node:assert/strict';
import type { Task } from '../../../src/client/types.ts';
import { startStalledNode } from '../../harness/stalled-node.ts';
import type { Receipt } from './app.ts';
import type { Fault } from './interceptor.ts';
import type { Scenario } from './job-scenarios.ts';
import type { Command } from './testbed.ts';

const HOUR_MS = 3_600_000;
const FUTURE = '2099-03-01T09:00:00+02:00';
const PAYLOADS = [{ text: 'Zoë 🚀 "<&>" \\ \n {{id}}', list: [1.5, 2 ** 53 - 1, null, {}, []] }, '', 0, false, null];

const succeed = (text: string): object => ({ action: 'succeed', text });
const hold = (text: string): object => ({ action: 'hold', text });
const getDueMs = ({ nextAt }: Receipt): number => Date.parse(nextAt ?? '');

/** Asserts that a job is due an hour after some instant between `sinceMs` and now. */
function assertDueInAnHour(job: Receipt, sinceMs: number): void {
  const fromMs = getDueMs(job) - HOUR_MS;
  assert.ok(sinceMs <= fromMs && fromMs <= Date.now(), `the job is due at ${job.nextAt}`);
}

/** The scenarios that depend on the kind of handler, by title. */
export const HANDLER_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'errors keep their type, stack and cause, and decide about the retry': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = await queue.startApp().work();
    const thrown = await app.enqueue('act', { action: 'throw', text: 'thrown' });
    await assert.rejects(app.result(thrown), {
      kind: 'failed',
      state: 'failed',
      type: /PaymentError$/,
      message: /the payment failed: .*the card has expired/,
    });
    const { attempts } = await queue.expectEnd(thrown.id, 'failed', 2);
    assert.match(attempts.at(-1)?.error_stack ?? '', /the card has expired/);
    await app.process.waitForStderr(/the card has expired/);

    const abandoned = app.run('act', { action: 'give-up', text: 'abandoned' });
    await assert.rejects(abandoned, { kind: 'failed', message: /the order does not exist/ });
    assert.deepEqual(app.starts, ['thrown 1', 'thrown 2', 'abandoned 1']);

    const postponed = await app.enqueue('act', { action: 'retry-after', text: 'postponed' });
    const run = await queue.waitForRun(postponed.id, ({ failures }) => failures === 1);
    assert.ok(Date.parse(run.next_attempt_at ?? '') - Date.parse(run.created_at) >= 600_000, JSON.stringify(run));
  },

  'middleware sees each attempt, and on_failure names a job': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = await queue.startApp({ version: 4 }).work();
    const readText = async (event: 'middleware' | 'notification', position = 1): Promise<string> =>
      (await app.process.waitForEvent(event, position)).text ?? '';
    assert.equal(await app.run('act', succeed('paid')), 'paid');
    assert.equal(await readText('middleware'), 'act 1: succeeded');

    const { id } = await app.enqueue('act', { action: 'throw', text: 'thrown' });
    assert.equal(await readText('notification'), `execution.failed ${id}`);
    assert.match(await readText('middleware', 2), /^act 1: the payment failed/);
    assert.match(await readText('middleware', 3), /^act 2: the payment failed/);
    assert.equal(await readText('middleware', 4), 'notified 1: succeeded');
  },

  'a snooze uses no attempt': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = await queue.startApp().work();
    const job = await app.enqueue('act', { action: 'snooze', text: 'export' });
    app.process.finish(await app.process.waitForEvent('start', 2));
    assert.equal(await app.result(job), 'export');
    assert.deepEqual(new Set(app.starts), new Set(['export 1']));
    const { attempts } = await queue.expectEnd(job.id, 'succeeded');
    assert.ok(
      attempts.some(({ deferred }) => deferred === 'snoozed'),
      JSON.stringify(attempts),
    );
  },

  'cancel ends a pending or running job, and reports whether there was one': async (t, testbed, command) => {
    const app = await testbed.createQueue(t, command).startApp().work();
    const key = 'order:7/a@b.c';
    assert.equal(await app.cancel('act', key), false);
    const pending = await app.enqueue('act', succeed('pending'), { key, at: FUTURE });
    assert.equal(await app.cancel('echo', key), false);
    assert.equal(await app.cancel('act', key), true);
    assert.equal(await app.cancel('act', key), false);
    await assert.rejects(app.result(pending), { kind: 'failed', state: 'cancelled' });

    const running = await app.enqueue('act', hold('running'), { key: 'other' });
    await app.process.waitForEvent('start');
    assert.equal(await app.cancel('act', 'other'), true);
    await app.process.waitForEvent('abort');
    await assert.rejects(app.result(running), { kind: 'failed', state: 'cancelled' });

    assert.equal(await app.run('act', succeed('again'), { key }), 'again');
    assert.deepEqual(app.starts, ['running 1', 'again 1']);
  },
};

/** The scenarios for the job API of all languages, by title. */
export const APP_SCENARIOS: Readonly<Record<string, Scenario>> = {
  ...HANDLER_SCENARIOS,

  'a call that a stalled node executes late does not undo the next one': async (t, testbed, command) => {
    using stalled = await startStalledNode();
    const queue = testbed.createQueue(t, command);
    const nodeUrl = (await testbed.waitForLeader()).node.url;
    const [first, second] = [1, 2].map(() => queue.startApp({ url: `${stalled.url},${nodeUrl}` }));
    async function expectStateAfterWaking(id: string, state: Task['state'], nextAt: string | null): Promise<void> {
      assert.notDeepEqual(await stalled.wake(nodeUrl), []);
      const task = await testbed.request<Task>('GET', `/v1/tasks/key:${queue.name}:echo:k`);
      assert.deepEqual([task.id, task.state, task.next_at], [id, state, nextAt]);
    }
    // The first call of each application goes to the stalled node, and changes nothing.
    const { id } = await queue.startApp().enqueue('echo', 1, { key: 'k', at: FUTURE });
    await first.enqueue('echo', 1, { key: 'k', at: FUTURE });
    const at = '2099-06-01T00:00:00.000Z';
    await first.enqueue('echo', 1, { key: 'k', at });
    await expectStateAfterWaking(id, 'scheduled', at);
    await second.enqueue('echo', 1, { key: 'k', at });
    assert.equal(await second.cancel('echo', 'k'), true);
    await expectStateAfterWaking(id, 'cancelled', null);
  },

  'three identical calls run three times, with or without a key': async (t, testbed, command) => {
    const app = await testbed.createQueue(t, command).startApp().work();
    for (const options of [{ key: 'same' }, {}])
      for (let call = 0; call < 3; call += 1) assert.equal(await app.run('act', succeed('same'), options), 'same');
    assert.deepEqual(app.starts, Array(6).fill('same 1'));
    assert.equal(await app.cancel('act', 'same'), false);
  },

  'calls during a run of their key cause one more run, and each gets its result': async (t, testbed, command) => {
    const app = await testbed.createQueue(t, command).startApp().work();
    const jobs = [await app.enqueue('act', hold('first'), { key: 'k' })];
    const start = await app.process.waitForEvent('start');
    for (const text of ['second', 'third']) jobs.push(await app.enqueue('act', succeed(text), { key: 'k' }));
    app.process.finish(start);
    assert.deepEqual(await Promise.all(jobs.map((job) => app.result(job))), ['first', 'third', 'third']);
    assert.deepEqual(app.starts, ['first 1', 'third 1']);
  },

  'keep drops calls until the job of their key has finished': async (t, testbed, command) => {
    const app = await testbed.createQueue(t, command).startApp().work();
    const keep = { key: 'k', ifExists: 'keep' } as const;
    const first = await app.enqueue('act', hold('first'), keep);
    const start = await app.process.waitForEvent('start');
    const second = await app.enqueue('act', succeed('second'), { ...keep, delay: '1s' });
    assert.deepEqual([first.duplicate, second.duplicate, second.id], [false, true, first.id]);
    app.process.finish(start);
    assert.equal(await app.result(second), 'first');
    assert.equal(await app.run('act', succeed('third'), keep), 'third');
    assert.deepEqual(app.starts, ['first 1', 'third 1']);
  },

  'an idempotency key creates one job with the first payload': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = await queue.startApp({ url: testbed.interceptor.url }).work();
    const hasOccurred = testbed.interceptor.inject(queue.name, { loses: 'response', body: /"next_at":/ });
    const items = [1, 2].map((data) => ({ data, idempotencyKey: 'event-7' }));
    const jobs = [...((await app.enqueueMany('echo', items)) as readonly Receipt[])];
    assert.ok(hasOccurred());
    assert.equal(await app.result(jobs[0] as Receipt), 1);
    jobs.push(await app.enqueue('echo', 3, { idempotencyKey: 'event-7' }));
    assert.deepEqual(
      jobs.map(({ duplicate }) => duplicate),
      [false, true, true],
    );
    assert.deepEqual(await Promise.all(jobs.map((job) => app.result(job))), [1, 1, 1]);
  },

  'the priority of a definition applies to its schedule and calls, and its retention only to calls': async (
    t,
    testbed,
    command,
  ) => {
    const queue = testbed.createQueue(t, command);
    const app = queue.startApp();
    await app.sync();
    const urgent = await app.enqueue('echo', 1, { priority: 1, group: 'Zoë & Co' });
    const plain = await app.enqueue('echo', 1);
    const ids = [urgent.id, plain.id, `key:${queue.name}:report`];
    const tasks = await Promise.all(ids.map((id) => testbed.request<Task>('GET', `/v1/tasks/${id}`)));
    assert.deepEqual(
      tasks.map(({ priority, group }) => `${priority} ${group}`),
      ['1 Zoë & Co', '2 null', '4 null'],
    );
    assert.deepEqual(
      tasks.map(({ retention }) => retention),
      ['1h', '1h', null],
    );
  },

  'a scheduled job moves, outlives a result timeout, and runs once for a past time': async (t, testbed, command) => {
    const app = await testbed.createQueue(t, command).startApp().work();
    const sinceMs = Date.now();
    const delayed = await app.enqueue('act', succeed('delayed'), { key: 'k', delay: '3600s' });
    assertDueInAnHour(delayed, sinceMs);
    const moved = await app.enqueue('act', succeed('moved'), { key: 'k', at: FUTURE });
    assert.deepEqual([moved.id, getDueMs(moved)], [delayed.id, Date.parse(FUTURE)]);
    await assert.rejects(app.result(moved, 200), { kind: 'timeout' });

    const at = new Date(sinceMs - HOUR_MS).toISOString();
    for (const text of ['past', 'repeated'])
      assert.equal(await app.run('act', succeed(text), { key: 'k', at }), 'past');
    assert.equal(await app.result(delayed), 'past');
    await assert.rejects(app.run('act', succeed('late'), { at, ifPast: 'skip' }), { kind: 'failed', state: 'skipped' });
    assert.equal(await app.run('act', succeed('now'), { delay: '0s' }), 'now');
    assert.deepEqual(app.starts, ['past 1', 'now 1']);
  },

  'a debounce runs once with the last payload, within its maximum wait': async (t, testbed, command) => {
    const app = await testbed.createQueue(t, command).startApp().work();
    const first = await app.enqueue('act', succeed('first'), { key: 'k', debounce: '3600s' });
    const sinceMs = Date.now();
    assertDueInAnHour(await app.enqueue('act', succeed('second'), { key: 'k', debounce: '3600s' }), sinceMs);
    await app.enqueue('act', succeed('last'), { key: 'k', debounce: '1s' });
    assert.equal(await app.result(first), 'last');
    assert.deepEqual(app.starts, ['last 1']);

    const bounded = { key: 'bounded', debounce: '3600s', maxWait: '3600s' } as const;
    const earlier = await app.enqueue('echo', 1, bounded);
    assertDueInAnHour(earlier, sinceMs);
    assert.equal(getDueMs(await app.enqueue('echo', 2, bounded)), getDueMs(earlier));
  },

  'a job repeats for its key until it is cancelled': async (t, testbed, command) => {
    const app = await testbed.createQueue(t, command).startApp().work();
    const rare = await app.enqueue('act', succeed('rare'), { key: 'k', cron: '0 10 29 2 *', timezone: 'Asia/Tokyo' });
    assert.match(new Date(getDueMs(rare)).toISOString(), /-02-29T01:00:00/);
    await assert.rejects(app.enqueue('act', succeed('once'), { key: 'k' }), { kind: 'refused', code: 'key_taken' });
    await assert.rejects(app.enqueue('echo', 1, { key: 'k', cron: '61 * * * *' }), { kind: 'refused', message: /61/ });
    assert.equal((await app.enqueue('act', succeed('often'), { key: 'k', cron: '* * * * * *' })).id, rare.id);
    await app.process.waitForEvent('start', 2);
    assert.equal(await app.cancel('act', 'k'), true);
    assert.deepEqual(app.starts.slice(0, 2), ['often 1', 'often 1']);
    assert.equal((await testbed.request<Task>('GET', `/v1/tasks/${rare.id}`)).state, 'cancelled');
  },

  'an oversized result is dropped, and an invalid payload that nobody validated fails at once': async (
    t,
    testbed,
    command,
  ) => {
    const queue = testbed.createQueue(t, command);
    const app = await queue.startApp().work();
    // The limit of 16 KiB counts bytes of UTF-8, not characters or escape sequences.
    const largest = `<>${'é'.repeat(8_190)}`;
    assert.equal(await app.run('echo', largest), largest);
    await queue.expectEnd((await app.enqueue('echo', `${largest}!`)).id, 'succeeded');
    const callback = { url: `xcron://${queue.name}/greet`, body: { job: 'greet', data: { name: ['Ada'] } } };
    const { attempts } = await queue.expectEnd(await queue.enqueue('', { callback }), 'failed', 1);
    assert.match(attempts.at(-1)?.excerpt ?? '', /name/);
  },

  'lost response: an enqueue creates one job': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = queue.startApp({ url: testbed.interceptor.url });
    const hasOccurred = testbed.interceptor.inject(queue.name, { loses: 'response', body: /"next_at":/ });
    const { id } = await app.enqueue('echo', 1);
    assert.ok(hasOccurred());
    const { items } = await testbed.request<{ readonly items: readonly Task[] }>(
      'GET',
      `/v1/tasks?name=${queue.name}:echo`,
    );
    assert.deepEqual(
      items.map((task) => task.id),
      [id],
    );
  },

  'acknowledgement: a stopping worker resends its result until a node confirms it': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = await queue.startApp({ url: testbed.interceptor.url }).work();
    const { id } = await app.enqueue('act', hold('stored'));
    const start = await app.process.waitForEvent('start');
    const lostAcknowledgement: Fault = { loses: 'response', request: /"output":/, body: /"jobs":/ };
    const faults: readonly Fault[] = [
      { loses: 'request', body: /"output":/ },
      lostAcknowledgement,
      lostAcknowledgement,
    ];
    const checks = faults.map((fault) => testbed.interceptor.inject(queue.name, fault));
    const stopped = app.stop();
    app.process.finish(start);
    await stopped;
    assert.deepEqual(
      checks.map((hasOccurred) => hasOccurred()),
      [true, true, true],
    );
    assert.equal((await queue.expectEnd(id, 'succeeded')).result, 'stored');
    assert.deepEqual(app.starts, ['stored 1']);
  },
};

/** The scenarios for `enqueueMany`, by title. */
export const BATCH_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'enqueueMany gives each item its outcome, also after a lost response': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = queue.startApp({ url: testbed.interceptor.url });
    const hasOccurred = testbed.interceptor.inject(queue.name, { loses: 'response', body: /"next_at":/ });
    const payload = { data: 1, at: FUTURE };
    const outcomes = await app.enqueueMany('echo', [
      { data: 1, key: 'k', cron: '61 * * * *' },
      { data: 'x'.repeat(800_000) },
      ...Array.from({ length: 130 }, (_, data) => ({ data, at: FUTURE })),
      { data: payload },
    ]);
    assert.ok(hasOccurred());
    assert.deepEqual(
      outcomes.map((one) => ('code' in one ? one.code : 'id' in one)),
      ['schedule_refused', 'callback_body_too_large', ...Array(131).fill(true)],
    );
    const jobs = outcomes.filter((one) => 'id' in one);
    const path = `/v1/tasks?name=${queue.name}:echo&limit=200`;
    const { items } = await testbed.request<{ readonly items: readonly Task[] }>('GET', path);
    assert.equal(items.length, jobs.length);
    assert.deepEqual(
      jobs.map(({ id }) => items.find((task) => task.id === id)?.callback.body),
      [...Array(130).keys(), payload].map((data) => ({ job: 'echo', data })),
    );
    await queue.startApp().work();
    assert.deepEqual(await app.result(jobs[130] as Receipt), payload);
  },

  'enqueueMany applies the items of a key in order, also after a lost response': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = queue.startApp({ url: testbed.interceptor.url });
    const { id } = await app.enqueue('echo', 1, { key: 'k', at: FUTURE });
    const hasOccurred = testbed.interceptor.inject(queue.name, { loses: 'response', body: /"next_at":/ });
    // The first item changes nothing, so a node has no record of it when it is retried.
    await app.enqueueMany(
      'echo',
      [1, 2].map((data) => ({ data, key: 'k', at: FUTURE })),
    );
    assert.ok(hasOccurred());
    assert.deepEqual((await testbed.request<Task>('GET', `/v1/tasks/${id}`)).callback.body, { job: 'echo', data: 2 });
  },
};

/** Returns a scenario in which a worker serves producers of all these languages. */
export const testProducers =
  (producers: readonly Command[]): Scenario =>
  async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const worker = await queue.startApp().work();
    await worker.sync();
    for (const producer of producers.map((other) => queue.startApp({ command: other }))) {
      for (const payload of PAYLOADS) assert.deepEqual(await producer.run('echo', payload), payload);
      await assert.rejects(producer.run('act', { action: 'throw', text: '' }), { type: /PaymentError$/ });
      await producer.enqueue('echo', 1, { key: 'shared', delay: '3600s' });
      assert.equal(await worker.cancel('echo', 'shared'), true);
      const synced = await producer.sync({ prune: true });
      assert.ok(!('created' in synced || 'pruned' in synced), JSON.stringify(synced));
    }
  };
