import type { RaftRoleAction, RaftRoleEvent } from '../../machines/raft-role.ts';
import { invariant } from '../lib/base/invariant.ts';
import type { RaftCore, ReadIndexBatch } from './core.ts';
import { HELD_MESSAGES_MAX } from './limits.ts';
import { allMemberIds, configurationAt, mayCampaign } from './membership.ts';
import type { Message, MessageBody } from './messages.ts';
import type { Effect, Proposal } from './ports.ts';
import { voterSetsOf } from './quorum.ts';
import { appendEntry, truncateFrom } from './raft-log.ts';
import { type RaftRole, roleOf, transitionRole } from './role.ts';
import type { Configuration, Entry, EntryKind, HardState, LogIndex, MemberId, Term } from './types.ts';

/**
 * Collects the effects of one Raft step, and provides the operations that produce them. Every call of `step` creates a
 * new instance.
 */
export class StepEffects {
  readonly core: RaftCore;
  readonly #executeAction: (ctx: StepEffects, action: RaftRoleAction) => void;
  readonly #before: { readonly role: RaftRole; readonly term: Term; readonly leader: string | null };
  readonly #messages: Message[] = [];
  readonly #otherEffects: Effect[] = [];
  #entries: Entry[] = [];
  #hardState: HardState | undefined;
  /**
   * The payload of the role machine event being processed. The resulting action consumes the proposals or reads from
   * here.
   */
  incomingProposals: readonly Proposal[] = [];
  incomingReads: ReadIndexBatch | null = null;
  /**
   * Set when a committed configuration no longer includes this member. The role changes to `removed` at the end of the
   * step, after the messages to the peers have been queued.
   */
  removed = false;

  constructor(core: RaftCore, executeAction: (ctx: StepEffects, action: RaftRoleAction) => void) {
    this.core = core;
    this.#executeAction = executeAction;
    this.#before = { role: this.role, term: this.term, leader: core.role.context.leader };
  }

  get role(): RaftRole {
    return roleOf(this.core.role);
  }
  get term(): Term {
    return this.core.role.context.term;
  }
  get leader(): MemberId | null {
    return this.core.role.context.leader as MemberId | null;
  }
  get nowMs(): number {
    return this.core.monotonicMs;
  }

  /**
   * Sends an event to the role machine, which is the only way to change role, term or vote (invariant I8). Returns
   * whether the transition produced any action.
   */
  transition(event: RaftRoleEvent): boolean {
    const { core } = this;
    core.tracedEvents?.push(event);
    const { snapshot, actions } = transitionRole(core.role, event);
    invariant(snapshot.context.term >= this.term, 'I8', `term went back from ${this.term} to ${snapshot.context.term}`);
    core.role = snapshot;
    for (const action of actions) this.#executeAction(this, action);
    return actions.length > 0;
  }

  persistHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  emit(effect: Effect): void {
    this.#otherEffects.push(effect);
  }

  /** Sends a message that does not depend on a disk write. */
  send(to: MemberId, body: MessageBody): void {
    this.#messages.push({ from: this.core.self, to, term: this.term, ...body });
  }

  /**
   * Sends a message once all writes so far are durable. Votes, acknowledgements and all other messages that depend on
   * the current term are sent this way (invariants I1 and I8).
   */
  sendWhenDurable(to: MemberId, body: MessageBody): void {
    const { core } = this;
    const persistId = core.lastPersistId + (this.#hasWrites ? 1 : 0);
    if (!this.#hasWrites && core.pendingWrites.length === 0) this.send(to, body);
    else if (core.heldMessages.length < HELD_MESSAGES_MAX) {
      // If the buffer is full, the message is dropped. Raft tolerates message loss (invariant I2).
      core.heldMessages.push({ persistId, message: { from: core.self, to, term: this.term, ...body } });
    }
  }

  get #hasWrites(): boolean {
    return this.#hardState !== undefined || this.#entries.length > 0;
  }

  /**
   * Sends the held messages whose writes are now durable. Messages from an earlier term are obsolete and are dropped.
   */
  releaseHeld(throughPersistId: number): void {
    const { heldMessages } = this.core;
    let count = 0;
    while (heldMessages[count] !== undefined && (heldMessages[count]?.persistId ?? 0) <= throughPersistId) count += 1;
    for (const { message } of heldMessages.splice(0, count))
      if (message.term === this.term) this.#messages.push(message);
  }

  /** Appends a new entry to the leader's log (Leader Append-Only). */
  append(kind: EntryKind, data: string): LogIndex {
    const { log, leading, monotonicMs, timings } = this.core;
    const index = log.lastIndex + 1;
    if (leading !== null) {
      // Some client responses wait for heartbeat responses, which report each peer's applied index (decision 0007). So
      // the next heartbeat must not use the longer interval of an idle leader.
      leading.appendedAtMs = monotonicMs;
      leading.heartbeatDueAtMs = Math.min(leading.heartbeatDueAtMs, monotonicMs + timings.heartbeatMs);
    }
    this.#write({ index, term: this.term, kind, data });
    return index;
  }

  /**
   * Appends the leader's entries to a follower's log. The caller has already skipped duplicates and truncated conflicts
   * (paper §5.3).
   */
  appendFrom(entries: readonly Entry[]): void {
    for (const entry of entries) this.#write(entry);
  }

  #write(entry: Entry): void {
    appendEntry(this.core.log, entry);
    this.#entries.push(entry);
    if (entry.kind === 'configuration') this.#adopt(entry.index, JSON.parse(entry.data) as Configuration);
  }

