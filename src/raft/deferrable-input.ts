import type { LeaderState, RaftCore } from './core.ts';
import { committableIndex } from './leader.ts';
import type { Message } from './messages.ts';
import type { Input } from './ports.ts';
import { mayAppend } from './progress.ts';

/**
 * Whether an input can be deferred to the next turn, which starts no later than the next tick. Many of a leader's
 * inputs have no effect, and running a turn for each accounted for more than half of its turns: heartbeat responses
 * with no new information, and acknowledgements of writes that a commit does not need, or does not need yet.
 */
export function canDeferInput(core: Readonly<RaftCore>, input: Input): boolean {
  const { leading, transfer } = core;
  if (leading === null || transfer !== null) return false;
  if (input.type === 'persisted') return isLocalWriteInsufficient(core, leading);
  if (input.type !== 'receive') return false;
  return (
    input.messages.every((message) => isRedundantAck(core, leading, message)) ||
    areRedundantHeartbeatResponses(core, leading, input.messages)
  );
}

/**
 * Whether the leader's own write cannot advance the commit index. The input is then handled in the turn that the first
 * peer acknowledgement starts.
 */
const isLocalWriteInsufficient = (core: Readonly<RaftCore>, leading: LeaderState): boolean =>
  core.heldMessages.length === 0 &&
  core.commitIndex <= core.durableIndex &&
  committableIndex(core, leading, core.log.lastIndex) <= core.commitIndex;

/**
 * Whether the message only acknowledges committed entries, and the leader does not need the in-flight slot that it
 * frees.
 */
function isRedundantAck({ commitIndex, role }: Readonly<RaftCore>, { peers }: LeaderState, message: Message): boolean {
  if (message.type !== 'appended' || message.term !== role.context.term) return false;
  const progress = peers.get(message.from);
  return message.matchIndex <= commitIndex && progress?.state === 'replicate' && mayAppend(progress);
}

/** Whether all messages are heartbeat responses with no new information, in particular no log loss (known bug 30). */
function areRedundantHeartbeatResponses(
  { commitIndex, log, role }: Readonly<RaftCore>,
  leading: LeaderState,
  messages: readonly Message[],
): boolean {
  if (commitIndex < log.lastIndex) return false;
  if (leading.reads.confirming !== null || leading.reads.waiting.length > 0) return false;
  return messages.every((message) => {
    if (message.type !== 'heartbeat-answer' || message.term !== role.context.term || message.recovering) return false;
    const progress = leading.peers.get(message.from);
    return (
      progress?.recoveryIndex === null &&
      progress.featureLevel === message.featureLevel &&
      // A response to a client may be waiting for this peer's applied index to advance (see
      // `src/node/service/change-barrier.ts`).
      progress.appliedIndex === message.appliedIndex &&
      message.appliedIndex === log.lastIndex &&
      message.durableIndex === log.lastIndex
    );
  });
}
