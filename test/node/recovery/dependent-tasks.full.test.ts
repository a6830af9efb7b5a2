/** A blocked run of a task with `after` across backups, the rescue, cancellations and retention. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type EmbeddedNode, movableClock, startNode } from '../../../src/embedded/embedded.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { type CliResult, createTemporaryDirectory, runCliInProcess } from '../../cli/cli-harness.ts';
import { createTask, sendJson, YEARLY_TASK } from '../../harness/client.ts';
import { openSink } from '../../harness/sink.ts';

const FIRST_NIGHT = '2027-01-04T02:00:00.000Z';
const SECOND_NIGHT = '2027-01-05T02:00:00.000Z';

/** Starts a node on which the first run of `dump` has failed, so that the run of `upload` waits. */
async function blockUpload(t: TestContext, dumpFields: object = {}) {
  const root = createTemporaryDirectory(t);
  const at = (name: string): string => join(root, name);
  const clock = movableClock('2027-01-04T01:59:00Z');
  const target = { dumpStatus: 400 };
  const sink = await openSink(({ path }) => ({ status: path === '/dump' ? target.dumpStatus : 200, delayMs: 0 }));
  t.after(() => sink.close());
  const received = (path: string) => sink.received.filter((one) => one.path === path);
  async function start(name: string): Promise<EmbeddedNode> {
    const started = await startNode({ clock, dataDir: at(name) });
    t.after(started.stop);
    return started;
  }

  const node = await start('data');
  const create = (key: string, fields: object) =>
    createTask(node.url, { key, callback: { url: `${sink.url}/${key}` }, ...fields });
  const dump = await create('dump', { schedule: '0 2 * * *', retry: { attempts: 1 }, ...dumpFields });
  const alert = { url: `${sink.url}/alert` };
  const upload = await create('upload', { after: ['dump'], on_failure: alert });
  await clock.advance('2m');
  assert.equal((await node.client.execution({ key: 'upload' }, 1))?.state, 'waiting');

  return {
    at,
    clock,
    target,
    node,
    dump,
    upload,
    start,
    listUploads: () => received('/upload').map(({ scheduledAtMs }) => new Date(scheduledAtMs).toISOString()),
    listAlerts: () => received('/alert').map(({ body }) => body),
    async repairDump({ client }: EmbeddedNode): Promise<void> {
      target.dumpStatus = 200;
      await client.run({ key: 'dump' });
      await clock.advance('1m');
    },
    /** Saves the stopped node with a command of `xcron store`, and starts another node from the result. */
    async recover(command: 'backup' | 'rescue'): Promise<CliResult & { readonly restored: EmbeddedNode }> {
      const result = await runCliInProcess(['store', command, at('saved'), '--data-dir', at('data')]);
      for (const args of [['restore', at('saved')], ['check']]) {
        const { code, err } = await runCliInProcess(['store', ...args, '--data-dir', at('restored')]);
        assert.equal(code, 0, result.out + result.err + err);
      }
      const restored = await start('restored');
      // A rescue that may have lost the settings pauses all scheduling.
      await sendJson('POST', `${restored.url}/v1/cluster/resume`, {});
      return { ...result, restored };
    },
  };
}

function corrupt(file: string, intact: string, damaged: string): void {
  const text = readFileSync(file, 'latin1');
  assert.ok(text.includes(intact), `${file} does not contain ${intact}`);
  writeFileSync(file, text.replaceAll(intact, damaged), 'latin1');
}

type Paths = ReturnType<typeof groupPaths>;

function removeLog({ log, wal }: Paths): void {
  for (const file of [log, wal]) rmSync(file, { force: true });
}

function removeState({ state, snapshot }: Paths): void {
  for (const file of [state, snapshot]) rmSync(file, { force: true });
}

function destroyMeta(paths: Paths): void {
  removeLog(paths);
  rmSync(paths.snapshot, { force: true });
  corrupt(paths.state, '"hasLinks"', '"hasLanks"');
}

for (const [source, command, damage] of [
  ['a backup', 'backup', () => {}],
  ['a rescue from the log', 'rescue', removeState],
  ['a rescue from a state with corrupt settings', 'rescue', destroyMeta],
] as const)
  test(`after ${source}, a blocked run alerts and is released, and the next night runs`, async (t) => {
    const { at, clock, node, recover, repairDump, listUploads, listAlerts } = await blockUpload(t);
    await node.stop();
    damage(groupPaths(at('data')));
    const { restored } = await recover(command);
    await clock.advance('61m');
    assert.deepEqual([listUploads(), listAlerts().length], [[], 1]);
    await repairDump(restored);
    await clock.advance('24h');
    assert.deepEqual(listUploads(), [FIRST_NIGHT, SECOND_NIGHT]);
  });

