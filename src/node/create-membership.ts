import { Drainer } from '../cluster/drain.ts';
import { DuplicateProcessMonitor, type DuplicateProcessMonitorOptions } from '../cluster/duplicate-process.ts';
import { InFlightLimits } from '../cluster/in-flight-limits.ts';
import { IncarnationAnnouncer, JoinHandler } from '../cluster/join.ts';
import { Peers } from '../cluster/peers.ts';
import { MembershipNotifier, PeerStatuses } from '../cluster/status.ts';
import type { MemberId } from '../raft/types.ts';
import type { LeaderClient } from '../rpc/leader-rpc.ts';
import type { RpcMessage, SizedRpcMessage } from '../rpc/messages.ts';
import type { SharedDeps } from './context.ts';

/** RPC messages that do not concern membership. */
export type NonMembershipMessage = Exclude<RpcMessage, { readonly kind: 'here' | 'seen' | 'retiring' | 'retired' }>;

interface MembersOptions extends SharedDeps, Pick<DuplicateProcessMonitorOptions, 'fence'> {
  readonly leaderClient: LeaderClient;
  readonly onMessage: (from: MemberId, message: NonMembershipMessage) => void;
  /** Whether this node's state is corrupt and must be fetched from another member. */
  readonly lacksState: () => boolean;
}

export type Members = ReturnType<typeof createMembers>;

/** Creates the membership subsystem, which tracks the other members and advertises this node to them. */
export function createMembers(options: MembersOptions) {
  const { transport, clock, identity, replica, events } = options;
  const peers: Peers = new Peers({
    transport,
    clock,
    take: (input) => replica.enqueue(input),
    onMessage: handleMessage,
    onDiscovery: (message) => joinHandler.handleDiscovery(message),
    onFenced: (incarnation) => duplicateMonitor.handleDuplicate(incarnation),
    dropped: (from, cause) => events.messageDropped(from, cause),
  });
  const send = (to: MemberId, message: SizedRpcMessage): void => peers.sendRpc(to, message);
  const drainer = new Drainer({ ...options, incarnation: identity.incarnation, send });
  const inFlightLimits = new InFlightLimits(options);
  const peerStatuses = new PeerStatuses({
    ...options,
    inFlight: inFlightLimits.own,
    send: (to, message, isUrgent) => peers.sendRpc(to, message, isUrgent),
  });
  const joinHandler = new JoinHandler(options);
  const announcer = new IncarnationAnnouncer(options);
  const duplicateMonitor = new DuplicateProcessMonitor(options);
  const notifier = new MembershipNotifier(options);

  function handleMessage(from: MemberId, message: RpcMessage): void {
    switch (message.kind) {
      case 'here':
        peerStatuses.recordUrl(from, message.httpUrl);
        if (message.inFlight !== undefined) inFlightLimits.record(from, message.inFlight);
        return;
      case 'seen':
        peerStatuses.handleLeaderReport(from, message.members);
        return;
      case 'retiring':
        drainer.handleAnnouncement(from, message.incarnation);
        return;
      case 'retired':
        drainer.handleAck(from, message.lastIndex);
        return;
      default:
        options.onMessage(from, message);
    }
  }

  return {
    peers,
    send,
    drainer,
    peerStatuses,
    inFlightLimits,
    joinHandler,
    announcer,
    duplicateMonitor,
    afterTurn(): void {
      drainer.poll();
      peerStatuses.afterTurn();
      joinHandler.afterTurn();
      duplicateMonitor.afterTurn();
      notifier.poll();
    },
  };
}
