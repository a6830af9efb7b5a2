import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { startNode } from '../../../src/embedded/embedded.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { runCliInProcess, sampleTaskJson, startFakeNode } from '../cli-harness.ts';

async function startHangingTask(t: TestContext) {
  const target = createServer().listen(0, '127.0.0.1');
  await once(target, 'listening');
  const { client, url, stop } = await startNode({ dataDir: null, settings: { insecure_open: true }, log() {} });
  t.after(() => {
    target.close().closeAllConnections();
    return stop();
  });
  const callback = { url: `http://127.0.0.1:${(target.address() as AddressInfo).port}/` };
  const { id } = await client.create({ key: 'import', schedule: NEVER_DUE, overlap: 'allow', callback });
  const startRun = async () => (await Promise.all([once(target, 'request'), client.run(id)]))[0][1];
  return { client, url, id, startRun };
}

test('task stop cancels one run and keeps the schedule', async (t) => {
  const { client, url, id, startRun } = await startHangingTask(t);
  const task = (command: string, ...args: string[]) =>
    runCliInProcess(['task', command, 'key:import', ...args, '--server', url]);
  assert.match((await task('stop')).err, /no unfinished run/);
  for (let run = 1; run <= 3; run += 1) await startRun();
  assert.match((await task('stop')).err, /run 3: .*\nrun 2: .*\nrun 1: .*\n.*several unfinished runs/);
  assert.equal((await task('stop', '2')).out, 'run 2 of task key:import cancelled');
  assert.notEqual((await task('stop', '2')).code, 0);
  assert.equal((await client.cancelRun({ task_id: id, run: 3 })).state, 'cancelled');
  assert.equal((await task('stop')).out, 'run 1 of task key:import cancelled');
  assert.match((await task('history')).err, /Run 1 was cancelled by \S/);
  assert.equal((await client.get(id))?.state, 'scheduled');
});

test('task cancel sends nothing if a later argument is a run number', async (t) => {
  const node = await startFakeNode(t, () => ({ status: 200, body: sampleTaskJson() }));
  const cancel = (...ids: string[]) => runCliInProcess(['task', 'cancel', ...ids, '--server', node.url]);
  assert.match((await cancel('key:a', '1')).err, /nothing was cancelled.*"xcron task stop key:a 1"/);
  assert.equal((await cancel('key:a', 'key:b', '999999999')).code, 2);
  assert.equal(node.requests.length, 0);
  assert.equal((await cancel('1', '1000000000')).code, 0);
  assert.equal(node.requests.length, 2);
});

for (const isInFlight of [true, false])
  test(`deleteTask ${isInFlight ? 'warns during' : 'does not warn after'} a callback`, async (t) => {
    const { client, url, id, startRun } = await startHangingTask(t);
    const response = await startRun();
    if (!isInFlight) {
      response.end();
      await client.executionById((await client.execution(id, 1))?.id ?? '', { wait: '20s' });
    }
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: `{"task_id":${id}}` };
    const deleteTask = async () => (await fetch(`${url}/xcron/deleteTask`, init)).json();
    const { code, warnings } = await deleteTask();
    assert.deepEqual([code, warnings?.length], [0, isInFlight ? 1 : undefined]);
    assert.equal((await deleteTask()).code, 1007);
  });
