import type { Clock, Timer } from '../../clock.ts';
import { greetingOf, type JoinIntent, memberToAdmit, parseDiscoveryMessage } from '../../raft/forming.ts';
import { allMemberIds } from '../../raft/membership.ts';
import { isRecentlyActive } from '../../raft/progress.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import type { IndexedConfiguration, NodeId } from '../../raft/types.ts';
import type { CommandId } from '../../tasks/command.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { Transport } from '../../transport/transport.ts';
import { ASK_AGAIN_MS, GREETINGS_KEPT, HAIL_EVERY_MS, NODE_LOST_MS } from '../limits.ts';
import type { AskingLeader } from '../log/asking.ts';
import type { Leadership } from '../log/leadership.ts';
import type { Replica } from '../log/replica.ts';
import type { NodeEvents, NodeParts } from '../node-parts.ts';

/**
 * Answers nodes with an empty data directory that call for their cluster. The leader takes them in, as learners or
 * workers. A node that has found its cluster also calls until it is a member.
 */
interface TakingInOptions {
  readonly identity: NodeParts['identity'];
  readonly transport: Transport;
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly clock: Clock;
  readonly wants: JoinIntent;
  readonly events: Pick<NodeEvents, 'takenIn' | 'notTakenIn'>;
}

export class TakingIn {
  readonly #options: TakingInOptions;
  /** The greeting of this node for those who call, and the greetings that it got when it called itself. */
  readonly #greeting: string;
  readonly #heard = new Map<NodeId, string>();
  /** Since its start. Somebody has removed it if it is none any more, and then it does not call for its cluster. */
  #wasMember = false;
  #seen: IndexedConfiguration | null = null;
  #changing = false;
  #timer: Timer | null = null;

  constructor(options: TakingInOptions) {
    this.#options = options;
    this.#greeting = greetingOf(options.identity.instance, options.identity.incarnation);
  }

  /** Called after each turn. */
  turned(): void {
    const { configurations, commitIndex } = this.#options.replica.core;
    const newest = configurations.at(-1);
    // An entry that is not committed may be lost with its leader. Then nobody has taken this node in.
    if (this.#wasMember || newest === undefined || newest === this.#seen || newest.index > commitIndex) return;
    this.#seen = newest;
    this.#wasMember = this.#belongs();
  }

  begin(): void {
    if (this.#wasMember) return;
    if (!this.#belongs()) this.#call();
    this.#timer = this.#options.clock.setTimer(HAIL_EVERY_MS, () => this.begin());
  }

  #belongs(): boolean {
    const { core } = this.#options.replica;
    return allMemberIds(core.configuration).includes(core.self);
  }

  #call(): void {
    const { identity, transport, wants } = this.#options;
    const { nodeId, instance } = identity;
    transport.broadcast({
      state: 'empty',
      nodeId,
      instance,
      sees: {},
      wants,
      answers: Object.fromEntries(this.#heard),
    });
  }

  /** A member has answered. This node calls again at once, and repeats the greeting of that member. */
  #greeted(nodeId: NodeId, greeting: string | undefined): void {
    if (greeting === undefined || this.#heard.get(nodeId) === greeting) return;
    if (this.#wasMember || this.#belongs()) return;
    this.#heard.delete(nodeId);
    for (const oldest of this.#heard.keys()) if (this.#heard.size >= GREETINGS_KEPT) this.#heard.delete(oldest);
    this.#heard.set(nodeId, greeting);
    this.#call();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #isHeard(nodeId: NodeId): boolean {
    const { core } = this.#options.replica;
    return core.configuration.members.some((member) => {
      const progress = member.nodeId === nodeId ? core.leading?.peers.get(memberIdOf(member)) : undefined;
      return progress !== undefined && isRecentlyActive(progress, core.monotonicMs, NODE_LOST_MS);
    });
  }

  hailed(said: unknown): void {
    const { identity, transport, replica, leadership, events } = this.#options;
    const hail = parseDiscoveryMessage(said);
    if (hail === null || hail.nodeId === identity.nodeId) return;
    const { nodeId, instance, clusterId } = identity;
    if (hail.state === 'member') {
      if (hail.clusterId === clusterId) this.#greeted(hail.nodeId, hail.greeting);
      return;
    }
    // A node that belongs to no cluster cannot speak for one.
    if (!this.#belongs()) return;
    transport.broadcast({ state: 'member', nodeId, instance, clusterId, greeting: this.#greeting });
    const member = memberToAdmit(replica.core.configuration, hail);
    // One node is taken in at a time. The others will call again.
    if (member === null || !leadership.mayDecide || this.#changing) return;
    if (hail.answers === undefined) {
      events.notTakenIn(
        hail.nodeId,
        'its request is not a reply to any member: the node runs an older version, or somebody repeats an old request',
      );
      return;
    }
    // The next call will have the greeting, when the caller has heard this answer.
    if (hail.answers[nodeId] !== this.#greeting) return;
    // A call may be late because a NATS server hung (I2), and another node may have the same name now. A living member
    // is not replaced.
    if (this.#isHeard(hail.nodeId)) {
      events.notTakenIn(hail.nodeId, 'a member with the same name is still running');
      return;
    }
    this.#changing = true;
    void replica.changeMembers({ type: 'add', member }).then((outcome) => {
      this.#changing = false;
      if (outcome.kind === 'done') events.takenIn(member);
      else if (outcome.kind === 'refused') events.notTakenIn(hail.nodeId, outcome.reason);
    });
  }
}

interface AnnouncingOptions {
  readonly identity: NodeParts['identity'];
  readonly meta: () => StateMeta;
  readonly asking: AskingLeader;
  readonly nextAskId: () => CommandId;
}

/** Asks the leader to make this start of the node known, so that it can get claims (I6). */
export class Announcing {
  readonly #options: AnnouncingOptions;
  #asking = false;

  constructor(options: AnnouncingOptions) {
    this.#options = options;
  }

  /** May be called at any time. It asks until the state knows of this start. */
  look(): void {
    const { identity, meta, asking, nextAskId } = this.#options;
    const { nodeId, instance, incarnation } = identity;
    const known = meta().nodes[nodeId];
    if (this.#asking || (known?.instance === instance && known.incarnation === incarnation)) return;
    this.#asking = true;
    const over = (): void => {
      this.#asking = false;
    };
    asking.ask(nextAskId(), { type: 'start', nodeId, instance, incarnation }, ASK_AGAIN_MS).then(over, over);
  }
}
