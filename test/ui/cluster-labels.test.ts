import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { EVENT_KINDS } from '../../src/node/observability/events/feed-event.ts';
import {
  describeEvent,
  describeFaultTolerance,
  formatLastContact,
  formatReplicationLag,
  listUnresponsiveNodeIds,
  prependEvents,
  RECENT_EVENTS_MAX,
} from '../../src/ui/cluster/cluster-labels.ts';

test('every event kind that a node emits has a label', () => {
  for (const kind of [...EVENT_KINDS, 'gap']) assert.notEqual(describeEvent({ id: '1', kind }).label, kind);
  assert.equal(describeEvent({ id: '1', kind: 'OfANewerNode' }).label, 'OfANewerNode');
  const failed = { id: '1', kind: 'ExecutionFailed', run: 3, error: null, status: 500 };
  assert.deepEqual(describeEvent(failed), { label: 'run 3 failed permanently: 500', tone: 'bad' });
  assert.equal(
    describeEvent({ ...failed, error: 'connection_closed', status: null }).label,
    'run 3 failed permanently: the target closed the connection',
  );
  const refused = {
    id: '1',
    kind: 'OperationEnded',
    operation: 'promote-member',
    outcome: 'refused',
    reason: 'not now',
  };
  assert.deepEqual(describeEvent(refused), { label: 'promote member was rejected: not now', tone: 'warn' });
});

test('the label of an event with several targets names the first and counts the rest', () => {
  const billing = { target: 'https://api.example/billing' };
  const mail = { target: 'https://api.example/mail' };
  const labelOf = (changes: object) =>
    describeEvent({ id: '1', kind: 'TargetsChanged', down: [], back: [], ...changes });
  assert.deepEqual(labelOf({ down: [billing] }), { label: 'api.example/billing is down', tone: 'bad' });
  assert.equal(labelOf({ down: [billing, mail] }).label, 'api.example/billing and 1 more are down');
  assert.deepEqual(labelOf({ back: [mail] }), { label: 'api.example/mail has recovered', tone: 'good' });
});

test('prependEvents puts the newest events first and caps the list', () => {
  const event = (id: number) => ({ id: String(id), kind: 'TaskCreated' });
  const all = prependEvents(
    [event(1), event(2)],
    Array.from({ length: RECENT_EVENTS_MAX }, (_, at) => event(-at)),
  );
  assert.deepEqual([all.length, all[0]?.id, all[1]?.id], [RECENT_EVENTS_MAX, '2', '1']);
});

describe('member status labels', () => {
  const leader = { commit_index: 10, role: 'leader' };
  const member = { match_index: 9, role: 'follower', alive: true };
  test('the replication lag of a live member is shown in log entries', () => {
    assert.equal(formatReplicationLag(leader, member), '1 entry');
    assert.equal(
      formatReplicationLag({ ...leader, role: 'follower' }, { ...member, match_index: 8 }),
      'up to 2 entries',
    );
    assert.equal(formatReplicationLag(leader, { ...member, match_index: 12 }), 'up to date');
    assert.equal(formatReplicationLag(leader, { ...member, match_index: null }), '–');
  });
  test('the replication lag of an unresponsive member is shown as unknown', () => {
    assert.equal(formatReplicationLag(leader, { ...member, alive: false }), 'unknown');
  });
  test('the last contact is shown as an age, and a member counts as unresponsive after 2 s', () => {
    assert.equal(formatLastContact({ lag_ms: 40, alive: true }), '40 ms ago');
    assert.equal(formatLastContact({ lag_ms: 1_040, alive: true }), '1 s ago');
    assert.equal(formatLastContact({ lag_ms: 70_472, alive: false }), '1 min 10 s ago');
    assert.equal(formatLastContact({ lag_ms: null, alive: false }), 'unknown');
    const member = (node_id: string, lag_ms: number | null, alive = false) => ({ node_id, lag_ms, alive });
    const members = [member('busy', 600), member('gone', 2_000), member('lost', null), member('here', null, true)];
    assert.deepEqual(listUnresponsiveNodeIds(members), ['gone', 'lost']);
  });
  test('the fault tolerance label counts how many more voters may fail', () => {
    const voter = (alive: boolean) => ({ kind: 'voter' as const, alive });
    const senderNode = { kind: 'worker' as const, alive: false };
    assert.equal(
      describeFaultTolerance([voter(true), voter(true), voter(false), senderNode]),
      'Other nodes send its callbacks. 2 of 3 voters are reachable, and the quorum is 2: if one more fails, no task fires.',
    );
    assert.equal(
      describeFaultTolerance([voter(true), voter(true), voter(true), senderNode]),
      'Other nodes send its callbacks. 3 of 3 voters are reachable, and the quorum is 2: 1 more may fail.',
    );
  });
});
