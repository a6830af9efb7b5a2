import type { RaftCore } from '../../../src/raft/core.ts';
import type { Message } from '../../../src/raft/messages.ts';
import type { RaftInitialState } from '../../../src/raft/ports.ts';
import { roleOf } from '../../../src/raft/role.ts';
import type { Configuration, LogIndex, MemberId } from '../../../src/raft/types.ts';
import type { DiskWrite, SimulatedDisk, StoredState } from '../../../src/sim/disk.ts';
import type { InvariantChecker } from '../../../src/sim/world.ts';
import { checkCommit } from './commits.ts';
import { checkElected } from './elections.ts';
import { createRaftHistory, memberHistoryOf, type RaftHistory, termHistoryOf } from './history.ts';
import { copyLogImage, lastIndexOf, putEntry, truncateAfter } from './log-image.ts';
import { assertRule } from './rule.ts';
import { checkSentMessage } from './sent-messages.ts';
import { checkLeaderWrite, checkLogMatching, isLeaderOfTerm } from './writes.ts';

/**
 * Checks the guarantees of paper Figure 3 and xcron's own consensus invariants. Each check is incremental, so all of
 * them can run after every step.
 */
export class RaftSafetyChecker implements InvariantChecker {
  readonly history: RaftHistory = createRaftHistory();

  started(id: MemberId, start: Omit<RaftInitialState, 'self' | 'featureLevel'>): void {
    const member = memberHistoryOf(this.history, id);
    member.log = copyLogImage(member.durable);
    member.role = '';
    member.commitIndex = start.appliedIndex;
    member.appliedIndex = start.appliedIndex;
    assertRule(
      start.hardState.term >= member.durableTerm,
      'Nothing Goes Back',
      () => `${id} starts in term ${start.hardState.term}, and had ${member.durableTerm} on its disk`,
    );
    member.term = start.hardState.term;
  }

  /**
   * Checks role and term changes, including the votes behind an election. Called after a step, before its effects are
   * executed.
   */
  checkRole(id: MemberId, core: RaftCore): void {
    const member = memberHistoryOf(this.history, id);
    const role = roleOf(core.role);
    const { term } = core.role.context;
    // In one step, a leader may commit earlier entries and write new ones as a result, so check the commit first.
    if (role === 'leader' && member.role === 'leader') this.checkProgress(id, core);
    if (role === member.role && term === member.term) return;
    assertRule(term >= member.term, 'Nothing Goes Back', () => `${id} went from term ${member.term} to ${term}`);
    const elected = role === 'leader' && (member.role !== 'leader' || term !== member.term);
    member.role = role;
    member.term = term;
    if (elected) checkElected(this.history, member, term);
  }

  /** Checks the member's commit index. Called after a step. */
  checkProgress(id: MemberId, core: RaftCore): void {
    const member = memberHistoryOf(this.history, id);
    const { commitIndex } = core;
    if (commitIndex === member.commitIndex) return;
    assertRule(
      commitIndex > member.commitIndex,
      'Nothing Goes Back',
      () => `${id} had committed ${member.commitIndex}, now ${commitIndex}`,
    );
    checkCommit(this.history, member, commitIndex);
    member.commitIndex = commitIndex;
  }

  sent(message: Message): void {
    checkSentMessage(this.history, memberHistoryOf(this.history, message.from), message);
  }

  writes(id: MemberId, write: DiskWrite): void {
    const member = memberHistoryOf(this.history, id);
    if (write.kind === 'install') return;
    for (const entry of write.entries) {
      Object.freeze(entry);
      checkLeaderWrite(this.history, member, entry);
      const chain = putEntry(member.log, entry);
      checkLogMatching(this.history, member, entry, chain);
      if (isLeaderOfTerm(this.history, member, entry.term))
        termHistoryOf(this.history, entry.term).chains[entry.index] = chain;
    }
  }

  becameDurable(id: MemberId, write: DiskWrite): void {
    const member = memberHistoryOf(this.history, id);
    if (write.kind === 'install') {
      const { index, configuration } = write.state;
      const image = {
        chains: this.history.committed.slice(0, index + 1),
        terms: [],
        configurations: configuration === null ? [] : [configuration],
      };
      member.durable = image;
      member.log = copyLogImage(image);
      member.appliedIndex = index;
      return;
    }
    for (const entry of write.entries) putEntry(member.durable, entry);
    if (write.hardState === undefined) return;
    const { term, votedFor } = write.hardState;
    assertRule(
      term > member.durableTerm ||
        (term === member.durableTerm && (member.durableVote === null || votedFor === member.durableVote)),
      'One Vote A Term',
      () =>
        `${id} writes a vote for ${votedFor} in term ${term} over one for ${member.durableVote} in ${member.durableTerm}`,
    );
    member.durableTerm = term;
    member.durableVote = votedFor;
  }

  lost(id: MemberId, lastIndex: LogIndex): void {
    truncateAfter(memberHistoryOf(this.history, id).durable, lastIndex);
  }

  onRollback(id: MemberId, { base, entries, hardState }: Pick<SimulatedDisk, 'base' | 'entries' | 'hardState'>): void {
    const member = memberHistoryOf(this.history, id);
    const configurations = base.configuration === null ? [] : [base.configuration];
    member.durable = { chains: this.history.committed.slice(0, base.index + 1), terms: [], configurations };
    for (const entry of entries) putEntry(member.durable, entry);
    [member.durableTerm, member.durableVote, member.term] = [hardState.term, hardState.votedFor, hardState.term];
  }

  applied(id: MemberId, index: LogIndex, hash: number): void {
    const member = memberHistoryOf(this.history, id);
    assertRule(
      index === member.appliedIndex + 1,
      'State Machine Safety',
      () => `${id} applies ${index} after ${member.appliedIndex}`,
    );
    assertRule(
      this.history.committed[index] !== undefined && this.history.committed[index] === member.log.chains[index],
      'State Machine Safety',
      () => `${id} applies entry ${index}, which is not what was committed there`,
    );
    const known = this.history.stateHash[index];
    assertRule(
      known === undefined || known === hash,
      'State Machine Safety',
      () => `${id} has another state at ${index}`,
    );
    this.history.stateHash[index] = hash;
    member.appliedIndex = index;
  }

  installs(id: MemberId, state: StoredState): void {
    const member = memberHistoryOf(this.history, id);
    assertRule(
      this.history.stateHash[state.index] === state.hash,
      'State Machine Safety',
      () => `${id} installs a state that nobody had at ${state.index}`,
    );
    assertRule(
      state.index > member.commitIndex,
      'Nothing Goes Back',
      () =>
        `${id} committed ${member.commitIndex} and installs a snapshot of ${state.index} (its log ends at ${lastIndexOf(member.log)})`,
    );
  }

  *configurations(): Iterable<Configuration> {
    for (const { log } of this.history.members.values()) {
      for (const { configuration } of log.configurations.slice(-3)) yield configuration;
    }
  }
}