  truncateFrom(index: LogIndex): void {
    const { core } = this;
    invariant(index > core.commitIndex, 'I2', `entry ${index} is committed (${core.commitIndex}) and would be removed`);
    truncateFrom(core.log, index);
    const kept = this.#entries.findIndex((entry) => entry.index >= index);
    if (kept >= 0) this.#entries.length = kept;
    core.durableIndex = Math.min(core.durableIndex, index - 1);
    for (const persist of core.pendingWrites) persist.lastIndex = Math.min(persist.lastIndex, index - 1);
    const before = configurationAt(core.configurations, index - 1);
    if (core.configurations.at(-1) !== before) {
      core.configurations = core.configurations.filter((placed) => placed.index < index);
      // The truncated configuration was never committed, so the previous one takes effect again (known bug 7).
      this.#activateConfiguration(before?.configuration ?? { members: [] }, before?.index ?? 0);
    }
  }

  /** A configuration takes effect, and defines the quorum, as soon as it is appended (paper §6; known bug 6). */
  #adopt(index: LogIndex, configuration: Configuration): void {
    this.core.configurations.push({ index, configuration });
    this.#activateConfiguration(configuration, index);
  }

  /** Adopts a snapshot's configuration, which is the one that was in effect at the snapshot's index. */
  adoptFromSnapshot(index: LogIndex, configuration: Configuration): void {
    this.core.configurations = [{ index, configuration }];
    this.#activateConfiguration(configuration, index);
  }

  #activateConfiguration(configuration: Configuration, index: LogIndex): void {
    const { core } = this;
    core.configuration = configuration;
    core.voters = voterSetsOf(configuration);
    this.emit({ type: 'configuration-changed', placed: { index, configuration } });
    this.syncRoleWithConfiguration();
  }

  /**
   * Promotes or demotes this member according to whether it may campaign under the current configurations. A leader
   * ignores both events, and leads until a configuration that excludes it is committed.
   */
  syncRoleWithConfiguration(): void {
    const { configuration, configurations, commitIndex, self } = this.core;
    if (allMemberIds(configuration).includes(self)) {
      // A removal may have been committed earlier in this step, but a newer configuration includes this member again.
      this.removed = false;
      if (this.role === 'removed') this.transition({ type: 'READMITTED' });
    }
    if (mayCampaign(configurations, commitIndex, self)) this.transition({ type: 'PROMOTED' });
    else this.transition({ type: 'DEMOTED' });
  }

  /** Finishes the step and returns its effects, in the order documented on `Effect`. */
  finish(): readonly Effect[] {
    const { core } = this;
    const effects: Effect[] = [];
    if (this.#messages.length > 0) effects.push({ type: 'send', messages: this.#messages });
    if (this.#hasWrites) {
      core.lastPersistId += 1;
      const persistId = core.lastPersistId;
      core.pendingWrites.push({ persistId, lastIndex: core.log.lastIndex, term: this.term, sinceMs: core.monotonicMs });
      effects.push({
        type: 'persist',
        persistId,
        entries: this.#entries,
        ...(this.#hardState === undefined ? {} : { hardState: this.#hardState }),
      });
    }
    const { role, term, leader } = this;
    if (role !== this.#before.role || term !== this.#before.term || leader !== this.#before.leader) {
      effects.push({ type: 'role-changed', role, term, leader });
    }
    effects.push(...this.#otherEffects);
    const applicable = Math.min(core.commitIndex, core.durableIndex);
    if (applicable > core.reportedCommitIndex) {
      core.reportedCommitIndex = applicable;
      effects.push({ type: 'committed', index: applicable });
    }
    return effects;
  }
}
