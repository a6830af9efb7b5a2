import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { historyOperation } from '../../src/api/admin/history.ts';
import type { AdminContext } from '../../src/api/admin/operation.ts';
import type { ClusterRecord } from '../../src/tasks/cluster/cluster-history.ts';
import type { OperationRecord } from '../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../src/tasks/decide/command.ts';
import type { StepRecord, TracedMessage, TraceRecord, TransitionRecord } from '../../src/trace/format.ts';
import { canReplay } from '../../src/ui/cluster/cluster-labels.ts';
import { describeNodeRole } from '../../src/ui/debugger/narration/node-labels.ts';
import { findLateStartMs, historyReplayUrl, parseReplayLink, replayUrl } from '../../src/ui/debugger/replay-link.ts';
import { narrateReplay } from '../../src/ui/debugger/replay-narration.ts';

/** Tests the narration of a real cluster's elections from the traces that its nodes have retained. */

type Role = Pick<StepRecord, 'role' | 'term' | 'vote' | 'leader'>;

const follows = (leader: string | null, term: number, vote: string | null = null): Role => ({
  ...{ role: 'follower', term, vote },
  leader: leader === null ? null : `${leader}/i1`,
});
const message = (kind: string, peer: string, says: TracedMessage['says'] = {}): TracedMessage => ({
  ...{ kind, peer, term: 2, says },
});
const step = (atMs: number, node: string, from: Role, to: Role, more: Partial<StepRecord> = {}): StepRecord => ({
  ...{ what: 'step', line: atMs, atMs, node, last: 9, commit: 9, applied: 9, ...to },
  ...{ before: { self: `${node}/i1`, ...from }, moves: [], ...more },
});
const started = (atMs: number, node: string): TransitionRecord => ({
  ...{ what: 'move', line: 1, atMs, node, machine: 'node', of: node },
  ...{ event: 'xstate.init', from: 'booting', to: 'booting' },
});

const preCandidate: Role = { role: 'preCandidate', term: 1, vote: null, leader: null };
const candidate: Role = { role: 'candidate', term: 2, vote: 'n3/i1', leader: null };
const leads: Role = { role: 'leader', term: 2, vote: 'n3/i1', leader: 'n3/i1' };

/** The leader n1 was killed, so its own trace lines are lost. */
const KILLED: readonly TraceRecord[] = [
  step(100, 'n3', follows('n1', 1), follows('n1', 1), { also: [{ type: 'absent', peer: 'n1/i1' }] }),
  step(110, 'n3', follows('n1', 1), preCandidate, { sent: [message('pre-vote', 'n1'), message('pre-vote', 'n2')] }),
  step(120, 'n2', follows('n1', 1), follows('n1', 1), {
    got: [message('pre-vote', 'n3')],
    sent: [message('pre-vote-answer', 'n3', { granted: true })],
  }),
  step(130, 'n3', preCandidate, candidate, {
    got: [message('pre-vote-answer', 'n2', { granted: true })],
    sent: [message('vote', 'n1'), message('vote', 'n2')],
  }),
  step(140, 'n2', follows('n1', 1), follows(null, 2, 'n3/i1'), {
    got: [message('vote', 'n3')],
    sent: [message('vote-answer', 'n3', { granted: true })],
  }),
  step(150, 'n3', candidate, leads, { got: [message('vote-answer', 'n2', { granted: true })] }),
  step(160, 'n2', follows(null, 2, 'n3/i1'), follows('n3', 2, 'n3/i1')),
  started(900, 'n1'),
];

