import type { Configuration } from '../raft/types.ts';
import type { DiskPart, FailingDisk } from './disk.ts';
import type { EventQueue } from './event-queue.ts';
import type { Host } from './host.ts';
import type { NetworkFaults } from './network.ts';
import type { HostedProcess } from './process.ts';
import type { CorruptionSite } from './snapshot-pieces.ts';

export type AnyHost = Host<FailingDisk, HostedProcess>;

/** The interface that fault injection needs from a simulated world. It is the same for all kinds of processes. */
export interface FaultyWorld {
  readonly queue: EventQueue;
  readonly network: NetworkFaults;
  readonly hosts: readonly AnyHost[];
  readonly leader: AnyHost | null;
  /** The member removal that is in progress, if any. */
  readonly removing: { readonly host: Pick<AnyHost, 'incarnation'>; readonly incarnation: number } | null;
  /** Returns all configurations that are active on some node or may become active again. */
  configurations(): Iterable<Configuration>;
  start(host: AnyHost): void;
  stop(host: AnyHost, surviving?: number): void;
  wipe(host: AnyHost): void;
  loseTail(host: AnyHost, count: number): void;
  /**
   * Fences a node with an outdated data directory, as if its peers had reported a later incarnation. The node restarts,
   * and its messages are accepted again.
   */
  fence(host: AnyHost): void;
  /**
   * Captures a part of a node's disk, and returns a function that restores it while the node is down. That function
   * returns false if the part would be inconsistent with the rest of the disk.
   */
  capturePart(host: AnyHost, part: DiskPart): () => boolean;
  /** Whether the world has been healed, so that no more faults occur. */
  isHealed: boolean;
  /** Clients send no requests until this time. */
  clientsIdleUntilMs?: number;
  /** Corrupts a log row. Returns false if the row does not exist. */
  corruptRow?(host: AnyHost, back: number): boolean;
  /** Returns the last log index on the host's disk. */
  logEnd?(host: AnyHost): number;
  /** A one-shot hook, called when a leader appends a configuration. */
  onChange?: ((leader: AnyHost) => void) | null;
  /** A one-shot hook, called when a candidate requests votes. */
  onCandidate?: ((candidate: AnyHost) => void) | null;
  /** How snapshot chunks are corrupted, or null if they arrive intact. */
  chunkCorruption?: { readonly share: number; readonly where: CorruptionSite } | null;
  note(host: AnyHost | null, kind: string, a: number, b: number, more?: () => object): void;
}
