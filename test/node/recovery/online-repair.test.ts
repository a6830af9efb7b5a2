import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock, toActorClock } from '../../../src/lib/base/clock.ts';
import { StateRepair, type StateRepairOptions } from '../../../src/node/recovery/online-repair.ts';
import type { RpcMessage } from '../../../src/node/rpc/messages.ts';
import type { Configuration, MemberId } from '../../../src/raft/types.ts';

const stateRequest = { kind: 'state-asked', snapshotId: null, offset: 0, fromIndex: 0 } as const;

test('a member serves state transfer requests from other members, but not while its own state is corrupt', async () => {
  const configuration = {
    members: ['n1', 'n2'].map((nodeId) => ({ nodeId, instance: 'a', kind: 'voter' })),
  } as unknown as Configuration;
  const sent: RpcMessage[] = [];
  let onCorruption: (corruption: Error) => Promise<void> = async () => {};
  const stateRepair = new StateRepair({
    replica: { core: { self: 'n1/a', configuration, configurations: [{ index: 0, configuration }], appliedIndex: 7 } },
    projection: {
      setRepairHandler(repair: typeof onCorruption) {
        onCorruption = repair;
      },
    },
    snapshots: {
      make: async () => ({ snapshotId: 's', index: 7, term: 1, bytes: 3 }),
      read: async () => ({ data: Buffer.from('abc'), checksum: 1 }),
    },
    stateRepairer: {
      withWorkspace: (_, work) => work({ restoreSnapshot: () => new Promise(() => {}) }),
      lostTasks: () => ({ tasks: [], file: '' }),
    },
    clock: systemClock,
    events: { stateRepair() {} },
    machineHost: { clock: toActorClock(systemClock), onTransition() {} },
    isSingleNode: () => false,
    stopSignal: new AbortController().signal,
    send: (_: MemberId, note: RpcMessage) => sent.push(note),
  } as unknown as StateRepairOptions);
  stateRepair.start(() => {});
  const requestState = async (from: string): Promise<readonly RpcMessage[]> => {
    sent.length = 0;
    stateRepair.handleMessage(from as MemberId, stateRequest);
    await new Promise((resolve) => setImmediate(resolve));
    return [...sent];
  };
  assert.deepEqual(await requestState('n2/a'), [{ kind: 'state-told', piece: null }], 'a copy is being made');
  const head = { snapshotId: 's', index: 7, term: 1, bytes: 3, configuration };
  assert.deepEqual(await requestState('n2/a'), [
    { kind: 'state-told', piece: { head, offset: 0, data: 'YWJj', checksum: 1 } },
  ]);
  assert.deepEqual(await requestState('n3/a'), [], 'it is no member');
  void onCorruption(new Error('a row is damaged'));
  assert.deepEqual(await requestState('n2/a'), []);
});
