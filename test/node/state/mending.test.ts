import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/clock.ts';
import type { PeerNote } from '../../../src/node/log/peer-notes.ts';
import { Mending, type NodeMendingOptions } from '../../../src/node/state/mending.ts';
import type { Configuration, MemberId } from '../../../src/raft/types.ts';

const asked = { kind: 'state-asked', snapshotId: null, offset: 0, fromIndex: 0 } as const;

test('a member gives its state to others, and to nobody while it is damaged itself', async () => {
  const configuration = {
    members: ['n1', 'n2'].map((nodeId) => ({ nodeId, instance: 'a', kind: 'voter' })),
  } as unknown as Configuration;
  const said: PeerNote[] = [];
  let damaged: (damage: Error) => Promise<void> = async () => {};
  const mending = new Mending({
    replica: { core: { self: 'n1/a', configuration, configurations: [{ index: 0, configuration }], appliedIndex: 7 } },
    projection: {
      setRepairHandler(mend: typeof damaged) {
        damaged = mend;
      },
    },
    snapshots: {
      make: async () => ({ snapshotId: 's', index: 7, term: 1, bytes: 3 }),
      read: async () => ({ data: Buffer.from('abc'), checksum: 1 }),
    },
    stateMender: { mend: () => new Promise(() => {}), lostTasks: () => ({ tasks: [], file: '' }) },
    clock: systemClock,
    events: { mending() {} },
    isStopping: () => false,
    send: (_: MemberId, note: PeerNote) => said.push(note),
  } as unknown as NodeMendingOptions);
  const ask = async (from: string): Promise<readonly PeerNote[]> => {
    said.length = 0;
    mending.noted(from as MemberId, asked);
    await new Promise((turned) => setImmediate(turned));
    return [...said];
  };
  assert.deepEqual(await ask('n2/a'), [{ kind: 'state-told', piece: null }], 'a copy is being made');
  const head = { snapshotId: 's', index: 7, term: 1, bytes: 3, configuration };
  assert.deepEqual(await ask('n2/a'), [{ kind: 'state-told', piece: { head, offset: 0, data: 'YWJj', checksum: 1 } }]);
  assert.deepEqual(await ask('n3/a'), [], 'it is no member');
  void damaged(new Error('a row is damaged'));
  assert.deepEqual(await ask('n2/a'), []);
});