describe('the narration of an election', () => {
  const { moments, arrows } = narrateReplay(['n3', 'n1', 'n2'], KILLED);

  test('the replay’s narration of a failover names the failed leader, the candidate, the voter and the new leader', () => {
    const sentences = moments.map(({ sentence }) => sentence);
    const patterns = [
      /^At this time, n1 is the leader\.$/,
      /^n3 detects that n1 has exited or lost its connection\. It starts a pre-vote/,
      /^n2 would vote for n3\./,
      /^A majority would, so n3 votes for itself/,
      /^n2 votes for n3\.$/,
      /^n3 has a majority of the votes with the vote of n2\. It is now the leader\./,
      /^n2 follows n3\.$/,
      /^n1 starts with only the state on its disk\./,
      /^At the end, n3 is the leader\.$/,
    ];
    assert.equal(sentences.length, patterns.length, sentences.join('\n'));
    for (const [at, pattern] of patterns.entries()) assert.match(sentences[at] ?? '', pattern);
  });

  test('if a node’s own trace is lost, the replay shows that node in the state that its peers observed', () => {
    const first = moments.map(
      ({ nodes }) => `${nodes[0]?.node} ${nodes[0] === undefined ? '' : describeNodeRole(nodes[0])}`,
    );
    assert.deepEqual(first.slice(0, -1), [
      'n1 is the leader',
      ...Array(6).fill('n1 is unreachable'),
      'n1 has no leader',
    ]);
  });

  const n1Leads: Role = { role: 'leader', term: 1, vote: 'n1/i1', leader: 'n1/i1' };
  const rolesAt = (sentence: RegExp, lines: readonly TraceRecord[]) =>
    narrateReplay(['n1', 'n2', 'n3'], [step(50, 'n1', n1Leads, n1Leads), ...lines])
      .moments.find((moment) => sentence.test(moment.sentence))
      ?.nodes.map(describeNodeRole);

  test('a killed leader whose own lines have survived is not shown as a second leader', () => {
    assert.deepEqual(rolesAt(/^n2 follows/, KILLED), ['is unreachable', 'follows n3', 'is the leader']);
    assert.deepEqual(rolesAt(/^n2 follows/, KILLED.slice(1)), ['status unknown', 'follows n3', 'is the leader']);
  });

  test('a partitioned leader is a stale leader until its own trace shows that it steps down', () => {
    const lines = [...KILLED.slice(0, -1), step(500, 'n1', n1Leads, follows(null, 1))];
    assert.equal(rolesAt(/^n2 follows/, lines)?.[0], 'is a stale leader');
  });

  test('a node is down after it has shut down', () => {
    const stopped = { ...started(60, 'n1'), event: 'STOP', to: 'stopped' };
    assert.equal(rolesAt(/^n1 has stopped/, [stopped])?.[0], 'is down');
    assert.equal(rolesAt(/^n2 follows/, [stopped, ...KILLED])?.[0], 'is down');
    const crashed = { ...stopped, event: 'exit', from: 'serving', to: 'serving' };
    assert.equal(rolesAt(/^n1 has exited abruptly/, [crashed])?.[0], 'is down');
  });

  const outcomesOf = (drawn: typeof arrows): readonly string[] =>
    drawn.map(
      ({ from, to, isLost, hasNoData }) => `${from} ${to} ${isLost ? 'lost' : hasNoData ? 'no data' : 'arrived'}`,
    );

  test('messages to a node whose trace is gone have no data, and other messages are delivered', () => {
    const round = ['n3 n1 no data', 'n3 n2 arrived', 'n2 n3 arrived'];
    assert.deepEqual(outcomesOf(arrows), [...round, ...round]);
  });

  test('a message is lost only if the receiver’s trace is complete around the time at which it was sent', () => {
    const lines = KILLED.filter(({ node }) => node === 'n3');
    const preVoteWith = (fromMs: number, untilMs: number): string | undefined =>
      outcomesOf(narrateReplay(['n1', 'n2', 'n3'], lines, new Map([['n2', { fromMs, untilMs }]])).arrows)[1];
    assert.equal(preVoteWith(-5_000, 5_000), 'n3 n2 lost');
    assert.equal(preVoteWith(100, 5_000), 'n3 n2 no data');
    assert.equal(preVoteWith(-5_000, 500), 'n3 n2 no data');
  });

  test('a truncated trace shows neither lost messages nor a follower without a leader', () => {
    const lines = KILLED.filter(({ node, atMs }) => node === 'n3' || atMs === 140);
    const replay = narrateReplay(['n1', 'n2', 'n3'], lines);
    assert.deepEqual(outcomesOf(replay.arrows).slice(0, 2), ['n3 n1 no data', 'n3 n2 no data']);
    assert.ok(replay.arrows.every(({ isLost }) => !isLost));
    assert.equal(replay.moments.at(-1)?.nodes[1]?.isUnknown, true);
  });

  test('clock skew between nodes does not change the narration', () => {
    const late = (node: string | undefined): number => (node === 'n2' ? 25 : 0);
    const skewed = KILLED.map((line) => ({ ...line, atMs: line.atMs + late(line.node) }));
    const again = narrateReplay(
      ['n1', 'n2', 'n3'],
      skewed.toSorted((one, other) => one.atMs - other.atMs),
    ).moments;
    assert.deepEqual(
      again.map(({ sentence }) => sentence),
      moments.map(({ sentence }) => sentence),
    );
    assert.ok(again.every(({ atMs }, at) => atMs >= (again[at - 1]?.atMs ?? 0)));
  });

  test('a leadership transfer is not narrated as a leader failure', () => {
    const lines = [
      step(1, 'n2', follows('n1', 1), candidate, { got: [message('timeout-now', 'n1')] }),
      step(2, 'n2', candidate, candidate, { sent: [message('vote', 'n1')] }),
    ];
    const [, transfer, campaign] = narrateReplay(['n1', 'n2'], lines).moments;
    assert.match(transfer?.sentence ?? '', /^n1 transfers leadership to n2/);
    assert.match(campaign?.sentence ?? '', /^n2 votes for itself/);
    const won = narrateReplay(['n1', 'n3'], [step(1, 'n3', follows('n1', 1), leads)]).moments.at(-1);
    assert.deepEqual(won?.nodes.map(describeNodeRole), ['status unknown', 'is the leader']);
  });

  test('a replay whose start is not retained begins at the first line, and claims nothing about the time before', () => {
    const startOf = (fromMs: number) => narrateReplay(['n1', 'n2', 'n3'], KILLED, new Map(), fromMs).moments[0]?.atMs;
    assert.deepEqual([findLateStartMs(KILLED, -12_000), startOf(-12_000)], [null, -12_000]);
    assert.deepEqual([findLateStartMs(KILLED, -18_000), startOf(-18_000)], [100, 100]);
    assert.equal(findLateStartMs([], 0), null);
  });

  test('the leader of the newest term is the only one, whichever node is listed first', () => {
    const frozen: Role = { role: 'leader', term: 1, vote: 'n1/i1', leader: 'n1/i1' };
    const lines = [step(100, 'n3', leads, leads), step(900, 'n1', frozen, follows('n3', 2))];
    for (const nodes of [
      ['n1', 'n3'],
      ['n3', 'n1'],
    ]) {
      const [first] = narrateReplay(nodes, lines).moments;
      assert.equal(first?.sentence, 'At this time, n3 is the leader.');
      assert.deepEqual(first.nodes.map(describeNodeRole), ['is a stale leader', 'is the leader']);
    }
  });

  test('an empty trace has no narration', () => assert.deepEqual(narrateReplay(['n1'], []).moments, []));
});

