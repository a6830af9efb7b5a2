import type { StepRecord, TracedMessage, TraceRecord } from './format.ts';

/** Classifies Raft steps and their messages. Nodes and the debugger share these definitions. */

/** The messages that exist only in elections. A node's history retains every step that sends or receives one. */
export const ELECTION_MESSAGE_KINDS: ReadonlySet<string> = new Set([
  'pre-vote',
  'pre-vote-answer',
  'vote',
  'vote-answer',
  'timeout-now',
]);

/** Whether the step changed the role, the term, the vote or the known leader. */
export const changesRoleState = ({ before, role, term, vote, leader }: StepRecord): boolean =>
  before !== undefined &&
  (before.role !== role || before.term !== term || before.vote !== vote || before.leader !== leader);

const isHeartbeatMessage = ({ kind }: TracedMessage): boolean => kind === 'heartbeat' || kind === 'heartbeat-answer';

/** Whether the step exchanged heartbeats and did nothing else. */
export function isHeartbeatStep(line: TraceRecord): boolean {
  if (line.what !== 'step' || (line.wrote ?? line.refused ?? line.also) !== undefined) return false;
  const { got = [], sent = [] } = line;
  if (got.length + sent.length === 0 || changesRoleState(line)) return false;
  return got.every(isHeartbeatMessage) && sent.every(isHeartbeatMessage);
}
