import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recordInWords } from '../../../src/control/history-verb.ts';
import { KeepingHistory, type KeepingHistoryOptions } from '../../../src/node/due/keeping-history.ts';
import { MEMBER_SILENT_MS, PRESENCE_LOOK_MS } from '../../../src/node/limits.ts';
import type { ProposeOutcome } from '../../../src/node/log/proposal-queue.ts';
import type { LeaderPredecessor } from '../../../src/raft/core.ts';
import { createProgress, type Progress } from '../../../src/raft/progress.ts';
import type { CommandId } from '../../../src/tasks/command.ts';
import type { LogDecision } from '../../../src/tasks/entry.ts';
import { ENTRY_VERSION } from '../../../src/tasks/entry-version.ts';
import type { ClusterOperation } from '../../../src/tasks/operation.ts';
import { Scenario } from '../../tasks/scenario.ts';

const NOBODY: LeaderPredecessor = { before: null, wasHandedOver: false, isGone: false, silentMs: 0 };

/** A leader whose log takes everything at once. Time passes when it is told to, and peers are heard when they are there. */
function leaderWith(...names: readonly string[]) {
  const scenario = new Scenario();
  const peers = new Map<string, Progress>();
  const here = new Set(names);
  const retired = new Set<string>();
  const core = {
    monotonicMs: 0,
    responsiveSinceMs: 0,
    self: 'n1/i',
    commitIndex: 1,
    configurations: [{ index: 1, configuration: { members: [] as object[], featureLevel: ENTRY_VERSION } }],
    leading: { peers, predecessor: NOBODY },
    role: { context: { term: 1 } },
  };
  const history = new KeepingHistory({
    identity: { nodeId: 'n1', instance: 'i', incarnation: 1 },
    projection: { entities: scenario.state },
    isRetired: ({ nodeId }: { readonly nodeId: string }) => retired.has(nodeId),
    replica: {
      core,
      propose(pair: LogDecision, settle: (outcome: ProposeOutcome) => void) {
        scenario.apply(pair);
        settle({ kind: 'applied', index: 1 });
      },
    },
  } as unknown as KeepingHistoryOptions);
  let told = 0;
  const leader = {
    here,
    retired,
    members(...members: readonly string[]) {
      const read = members.map((member) => {
        const [nodeId = '', kind = 'voter', instance = 'i'] = member.split(' ');
        if (!peers.has(`${nodeId}/${instance}`))
          peers.set(`${nodeId}/${instance}`, { ...createProgress(1, core.monotonicMs), hasResponded: true });
        return { nodeId, instance, kind };
      });
      core.configurations = [{ index: 1, configuration: { members: read, featureLevel: ENTRY_VERSION } }];
    },
    predecessor(succeeds: Partial<LeaderPredecessor>) {
      core.leading.predecessor = { ...NOBODY, ...succeeds };
      history.begin();
    },
    asked(operation: ClusterOperation) {
      const requestId = `${core.monotonicMs}` as CommandId;
      scenario.apply({ requires: [], events: [{ type: 'OperationRequested', requestId, operation }], by: 'token:ann' });
    },
    started(nodeId: string) {
      const event = { type: 'NodeStarted', nodeId, instance: 'i', incarnation: 2, isRecorded: true } as const;
      scenario.apply({ requires: [], events: [event], by: '' });
    },
    /** What the history has learned since the last time. */
    async after(ms: number): Promise<readonly string[]> {
      for (let passed = 0; passed <= ms; passed += PRESENCE_LOOK_MS / 2) {
        core.monotonicMs += PRESENCE_LOOK_MS / 2;
        scenario.after(PRESENCE_LOOK_MS / 2);
        for (const [id, progress] of peers)
          if (here.has(id.split('/')[0] ?? '')) progress.lastContactAtMs = core.monotonicMs;
        history.turned();
        await Promise.resolve();
      }
      const records = scenario.state.meta().history ?? [];
      const words = records.slice(told).map((record) => {
        const { what, why } = recordInWords(record);
        return why === null ? what : `${what}: ${why}`;
      });
      told = records.length;
      return words;
    },
  };
  leader.members(...names);
  history.begin();
  return leader;
}

