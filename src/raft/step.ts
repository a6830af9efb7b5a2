import type { RaftRoleAction } from '../../machines/raft-role.ts';
import { invariant, unreachable } from '../lib/base/invariant.ts';
import { advanceCommit } from './commit.ts';
import { abandonChange, changeMembers, tickMembers } from './conf-change.ts';
import type { RaftCore } from './core.ts';
import { StepEffects } from './effects.ts';
import {
  countOwnVote,
  hasLiveLeader,
  onPreVote,
  onPreVoteResponse,
  onTimeoutNow,
  onVote,
  onVoteResponse,
  requestPreVotes,
  requestVotes,
  restartElectionTimer,
  startDraining,
  tickElection,
} from './election.ts';
import { finishRecovery, onAppend, onHeartbeat, onLeaderMessage, recordLeaderContact } from './follower.ts';
import {
  onAppendAccepted,
  onAppendRejected,
  onHeartbeatResponse,
  onUnreachable,
  sendAppends,
  startLeaderTerm,
  tickLeader,
} from './leader.ts';
import { onPeerAbsent, tickLeaderProbe } from './leader-probe.ts';
import {
  finishTransfer,
  maybeSendTimeoutNow,
  startTransfer,
  tickTransfer,
  transferOnRemoval,
} from './leadership-transfer.ts';
import { STALL_THRESHOLD_HEARTBEATS } from './limits.ts';
import { configurationAt } from './membership.ts';
import { isFromLeader, type Message } from './messages.ts';
import { nextTickAtMs } from './next-tick.ts';
import type { Effect, Input, Proposal } from './ports.ts';
import { discardThrough, termAt, trimRecent } from './raft-log.ts';
import {
  acceptReads,
  confirmReads,
  forwardToNextLeader,
  onReadIndex,
  onReadIndexResponse,
  redirectReads,
  rejectForwardedReads,
  requestReadIndex,
  tickReads,
} from './read-index.ts';
import { onSnapshotChunk, onSnapshotInstalled, onSnapshotRejected, onSnapshotWritten } from './snapshot-receiver.ts';
import { onSnapshotCreated, onSnapshotRead, onSnapshotReceived } from './snapshot-sender.ts';
import { validateMessage } from './validate-message.ts';

/**
 * Runs one step of the Raft core: processes all pending inputs and returns their effects, which include at most one
 * disk write.
 */
export function step(core: RaftCore, inputs: readonly Input[]): readonly Effect[] {
  const ctx = new StepEffects(core, executeAction);
  for (const input of inputs) {
    if (ctx.role === 'removed' && isRequestInput(input)) rejectAsRemoved(ctx, input);
    else handleInput(ctx, input);
  }
  forwardToNextLeader(ctx);
  if (core.leading !== null) {
    advanceCommit(ctx, core.leading);
    confirmReads(ctx, core.leading);
    maybeSendTimeoutNow(ctx, core.leading);
    sendAppends(ctx, core.leading);
  }
  if (ctx.removed) {
    ctx.removed = false;
    if (core.leading !== null) transferOnRemoval(ctx, core.leading);
    ctx.transition({ type: 'REMOVED' });
    // A leader responds only to members, so pending requests would otherwise hang forever.
    rejectForwardedReads(ctx);
    finishTransfer(ctx, NOT_A_MEMBER);
  }
  trimRecent(core.log, core.durableIndex);
  return ctx.finish();
}

function handleInput(ctx: StepEffects, input: Input): void {
  const { core } = ctx;
  switch (input.type) {
    case 'tick':
      tick(ctx, input.monotonicMs, input.random);
      return;
    case 'now':
      if (core.hasTicked) advanceClock(core, input.monotonicMs);
      return;
    case 'receive':
      for (const message of input.messages) receive(ctx, message);
      return;
    case 'unreachable':
      if (core.leading !== null) onUnreachable(core.leading, input.peer);
      return;
    case 'absent':
      onPeerAbsent(ctx, input.peer);
      return;
    case 'propose':
      propose(ctx, input.proposals);
      return;
    case 'persisted':
      onPersisted(ctx, input.persistId);
      return;
    case 'applied':
      onApplied(core, input.index);
      return;
    case 'read':
      requestReadIndex(ctx, input.readIds);
      return;
    case 'change-members':
      changeMembers(ctx, input);
      return;
    case 'retire':
      startDraining(core);
      return;
    case 'transfer':
      startTransfer(ctx, input);
      return;
    case 'compacted':
      onCompacted(core, input.index, input.term);
      return;
    case 'snapshot-made':
      if (core.leading !== null) onSnapshotCreated(ctx, core.leading, input);
      return;
    case 'snapshot-read':
      if (core.leading !== null) onSnapshotRead(ctx, core.leading, input);
      return;
    case 'snapshot-written':
      onSnapshotWritten(ctx, input);
      return;
    case 'snapshot-installed':
      onSnapshotInstalled(ctx, input);
      return;
    case 'snapshot-refused':
      onSnapshotRejected(ctx, input);
      return;
    default:
      unreachable(input);
  }
}

