import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkDisk, isDiskShort } from '../../../src/node/leader/disk-problem.ts';
import type { DiskStatus } from '../../../src/node/rpc/messages.ts';

/** All sizes are in MB. */
const createDisk = ({
  total = 1_000,
  state = 0,
  used = state,
  snapshot = used,
  log = 130,
  temporary = 0,
  other = 0,
}): DiskStatus => ({
  totalBytes: total * 1e6,
  freeBytes: (total - state - snapshot - log - temporary - other) * 1e6,
  stateBytes: state * 1e6,
  usage: { usedBytes: used * 1e6, snapshotBytes: snapshot * 1e6, logBytes: log * 1e6, temporaryBytes: temporary * 1e6 },
});

async function describe(disk: DiskStatus, deletable: number): Promise<string> {
  const counts = { tasks: { scheduled: 3, paused: 0, completed: 12_345, cancelled: 0 }, executions: 12_400 };
  const outcome = await checkDisk('n1', disk, false, { counts, countDeletableTasks: async () => deletable });
  return outcome.state === 'failed' ? outcome.text : outcome.state;
}

test('a disk of five times the state is not short, even during a snapshot with the largest WAL', () => {
  for (const state of [200, 1_000, 90_000])
    for (const temporary of [0, state]) {
      const log = Math.max(100, state / 4) + state / 2;
      assert.equal(isDiskShort(createDisk({ total: 5 * state, state, log, temporary }), true), false);
    }
});

test('the warning starts while a snapshot fits, whatever the age of the last one, and ends with the history', () => {
  for (const snapshot of [0, 190, 250]) assert.equal(isDiskShort(createDisk({ state: 250, snapshot }), false), true);
  assert.equal(isDiskShort(createDisk({ state: 450, used: 1 }), true), false);
});

test('the warning says what takes the space, and names the remedy for it', async () => {
  const history = await describe(createDisk({ state: 300 }), 12_300);
  assert.match(
    history,
    /73% full \(state 300 MB, snapshot and log 430 MB, other files 0 MB\).*12000 finished.*--size auto/,
  );
  assert.doesNotMatch(history, /protected/);
  assert.match(await describe(createDisk({ state: 300 }), 0), /set-retention": "--dead-letters".* 12000 protected/);
  assert.match(await describe(createDisk({ state: 5, other: 800 }), 0), /no room for new one-time work.*Delete other/);
  assert.match(await describe(createDisk({ state: 700, used: 5 }), 0), /xcron store defrag/);
});
