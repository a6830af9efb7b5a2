import type { ConnectedWorkers, LocalWorkers } from '../../dispatch/receivers.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import type { MemberId } from '../../raft/types.ts';
import { RECEIVERS_LEVEL } from '../../tasks/entry-version.ts';
import { SIGHTINGS_EVERY_MS } from '../limits.ts';
import { type MeasuredNote, measured } from '../log/peer-notes.ts';
import type { SharedParts } from '../shared-parts.ts';

interface ReceivingPlacesOptions extends Pick<SharedParts, 'core' | 'identity' | 'leadership' | 'meta' | 'replica'> {
  readonly receivers?: LocalWorkers | undefined;
  /** Without `isNews`, the note can wait for the next message. */
  readonly send: (to: MemberId, note: MeasuredNote, isNews: boolean) => void;
}

/** Connections end with the process, so this holds for one start of a node. */
interface Told {
  readonly programs: ConnectedWorkers;
  readonly incarnation: number;
}

/**
 * How many callbacks the programs that are connected to each node take at a time, by name. Each node tells its leader
 * when that changes, and once a second, so a new leader knows it soon. Nothing of this is in the log.
 */
export class ReceivingPlaces {
  readonly #options: ReceivingPlacesOptions;
  readonly #told = new Map<string, Told>();
  #toldTo: MemberId | null = null;
  /** Most nodes never have a program, and tell nothing. */
  #tellAtMs = Number.POSITIVE_INFINITY;
  /** Called when programs have come or gone. */
  changed: () => void = () => {};

  constructor(options: ReceivingPlacesOptions) {
    this.#options = options;
    options.receivers?.onChanged((_receiver, haveMoved) => {
      if (!haveMoved) return;
      this.#tellAtMs = 0;
      this.changed();
      options.replica.wake();
    });
  }

  /** Called after each turn. */
  turned(): void {
    const { core, identity, leadership, receivers, send } = this.#options;
    const { elsewhere } = leadership;
    if (receivers === undefined || this.#tellAtMs === Number.POSITIVE_INFINITY) return;
    if (core.monotonicMs < this.#tellAtMs && elsewhere === this.#toldTo) return;
    const isNews = this.#tellAtMs === 0 || elsewhere !== this.#toldTo;
    this.#tellAtMs = core.monotonicMs + SIGHTINGS_EVERY_MS;
    this.#toldTo = elsewhere;
    const { workers } = receivers;
    if (elsewhere === null) this.changed();
    else if (featureLevelOf(core.configuration) >= RECEIVERS_LEVEL)
      send(elsewhere, measured({ kind: 'receiving', programs: workers, incarnation: identity.incarnation }), isNews);
  }

  /** Even if the programs are the same, their node may get claims only since a moment ago. */
  heard(from: MemberId, told: Told): void {
    this.#told.set(nodeIdOf(from), told);
    this.changed();
  }

  #at(nodeId: string): ConnectedWorkers {
    const { core, receivers, meta } = this.#options;
    if (nodeId === nodeIdOf(core.self)) return receivers?.workers ?? {};
    const told = this.#told.get(nodeId);
    return told?.incarnation === meta().nodes[nodeId]?.incarnation ? (told?.programs ?? {}) : {};
  }

  /** The programs that are connected to any of these nodes. */
  programsAt(nodeIds: readonly string[]): ConnectedWorkers {
    const all: Record<string, ConnectedWorkers[string]> = {};
    for (const nodeId of nodeIds)
      for (const [receiver, { places, sinceMs }] of Object.entries(this.#at(nodeId))) {
        const known = all[receiver] ?? { places: 0, sinceMs };
        all[receiver] = { places: known.places + places, sinceMs: Math.min(known.sinceMs, sinceMs) };
      }
    return all;
  }

  /** How many callbacks the programs take that are connected to this node. */
  at(nodeId: string, receiver: string): number {
    const { core, receivers } = this.#options;
    return nodeId === nodeIdOf(core.self)
      ? (receivers?.slotsOf(receiver) ?? 0)
      : (this.#at(nodeId)[receiver]?.places ?? 0);
  }
}

const nodeIdOf = (member: MemberId): string => member.split('/')[0] ?? '';
