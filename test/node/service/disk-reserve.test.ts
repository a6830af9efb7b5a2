import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { DiskReserveGuard } from '../../../src/node/service/disk-reserve.ts';
import { RUN_BYTES } from '../../../src/store/disk-rule.ts';
import { serveCluster } from '../../harness/served-cluster.ts';
import { createDisk } from '../../support/disk-status.ts';
import { draft } from '../../tasks/scenario.ts';

/** Returns a function that offers work of `bytes`, half in the log and half in the state, and returns its admission. */
function createGuard(roomBytes: number) {
  const core = { monotonicMs: 0 };
  const findShortage = (burstBytes: number) => (burstBytes >= roomBytes ? { member: 'n1', isBurst: true } : null);
  const guard = new DiskReserveGuard({ core, disks: { findShortage } });
  return (atMs: number, bytes: number): boolean => {
    core.monotonicMs = atMs;
    return guard.admit({ callback: { body: 'x'.repeat(bytes / 2 - RUN_BYTES) } }) === null;
  };
}

test('work that arrives at one instant is checked after each megabyte', () => {
  const offer = createGuard(2e6);
  const admitted = Array.from({ length: 5 }, () => offer(0, 5e5));
  assert.deepEqual(admitted, [true, true, true, true, false]);
});

test('admitted work counts for two periods, and refused work does not count', () => {
  const offer = createGuard(2_000);
  const admitted = [0, 100, 4_000, 7_900, 8_000, 16_000].map((atMs) => offer(atMs, 2_000));
  assert.deepEqual(admitted, [true, false, false, false, true, true]);
});

const LATER = '2027-06-01T00:00:00Z';
const create = (schedule: string) => ({ type: 'CreateTask', draft: draft({ schedule }), idempotency: null });
const put = (key: string, schedule: string) => ({ type: 'PutTask', draft: draft({ schedule, key }), version: null });
const enqueue = (key: string, schedule: string) => ({
  type: 'EnqueueJob',
  draft: draft({ schedule, key }),
  idempotency: null,
});

async function start(t: TestContext) {
  let disk = createDisk({});
  const { clock, cluster, stop } = await serveCluster(['n1', 'n2'], Date.UTC(2027, 0, 1), undefined, {
    settingsOf: () => ({ readHost: () => ({ disk, certificateExpiresAtMs: null }) }),
  });
  t.after(stop);
  // Only a forwarded batch takes the leader's bulk path.
  const follower = cluster.nodes().find((node) => node !== cluster.leader());
  /** Submits a batch to a disk with a reserve of 100 MB, and returns the outcomes. */
  return async (freeMb: number, ...commands: object[]): Promise<string[]> => {
    disk = createDisk({ log: 0, other: 1_000 - freeMb, lent: 1_000 - freeMb });
    await clock.advance(2_000);
    const submitted = follower.node.submitMany(commands, { by: 'token' });
    await clock.advance(500);
    return (await submitted).map(({ outcome, reason }) => reason ?? outcome);
  };
}

test('the reserve refuses every kind of new one-time work, until there is room again', async (t) => {
  const submit = await start(t);
  const commands = ['now', 'in 5m', LATER].flatMap((schedule, at) => [
    create(schedule),
    put(`task-${at}`, schedule),
    enqueue(`job-${at}`, schedule),
  ]);
  // A follower learns from the first response that the leader supports bulk RPCs.
  for (const path of ['single', 'bulk'])
    assert.deepEqual(await submit(99, ...commands), Array(9).fill('overloaded'), path);
  assert.deepEqual(await submit(101, ...commands), Array(9).fill('committed'));
});

test('the reserve refuses another run of an existing key', async (t) => {
  const submit = await start(t);
  assert.deepEqual(await submit(101, put('finished', 'now'), enqueue('waiting', LATER)), ['committed', 'committed']);
  assert.deepEqual(await submit(99, put('finished', LATER), enqueue('waiting', 'in 5m')), ['overloaded', 'overloaded']);
});

test('the reserve lets schedules, edits and repeated requests pass, and hides no invalid schedule', async (t) => {
  const submit = await start(t);
  const repeated = { ...create(LATER), idempotency: { key: 'order-1', fingerprint: 'same' } };
  await submit(101, repeated, put('waiting', LATER));
  assert.deepEqual(await submit(99, create('@daily'), put('waiting', 'in 5m'), repeated), Array(3).fill('committed'));
  assert.deepEqual(await submit(99, create('invalid')), ['refused']);
});
