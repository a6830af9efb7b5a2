import type { TraceRecord } from '../../../trace/format.ts';
import { MACHINES_BY_KIND } from './actor-link.ts';
import { type ActorEvent, type ActorView, type Explanation, inState } from './actor-view.ts';
import { extractLifecycleEvents, extractRoleEvents, toEntries } from './node-events.ts';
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
  return { kind: 'no data', explanation: 'The node that serves this page does not report the members at the moment.' };
}

/** The recorded events of a node by machine, including those of its earlier processes. */
type NodeHistory = ReadonlyMap<string, readonly ActorEvent[]>;

export const buildNodeHistory = (records: readonly TraceRecord[], nodeId: string): NodeHistory =>
  new Map(
    MACHINES_BY_KIND.node.map((machine) => [
      machine,
      machine === 'raft-role' ? extractRoleEvents(records, nodeId) : extractLifecycleEvents(records, nodeId, machine),
    ]),
  );

/** `lastSeen` is the member's last successful report. Its events remain listed while the member is unreachable. */
export function buildNodeViews(
  member: MemberActors,
  lastSeen: MemberActors | null = null,
  history: NodeHistory = new Map(),
): readonly ActorView[] {
  const isReported = member.status === 'ok';
  return MACHINES_BY_KIND.node.map((machine): ActorView => {
    const actor = (isReported || member.actors.length > 0 ? member : lastSeen)?.actors.find(
      (one) => one.machine === machine,
    );
    const recorded = history.get(machine) ?? [];
    const events: readonly ActorEvent[] =
      machine === 'raft-role' || (isReported && recorded.length > 0)
        ? recorded
        : (actor?.transitions ?? []).map((one) => (one.from === null ? { ...one, event: 'start' } : one));
    if (!isReported) {
      const note = events.length === 0 ? {} : { eventsNote: 'Up to the last report of this node.' };
      return { machine, status: describeMissingMember(member), events, ...note, context: [] };
    }
    if (actor?.active === true) {
      const why = explainState(member.node_id, actor, history);
      return { machine, status: inState(actor.state), ...(why && { why }), events, context: toEntries(actor.context) };
    }
    const ended = actor === undefined ? '' : ` The last one finished in the state ${actor.state}.`;
    const explanation = `${NO_ACTOR_EXPLANATIONS[machine]}${ended}`;
    return { machine, status: { kind: 'no actor', explanation }, events, context: [] };
  });
}

/** The machines that have only one possible cause. */
const CAUSES_BY_MACHINE: Readonly<Record<string, string>> = {
  'state-repair': 'found its state corrupt, and waits for it to be rebuilt',
  'state-transfer': 'has no intact copy of its state, and waits for that of another member',
  fencing: 'detected another process that runs as the same member',
};

function explainState(
  id: string,
  { machine, state }: MemberActors['actors'][number],
  history: NodeHistory,
): Explanation | undefined {
  const cause = CAUSES_BY_MACHINE[machine];
  if (cause !== undefined) return { text: `${id} ${cause}.`, links: [] };
  if (machine === 'leader-term') return history.get('raft-role')?.findLast(({ to }) => to === 'leader')?.why;
  const last = history.get(machine)?.at(-1);
  // The history may lag behind the live state.
  return (last?.to ?? state) === state ? last?.why : undefined;
}
