import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClusterDisks } from '../../../src/node/leader/cluster-disks.ts';
import { memberIdOf, voterSetsOf } from '../../../src/raft/quorum.ts';
import { EMPTY_COUNTS } from '../../../src/store/state/rows/rows.ts';
import { createDisk } from '../../support/disk-status.ts';

const EMPTY = createDisk({});
const EXHAUSTED = createDisk({ other: 810 });
/** It has 10 MB more than its reserve. */
const SHORT = createDisk({ other: 760 });

/** Each argument overrides the properties of a healthy voter. The first one is the leader, `n1`. */
function setUp(...overrides: object[]) {
  const healthy = { instance: 'a', kind: 'voter', disk: EMPTY, isAlive: true, isDraining: false, isDrained: false };
  const members = overrides.map((fields, at) => ({ ...healthy, nodeId: `n${at + 1}`, ...fields }));
  const find = (id: string) => members.find((member) => memberIdOf(member) === id);
  const counts = structuredClone(EMPTY_COUNTS);
  const transfers: string[] = [];
  const disks = new ClusterDisks({
    core: { self: memberIdOf(members[0]), voters: voterSetsOf({ members }), configuration: { members } },
    projection: { counts },
    replica: { transferTo: async (nodeId) => transfers.push(nodeId) },
    meta: () => ({ drained: members.filter(({ isDrained }) => isDrained).map(({ nodeId }) => nodeId) }),
    diskOf: (id) => find(id).disk,
    isAlive: (id) => find(id).isAlive,
    isDraining: ({ isDraining }) => isDraining,
    onTransfer: () => {},
  });
  /** Runs the check `count` times, and returns the members that were asked to take over. None of them does. */
  async function check(count: number): Promise<string[]> {
    for (let round = 0; round < count; round += 1) await disks.run();
    return [...new Set(transfers.splice(0))].sort();
  }
  return { disks, leader: members[0], counts, check };
}

for (const [name, fields] of Object.entries({
  'a learner': { kind: 'learner' },
  'a drained member': { isDrained: true },
  'a draining member': { isDraining: true },
  'an unreachable member': { isAlive: false },
  'a member with an unknown disk': { disk: null },
  'a member with little more room': { disk: SHORT },
}))
  test(`an exhausted leader tries each successor, but not ${name}`, async () => {
    const { check } = setUp({ disk: EXHAUSTED }, fields, {}, {}, {});
    assert.deepEqual(await check(10), ['n3', 'n4', 'n5']);
  });

test('the leader stays if no quorum has room', async () => {
  assert.deepEqual(await setUp({ disk: EXHAUSTED }, { disk: EXHAUSTED }, {}).check(10), []);
});

test('a transfer needs three consecutive checks in one term, and is not repeated for ten seconds', async () => {
  const { disks, leader, check } = setUp({ disk: EXHAUSTED }, {}, {});
  assert.deepEqual(await check(2), []);
  leader.disk = EMPTY;
  assert.deepEqual(await check(1), []);
  leader.disk = EXHAUSTED;
  assert.deepEqual(await check(2), []);
  disks.onTermStarted();
  assert.deepEqual(await check(2), []);
  assert.equal(await disks.run(), 10_000);
});

test('one refused burst causes no transfer', async () => {
  const { disks, leader, check } = setUp({ disk: SHORT }, {}, {});
  assert.deepEqual(disks.findShortage(11e6), { member: memberIdOf(leader), isBurst: true });
  assert.deepEqual(await check(10), []);
});

test('a member with an unknown disk counts for the quorum with room', async () => {
  assert.deepEqual(await setUp({ disk: EXHAUSTED }, { disk: null }, {}).check(3), ['n3']);
});

test('the space that unfinished tasks will need can cause a transfer', async () => {
  const { counts, check } = setUp({ disk: SHORT }, {}, {});
  counts.tasks.scheduled = 11_000;
  assert.deepEqual(await check(4), ['n2', 'n3']);
});
