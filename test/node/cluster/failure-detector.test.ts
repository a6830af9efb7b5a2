import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FailureDetector } from '../../../src/node/cluster/peers.ts';
import { PEER_STATUS_TTL_MS } from '../../../src/node/rpc/limits.ts';
import { voterSetsOf } from '../../../src/raft/quorum.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import { createTransportCounts } from '../../../src/transport/counts.ts';
import { noopTransport } from '../../../src/transport/transport.ts';
import { votersNamed } from '../../raft/cluster/cluster.ts';
import { memberOf } from '../../raft/cluster/node.ts';

/** A node without a leader diagnoses the cause, because each cause has a different remedy. */

function createDetector({ foreignBefore = 0 } = {}) {
  const counts = createTransportCounts();
  counts.dropped.foreign = foreignBefore;
  let trouble: string | null = null;
  let nowMs = 0;
  const detector = new FailureDetector({
    transport: { ...noopTransport, counts: () => counts, connectionProblem: () => trouble },
    clock: { monotonicMs: () => nowMs },
  });
  const core = { self: memberOf('n1'), voters: voterSetsOf(votersNamed('n1', 'n2', 'n3')) };
  return {
    detector,
    counts,
    diagnose: () => detector.diagnoseNoLeader(core),
    diagnoseWith: (voters: readonly string[]) =>
      detector.diagnoseNoLeader({ ...core, voters: voterSetsOf(votersNamed(...voters)) }),
    setTransportProblem: (problem: string | null) => {
      trouble = problem;
    },
    advance: (ms: number) => {
      nowMs += ms;
    },
  };
}

test('the no-leader diagnosis lists the voters that respond and the number needed', () => {
  const { detector, diagnose, diagnoseWith, advance } = createDetector();
  assert.equal(diagnose(), '2 of the voters n1, n2, n3 are needed', 'no peer is blamed during the grace period');
  advance(PEER_STATUS_TTL_MS);
  assert.match(diagnose() ?? '', /^2 of the voters n1, n2, n3 are needed, and no other voter responds: .*--join$/);
  detector.recordContact(memberOf('n3'));
  detector.recordContact(memberOf('n9'));
  assert.equal(diagnose(), '2 of the voters n1, n2, n3 are needed; only these are reachable: n3');
  detector.recordContact(memberOf('n2'));
  assert.equal(diagnose(), null, 'all voters respond');
  detector.forget(memberOf('n2'));
  assert.equal(
    diagnose(),
    '2 of the voters n1, n2, n3 are needed; only these are reachable: n3',
    'a disconnected peer is not listed',
  );
  advance(PEER_STATUS_TTL_MS);
  assert.match(diagnose() ?? '', /no other voter responds/);
  assert.equal(diagnoseWith([]), null, 'a node that has not joined knows no voters');
});

test('the no-leader diagnosis reports a different cluster secret when signatures do not match', () => {
  const { detector, counts, diagnose } = createDetector();
  counts.dropped.forged += 1;
  assert.match(diagnose() ?? '', /XCRON_CLUSTER_SECRET must be the same on all/);
  // A peer with the same secret responds, so the dropped message came from another sender.
  detector.recordContact(memberOf('n2'));
  assert.match(diagnose() ?? '', /only these are reachable: n2$/);
  counts.dropped.forged += 1;
  assert.match(diagnose() ?? '', /XCRON_CLUSTER_SECRET/);
});

test('the no-leader diagnosis reports messages from another cluster with the same name', () => {
  const { counts, diagnose } = createDetector();
  counts.dropped.foreign += 1;
  assert.match(diagnose() ?? '', /belong to a different cluster\. .*force-new-cluster.*--join$/);
});

test('the no-leader diagnosis ignores messages dropped before the node joined its cluster', () => {
  assert.equal(createDetector({ foreignBefore: 1 }).diagnose(), '2 of the voters n1, n2, n3 are needed');
});

test('the no-leader diagnosis reports a missing NATS connection before any other cause', () => {
  const { counts, diagnose, setTransportProblem } = createDetector();
  counts.dropped.forged += 1;
  setTransportProblem('no NATS server among a, b');
  assert.equal(diagnose(), 'no NATS server among a, b');
  assert.match(noopTransport.connectionProblem() ?? '', /started without --nats-url/);
});

test('the failure detector evicts peers that have gone silent (I10)', () => {
  const { detector, advance } = createDetector();
  for (let start = 0; start < 1_000; start += 1) {
    detector.recordContact(`n2/i${start}` as MemberId);
    advance(PEER_STATUS_TTL_MS);
  }
  assert.ok(detector.trackedCount <= 2);
});