test('the verification of a backup accepts a dependent task without a key, a name or tags', async (t) => {
  const { node, recover } = await blockUpload(t);
  const { taskId } = await createTask(node.url, { ...YEARLY_TASK, after: ['dump'] });
  await node.stop();
  const { restored } = await recover('backup');
  assert.deepEqual((await restored.client.get(taskId))?.after, ['dump']);
});

test('the rescue reports the corrupt row of a waiting run, and the next night runs', async (t) => {
  const { at, clock, node, recover, repairDump, listUploads } = await blockUpload(t);
  await node.stop();
  const paths = groupPaths(at('data'));
  removeLog(paths);
  rmSync(paths.snapshot, { force: true });
  corrupt(paths.state, '{"key":"dump","state"', '{"key":"damp","state"');
  const { restored, code, out } = await recover('rescue');
  assert.deepEqual([code, /Lost state:\s+runs/.test(out)], [74, true], out);
  await repairDump(restored);
  await clock.advance('24h');
  assert.deepEqual(listUploads(), [SECOND_NIGHT]);
});

test('the rescue pauses a task whose `after` is corrupt in the log, so that it does not run unchecked', async (t) => {
  const { at, clock, node, upload, recover, listUploads } = await blockUpload(t);
  await node.stop();
  const paths = groupPaths(at('data'));
  removeState(paths);
  corrupt(paths.log, '["dump"]', '[123456]');
  const { restored, out } = await recover('rescue');
  assert.match(out, new RegExp(`${upload.taskId}.*after`));
  await clock.advance('24h');
  assert.deepEqual([(await restored.client.get({ key: 'upload' }))?.state, listUploads()], ['paused', []]);
});

test('if the rescue loses the upstream task, the waiting run fails and alerts', async (t) => {
  const { at, clock, node, recover, listUploads, listAlerts } = await blockUpload(t);
  await node.stop();
  const paths = groupPaths(at('data'));
  removeLog(paths);
  rmSync(paths.snapshot, { force: true });
  corrupt(paths.state, '"0 2 * * *"', '"0 3 * * *"');
  assert.match((await recover('rescue')).out, /Missing: 1\b.*\n.* dump/);
  await clock.advance('1m');
  assert.deepEqual(listUploads(), []);
  assert.match(listAlerts().join(), /upstream_missing/);
});

test('a dependent task follows the key of a restored upstream task, and its failed run can be retried', async (t) => {
  const { clock, node, dump, upload, repairDump, listUploads, listAlerts } = await blockUpload(t);
  await node.client.cancel(dump.taskId);
  await clock.advance('1m');
  assert.match(listAlerts().join(), /upstream_missing/);
  await sendJson('POST', `${node.url}/v1/tasks/${dump.taskId}/restore`);
  await node.client.retry({ task_id: upload.taskId, run: 1 });
  await clock.advance('1m');
  assert.deepEqual(listUploads(), []);
  await repairDump(node);
  await clock.advance('24h');
  assert.deepEqual(listUploads(), [FIRST_NIGHT, SECOND_NIGHT]);
});

test('a dependent task is restored after its upstream task, and inherits the current schedule', async (t) => {
  const { clock, target, node, dump, upload, listUploads } = await blockUpload(t);
  for (const { taskId } of [upload, dump]) await node.client.cancel(taskId);
  const restore = (taskId: string) => sendJson('POST', `${node.url}/v1/tasks/${taskId}/restore`);
  await assert.rejects(restore(upload.taskId), /422.*dump.*create it first/);
  await restore(dump.taskId);
  await node.client.update({ key: 'dump' }, { schedule: '0 1 * * *' });
  assert.partialDeepStrictEqual(await restore(upload.taskId), { schedule: '@after', after: ['dump'] });
  target.dumpStatus = 200;
  await clock.advance('24h');
  assert.deepEqual(listUploads(), ['2027-01-05T01:00:00.000Z']);
});

for (const success of ['retry', 'manual run'] as const)
  test(`a successful ${success} that retention has deleted leaves no run waiting silently`, async (t) => {
    const fixture = await blockUpload(t, { history: { runs: 1 } });
    const { clock, target, node, dump, repairDump, listUploads, listAlerts } = fixture;
    const { client } = node;
    await client.pause({ key: 'upload' });
    target.dumpStatus = 200;
    if (success === 'retry') await client.retry({ task_id: dump.taskId, run: 1 });
    else await repairDump(node);
    // Runs with a body of their own release nothing, and push the success out of the history.
    for (let count = 0; count < 12; count += 1) {
      await client.run({ key: 'dump' }, { body: { count } });
      await clock.advance('1m');
    }
    assert.equal(await client.execution({ key: 'dump' }, success === 'retry' ? 1 : 2), null);
    await client.resume({ key: 'upload' });
    await clock.advance('61m');
    // The ledger keeps the outcomes of scheduled runs only.
    assert.deepEqual([listUploads(), listAlerts().length], success === 'retry' ? [[FIRST_NIGHT], 0] : [[], 1]);
  });
