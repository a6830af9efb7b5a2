import type { Clock, Timer } from '../../clock.ts';
import { allMemberIds } from '../../raft/membership.ts';
import { isRecentlyActive } from '../../raft/progress.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import type { Incarnation, LogIndex, Member, MemberId, NodeId } from '../../raft/types.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import {
  ELECTION_TIMEOUT_MIN_MS,
  HANDOVER_AGAIN_MS,
  HANDOVER_MAX_MS,
  RETIRING_HEARD_MAX_MS,
  RETIRING_HEARD_MS,
  RETIRING_SAID_EVERY_MS,
} from '../limits.ts';
import { type MeasuredNote, measured } from '../log/peer-notes.ts';
import type { Replica } from '../log/replica.ts';

/**
 * A node that is about to end, that was drained by an operator, or that has no whole state does not lead and gets no
 * more claims. A node that is about to end says so again and again, because nobody writes that down. That a node is
 * drained is in the state.
 */
interface RetiringOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly incarnation: Incarnation;
  readonly meta: () => StateMeta;
  /** Whether the state of this node is damaged and has to come from another member. */
  readonly lacksState: () => boolean;
  readonly send: (to: MemberId, note: MeasuredNote) => void;
}

export class Retiring {
  readonly #options: RetiringOptions;
  readonly #handingOver: HandingOver;
  /** Other nodes that are about to end, with the start that said so. Later starts of them are not meant. */
  readonly #others = new Map<MemberId, number>();
  #isEnding = false;
  /** Nodes that have heard it. If one of them leads, the log has no claim for this node after that entry. */
  readonly #claimsThrough = new Map<MemberId, LogIndex>();
  #timer: Timer | null = null;

  constructor(options: RetiringOptions) {
    this.#options = options;
    const { replica, clock, lacksState } = options;
    const { self } = replica.core;
    this.#handingOver = new HandingOver({
      replica,
      clock,
      isWanted: () => this.#isEnding || lacksState() || this.#isDrained(self.split('/')[0] ?? ''),
      mayLead: (member) => !this.isRetired(member) && !this.#isDrained(member.nodeId),
    });
  }

  /** Whether this member must not get any more claims. */
  isRetired(member: Member): boolean {
    const id = memberIdOf(member);
    const { replica, meta } = this.#options;
    if (id === replica.core.self) return this.#isEnding;
    const said = this.#others.get(id);
    return said !== undefined && said === meta().nodes[member.nodeId]?.incarnation;
  }

  heard(from: MemberId, incarnation: number): void {
    const members = allMemberIds(this.#options.replica.core.configuration);
    for (const known of this.#others.keys()) if (!members.includes(known)) this.#others.delete(known);
    if (!members.includes(from)) return;
    this.#others.set(from, incarnation);
    const { replica, send } = this.#options;
    send(from, measured({ kind: 'retired', lastIndex: replica.core.log.lastIndex }));
  }

  /** Another node has heard that this one is about to end. */
  answered(from: MemberId, lastIndex: LogIndex): void {
    if (!this.#claimsThrough.has(from)) this.#claimsThrough.set(from, lastIndex);
  }

  /** Called after each turn. */
  look(): void {
    this.#handingOver.look();
  }

  /** This process is about to end. Resolves when this node does not lead any more, or when no other node could. */
  async begin(): Promise<void> {
    const { replica, clock } = this.#options;
    const wait = (ms: number): Promise<void> => new Promise((resolve) => clock.setTimer(ms, resolve));
    this.#isEnding = true;
    replica.take({ type: 'retire' });
    this.#say();
    // Other nodes may be ending too. After this time they have said so. To hand leadership to one of them would take
    // longer than to end.
    await wait(RETIRING_HEARD_MS);
    await this.#handingOver.now();
    // Claims that were made for this node before its leader heard of this should still be sent here. Giving them back
    // would make them late.
    const untilMs = clock.monotonicMs() + RETIRING_HEARD_MAX_MS;
    while (this.#isAwaitingClaims && clock.monotonicMs() < untilMs) await wait(RETIRING_HEARD_MS);
  }

  get #isAwaitingClaims(): boolean {
    const { core, appliedIndex } = this.#options.replica;
    const leader = core.role.context.leader as MemberId | null;
    if (leader === null || leader === core.self) return false;
    const throughIndex = this.#claimsThrough.get(leader);
    return throughIndex === undefined || appliedIndex < throughIndex;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #say(): void {
    const { replica, clock, incarnation, send } = this.#options;
    const { configuration, self } = replica.core;
    const note = measured({ kind: 'retiring', incarnation });
    for (const member of allMemberIds(configuration)) if (member !== self) send(member, note);
    this.#timer = clock.setTimer(RETIRING_SAID_EVERY_MS, () => this.#say());
  }

  #isDrained(nodeId: string): boolean {
    return this.#options.meta().drained?.includes(nodeId) === true;
  }
}

interface HandingOverOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /** Whether this node must not lead any more. */
  readonly isWanted: () => boolean;
  /** Whether that member may lead. Some would hand leadership on at once. */
  readonly mayLead: (member: Member) => boolean;
}

/**
 * Hands leadership to another node, if this one must not lead any more. It tries the voter with the most complete log
 * first (thesis §3.10), until another node leads.
 */
class HandingOver {
  readonly #options: HandingOverOptions;
  #running = false;

  constructor(options: HandingOverOptions) {
    this.#options = options;
  }

  /** May be called at any time. It tries in the background for as long as this is wanted. */
  look(): void {
    if (this.#running || !this.#leadsUnwanted) return;
    this.#running = true;
    void this.#try(() => this.#leadsUnwanted).then(() => {
      this.#running = false;
    });
  }

  /** Resolves when another node leads, when no other node could, or after HANDOVER_MAX_MS. */
  async now(): Promise<void> {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + HANDOVER_MAX_MS;
    await this.#try(() => this.#leadsUnwanted && this.#candidates().length > 0 && clock.monotonicMs() < untilMs);
  }

  get #leadsUnwanted(): boolean {
    return this.#options.replica.isLeading && this.#options.isWanted();
  }

  async #try(goesOn: () => boolean): Promise<void> {
    const { replica, clock } = this.#options;
    for (let tries = 0; goesOn(); tries += 1) {
      const candidates = this.#candidates();
      // If one does not take over, the next one is tried.
      const nodeId = candidates[tries % candidates.length];
      if (nodeId !== undefined && (await replica.transferTo(nodeId)).kind === 'done') return;
      await new Promise<void>((resolve) => clock.setTimer(HANDOVER_AGAIN_MS, resolve));
    }
  }

  #candidates(): readonly NodeId[] {
    const { replica, mayLead } = this.#options;
    const { configuration, leading, self, monotonicMs } = replica.core;
    const there = configuration.members.flatMap((member) => {
      const progress = leading?.peers.get(memberIdOf(member));
      if (member.kind !== 'voter' || memberIdOf(member) === self || progress === undefined || !mayLead(member))
        return [];
      return isRecentlyActive(progress, monotonicMs, ELECTION_TIMEOUT_MIN_MS)
        ? [{ nodeId: member.nodeId, progress }]
        : [];
    });
    return there.sort((a, b) => b.progress.matchIndex - a.progress.matchIndex).map(({ nodeId }) => nodeId);
  }
}
