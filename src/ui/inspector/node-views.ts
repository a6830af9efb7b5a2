import type { TraceRecord } from '../../trace/format.ts';
import { replayRoleMachine } from '../../trace/role-replay.ts';
import { MACHINES_BY_KIND } from './actor-link.ts';
import { type ActorEvent, type ActorView, type ContextEntry, inState } from './actor-view.ts';
import type { MemberActors } from './responses.ts';

/** The views of a member's Raft role and lifecycle machines. */

const NO_ACTOR_EXPLANATIONS: Readonly<Record<(typeof MACHINES_BY_KIND.node)[number], string>> = {
  'raft-role': 'This node has not started Raft yet.',
  node: 'This node is still starting.',
  'leader-term': 'An actor exists only while this node is the leader.',
  shutdown: 'An actor exists only while this node shuts down gracefully.',
  'state-repair': 'An actor exists only while this node rebuilds a corrupt state.',
  'state-transfer': 'An actor exists only while this node downloads the state of another member.',
  fencing: 'An actor exists only after this node has detected a duplicate process.',
};

/** Why a member has reported no actors. */
export function describeMissingMember({ node_id, status }: MemberActors): ActorView['status'] {
  if (status === 'unreachable')
    return {
      kind: 'unreachable',
      explanation: `${node_id} does not respond. It may be down, or partitioned from this node.`,
    };
  const explanation =
    status === 'unsupported'
      ? `Members report their actors to each other once all of them are upgraded. Until then, open the debugger on ${node_id} itself.`
      : 'The node that serves this page does not report the members at the moment.';
  return { kind: 'no data', explanation };
}

/** `lastSeen` is the member's last successful report. Its events remain listed while the member is unreachable. */
export function buildNodeViews(
  member: MemberActors,
  lastSeen: MemberActors | null = null,
  roleEvents: readonly ActorEvent[] = [],
): readonly ActorView[] {
  const isReported = member.status === 'ok';
  return MACHINES_BY_KIND.node.map((machine): ActorView => {
    const actor = (isReported || member.actors.length > 0 ? member : lastSeen)?.actors.find(
      (one) => one.machine === machine,
    );
    const events =
      machine === 'raft-role'
        ? roleEvents
        : (actor?.transitions ?? []).map((one) => (one.from === null ? { ...one, event: 'start' } : one));
    if (!isReported) {
      const note = events.length === 0 ? {} : { eventsNote: 'Up to the last report of this node.' };
      return { machine, status: describeMissingMember(member), events, ...note, context: [] };
    }
    if (actor?.active === true)
      return { machine, status: inState(actor.state), events, context: Object.entries(actor.context).map(toEntry) };
    const ended = actor === undefined ? '' : ` The last one finished in the state ${actor.state}.`;
    const explanation = `${NO_ACTOR_EXPLANATIONS[machine]}${ended}`;
    return { machine, status: { kind: 'no actor', explanation }, events, context: [] };
  });
}

/** Member IDs are shown without their instance, as on every other page. */
const toEntry = ([name, value]: readonly [string, ContextEntry[1]]): ContextEntry =>
  ['self', 'leader', 'votedFor'].includes(name) && typeof value === 'string'
    ? [name, value.split('/', 1)[0] ?? value]
    : [name, value];

/** Extracts the changes of a node's role, term, vote and leader from trace records. */
export const extractRoleEvents = (records: readonly TraceRecord[], nodeId: string): readonly ActorEvent[] =>
  records.flatMap((record) => {
    if (record.what !== 'step' || record.node !== nodeId) return [];
    return replayRoleMachine(record)
      .filter(({ from, to }) => (['role', 'term', 'vote', 'leader'] as const).some((key) => from[key] !== to[key]))
      .map(({ event, from, to }) => ({
        at: new Date(record.atMs).toISOString(),
        event: event.type,
        from: from.role,
        to: to.role,
        detail: `term ${to.term}`,
      }));
  });
