import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeClusterRecord } from '../../../../src/api/admin/history.ts';
import { DowntimeRecorder } from '../../../../src/node/leader/cluster-history/downtime-recorder.ts';
import {
  HistoryRecorder,
  type HistoryRecorderOptions,
} from '../../../../src/node/leader/cluster-history/history-recorder.ts';
import { MEMBER_UNRESPONSIVE_AFTER_MS, PRESENCE_POLL_INTERVAL_MS } from '../../../../src/node/leader/limits.ts';
import type { ProposeOutcome } from '../../../../src/node/replication/proposal-queue.ts';
import type { LeaderPredecessor } from '../../../../src/raft/core.ts';
import { createProgress, type Progress } from '../../../../src/raft/progress.ts';
import type { ClusterOperation } from '../../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../../src/tasks/decide/command.ts';
import type { LogDecision } from '../../../../src/tasks/log/entry.ts';
import { ENTRY_VERSION } from '../../../../src/tasks/log/entry-version.ts';
import { driveService } from '../../../support/leader-services.ts';
import { Scenario } from '../../../tasks/scenario.ts';

const NO_PREDECESSOR: LeaderPredecessor = { before: null, wasHandedOver: false, isGone: false, silentMs: 0 };

/**
 * Creates a fake leader whose proposals commit immediately. Time advances manually, and the peers in `reachable`
 * respond.
 */
function createLeader(...names: readonly string[]) {
  const scenario = new Scenario();
  const peers = new Map<string, Progress>();
  const reachable = new Set(names);
  const stopping = new Set<string>();
  const core = {
    monotonicMs: 0,
    responsiveSinceMs: 0,
    self: 'n1/i',
    commitIndex: 1,
    configuration: { featureLevel: ENTRY_VERSION },
    voters: { incoming: ['n1/i'], outgoing: null },
    configurations: [{ index: 1, configuration: { members: [] as object[], featureLevel: ENTRY_VERSION } }],
    leading: { peers, predecessor: NO_PREDECESSOR },
    role: { context: { term: 1 } },
  };
  const witness = { marks: { adoptNewest: () => null, onLeaderMark() {} }, findStall() {}, nextReport() {} };
  const clock = { nowMs: () => core.monotonicMs, monotonicMs: () => core.monotonicMs };
  const recorder = new HistoryRecorder({
    downtime: new DowntimeRecorder({
      core,
      clock,
      witness,
      meta: () => scenario.state.meta(),
      recipientOf: () => null,
    }),
    identity: { nodeId: 'n1', instance: 'i', incarnation: 1 },
    projection: { entities: scenario.state },
    isDraining: ({ nodeId }: { readonly nodeId: string }) => stopping.has(nodeId),
    replica: {
      core,
      propose(decision: LogDecision, settle: (outcome: ProposeOutcome) => void) {
        scenario.apply(decision);
        settle({ kind: 'applied', index: 1 });
      },
    },
  } as unknown as HistoryRecorderOptions);
  const history = driveService(recorder, () => core.monotonicMs);
  let seenCount = 0;
  const leader = {
    reachable,
    stopping,
    setMembers(...setMembers: readonly string[]) {
      const read = setMembers.map((member) => {
        const [nodeId = '', kind = 'voter', instance = 'i'] = member.split(' ');
        if (!peers.has(`${nodeId}/${instance}`))
          peers.set(`${nodeId}/${instance}`, { ...createProgress(1, core.monotonicMs), hasResponded: true });
        return { nodeId, instance, kind };
      });
      core.configurations = [{ index: 1, configuration: { members: read, featureLevel: ENTRY_VERSION } }];
    },
    predecessor(elect: Partial<LeaderPredecessor>) {
      core.leading.predecessor = { ...NO_PREDECESSOR, ...elect };
      history.startTerm();
    },
    requestOperation(operation: ClusterOperation) {
      const requestId = `${core.monotonicMs}` as CommandId;
      scenario.apply({ requires: [], events: [{ type: 'OperationRequested', requestId, operation }], by: 'token:ann' });
    },
    recordStart(nodeId: string) {
      const event = { type: 'NodeStarted', nodeId, instance: 'i', incarnation: 2, isRecorded: true } as const;
      scenario.apply({ requires: [], events: [event], by: '' });
    },
    /** Advances the time, and returns the history records that were added since the last call. */
    async advance(ms: number): Promise<readonly string[]> {
      for (let passed = 0; passed <= ms; passed += PRESENCE_POLL_INTERVAL_MS / 2) {
        core.monotonicMs += PRESENCE_POLL_INTERVAL_MS / 2;
        scenario.after(PRESENCE_POLL_INTERVAL_MS / 2);
        for (const [id, progress] of peers)
          if (reachable.has(id.split('/')[0] ?? '')) progress.lastContactAtMs = core.monotonicMs;
        history.afterTurn();
        await new Promise((resolve) => setImmediate(resolve));
      }
      const records = scenario.state.meta().history ?? [];
      const descriptions = records.slice(seenCount).map((record) => {
        const { what, why } = describeClusterRecord(record);
        return why === null ? what : `${what}: ${why}`;
      });
      seenCount = records.length;
      return descriptions;
    },
  };
  leader.setMembers(...names);
  history.startTerm();
  return leader;
}