/** Executes an action of the role machine. */
function executeAction(ctx: StepEffects, action: RaftRoleAction): void {
  const { core } = ctx;
  switch (action.type) {
    case 'persistHardState':
      ctx.persistHardState(action.params as Parameters<StepEffects['persistHardState']>[0]);
      return;
    case 'askPreVotes':
      requestPreVotes(ctx, action.params.term);
      return;
    case 'askVotes':
      requestVotes(ctx);
      return;
    case 'startTerm':
      startLeaderTerm(ctx);
      return;
    case 'stepDown':
      stepDown(ctx);
      return;
    case 'acceptProposals':
      appendProposals(ctx);
      return;
    case 'acceptReads':
      if (core.leading !== null) acceptReads(ctx, core.leading);
      return;
    default:
      unreachable(action);
  }
}

function stepDown(ctx: StepEffects): void {
  const { core } = ctx;
  const { leading } = core;
  core.leading = null;
  if (leading !== null) {
    redirectReads(ctx, leading);
    abandonChange(ctx, leading);
  }
  restartElectionTimer(core);
}

function tick(ctx: StepEffects, monotonicMs: number, random: number): void {
  const { core } = ctx;
  advanceClock(core, monotonicMs);
  core.random = random;
  if (!core.hasTicked) startClock(core);
  if (core.leading === null) tickElection(ctx);
  tickLeaderProbe(ctx);
  // A sole voter becomes the leader on its first tick, in `tickElection` above.
  if (core.leading !== null) tickLeader(ctx, core.leading);
  if (core.leading !== null) tickMembers(ctx, core.leading);
  tickTransfer(ctx);
  tickReads(ctx);
}

function advanceClock(core: RaftCore, monotonicMs: number): void {
  invariant(monotonicMs >= core.monotonicMs, 'I9', `monotonic time went back to ${monotonicMs}`);
  if (monotonicMs - nextTickAtMs(core) >= STALL_THRESHOLD_HEARTBEATS * core.timings.heartbeatMs)
    core.responsiveSinceMs = monotonicMs;
  core.monotonicMs = monotonicMs;
}

/**
 * Messages that arrived before the first tick count as received now. Otherwise their senders would appear to have been
 * unresponsive since time 0.
 */
function startClock(core: RaftCore): void {
  core.hasTicked = true;
  if (core.electionDueAtMs !== null) restartElectionTimer(core);
  if (core.leaderContact !== null) recordLeaderContact(core, core.leaderContact.leader);
}

function receive(ctx: StepEffects, message: Message): void {
  const cause = validateMessage(ctx.core, message);
  if (cause !== null) ctx.emit({ type: 'dropped', from: message.from, cause });
  // A voter responds to a pre-vote without adopting the proposed term, so the response may carry a lower term than this
  // node's. It counts for the proposed term.
  else if (message.term < ctx.term && message.type !== 'pre-vote-answer') respondToStale(ctx, message);
  else if (reconcileTerm(ctx, message)) handleMessage(ctx, message);
}

/** Responds to a message from an earlier term, so that the sender learns the current term (paper §5.1). */
function respondToStale(ctx: StepEffects, message: Message): void {
  const { from, type } = message;
  if (type === 'pre-vote') onPreVote(ctx, message);
  else if (type === 'vote') ctx.sendWhenDurable(from, { type: 'vote-answer', granted: false });
  else if (isFromLeader(message)) {
    const { lastIndex } = ctx.core.log;
    ctx.sendWhenDurable(from, { type: 'append-refused', prevIndex: 0, lastIndex, hintIndex: 0, hintTerm: 0 });
  } else if (type === 'read-index') {
    ctx.send(from, { type: 'read-index-answer', readIds: message.readIds, index: null });
  }
}

/**
 * Adopts a higher term, and returns whether the message should be handled. A pre-vote only proposes a higher term, so
 * it changes nothing.
 */
function reconcileTerm(ctx: StepEffects, message: Message): boolean {
  if (message.type === 'pre-vote') return true;
  if (message.term > ctx.term) {
    // While this node is in contact with a leader, it ignores other candidates (thesis §4.2.3; known bugs 14 and 17).
    if (message.type === 'vote' && !message.transfer && hasLiveLeader(ctx)) return false;
    ctx.transition({ type: 'HIGHER_TERM', term: message.term, leader: isFromLeader(message) ? message.from : null });
  }
  if (!isFromLeader(message)) return true;
  if (ctx.role === 'leader') {
    ctx.emit({
      type: 'dropped',
      from: message.from,
      cause: `claims to be the leader of term ${ctx.term}, but this node is`,
    });
    return false;
  }
  onLeaderMessage(ctx, message.from);
  return true;
}

