import { assign, setup } from 'xstate';

/**
 * State machine for a node's Raft role. It decides which inputs each role accepts, and is the only code that changes
 * role, term and vote (I8). The log, the vote tally and peer progress live in `src/raft`, which sends one event per
 * batch and executes the actions that the machine returns as data. The machine is deterministic: timeouts arrive as
 * events.
 */

export interface RaftRoleContext {
  /** Node id and instance of this member. */
  readonly self: string;
  readonly term: number;
  readonly votedFor: string | null;
  readonly leader: string | null;
}

export type RaftRoleEvent =
  /** The election timeout elapsed without a message from a leader (paper §5.2). */
  | { type: 'ELECTION_DUE' }
  /** A quorum granted this node's pre-vote (thesis §9.6). */
  | { type: 'PRE_VOTES_WON' }
  /** A quorum voted for this node. The node's own vote counts only once it is durable. */
  | { type: 'VOTES_WON' }
  /**
   * A message with a higher term arrived (paper §5.1). `leader` is the sender if it leads the new term, otherwise null.
   */
  | { type: 'HIGHER_TERM'; term: number; leader: string | null }
  /** A message arrived from the leader of the current term. */
  | { type: 'LEADER_SEEN'; leader: string }
  /** This member votes for a candidate whose log is at least as up to date as its own (paper §5.4.1). */
  | { type: 'VOTE_GRANTED'; candidate: string }
  /** This leader has not heard from a quorum for an election timeout (check-quorum). */
  | { type: 'QUORUM_LOST' }
  | { type: 'PROPOSED' }
  | { type: 'READ_ASKED' }
  /** This member is a voter in the current configuration. */
  | { type: 'PROMOTED' }
  /**
   * This member is not a voter in the current configuration: it never was, or the entry that promoted it was truncated.
   * A voter that is being removed may still campaign until its removal is committed (thesis §4.2.2).
   */
  | { type: 'DEMOTED' }
  /** The leader is transferring leadership to this member (thesis §3.10). */
  | { type: 'CAMPAIGN_NOW' }
  /**
   * This member's log is missing entries that it had acknowledged. The leader detects this from the acknowledgements.
   */
  | { type: 'LOG_LOST' }
  /** The lost entries have been replicated again and are durable. */
  | { type: 'CAUGHT_UP' }
  /** A committed configuration no longer includes this member. */
  | { type: 'REMOVED' }
  /** A configuration includes this member again. */
  | { type: 'READMITTED' };

export interface RaftRoleInput {
  readonly self: string;
  readonly term: number;
  readonly votedFor: string | null;
}

/** Actions for the Raft core to execute, in the order in which the machine returns them. */
export type RaftRoleAction =
  | { type: 'persistHardState'; params: { term: number; votedFor: string | null } }
  | { type: 'askPreVotes'; params: { term: number } }
  | { type: 'askVotes'; params: { term: number } }
  | { type: 'startTerm'; params: { term: number } }
  | { type: 'stepDown'; params: { term: number } }
  | { type: 'acceptProposals'; params: { term: number } }
  | { type: 'acceptReads'; params: { term: number } };

const termOf = ({ context }: { context: RaftRoleContext }) => ({ term: context.term });
const hardStateOf = ({ context }: { context: RaftRoleContext }) => ({ term: context.term, votedFor: context.votedFor });

// Placeholder action: the pure transition returns it as { type, params }, and `src/raft/step.ts` executes it.
const effect =
  <P>() =>
  (_: unknown, _params: P) => {};

/** Term and vote are always persisted together, before any message that depends on them is sent (paper Figure 2). */
const persistAction = { type: 'persistHardState', params: hardStateOf } as const;
const higherTermTransition = { guard: 'isHigherTerm', actions: ['takeHigherTerm', persistAction] } as const;
const voteTransition = { guard: 'isVoteFree', actions: ['giveVote', persistAction] } as const;

