import type { Clock } from '../../clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import { allMemberIds, isJoint } from '../../raft/membership.ts';
import { isRecentlyActive } from '../../raft/progress.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import { roleOf } from '../../raft/role.ts';
import type { Configuration, LogIndex, MemberId } from '../../raft/types.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { ClusterStatus } from '../api.ts';
import { NODE_LOST_MS, SIGHTING_KNOWN_MS, SIGHTINGS_EVERY_MS } from '../limits.ts';
import type { Leadership } from '../log/leadership.ts';
import { type InFlightLimit, type MeasuredNote, measured, type Sighting } from '../log/peer-notes.ts';
import type { NodeParts } from '../node-parts.ts';

interface StatusSource {
  readonly core: RaftCore;
  readonly identity: NodeParts['identity'];
  readonly replica: { readonly appliedIndex: LogIndex };
  readonly meta: () => StateMeta;
}

/** Returns the cluster as this node sees it, and as its leader has told it. */
export function statusOf({ core, identity, replica, meta }: StatusSource, sightings: Sightings): ClusterStatus {
  const { schedulingPaused, limits, drained = [] } = meta();
  const { term, leader } = core.role.context;
  const role = roleOf(core.role);
  return {
    clusterId: identity.clusterId,
    nodeId: identity.nodeId,
    role,
    term,
    leaderId: leader === null ? null : (leader.split('/')[0] ?? null),
    commitIndex: core.commitIndex,
    appliedIndex: replica.appliedIndex,
    schedulingPaused: schedulingPaused === true,
    ...(limits === undefined ? {} : { limits }),
    members: core.configuration.members.map((member) => {
      const { nodeId, instance, kind } = member;
      const id = memberIdOf(member);
      const { httpUrl, matchIndex, lagMs, alive } = sightings.of(id);
      return {
        nodeId,
        instance,
        drained: drained.includes(nodeId),
        kind,
        role: id === core.self ? role : id === leader ? 'leader' : null,
        httpUrl,
        matchIndex,
        lagMs,
        alive,
      };
    }),
  };
}

/** The status of a node that has not begun yet. */
export const statusBefore = ({ nodeId }: Pick<NodeParts['identity'], 'nodeId'>): ClusterStatus => ({
  clusterId: '',
  nodeId,
  role: 'learner',
  term: 0,
  leaderId: null,
  commitIndex: 0,
  appliedIndex: 0,
  schedulingPaused: false,
  members: [],
});

interface SightingsOptions {
  readonly core: RaftCore;
  readonly clock: Clock;
  readonly leadership: Leadership;
  readonly httpUrl: (() => string | null) | null;
  /** The limit that this node advertises to the leader, if any. */
  readonly inFlight?: InFlightLimit | undefined;
  /** Unless `isUrgent` is set, the message waits for the next batch. */
  readonly send: (to: MemberId, note: MeasuredNote, isUrgent: boolean) => void;
}

/** Older versions tell the address they listen on. A wildcard address would lead each reader to their own machine. */
const WILDCARD_URL = /^http:\/\/(?:0\.0\.0\.0|\[::\])(?=[:/]|$)/;
/** Sent by a node that has a limit to advertise but no URL. Every version requires a URL, and ignores this one. */
const NO_URL = 'http://0.0.0.0';

/**
 * The status of each member, as any node can report it. Only the leader hears from all members. Each node tells it its
 * HTTP URL, and the leader tells everybody what it knows. From this, a node also learns that the leader hears it.
 */
export class Sightings {
  readonly #options: SightingsOptions;
  /** These are kept when the leader changes, so that the next one can tell them. */
  readonly #urls = new Map<MemberId, string>();
  #told: { readonly by: MemberId; readonly atMs: number; readonly all: readonly Sighting[] } | null = null;
  #tellAtMs = 0;
  /** The last term whose leader was sent this node's limit. */
  #advertisedTerm: number | null = null;

  constructor(options: SightingsOptions) {
    this.#options = options;
  }