describe('replay links', () => {
  test('a replay link covers 10 s before and 5 s after an event in the cluster history', () => {
    const atMs = Date.parse('2026-07-01T08:00:00Z');
    const link = parseReplayLink(new URL(replayUrl(atMs), 'http://node/').hash);
    assert.deepEqual(link, { about: 'time', fromMs: atMs - 10_000, toMs: atMs + 5_000 });
  });

  test('the replay of a downtime starts before it began, or before the election if its length is unknown', async () => {
    const atMs = Date.parse('2026-07-01T08:00:00Z');
    for (const silentMs of [0, 600_000]) {
      const history: ClusterRecord[] = [
        { type: 'leader', atMs, nodeId: 'n3', term: 2, before: 'n1', cause: 'silent', silentMs, by: null },
      ];
      const node = { view: (name: string) => (name === 'history' ? history : []) };
      const listed = await historyOperation.run({}, { node } as unknown as AdminContext);
      assert.ok(listed.ok);
      const links = listed.result.items.map((item) =>
        parseReplayLink(new URL(historyReplayUrl(item), 'http://node/').hash),
      );
      assert.deepEqual(links, [{ about: 'time', fromMs: atMs - silentMs - 10_000, toMs: atMs + 5_000 }]);
    }
  });

  for (const [hash, about] of [
    ['', undefined],
    ['#', undefined],
    ['#from=2026-07-01T08:00:00Z', 'nothing'],
    ['#from=2026-07-01T08:00:00Z&to=2026-07-01T07:00:00Z', 'nothing'],
    ['#from=2026-07-01T09:00:00+01:00&to=2026-07-01T08:00:05Z', 'time'],
    ['#from=yesterday&to=now', 'nothing'],
    ['#from=2026-07-01T08:00:00Z&to=2026-07-01T08:00:05Z', 'time'],
  ] as const)
    test(`the replay link ${hash || 'no address'} selects: ${about ?? 'the debugger as usual'}`, () =>
      assert.equal(parseReplayLink(hash)?.about, about));

  test('replay is offered only for history items whose trace may still be retained', async () => {
    const atMs = Date.parse('2026-07-01T08:00:00Z');
    const history: ClusterRecord[] = [
      { type: 'leader', atMs, nodeId: 'n3', term: 2, before: 'n1', cause: 'silent', silentMs: 500, by: null },
    ];
    const operations: OperationRecord[] = [
      { requestId: 'r1' as CommandId, operation: { type: 'pause-scheduling' }, by: 'test', atMs },
    ];
    const node = { view: (name: string) => (name === 'history' ? history : operations) };
    const listed = await historyOperation.run({}, { node } as unknown as AdminContext);
    assert.ok(listed.ok);
    const itemOf = (kind: string) => listed.result.items.find((item) => item.kind === kind) ?? assert.fail(kind);
    const nowMs = Date.parse('2026-07-08T07:00:00Z');
    assert.ok(canReplay(itemOf('leader_elected'), nowMs));
    assert.ok(!canReplay(itemOf('leader_elected'), nowMs + 3_600_000));
    assert.ok(!canReplay(itemOf('operation'), nowMs));
  });
});