export const raftRoleMachine = setup({
  types: {} as { context: RaftRoleContext; events: RaftRoleEvent; input: RaftRoleInput },
  guards: {
    /** The term never decreases (paper §5.1). */
    isHigherTerm: ({ context, event }) => event.type === 'HIGHER_TERM' && event.term > context.term,
    /** A member votes at most once per term (paper §5.2). */
    isVoteFree: ({ context, event }) =>
      event.type === 'VOTE_GRANTED' && (context.votedFor === null || context.votedFor === event.candidate),
  },
  actions: {
    persistHardState: effect<{ term: number; votedFor: string | null }>(),
    askPreVotes: effect<{ term: number }>(),
    askVotes: effect<{ term: number }>(),
    startTerm: effect<{ term: number }>(),
    stepDown: effect<{ term: number }>(),
    acceptProposals: effect<{ term: number }>(),
    acceptReads: effect<{ term: number }>(),
    takeHigherTerm: assign(({ event }) =>
      event.type === 'HIGHER_TERM' ? { term: event.term, votedFor: null, leader: event.leader } : {},
    ),
    followLeader: assign(({ event }) => (event.type === 'LEADER_SEEN' ? { leader: event.leader } : {})),
    forgetLeader: assign({ leader: null }),
    /** Term and vote change atomically, so a candidate never carries its old vote into the new term (known bug 4). */
    raiseTermAndVoteForSelf: assign(({ context }) => ({
      term: context.term + 1,
      votedFor: context.self,
      leader: null,
    })),
    giveVote: assign(({ event }) => (event.type === 'VOTE_GRANTED' ? { votedFor: event.candidate } : {})),
    becomeLeader: assign(({ context }) => ({ leader: context.self })),
  },
}).createMachine({
  id: 'raft-role',
  context: ({ input }) => ({ self: input.self, term: input.term, votedFor: input.votedFor, leader: null }),
  initial: 'follower',
  states: {
    recovering: {
      description: 'The member has lost part of its log. It accepts entries, but does not vote until it has caught up.',
      on: {
        CAUGHT_UP: 'follower',
        // REMOVED is ignored here. While catching up, this member may replay an old configuration from before it was
        // re-added, and the role `removed` would allow it to vote.
        HIGHER_TERM: higherTermTransition,
        LEADER_SEEN: { actions: 'followLeader' },
      },
    },
    learner: {
      description:
        'The member accepts entries and never campaigns. It does respond to vote requests, because it may have been promoted without knowing it yet.',
      on: {
        PROMOTED: 'follower',
        REMOVED: 'removed',
        LOG_LOST: 'recovering',
        HIGHER_TERM: higherTermTransition,
        LEADER_SEEN: { actions: 'followLeader' },
        VOTE_GRANTED: voteTransition,
      },
    },
    follower: {
      description:
        'The member accepts entries from the leader of its term. It starts an election when it loses contact with the leader.',
      on: {
        ELECTION_DUE: { target: 'preCandidate', actions: 'forgetLeader' },
        CAMPAIGN_NOW: 'candidate',
        DEMOTED: 'learner',
        REMOVED: 'removed',
        LOG_LOST: 'recovering',
        HIGHER_TERM: higherTermTransition,
        LEADER_SEEN: { actions: 'followLeader' },
        VOTE_GRANTED: voteTransition,
      },
    },
    preCandidate: {
      description:
        'The member runs a pre-vote to check whether it could win an election, without increasing any node’s term.',
      entry: { type: 'askPreVotes', params: ({ context }) => ({ term: context.term + 1 }) },
      on: {
        PRE_VOTES_WON: 'candidate',
        CAMPAIGN_NOW: 'candidate',
        // A pre-candidate has not voted in its term yet, so it can still grant its vote to the first candidate (paper
        // §5.2).
        VOTE_GRANTED: { ...voteTransition, target: 'follower' },
        ELECTION_DUE: { target: 'preCandidate', reenter: true },
        DEMOTED: 'learner',
        REMOVED: 'removed',
        HIGHER_TERM: { ...higherTermTransition, target: 'follower' },
        LEADER_SEEN: { target: 'follower', actions: 'followLeader' },
      },
    },
    candidate: {
      description: 'The member campaigns for leadership in a new term.',
      entry: ['raiseTermAndVoteForSelf', persistAction, { type: 'askVotes', params: termOf }],
      on: {
        VOTES_WON: 'leader',
        ELECTION_DUE: 'preCandidate',
        DEMOTED: 'learner',
        REMOVED: 'removed',
        HIGHER_TERM: { ...higherTermTransition, target: 'follower' },
        LEADER_SEEN: { target: 'follower', actions: 'followLeader' },
      },
    },
    leader: {
      description: 'The only member that may append entries in its term.',
      entry: ['becomeLeader', { type: 'startTerm', params: termOf }],
      exit: { type: 'stepDown', params: termOf },
      on: {
        PROPOSED: { actions: { type: 'acceptProposals', params: termOf } },
        READ_ASKED: { actions: { type: 'acceptReads', params: termOf } },
        QUORUM_LOST: { target: 'follower', actions: 'forgetLeader' },
        HIGHER_TERM: { ...higherTermTransition, target: 'follower' },
        // A leader that is removed does not know its successor.
        REMOVED: { target: 'removed', actions: 'forgetLeader' },
      },
    },
    removed: {
      description:
        'The node’s configuration no longer includes it, so it never campaigns. It accepts entries and votes like a learner, because it may have been added again.',
      on: {
        // Replication resumes at the end of this member's log, so a re-added member still has every entry that it
        // acknowledged.
        READMITTED: 'learner',
        LOG_LOST: 'recovering',
        HIGHER_TERM: higherTermTransition,
        LEADER_SEEN: { actions: 'followLeader' },
        VOTE_GRANTED: voteTransition,
      },
    },
  },
});
