import type { DiscoveryMessage } from '../raft/forming.ts';
import type { Message } from '../raft/messages.ts';
import type { MemberId } from '../raft/types.ts';
import { noCounts, type TransportCounts } from './counts.ts';

/**
 * The interface through which the nodes of a group send messages to each other. Messages may be lost, delayed or
 * repeated, or arrive in a burst from a broker that hung (I2). Between two nodes they stay in order while the
 * connection lasts. Implementations take care of frames, subjects and signatures, and drop messages from another
 * cluster, group or incarnation.
 */
export interface Transport {
  /** Sends the messages of one turn to one peer. A batch has at most BATCH_BYTES_MAX bytes when encoded as JSON. */
  send(to: MemberId, batch: PeerBatch): void;
  /**
   * Sends a batch to a peer that may be gone. If nobody listens there any more, the listener soon gets `absent`. If it
   * gets nothing, the peer may or may not be running.
   */
  lookFor(peer: MemberId, batch: PeerBatch): void;
  /** Sends a hail to every node that uses this cluster's name, member or not. */
  hail(hail: DiscoveryMessage): void;
  /** Sets the listener. A later call replaces it. */
  listen(listener: TransportListener): void;
  /**
   * Resolves when everything sent so far has reached the socket. Null if it already has. A disk write blocks the event
   * loop, so callers wait for this before they write, to let the network work in the meantime.
   */
  handedOver(): Promise<void> | null;
  /** Whether another process runs as this very member, as after a machine was cloned. It takes a second at most. */
  isTaken(): Promise<boolean>;
  counts(): TransportCounts;
  /** Why no peer can be reached at the moment, as a text for people. Null if nothing is known to be wrong. */
  trouble(): string | null;
  close(): Promise<void>;
}

export interface PeerBatch {
  readonly raft: readonly Message[];
  /**
   * Questions and answers between nodes that are not part of consensus. They are plain
   * JSON, and each reader checks them.
   */
  readonly notes: readonly unknown[];
  /** The sender's own clock and its cluster time, in unix milliseconds. */
  readonly clockMs: number;
  readonly clusterMs: number;
}

export interface TransportListener {
  /** `incarnation` tells which start of the sender it comes from, if the transport knows that. */
  received(from: MemberId, batch: PeerBatch, incarnation?: number): void;
  /** The messages that were recently sent to this peer are certainly lost. */
  unreachable(peer: MemberId): void;
  /** The answer to `lookFor`: nobody listens in the peer's place. */
  absent(peer: MemberId): void;
  /** Any hail that arrived, not checked yet. */
  hailed(said: unknown): void;
  /**
   * Another process has run as this very member, and has sent later messages. `incarnation` is its start. The others
   * take what this process sends for late messages, and ignore it.
   */
  outrun?(incarnation: number): void;
}

/** Used by a node that has no peers or cannot reach them. */
export const noTransport: Transport = {
  send() {},
  lookFor() {},
  hail() {},
  listen() {},
  handedOver: () => null,
  isTaken: async () => false,
  counts: noCounts,
  trouble: () => 'its cluster has other members, but it was started without --nats-url and cannot reach them',
  close: async () => {},
};
