import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { startCallbackTarget } from './callback-target.ts';

async function setUpReportingJob(t: TestContext, reports: readonly ('running' | 'succeeded')[]) {
  const clock = movableClock('2027-01-01T00:00:00Z');
  const node = await startNode({ clock });
  const target = await startCallbackTarget();
  t.after(async () => {
    await node.stop();
    await target.close();
  });
  const work = async (run: { readonly id: string; readonly token: string }): Promise<void> => {
    for (const status of reports) {
      await pause(30);
      await node.client.report(run, { status });
    }
  };
  let failed: unknown = null;
  target.respond = async ({ headers }) => {
    const run = { id: String(headers['webhook-id']), token: String(headers['xcron-report-token']) };
    work(run).catch((error) => {
      failed = error;
    });
    return 202;
  };
  const runs = async () => {
    const states: string[] = [];
    for await (const { state, attempts } of node.client.executions({ key: 'export' }))
      states.push(`${state} after ${attempts.length}`);
    assert.equal(failed, null);
    return states;
  };
  const job = { completion: 'report', callback: { url: target.url } } as const;
  return { clock, client: node.client, job, runs };
}

test('clock.advance waits for asynchronous jobs that send their completion reports in real time', async (t) => {
  const { clock, client, job, runs } = await setUpReportingJob(t, ['running', 'running', 'running', 'succeeded']);
  await client.put('export', { ...job, schedule: '0 * * * *', deadline: '30s', overlap: 'skip' });
  await clock.advance('6h');
  assert.deepEqual(await runs(), Array(6).fill('succeeded after 1'));
});

test('a job that never reports completion fails after its last attempt', async (t) => {
  const { clock, client, job, runs } = await setUpReportingJob(t, ['running']);
  await client.put('export', { ...job, schedule: '0 1 * * *', deadline: '1h', retry: { attempts: 3 } });
  await clock.advance('23h');
  assert.deepEqual(await runs(), ['failed after 3']);
});
