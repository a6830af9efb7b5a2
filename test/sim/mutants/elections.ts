import { type Mutant, mutant } from '../mutant.ts';
import { DURABILITY_WAIT_LINE, skipDurabilityWait } from './durability-wait.ts';
import {
  EFFECTS_FILE,
  ELECTION_FILE,
  LEADER_FILE,
  MEMBERSHIP_FILE,
  QUORUM_FILE,
  ROLE_MACHINE_FILE,
  STEP_FILE,
  TRANSFER_FILE,
} from './sources.ts';

/** Mutants for leader election. */

export const ELECTION_MUTANTS: readonly Mutant[] = [
  mutant(
    'a vote is granted before it is durable',
    'known bug 2',
    EFFECTS_FILE,
    DURABILITY_WAIT_LINE,
    skipDurabilityWait('vote-answer'),
  ),
  mutant(
    'a candidate asks for votes before its own vote is durable',
    'known bug 2',
    EFFECTS_FILE,
    DURABILITY_WAIT_LINE,
    skipDurabilityWait('vote'),
  ),
  mutant(
    'a candidate raises its term and keeps the old vote',
    'known bug 4',
    ROLE_MACHINE_FILE,
    'votedFor: context.self,',
    'votedFor: context.votedFor ?? context.self,',
  ),
  {
    name: 'two votes in a term',
    from: 'paper §5.2',
    patches: [
      {
        file: ROLE_MACHINE_FILE,
        find: "event.type === 'VOTE_GRANTED' && (context.votedFor === null || context.votedFor === event.candidate),",
        put: "event.type === 'VOTE_GRANTED' && (context.votedFor === null || event.candidate !== ''),",
      },
      {
        file: ELECTION_FILE,
        find: 'ctx.leader === null && (votedFor === null || votedFor === message.from)',
        put: "ctx.leader === null && votedFor !== ('' as typeof votedFor)",
      },
    ],
  },
  mutant(
    'a vote for a log that lacks entries',
    'paper §5.4.1',
    ELECTION_FILE,
    'return lastTerm > log.lastTerm || (lastTerm === log.lastTerm && lastIndex >= log.lastIndex);',
    'return lastTerm >= 0 || lastIndex >= log.lastIndex;',
  ),
  mutant(
    'the longer log wins, whatever its term',
    'paper §5.4.1',
    ELECTION_FILE,
    'return lastTerm > log.lastTerm || (lastTerm === log.lastTerm && lastIndex >= log.lastIndex);',
    'return lastTerm > -1 && lastIndex >= log.lastIndex;',
  ),
  mutant(
    'half is a majority',
    'paper §5.2',
    QUORUM_FILE,
    'return count * 2 > voters.length;',
    'return count * 2 >= voters.length;',
  ),
  mutant(
    'votes of non-voters are counted',
    'known bug 10',
    QUORUM_FILE,
    "if (isQuorum(sets, (voter) => votes.get(voter) === true)) return 'won';",
    "if ([...votes.values()].filter(Boolean).length * 2 > sets.incoming.length) return 'won';",
  ),
  mutant(
    'a learner campaigns',
    'known bug 12',
    ROLE_MACHINE_FILE,
    "PROMOTED: 'follower',\n        REMOVED",
    "PROMOTED: 'follower',\n        ELECTION_DUE: 'preCandidate',\n        REMOVED",
  ),
  mutant(
    'no pre-vote',
    'known bug 14',
    ROLE_MACHINE_FILE,
    "ELECTION_DUE: { target: 'preCandidate', actions: 'forgetLeader' },",
    "ELECTION_DUE: { target: 'candidate', actions: 'forgetLeader' },",
  ),
  mutant(
    'a pre-vote is granted while a leader lives',
    'known bug 17',
    ELECTION_FILE,
    '    !hasLiveLeader(ctx) &&\n',
    '',
  ),
  mutant(
    'a pre-vote at a lower term is silently dropped',
    'known bug 15',
    STEP_FILE,
    "if (type === 'pre-vote') onPreVote(ctx, message);",
    "if (type === 'pre-vote') return;",
  ),
  mutant(
    'a leader does not detect that it has lost its quorum',
    'known bug 14',
    LEADER_FILE,
    "if (!hasQuorum) ctx.transition({ type: 'QUORUM_LOST' });",
    'if (!hasQuorum) return;',
  ),
  mutant(
    'timeout-now is sent before the transferee has caught up',
    'known bug 31',
    TRANSFER_FILE,
    'if (leading.peers.get(core.transfer.to)?.matchIndex !== core.log.lastIndex) return;',
    '',
  ),
  mutant(
    'a learner that does not know of its promotion refuses its vote',
    'known bug 12',
    ROLE_MACHINE_FILE,
    "LEADER_SEEN: { actions: 'followLeader' },\n        VOTE_GRANTED: voteTransition,\n      },\n    },\n    follower: {",
    "LEADER_SEEN: { actions: 'followLeader' },\n      },\n    },\n    follower: {",
  ),
  // This needs an interrupted change at the last log entry, and another voter that is down or cannot vote. Only two of
  // 7,400 seeds had that.
  {
    ...mutant(
      'a voter stops campaigning before its removal is committed',
      'thesis §4.2.2',
      MEMBERSHIP_FILE,
      'removal.index > commitIndex &&',
      'removal.index < 0 &&',
    ),
    script: 'test/raft/scripts.test.ts',
  },
  {
    name: 'a candidate that steps down in its term forgets its vote',
    from: 'paper §5.2',
    patches: [
      {
        file: ROLE_MACHINE_FILE,
        find: "LEADER_SEEN: { target: 'follower', actions: 'followLeader' },\n      },\n    },\n    leader: {",
        put: "LEADER_SEEN: { target: 'follower', actions: ['followLeader', 'forgetVote'] },\n      },\n    },\n    leader: {",
      },
      {
        file: ROLE_MACHINE_FILE,
        find: 'forgetLeader: assign({ leader: null }),',
        put: 'forgetLeader: assign({ leader: null }),\n    forgetVote: assign({ votedFor: null }),',
      },
    ],
    script: 'test/raft/bugs-rare-sequences.test.ts',
  },
  {
    ...mutant(
      'timeout-now is sent while the configuration is joint',
      'thesis §3.10',
      TRANSFER_FILE,
      '  if (isJoint(core.configuration)) return;\n',
      '',
    ),
    script: 'test/raft/scripts.test.ts',
  },
  {
    ...mutant(
      'a removed leader does not transfer leadership',
      'thesis §4.2.2',
      STEP_FILE,
      'if (core.leading !== null) transferOnRemoval(ctx, core.leading);',
      '',
    ),
    script: 'test/raft/scripts.test.ts',
  },
  mutant(
    'a transfer is refused because the quorum was checked a moment ago',
    'known bug 31',
    TRANSFER_FILE,
    '!isRecentlyActive(progress, ctx.nowMs, contactTimeoutMs)',
    '!progress.active',
  ),
];
