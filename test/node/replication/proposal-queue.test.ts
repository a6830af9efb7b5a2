import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProposalQueue, type ProposeOutcome } from '../../../src/node/replication/proposal-queue.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';

test('known bug 22: a proposal in the log of a deposed leader resolves as unknown, not as refused', () => {
  const queue = new ProposalQueue(() => ENTRY_VERSION);
  const outcomes: ProposeOutcome['kind'][] = [];
  queue.add({ requires: [], events: [], by: 'test' }, ({ kind }) => outcomes.push(kind), 'client');
  const [proposal] = queue.takeBatch(0).proposals;
  assert.ok(proposal !== undefined);
  queue.onAccepted(proposal.proposalId, 7, 3);
  queue.onRoleChanged('leader');
  assert.deepEqual(outcomes, []);
  queue.onRoleChanged('follower');
  assert.deepEqual(outcomes, ['unknown']);
});
