import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createSalvageReplay } from '../../../src/node/recovery/salvage/replay.ts';
import { applyEntry, collectEntityRefs } from '../../../src/tasks/log/entry.ts';
import { encodeEntry } from '../../../src/tasks/log/entry-codec.ts';
import { logEntry } from '../../contract/log-store.ts';
import { Scenario } from '../../tasks/scenario.ts';
import { removeDirectory, temporaryDirectory } from '../log-directory.ts';
import { openSnapshotNode } from '../snapshot-node.ts';

/** Opens a state whose log has two entries, each of which creates a task. */
async function open(t: TestContext) {
  const scenario = new Scenario();
  for (const name of ['first', 'second']) scenario.create({ name });
  const root = temporaryDirectory();
  t.after(() => removeDirectory(root));
  const node = await openSnapshotNode(`${root}/data`);
  const logged = scenario.entries.map((entry, at) => logEntry(at + 1, 1, encodeEntry(entry)));
  node.log.persist({ hardState: { term: 1, votedFor: null }, entries: logged });
  node.projection.attachLog(node.log);
  return { node, entries: scenario.entries, logged, reopen: () => openSnapshotNode(`${root}/data`) };
}

test('an entry that creates and claims a task needs no lookup, even if a later creation wins (I4)', async (t) => {
  const { node, entries } = await open(t);
  const [first, second] = entries.map(({ pairs }) => pairs[0]);
  const { taskId, nextAtMs } = first.events[0];
  const claim = { requires: [{ type: 'task-due', taskId, dueAtMs: nextAtMs }], events: [], by: 'schedule' };
  const content = { ...entries[1], pairs: [second, first, claim] };
  assert.deepEqual(node.projection.findMissing(collectEntityRefs(content)), []);
  const results = applyEntry(node.projection.entities, content).map(({ applied }) => applied);
  node.projection.markApplied(1, encodeEntry(content));
  await node.close();
  assert.deepEqual(results, [true, false, false]);
});

test('a rescued task can be read, although its id is later than the last one of the state', async (t) => {
  const { node, logged, reopen } = await open(t);
  const replay = createSalvageReplay(node.projection);
  await replay.applyFinding({ kind: 'whole', entry: logged[0] });
  await replay.applyFinding({ kind: 'damaged', index: 2, text: logged[1].data });
  const { doubtful } = await replay.finish();
  await node.close();
  const reopened = await reopen();
  const task = await reopened.projection.readTask(doubtful[0].taskId);
  await reopened.close();
  assert.equal(task?.state, 'paused');
});
