import { memberIdOf } from '../../raft/quorum.ts';
import { type InstanceId, type MemberId, memberId, type NodeId } from '../../raft/types.ts';
import type { LeaderMark } from '../../transport/transport.ts';
import type { NodeContext } from '../replication/node-context.ts';

const isNewer = (mark: LeaderMark, than: LeaderMark | null): boolean =>
  than === null || mark.term > than.term || (mark.term === than.term && mark.throughMs > than.throughMs);

/**
 * Tracks when the cluster last had a working leader (decision 0043). The history accounts for all downtime before that
 * mark. Only a leader advances it. It travels with heartbeats and votes, so a restarted node learns it from a survivor.
 */
export class LeaderMarks {
  readonly #options: Pick<NodeContext, 'core' | 'meta'>;
  #own: LeaderMark | null;
  readonly #ofVoters = new Map<MemberId, LeaderMark>();

  constructor(options: Pick<NodeContext, 'core' | 'meta'>, restored: LeaderMark | null) {
    this.#options = options;
    this.#own = restored;
  }

  /** What this node has had from a leader. Null if it has seen none, and has no usable file. */
  get own(): LeaderMark | null {
    return this.#own;
  }

  /** The current leader's mark wins even if it is earlier, because its clock may have stepped back. */
  onLeaderMark({ term, throughMs }: LeaderMark): void {
    const mark = { term, throughMs };
    if (term === this.#options.core.role.context.term || isNewer(mark, this.#own)) this.#own = mark;
  }

  onVote(from: MemberId, mark: LeaderMark): void {
    const members = this.#options.core.configuration.members.map(memberIdOf);
    this.#ofVoters.set(from, mark);
    for (const known of this.#ofVoters.keys()) if (!members.includes(known)) this.#ofVoters.delete(known);
  }

  /**
   * Called by a new leader, to take the newest mark of its voters. A member that is recorded as away has missed a leader's
   * later work, so its mark is stale. The winner's own is not: it would lack that record, and could not have won.
   */
  adoptNewest(): LeaderMark | null {
    const { members = [] } = this.#options.meta();
    for (const { nodeId, instance, away } of members) {
      const mark = this.#ofVoters.get(memberId(nodeId as NodeId, instance as InstanceId));
      if (away === undefined && mark !== undefined && isNewer(mark, this.#own))
        this.#own = { term: mark.term, throughMs: mark.throughMs };
    }
    this.#ofVoters.clear();
    return this.#own;
  }
}
