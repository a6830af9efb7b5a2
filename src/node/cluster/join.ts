import type { Timer } from '../../lib/base/clock.ts';
import { setNewest } from '../../lib/collections/recent-map.ts';
import { greetingOf, type JoinIntent, memberToAdmit, parseDiscoveryMessage } from '../../raft/bootstrap.ts';
import type { IndexedConfiguration, NodeId } from '../../raft/types.ts';
import type { NodeContext } from '../replication/node-context.ts';
import type { LeaderClient } from '../rpc/leader-rpc.ts';
import { RPC_RETRY_MS } from '../rpc/limits.ts';
import type { ClusterEvents } from './events.ts';
import { CACHED_JOIN_CHALLENGES_MAX, DISCOVERY_INTERVAL_MS } from './limits.ts';
import { createMemberMessage, isMember, wasRemoved } from './membership-monitor.ts';
import { isNodeAlive } from './status.ts';

interface JoinHandlerOptions
  extends Pick<NodeContext, 'identity' | 'meta' | 'replica' | 'leadership' | 'transport' | 'clock'> {
  readonly wants: JoinIntent;
  readonly events: Pick<ClusterEvents, 'memberAdmitted' | 'joinRejected'>;
}

/**
 * Handles the join protocol. Members respond to discovery requests from nodes with an empty data directory, and the
 * leader admits those nodes as learners or sender nodes. A node that has discovered its cluster keeps requesting to
 * join until it is a member. A removed node never does, even after a restart.
 */
export class JoinHandler {
  readonly #options: JoinHandlerOptions;
  /** The challenge that this node sends to joining nodes, and the challenges that it received while joining. */
  readonly #challenge: string;
  readonly #challenges = new Map<NodeId, string>();
  /**
   * Whether this node has been a member since it started. If it no longer is, it was removed and must not rejoin by
   * itself.
   */
  #wasMember = false;
  #lastConfiguration: IndexedConfiguration | null = null;
  #isChangingMembers = false;
  #timer: Timer | null = null;

  constructor(options: JoinHandlerOptions) {
    this.#options = options;
    this.#challenge = greetingOf(options.identity.instance, options.identity.incarnation);
  }

  afterTurn(): void {
    const { configurations, commitIndex } = this.#options.replica.core;
    const newest = configurations.at(-1);
    // An uncommitted entry may be lost with its leader, in which case this node was never admitted.
    if (this.#wasMember || newest === undefined || newest === this.#lastConfiguration || newest.index > commitIndex)
      return;
    this.#lastConfiguration = newest;
    this.#wasMember = isMember(this.#options.replica.core);
  }

  start(): void {
    if (this.#wasMember) return;
    if (this.#mayRequestJoin()) this.#requestJoin();
    this.#timer = this.#options.clock.setTimer(DISCOVERY_INTERVAL_MS, () => this.start());
  }

  #mayRequestJoin(): boolean {
    const { identity, meta, replica } = this.#options;
    return !this.#wasMember && !isMember(replica.core) && !wasRemoved({ identity, meta, core: replica.core });
  }

  #requestJoin(): void {
    const { identity, transport, wants } = this.#options;
    const { nodeId, instance } = identity;
    transport.broadcast({
      state: 'empty',
      nodeId,
      instance,
      sees: {},
      wants,
      answers: Object.fromEntries(this.#challenges),
    });
  }

  /** Handles a member's response by repeating the join request immediately, with that member's challenge. */
  #handleChallenge(nodeId: NodeId, challenge: string | undefined): void {
    if (challenge === undefined || this.#challenges.get(nodeId) === challenge) return;
    if (!this.#mayRequestJoin()) return;
    setNewest(this.#challenges, nodeId, challenge, CACHED_JOIN_CHALLENGES_MAX);
    this.#requestJoin();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  handleDiscovery(message: unknown): void {
    const { identity, transport, replica, leadership, events } = this.#options;
    const request = parseDiscoveryMessage(message);
    if (request === null || request.nodeId === identity.nodeId) return;
    const { nodeId, clusterId } = identity;
    if (request.state === 'member') {
      if (request.clusterId === clusterId) this.#handleChallenge(request.nodeId, request.greeting);
      return;
    }
    // A node that is not a member cannot respond for the cluster.
    if (!isMember(replica.core)) return;
    transport.broadcast({ ...createMemberMessage({ identity, core: replica.core }), greeting: this.#challenge });
    const member = memberToAdmit(replica.core.configuration, request);
    // Nodes are admitted one at a time. The rest will retry.
    if (member === null || !leadership.mayDecide || this.#isChangingMembers) return;
    // The joining node's next request will contain the challenge from this response.
    if (request.answers[nodeId] !== this.#challenge) return;
    // A stalled NATS server may delay a request (invariant I2), and another node may have taken the node id since. A
    // live member is never replaced.
    if (isNodeAlive(replica.core, request.nodeId)) {
      events.joinRejected(request.nodeId, 'a member with the same name is still running');
      return;
    }
    this.#isChangingMembers = true;
    void replica.changeMembers({ type: 'add', member }).then((outcome) => {
      this.#isChangingMembers = false;
      if (outcome.kind === 'done') events.memberAdmitted(member);
      else if (outcome.kind === 'refused') events.joinRejected(request.nodeId, outcome.reason);
    });
  }
}

interface IncarnationAnnouncerOptions extends Pick<NodeContext, 'identity' | 'meta' | 'nextRpcId'> {
  readonly leaderClient: LeaderClient;
}

/** Registers this node's incarnation with the leader, so that the node can be assigned claims (invariant I6). */
export class IncarnationAnnouncer {
  readonly #options: IncarnationAnnouncerOptions;
  #isInFlight = false;

  constructor(options: IncarnationAnnouncerOptions) {
    this.#options = options;
  }

  /** Sends the registration unless it is in flight or already in the state. Safe to call at any time. */
  poll(): void {
    const { identity, meta, leaderClient, nextRpcId } = this.#options;
    const { nodeId, instance, incarnation } = identity;
    const known = meta().nodes[nodeId];
    if (this.#isInFlight || (known?.instance === instance && known.incarnation === incarnation)) return;
    this.#isInFlight = true;
    const finish = (): void => {
      this.#isInFlight = false;
    };
    leaderClient.call(nextRpcId(), { type: 'start', nodeId, instance, incarnation }, RPC_RETRY_MS).then(finish, finish);
  }
}