function handleMessage(ctx: StepEffects, message: Message): void {
  const { core } = ctx;
  switch (message.type) {
    case 'pre-vote':
      onPreVote(ctx, message);
      return;
    case 'pre-vote-answer':
      onPreVoteResponse(ctx, message);
      return;
    case 'vote':
      onVote(ctx, message);
      return;
    case 'vote-answer':
      onVoteResponse(ctx, message);
      return;
    case 'append':
      onAppend(ctx, message);
      return;
    case 'appended':
      if (core.leading !== null) onAppendAccepted(ctx, core.leading, message);
      return;
    case 'append-refused':
      if (core.leading !== null) onAppendRejected(ctx, core.leading, message);
      return;
    case 'heartbeat':
      onHeartbeat(ctx, message);
      return;
    case 'heartbeat-answer':
      if (core.leading !== null) onHeartbeatResponse(ctx, core.leading, message);
      return;
    case 'snapshot-chunk':
      onSnapshotChunk(ctx, message);
      return;
    case 'snapshot-received':
      if (core.leading !== null) onSnapshotReceived(ctx, core.leading, message);
      return;
    case 'timeout-now':
      onTimeoutNow(ctx);
      return;
    case 'read-index':
      onReadIndex(ctx, message);
      return;
    case 'read-index-answer':
      onReadIndexResponse(ctx, message);
      return;
    default:
      unreachable(message);
  }
}

function propose(ctx: StepEffects, proposals: readonly Proposal[]): void {
  ctx.incomingProposals = proposals;
  const { core } = ctx;
  // Proposals are rejected during a transfer, so that the transferee can catch up (thesis §3.10).
  if (core.transfer === null && ctx.transition({ type: 'PROPOSED' })) return;
  ctx.incomingProposals = [];
  const leader = core.transfer?.to ?? ctx.leader;
  ctx.emit({ type: 'refused', proposalIds: proposals.map(({ proposalId }) => proposalId), leader });
}

function appendProposals(ctx: StepEffects): void {
  const proposals = ctx.incomingProposals;
  ctx.incomingProposals = [];
  const at = proposals.map(({ proposalId, kind, data }) => ({ proposalId, index: ctx.append(kind, data) }));
  ctx.emit({ type: 'accepted', term: ctx.term, at });
}

function onPersisted(ctx: StepEffects, persistId: number): void {
  const { core } = ctx;
  invariant(
    persistId <= core.lastPersistId,
    'I1',
    `write ${persistId} is durable, ${core.lastPersistId} were requested`,
  );
  while (core.pendingWrites[0] !== undefined && core.pendingWrites[0].persistId <= persistId) {
    const { lastIndex, term } = core.pendingWrites[0];
    core.pendingWrites.shift();
    core.durableIndex = Math.max(core.durableIndex, Math.min(lastIndex, core.log.lastIndex));
    core.durableTerm = Math.max(core.durableTerm, term);
  }
  ctx.releaseHeld(persistId);
  countOwnVote(ctx);
  finishRecovery(ctx);
}

function onApplied(core: RaftCore, index: number): void {
  invariant(index >= core.appliedIndex, 'I4', `applied went back from ${core.appliedIndex} to ${index}`);
  invariant(index <= core.reportedCommitIndex, 'I4', `applied ${index}, committed ${core.reportedCommitIndex}`);
  core.appliedIndex = index;
}

function onCompacted(core: RaftCore, index: number, term: number): void {
  if (index <= core.log.base.index) return;
  invariant(index <= core.appliedIndex, 'I4', `compacted through ${index}, applied ${core.appliedIndex}`);
  invariant(
    termAt(core.log, index) === term,
    'I2',
    `compacted entry ${index} of term ${term}, which the log does not hold`,
  );
  discardThrough(core.log, { index, term });
  const oldest = configurationAt(core.configurations, index);
  core.configurations = core.configurations.filter((placed) => placed === oldest || placed.index > index);
}

const NOT_A_MEMBER = { kind: 'refused', reason: 'this node is no longer a member' } as const;

type RequestInput = Extract<Input, { readonly type: 'propose' | 'read' | 'change-members' | 'transfer' }>;

const isRequestInput = (input: Input): input is RequestInput =>
  input.type === 'propose' || input.type === 'read' || input.type === 'change-members' || input.type === 'transfer';

/** Rejects a request on a removed member, which knows no leader to redirect the caller to. */
function rejectAsRemoved(ctx: StepEffects, input: RequestInput): void {
  switch (input.type) {
    case 'propose':
      ctx.emit({ type: 'refused', proposalIds: input.proposals.map(({ proposalId }) => proposalId), leader: null });
      return;
    case 'read':
      ctx.emit({ type: 'read-refused', readIds: input.readIds, leader: null });
      return;
    case 'transfer':
      ctx.emit({ type: 'transfer-settled', transferId: input.transferId, outcome: NOT_A_MEMBER });
      return;
    case 'change-members':
      ctx.emit({ type: 'change-settled', changeId: input.changeId, outcome: NOT_A_MEMBER });
      return;
    default:
      unreachable(input);
  }
}
