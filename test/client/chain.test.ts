import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect } from '../../src/client/client.ts';
import { startServedNode } from '../cli/served-node.ts';

const at = (day: number, hour: number): number => Date.UTC(2027, 0, day, hour);
const DUMP = { key: 'dump' };

/** `upload` and the paused `mail` run after `dump`, which is due at 2:00. */
async function startChain(t: TestContext) {
  const node = await startServedNode(t, at(4, 1));
  const xcron = connect({ url: node.url });
  const settings = { callback: { url: 'http://127.0.0.1:9000/run' }, retry: { attempts: 1 } };
  await xcron.put('dump', { ...settings, schedule: '0 2 * * *' });
  for (const key of ['upload', 'mail']) await xcron.put(key, { ...settings, after: ['dump'] });
  await xcron.pause({ key: 'mail' });
  return { ...node, xcron };
}

test('run with chain runs the later steps, and names those that are left out', async (t) => {
  const { xcron, served } = await startChain(t);
  assert.match((await xcron.run(DUMP, { chain: true })).warnings?.join() ?? '', /mail.* paused/);
  await served.advanceTo(at(4, 1) + 60_000);
  assert.equal((await xcron.get({ key: 'upload' }))?.last_run?.state, 'succeeded');
});

test('backfill with chain returns its steps and those that are left out, and marks the dead letter', async (t) => {
  const { xcron, served } = await startChain(t);
  served.cluster.setTargetStatus(400);
  await served.advanceTo(at(4, 2));
  served.cluster.setTargetStatus(200);
  await served.advanceTo(at(5, 2));
  await served.advanceTo(at(5, 3));
  const repair = await xcron.backfill(DUMP, { from: '2027-01-04', to: '2027-01-04', chain: true, failed: true });
  assert.deepEqual(
    repair.steps?.map(({ key, matched }) => `${key} ${matched}`),
    ['dump 1', 'upload 1'],
  );
  assert.match(repair.left_out?.map(({ key, reason }) => `${key} ${reason}`).join() ?? '', /^mail .*paused$/);
  assert.match(repair.warnings?.join() ?? '', /mail.* paused/);
  const repaired: number[] = [];
  for await (const run of xcron.executions(DUMP)) if (run.repaired) repaired.push(run.run);
  assert.deepEqual(repaired, [1]);
});