test('who is a member is written once, with who asked for a change', async () => {
  const leader = leaderWith('n1', 'n2');
  assert.deepEqual(await leader.after(0), [
    'n1 became the leader: it had just been started, and heard of no leader',
    'n1 was a voter when this history began',
    'n2 was a voter when this history began',
  ]);
  leader.here.add('n3');
  leader.asked({ type: 'add-member', nodeId: 'n3', instance: 'i', kind: 'learner' });
  leader.members('n1', 'n2', 'n3 learner');
  assert.deepEqual(await leader.after(0), ['n3 joined as a learner: ann asked for it']);
  leader.members('n1', 'n2', 'n3');
  assert.deepEqual(await leader.after(0), ['n3 became a voter: it had caught up with the others']);
  leader.asked({ type: 'remove-member', nodeId: 'n3', acceptLostMajority: false });
  leader.members('n1', 'n2');
  assert.deepEqual(await leader.after(0), ['n3 was removed, and voted no more: ann asked for it']);
  leader.members('n1', 'n2', 'n3 worker');
  assert.deepEqual(await leader.after(0), ['n3 joined as a worker: it was started to join']);
  leader.members('n1', 'n2', 'n3 worker', 'n2 learner new');
  assert.deepEqual(await leader.after(0), ['n2 came back as a learner: its data directory was empty']);
  leader.members('n1', 'n3 worker', 'n2 voter new');
  assert.deepEqual(await leader.after(0), ['n2 became a voter: it had caught up with the others']);
  assert.deepEqual(await leader.after(2 * MEMBER_SILENT_MS), []);
});

test('it is told once that a node does not answer, and that it does again if it was not restarted', async () => {
  const leader = leaderWith('n1', 'n2', 'n3');
  await leader.after(0);
  leader.here.delete('n2');
  assert.deepEqual(await leader.after(MEMBER_SILENT_MS / 2), []);
  assert.deepEqual(await leader.after(MEMBER_SILENT_MS), ['n2 stopped answering: it hung, was cut off, or had ended']);
  assert.deepEqual(await leader.after(MEMBER_SILENT_MS), []);
  leader.here.add('n2');
  assert.deepEqual(await leader.after(3 * PRESENCE_LOOK_MS), ['n2 answered again']);
  leader.here.delete('n3');
  leader.retired.add('n3');
  assert.deepEqual(await leader.after(2 * PRESENCE_LOOK_MS), ['n3 was stopped']);
  leader.here.add('n3');
  leader.retired.delete('n3');
  assert.deepEqual(await leader.after(0), []);
  leader.started('n3');
  assert.deepEqual(await leader.after(3 * PRESENCE_LOOK_MS), ['n3 was started']);
});

test('it is said why another node leads', async () => {
  const leader = leaderWith('n1', 'n2');
  await leader.after(0);
  const before = 'n2/i';
  leader.predecessor({ before, isGone: true, silentMs: 27_300 });
  const crashed = 'n1 became the leader: the process of n2 had ended: it crashed, or was killed. Nobody led for 27 s';
  assert.deepEqual(await leader.after(0), [crashed]);
  leader.predecessor({ before });
  assert.match((await leader.after(0)).join(), /^n1 became the leader: n2 was silent for too long/);
  leader.asked({ type: 'transfer-leadership', to: 'n1' });
  leader.predecessor({ before, wasHandedOver: true });
  assert.deepEqual(await leader.after(0), ['n1 became the leader: n2 handed over, because ann asked for it']);
  leader.retired.add('n2');
  leader.predecessor({ before, wasHandedOver: true });
  assert.deepEqual(await leader.after(0), ['n1 became the leader: n2 handed over, because it was being stopped']);
  leader.predecessor({});
  leader.started('n1');
  assert.deepEqual((await leader.after(0)).slice(1), [
    'n1 became the leader: it had just been started, and heard of no leader',
  ]);
  leader.asked({ type: 'remove-member', nodeId: 'n2', acceptLostMajority: false });
  leader.members('n1');
  leader.predecessor({ before, wasHandedOver: true });
  assert.deepEqual(await leader.after(0), [
    'n1 became the leader: n2 was removed from the cluster by ann',
    'n2 was removed, and voted no more: ann asked for it',
  ]);
});
