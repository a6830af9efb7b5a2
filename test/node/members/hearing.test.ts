import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SIGHTING_KNOWN_MS } from '../../../src/node/limits.ts';
import { Hearing } from '../../../src/node/members/peers.ts';
import { voterSetsOf } from '../../../src/raft/quorum.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import { createTransportCounts } from '../../../src/transport/counts.ts';
import { noopTransport } from '../../../src/transport/transport.ts';
import { votersNamed } from '../../raft/cluster/cluster.ts';
import { memberOf } from '../../raft/cluster/node.ts';

/** A node without a leader says what is missing, because each case needs a different remedy. */

function n1Hears({ foreignBefore = 0 } = {}) {
  const counts = createTransportCounts();
  counts.dropped.foreign = foreignBefore;
  let trouble: string | null = null;
  let nowMs = 0;
  const hearing = new Hearing({
    transport: { ...noopTransport, counts: () => counts, connectionProblem: () => trouble },
    clock: { monotonicMs: () => nowMs },
  });
  const core = { self: memberOf('n1'), voters: voterSetsOf(votersNamed('n1', 'n2', 'n3')) };
  return {
    hearing,
    counts,
    why: () => hearing.whyNoLeader(core),
    whyOf: (voters: readonly string[]) => hearing.whyNoLeader({ ...core, voters: voterSetsOf(votersNamed(...voters)) }),
    cutOff: (why: string | null) => {
      trouble = why;
    },
    pass: (ms: number) => {
      nowMs += ms;
    },
  };
}

test('which of the voters are heard, and how many are needed', () => {
  const { hearing, why, whyOf, pass } = n1Hears();
  assert.equal(why(), '2 of the voters n1, n2, n3 are needed', 'nobody had the time to speak');
  pass(SIGHTING_KNOWN_MS);
  assert.match(why() ?? '', /^2 of the voters n1, n2, n3 are needed, and none of the others answers: .*--join$/);
  hearing.heard(memberOf('n3'));
  hearing.heard(memberOf('n9'));
  assert.equal(why(), '2 of the voters n1, n2, n3 are needed; only these answer: n3');
  hearing.heard(memberOf('n2'));
  assert.equal(why(), null, 'all are there');
  hearing.gone(memberOf('n2'));
  assert.equal(why(), '2 of the voters n1, n2, n3 are needed; only these answer: n3', 'who is known to be gone is not');
  pass(SIGHTING_KNOWN_MS);
  assert.match(why() ?? '', /none of the others answers/);
  assert.equal(whyOf([]), null, 'who is not taken in yet knows of no voters');
});

test('messages that are not signed as this node signs: another cluster secret', () => {
  const { hearing, counts, why } = n1Hears();
  counts.dropped.forged += 1;
  assert.match(why() ?? '', /XCRON_CLUSTER_SECRET must be the same on all/);
  // Now it hears a node with the same secret. So the message that was dropped came from somebody else.
  hearing.heard(memberOf('n2'));
  assert.match(why() ?? '', /only these answer: n2$/);
  counts.dropped.forged += 1;
  assert.match(why() ?? '', /XCRON_CLUSTER_SECRET/);
});

test('messages of another cluster under this name: it was left behind', () => {
  const { counts, why } = n1Hears();
  counts.dropped.foreign += 1;
  assert.match(why() ?? '', /belong to a different cluster\. .*force-new-cluster.*--join$/);
});

test('what a node dropped before it had joined a cluster is not held against that cluster', () => {
  assert.equal(n1Hears({ foreignBefore: 1 }).why(), '2 of the voters n1, n2, n3 are needed');
});

test('no server, or none configured, comes before all else', () => {
  const { counts, why, cutOff } = n1Hears();
  counts.dropped.forged += 1;
  cutOff('no NATS server among a, b');
  assert.equal(why(), 'no NATS server among a, b');
  assert.match(noopTransport.connectionProblem() ?? '', /started without --nats-url/);
});

test('whoever spoke once is not remembered for ever (I10)', () => {
  const { hearing, pass } = n1Hears();
  for (let start = 0; start < 1_000; start += 1) {
    hearing.heard(`n2/i${start}` as MemberId);
    pass(SIGHTING_KNOWN_MS);
  }
  assert.ok(hearing.remembered <= 2);
});
