import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { defineJob, type JobRun, type RunNotification } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';

const onError = (): void => {};

/** Starts the chain extract, load and mail at midnight. It is due at 02:00. Only `mail` and `load` send alerts. */
async function startChain(t: TestContext) {
  const clock = movableClock('2027-03-10T00:00:00Z');
  const alerts: RunNotification[] = [];
  const node = await startNode({
    clock,
    receivers: { alerts: (run) => void alerts.push(run.json as RunNotification) },
  });
  t.after(node.stop);
  const steps: string[] = [];
  const source = { isDown: false };
  const step = (name: string) => (run: JobRun) => {
    if (name === 'extract' && source.isDown) throw new Error('the source is down');
    steps.push(`${name} for ${run.scheduledAt.toISOString().slice(0, 16)}`);
  };
  const on_failure = { url: 'xcron://alerts/' };
  const etl = node.client.app('etl', {
    mail: defineJob('mail', { after: ['load'], on_failure, run: step('mail') }),
    load: defineJob('load', { after: ['extract'], on_failure, run: step('load') }),
    extract: defineJob('extract', { schedule: '0 2 * * *', retry: { attempts: 1 }, run: step('extract') }),
  });
  await etl.work({ concurrency: 3, onError });
  return { clock, client: node.client, etl, steps, alerts, source };
}

const stepsOf = (day: string): string[] => ['extract', 'load', 'mail'].map((name) => `${name} for ${day}T02:00`);

test('a chain of three jobs runs in order each night', async (t) => {
  const { clock, client, steps, alerts } = await startChain(t);
  await clock.advance('2h');
  assert.deepEqual(steps.splice(0), stepsOf('2027-03-10'));
  await clock.advance('48h');
  assert.deepEqual(steps, [...stepsOf('2027-03-11'), ...stepsOf('2027-03-12')]);
  assert.deepEqual(alerts, []);

  const extracted = (await client.execution({ key: 'etl:extract' }, 1)) ?? assert.fail();
  const loaded = await client.execution({ key: 'etl:load' }, 1);
  assert.deepEqual(loaded?.upstream, [
    { key: 'etl:extract', state: 'succeeded', execution_id: extracted.id, task_id: extracted.task_id, run: 1 },
  ]);
  assert.equal(loaded?.released_at, '2027-03-10T02:00:00.000Z');
});

test('a failed first step blocks the chain and causes one alert after an hour, and a retry continues it', async (t) => {
  const { clock, client, steps, alerts, source } = await startChain(t);
  source.isDown = true;
  await clock.advance('2h59m');
  assert.deepEqual([steps.length, alerts.length], [0, 0]);
  const load = await client.get({ key: 'etl:load' });
  assert.deepEqual([load?.health, load?.health_cause?.upstream], ['blocked', 'etl:extract']);

  // The node alerts shortly after the hour (`STALL_ALERT_AFTER_MS`).
  await clock.advance('2m');
  assert.deepEqual(
    alerts.map(({ type, task, upstream }) => [type, task.key, upstream]),
    [['execution.failed', 'etl:load', { key: 'etl:extract', cause: 'failed' }]],
  );
  await clock.advance('5h');
  assert.deepEqual([steps.length, alerts.length], [0, 1]);

  source.isDown = false;
  await client.retry((await client.execution({ key: 'etl:extract' }, 1)) ?? assert.fail());
  await clock.advance('1s');
  assert.deepEqual(steps, stepsOf('2027-03-10'));
  assert.equal((await client.get({ key: 'etl:mail' }))?.health, 'healthy');
});

test('an enqueued job neither waits for its upstream job nor releases its dependent job', async (t) => {
  const { clock, etl, steps, source } = await startChain(t);
  source.isDown = true;
  await clock.advance('3h');
  source.isDown = false;
  await etl.load.enqueue();
  await clock.advance('1m');
  await etl.extract.enqueue();
  await clock.advance('1m');
  assert.deepEqual(steps, ['load for 2027-03-10T03:00', 'extract for 2027-03-10T03:01']);
});

test('pruning a blocked chain sends no alert and no warning', async (t) => {
  const { clock, client, alerts, source } = await startChain(t);
  const warn = t.mock.method(console, 'warn', () => {});
  source.isDown = true;
  await clock.advance('2h10m');
  const { pruned } = await client.app('etl', {}).sync({ prune: true });
  assert.deepEqual(pruned, ['etl:extract', 'etl:load', 'etl:mail']);
  await clock.advance('48h');
  assert.deepEqual([alerts, warn.mock.calls], [[], []]);
});

test('a worker starts although its chain has ended', async (t) => {
  const clock = movableClock('2027-03-10T00:00:00Z');
  const node = await startNode({ clock });
  t.after(node.stop);
  t.mock.method(console, 'warn', () => {});
  const run = (): void => {};
  const jobs = {
    extract: defineJob('extract', { schedule: '0 2 * * *', ends_at: '2027-03-11T00:00:00Z', run }),
    load: defineJob('load', { after: ['extract'], run }),
  };
  const worker = await node.client.app('etl', jobs).work();
  await clock.advance('48h');
  await worker.stop();
  assert.equal((await node.client.get({ key: 'etl:extract' }))?.state, 'completed');

  const errors: string[] = [];
  const extended = node.client.app('etl', { ...jobs, mail: defineJob('mail', { after: ['load'], run }) });
  await extended.work({ onError: (message) => void errors.push(message) });
  assert.match(errors.at(-1) ?? '', /the schedule of the job etl:mail is not registered/);
});