test('the history records each membership change once, with the user who requested it', async () => {
  const leader = createLeader('n1', 'n2');
  assert.deepEqual(await leader.advance(0), [
    'n1 became the leader: it had seen no leader since its start',
    'n1 was a voter when this history began',
    'n2 was a voter when this history began',
  ]);
  leader.reachable.add('n3');
  leader.requestOperation({ type: 'add-member', nodeId: 'n3', instance: 'i', kind: 'learner' });
  leader.setMembers('n1', 'n2', 'n3 learner');
  assert.deepEqual(await leader.advance(0), ['n3 joined as a learner: ann requested it']);
  leader.setMembers('n1', 'n2', 'n3');
  assert.deepEqual(await leader.advance(0), ['n3 became a voter: it had caught up with the others']);
  leader.requestOperation({ type: 'remove-member', nodeId: 'n3', acceptLostMajority: false });
  leader.setMembers('n1', 'n2');
  assert.deepEqual(await leader.advance(0), ['n3 was removed as a voter: ann requested it']);
  leader.setMembers('n1', 'n2', 'n3 worker');
  assert.deepEqual(await leader.advance(0), ['n3 joined as a worker: it was started to join the cluster']);
  leader.setMembers('n1', 'n2', 'n3 worker', 'n2 learner new');
  assert.deepEqual(await leader.advance(0), ['n2 rejoined as a learner: its data directory was empty']);
  leader.setMembers('n1', 'n3 worker', 'n2 voter new');
  assert.deepEqual(await leader.advance(0), ['n2 became a voter: it had caught up with the others']);
  assert.deepEqual(await leader.advance(2 * MEMBER_UNRESPONSIVE_AFTER_MS), []);
});

test('the cluster history records one event when a node becomes unresponsive, stops, responds again or restarts', async () => {
  const leader = createLeader('n1', 'n2', 'n3');
  await leader.advance(0);
  leader.reachable.delete('n2');
  assert.deepEqual(await leader.advance(MEMBER_UNRESPONSIVE_AFTER_MS / 2), []);
  assert.deepEqual(await leader.advance(MEMBER_UNRESPONSIVE_AFTER_MS), [
    'n2 stopped responding: it may have hung, exited or lost its connection',
  ]);
  assert.deepEqual(await leader.advance(MEMBER_UNRESPONSIVE_AFTER_MS), []);
  leader.reachable.add('n2');
  assert.deepEqual(await leader.advance(3 * PRESENCE_POLL_INTERVAL_MS), ['n2 responded again']);
  leader.reachable.delete('n3');
  leader.stopping.add('n3');
  assert.deepEqual(await leader.advance(2 * PRESENCE_POLL_INTERVAL_MS), ['n3 was stopped']);
  leader.reachable.add('n3');
  leader.stopping.delete('n3');
  assert.deepEqual(await leader.advance(0), []);
  leader.recordStart('n3');
  assert.deepEqual(await leader.advance(3 * PRESENCE_POLL_INTERVAL_MS), ['n3 was started']);
});

test('the history records the cause of each leader election', async () => {
  const leader = createLeader('n1', 'n2');
  await leader.advance(0);
  const before = 'n2/i';
  leader.predecessor({ before, isGone: true, silentMs: 27_300 });
  const crashed =
    'n1 became the leader: n2 had exited, or lost its connection. The cluster had no working leader for about 27 s';
  assert.deepEqual(await leader.advance(0), [crashed]);
  leader.predecessor({ before });
  assert.match((await leader.advance(0)).join(), /^n1 became the leader: it had lost contact with n2$/);
  leader.requestOperation({ type: 'transfer-leadership', to: 'n1' });
  leader.predecessor({ before, wasHandedOver: true });
  assert.deepEqual(await leader.advance(0), [
    'n1 became the leader: n2 transferred leadership, because ann requested it',
  ]);
  leader.stopping.add('n2');
  leader.predecessor({ before, wasHandedOver: true });
  assert.deepEqual(await leader.advance(0), [
    'n1 became the leader: n2 transferred leadership, because it was shutting down',
  ]);
  leader.predecessor({});
  leader.recordStart('n1');
  assert.deepEqual((await leader.advance(0)).slice(1), ['n1 became the leader: it had seen no leader since its start']);
  leader.requestOperation({ type: 'remove-member', nodeId: 'n2', acceptLostMajority: false });
  leader.setMembers('n1');
  leader.predecessor({ before, wasHandedOver: true });
  assert.deepEqual(await leader.advance(0), [
    'n1 became the leader: n2 was removed from the cluster by ann',
    'n2 was removed as a voter: ann requested it',
  ]);
});

test('a member that reconnects just after an election is not recorded as silent', async () => {
  const leader = createLeader('n1', 'n2');
  await leader.advance(0);
  leader.reachable.delete('n2');
  await leader.advance(MEMBER_UNRESPONSIVE_AFTER_MS - 2_000);
  leader.predecessor({ before: 'n2/i' });
  assert.doesNotMatch((await leader.advance(5_000)).join(), /stopped responding/);
  assert.match((await leader.advance(MEMBER_UNRESPONSIVE_AFTER_MS)).join(), /n2 stopped responding/);
});