  /**
   * Called after each turn. The note travels with the next heartbeat or its answer, because it is not worth a message
   * of its own. Only a new leader is sent this node's limit immediately.
   */
  turned(): void {
    const { core, leadership, httpUrl, inFlight, send } = this.#options;
    const { elsewhere, term } = leadership;
    const isUrgent = inFlight !== undefined && elsewhere !== null && term !== this.#advertisedTerm;
    if (core.monotonicMs < this.#tellAtMs && !isUrgent) return;
    this.#tellAtMs = core.monotonicMs + SIGHTINGS_EVERY_MS;
    const url = httpUrl?.() ?? null;
    if (elsewhere !== null) {
      this.#advertisedTerm = term;
      if (inFlight !== undefined)
        send(elsewhere, measured({ kind: 'here', httpUrl: url ?? NO_URL, inFlight }), isUrgent);
      else if (url !== null) send(elsewhere, measured({ kind: 'here', httpUrl: url }), false);
    } else if (core.leading !== null) {
      const members = allMemberIds(core.configuration).map((member) => this.of(member));
      const note = measured({ kind: 'seen', members });
      for (const peer of core.leading.peers.keys()) send(peer, note, false);
    }
  }

  here(from: MemberId, httpUrl: string): void {
    const members = allMemberIds(this.#options.core.configuration);
    if (!members.includes(from) || WILDCARD_URL.test(httpUrl)) return;
    this.#urls.set(from, httpUrl);
    for (const known of this.#urls.keys()) if (!members.includes(known)) this.#urls.delete(known);
  }

  seen(from: MemberId, all: readonly Sighting[]): void {
    const { core, leadership, clock } = this.#options;
    if (from !== leadership.elsewhere) return;
    this.#told = { by: from, atMs: clock.monotonicMs(), all };
    const own = all.find(({ member }) => member === core.self);
    // Without an entry that this node acknowledged to it, the leader only knows since when it leads.
    if (own?.matchIndex && own.lagMs !== null) leadership.answered(own.lagMs);
    for (const { member, httpUrl } of all) if (httpUrl !== null) this.here(member, httpUrl);
  }

  of(member: MemberId): Sighting {
    const { core, httpUrl } = this.#options;
    if (member === core.self) {
      return { member, httpUrl: httpUrl?.() ?? null, matchIndex: core.durableIndex, lagMs: 0, alive: true };
    }
    const url = this.#urls.get(member) ?? null;
    const progress = core.leading?.peers.get(member);
    if (progress !== undefined) {
      const lagMs = Math.round(core.monotonicMs - progress.lastContactAtMs);
      const alive = isRecentlyActive(progress, core.monotonicMs, NODE_LOST_MS);
      return { member, httpUrl: url, matchIndex: progress.matchIndex, lagMs, alive };
    }
    if (member === this.#options.leadership.elsewhere) return this.#leader(member, url);
    const told = this.#freshWord?.all.find((one) => one.member === member);
    return { ...(told ?? { member, matchIndex: null, lagMs: null, alive: false }), httpUrl: url };
  }

  #leader(member: MemberId, httpUrl: string | null): Sighting {
    const { core, clock } = this.#options;
    // A follower gets the time from its core only now and then, so this asks the clock.
    const lagMs = core.leaderContact === null ? null : Math.round(clock.monotonicMs() - core.leaderContact.atMs);
    const matchIndex = this.#freshWord?.all.find((one) => one.member === member)?.matchIndex ?? null;
    return { member, httpUrl, matchIndex, lagMs, alive: lagMs !== null && lagMs < NODE_LOST_MS };
  }

  /** Returns what the present leader has told lately. */
  get #freshWord() {
    const { leadership, clock } = this.#options;
    const told = this.#told;
    if (told === null || told.by !== leadership.elsewhere) return null;
    return clock.monotonicMs() - told.atMs < SIGHTING_KNOWN_MS ? told : null;
  }
}

interface MembersToldOptions {
  readonly core: Pick<RaftCore, 'configuration' | 'configurations' | 'commitIndex' | 'leading'>;
  readonly events: { membersChanged(configuration: Configuration): void };
}

/**
 * Reports the members whenever they have changed for good. Only the leader reports; the others just remember it, so
 * that the next leader does not report it again.
 */
export class MembersTold {
  readonly #options: MembersToldOptions;
  #known: Configuration;

  constructor(options: MembersToldOptions) {
    this.#options = options;
    this.#known = options.core.configuration;
  }

  /** Called after each turn. */
  look(): void {
    const { core, events } = this.#options;
    const { configuration } = core;
    if (configuration === this.#known) return;
    if (isJoint(configuration) || (core.configurations.at(-1)?.index ?? 0) > core.commitIndex) return;
    this.#known = configuration;
    if (core.leading !== null) events.membersChanged(configuration);
  }
}
