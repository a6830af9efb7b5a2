import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MembershipNotifier } from '../../../src/node/cluster/status.ts';
import type { LeaderState } from '../../../src/raft/core.ts';
import type { Configuration, InstanceId, NodeId } from '../../../src/raft/types.ts';

const configurationOf = (...names: readonly string[]): Configuration => ({
  members: names.map((name) => ({ nodeId: name as NodeId, instance: 'i' as InstanceId, kind: 'voter' })),
});
/** The notifier only checks that this is not null. */
const LEADING = {} as LeaderState;

test('only the leader reports a membership change, once it is committed and joint consensus has ended', () => {
  const first = configurationOf('n1');
  const second = configurationOf('n1', 'n2');
  const third = configurationOf('n1', 'n3');
  const core = { configuration: first, configurations: [{ index: 1, configuration: first }], commitIndex: 1 };
  const reported: Configuration[] = [];
  const fakeCore = { ...core, leading: LEADING as LeaderState | null };
  const notifier = new MembershipNotifier({ core: fakeCore, events: { membersChanged: (one) => reported.push(one) } });
  const appendConfiguration = (configuration: Configuration, index: number): void => {
    fakeCore.configuration = configuration;
    fakeCore.configurations = [...fakeCore.configurations, { index, configuration }];
    notifier.poll();
  };
  notifier.poll();
  appendConfiguration({ ...second, outgoing: first.members }, 2);
  fakeCore.commitIndex = 2;
  notifier.poll();
  appendConfiguration(second, 3);
  assert.deepEqual(reported, []);
  fakeCore.commitIndex = 3;
  notifier.poll();
  notifier.poll();
  assert.deepEqual(reported, [second]);
  fakeCore.leading = null;
  appendConfiguration(third, 4);
  fakeCore.commitIndex = 4;
  notifier.poll();
  fakeCore.leading = LEADING;
  notifier.poll();
  assert.deepEqual(reported, [second]);
  // The last change came from a leader that died before it was committed.
  fakeCore.leading = null;
  appendConfiguration(first, 5);
  fakeCore.leading = LEADING;
  fakeCore.commitIndex = 5;
  notifier.poll();
  assert.deepEqual(reported, [second, first]);
});
