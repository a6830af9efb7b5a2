import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClusterResponse, MemberResponse, StatisticsResponse } from '../../src/ui/api/responses.ts';
import {
  findLastActivityMs,
  hasLostQuorum,
  isLeaderless,
  nextLastKnownStatus,
} from '../../src/ui/components/last-known-status.ts';

const member = (nodeId: string, url: string | null) =>
  ({ node_id: nodeId, alive: true, http_url: url }) as MemberResponse;
const clusterOf = (leaderId: string | null, ...members: MemberResponse[]) =>
  ({ node_id: 'n3', leader_id: leaderId, members }) as unknown as ClusterResponse;

test('the dashboard remembers peer URLs and when a leader was last seen, and does not report a short election as leaderless', () => {
  const led = nextLastKnownStatus(null, clusterOf('n1', member('n1', 'http://a/x/'), member('n3', 'http://c')), 1_000);
  assert.deepEqual(led.others, [{ nodeId: 'n1', url: 'http://a/x' }]);
  const election = nextLastKnownStatus(led, clusterOf(null, member('n1', null)), 5_000);
  assert.deepEqual([isLeaderless(election), election.hadLeaderAtMs, election.others], [false, 1_000, led.others]);
  const lost = nextLastKnownStatus(election, clusterOf(null, member('n1', null)), 7_000);
  assert.deepEqual([isLeaderless(lost), lost.hadLeaderAtMs], [true, 1_000]);
  assert.equal(isLeaderless(nextLastKnownStatus(lost, clusterOf('n1'), 8_000)), false);
  assert.deepEqual(
    nextLastKnownStatus(lost, clusterOf('n1'), 8_000).others,
    [],
    'a node that was removed is forgotten',
  );
  const dead = { ...member('n1', 'http://a'), alive: false };
  assert.deepEqual(nextLastKnownStatus(led, clusterOf('n3', dead), 8_000).others, [], 'a dead node is not linked');
  assert.equal(
    isLeaderless(nextLastKnownStatus(null, clusterOf(null), 1_000)),
    true,
    'a page opened without a leader warns at once',
  );
});

test('a lost quorum is reported only when the cluster stays leaderless for longer than an election', () => {
  const observe = (...responses: readonly (readonly [atMs: number, leaderId: string | null])[]): readonly boolean[] => {
    let status: ReturnType<typeof nextLastKnownStatus> | null = null;
    return responses.map(([atMs, leaderId]) => {
      status = nextLastKnownStatus(status, clusterOf(leaderId), atMs);
      return hasLostQuorum(status);
    });
  };
  assert.deepEqual(observe([0, 'n1'], [60_000, null], [62_000, null], [64_000, null], [65_000, 'n2'], [66_000, null]), [
    false,
    false,
    false,
    true,
    false,
    false,
  ]);
  assert.deepEqual(observe([0, null], [3_000, null]), [false, true], 'a page that opens during an election waits');
});

test('the time of the last activity comes from the latest non-empty statistics bucket', () => {
  const bucket = (minute: number, fires: number) => ({
    at: `2027-01-01T03:${minute}:00.000Z`,
    fires,
    created: 0,
    succeeded: 0,
  });
  const stats = { since: '2027-01-01T02:00:00.000Z', buckets: [bucket(11, 0), bucket(12, 4), bucket(13, 0)] };
  assert.equal(findLastActivityMs(stats as unknown as StatisticsResponse), Date.parse('2027-01-01T03:12:00Z'));
  assert.equal(findLastActivityMs({ ...stats, buckets: [] } as unknown as StatisticsResponse), Date.parse(stats.since));
});
