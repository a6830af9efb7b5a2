import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { z } from 'zod';
import { defineJob, type JobRun, type NewTask, SnoozeError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { NOTIFICATION_TAG } from '../../src/tasks/notifications/notification-tag.ts';

async function start(t: TestContext) {
  const clock = movableClock('2027-03-10T12:00:00Z');
  const { client, stop } = await startNode({ clock });
  t.after(stop);
  const log: string[] = [];
  /** Starts a version of the worker, whose schema accepts these payloads. */
  const work = (payloads: string[], run: (run: JobRun<string>) => unknown = ({ attempt }) => attempt) =>
    client
      .app('app', { job: defineJob('job', { input: z.enum(payloads), run }) })
      .work({ onError: (message) => void log.push(message) });
  async function enqueue(data: string, settings: Partial<NewTask> = {}, validated = true) {
    const callback = { url: 'xcron://app/job', body: { job: 'job', data, validated } };
    const { id } = await client.create({ name: 'app:job', schedule: 'now', callback, ...settings });
    return { id, read: async () => (await client.execution(id, 1)) ?? assert.fail('no run') };
  }
  return { clock, client, log, work, enqueue };
}

const snooze = (delay: number | string) => (): never => {
  throw new SnoozeError(delay);
};

for (const settings of [{ retry: { attempts: 1 } }, { delivery: 'at_most_once' }] as const)
  test(`a rejected payload waits for a newer worker with ${JSON.stringify(settings)}`, async (t) => {
    const { clock, client, log, work, enqueue } = await start(t);
    const old = await work(['old']);
    const job = await enqueue('new', settings);
    await clock.advance('14m');
    const { state, failures, attempts } = await job.read();
    assert.deepEqual([state, failures, attempts.at(-1)?.deferred], ['waiting', 0, 'rejected']);
    assert.equal((await client.get(job.id))?.health, 'healthy');
    assert.match(log[0] ?? '', /needs another version of the worker: the payload of the job job is invalid/);
    const valid = await enqueue('old');
    await clock.advance('1ms');
    assert.equal((await valid.read()).result, 1);
    await work(['old', 'new']);
    await old.stop();
    await clock.advance('30s');
    assert.equal((await job.read()).result, 1);
  });

test('a rejected payload fails after 15 minutes, and waits again after a manual retry', async (t) => {
  const { clock, client, work, enqueue } = await start(t);
  await work(['old']);
  const job = await enqueue('new');
  const unvalidated = await enqueue('new', {}, false);
  await clock.advance('1s');
  assert.equal((await unvalidated.read()).state, 'failed');
  await clock.advance('15m30s');
  const { state, failures, attempts } = await job.read();
  assert.deepEqual([state, failures, attempts.at(-1)?.error_type], ['failed', 1, 'PayloadRejectedError']);
  await client.retryFailures({ task_id: job.id });
  await clock.advance('1m');
  assert.equal((await job.read()).state, 'waiting');
});

test('a snoozed job runs at its time, also if no worker or an old one is connected then', async (t) => {
  const { clock, client, log, work, enqueue } = await start(t);
  const first = await work(['x'], snooze('3d'));
  const job = await enqueue('x', { retry: { attempts: 1 } });
  await clock.advance('2d');
  const { next_attempt_at, attempts } = await job.read();
  assert.equal(Date.parse(next_attempt_at ?? ''), Date.parse('2027-03-13T12:00:00Z'));
  assert.deepEqual([attempts.length, attempts[0]?.deferred, log], [1, 'snoozed', []]);
  assert.equal((await client.get(job.id))?.health, 'healthy');
  await first.stop();
  await clock.advance('25h');
  const old = await work(['old']);
  await clock.advance('5m');
  assert.equal((await job.read()).attempts.at(-1)?.deferred, 'rejected');
  await work(['x']);
  await old.stop();
  await clock.advance('1m');
  assert.equal((await job.read()).result, 1);
});

test('a snoozed run of a schedule is not a missed run', async (t) => {
  const { clock, work, enqueue } = await start(t);
  let calls = 0;
  await work(['x'], () => (calls++ === 0 ? snooze('90m')() : 'done'));
  const job = await enqueue('x', { schedule: '30 * * * *', misfire: 'skip' });
  await clock.advance('121m');
  assert.equal((await job.read()).result, 'done');
});

for (const [delay, settings, snoozes] of [
  ['2d', {}, 4],
  ['8d', {}, 0],
  ['8d', { give_up_after: '9d' }, 1],
  [0, { give_up_after: '10s' }, 9],
] as const)
  test(`a job snoozes ${snoozes} times for ${delay} with ${JSON.stringify(settings)}`, async (t) => {
    const { clock, work, enqueue } = await start(t);
    await work(['x'], snooze(delay));
    const job = await enqueue('x', { retry: { attempts: 1 }, ...settings });
    await clock.advance(snoozes === 0 || delay === 0 ? '1m' : '9d');
    const { state, attempts } = await job.read();
    assert.deepEqual([state, attempts.filter(({ deferred }) => deferred).length], ['failed', snoozes]);
  });

test('the end of an outage does not shorten a snooze', async (t) => {
  const { clock, work, enqueue } = await start(t);
  const first = await work(['x'], ({ attempt }) => (attempt === 1 ? assert.fail('busy') : snooze('2h')()));
  const snoozed = await enqueue('x');
  await clock.advance('1m');
  await first.stop();
  const other = await enqueue('x');
  await clock.advance('30m');
  await work(['x']);
  await clock.advance('30m');
  assert.deepEqual([(await snoozed.read()).state, (await other.read()).state], ['waiting', 'succeeded']);
  await clock.advance('1h');
  assert.equal((await snoozed.read()).result, 2);
});

test('a keyed call replaces a snoozed run', async (t) => {
  const { clock, client } = await start(t);
  const seen: string[] = [];
  const job = defineJob('job', { run: ({ data }: JobRun<string>) => seen.push(data) === 1 && snooze('1h')() });
  const app = client.app('app', { job });
  await app.work();
  for (const data of ['first', 'second']) {
    await app.job.enqueue(data, { key: 'k' });
    await clock.advance('1m');
    assert.equal(seen.at(-1), data);
  }
  await clock.advance('2h');
  assert.deepEqual(seen, ['first', 'second']);
});

test('a failure notification does not count deferrals as attempts', async (t) => {
  const { clock, client, work, enqueue } = await start(t);
  await work(['old']);
  const job = await enqueue('new', { on_failure: { url: 'xcron://alerts/' } });
  await clock.advance('16m');
  const [notification] = await Array.fromAsync(client.list({ tag: NOTIFICATION_TAG }));
  assert.match(JSON.stringify((await client.get(notification?.id ?? ''))?.callback.body), /"attempts":1\b/);
  assert.equal((await job.read()).state, 'failed');
});
