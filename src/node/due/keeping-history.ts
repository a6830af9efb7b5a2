import type { LeaderPredecessor } from '../../raft/core.ts';
import { configurationAt, featureLevelOf, isJoint } from '../../raft/membership.ts';
import { isRecentlyActive } from '../../raft/progress.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import type { Configuration, Member, MemberId } from '../../raft/types.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { Election, RecordedMember } from '../../tasks/cluster-history.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import { HISTORY_LEVEL } from '../../tasks/entry-version.ts';
import type { TaskEvent } from '../../tasks/event.ts';
import { diffMembers, findRequester } from '../../tasks/member-changes.ts';
import { HISTORY_LOOK_MS, MEMBER_SILENT_MS, NODE_LOST_MS, PRESENCE_LOOK_MS } from '../limits.ts';
import { proposed } from '../log/proposal-queue.ts';
import type { Replica } from '../log/replica.ts';
import type { NodeParts } from '../node-parts.ts';

export interface KeepingHistoryOptions {
  readonly identity: NodeParts['identity'];
  readonly projection: Projection;
  readonly replica: Replica;
  /** Whether this member has said that it is about to end. */
  readonly isRetired: (member: Member) => boolean;
}

/**
 * A leader writes into the log why it leads, and who the members are. It compares the committed configuration with the
 * members that the state knows. So what its predecessor could not write any more is written by the next leader. Nothing
 * waits for this.
 */
export class KeepingHistory {
  readonly #options: KeepingHistoryOptions;
  /** A number that rises when this node begins or stops leading. */
  #round = 0;
  /** Another node leads, or something is being written. */
  #isStill = true;
  /** When to look again, if the configuration is still the same. */
  #lookAtMs = 0;
  #seen: Configuration | null = null;
  #presenceAtMs = 0;
  #isElectionTold = false;
  /** Members that were away, and answered when this node last looked. */
  readonly #back = new Set<MemberId>();

  constructor(options: KeepingHistoryOptions) {
    this.#options = options;
  }

  begin(): void {
    this.#round += 1;
    this.#isStill = false;
    this.#lookAtMs = 0;
    this.#presenceAtMs = 0;
    this.#isElectionTold = false;
    this.#back.clear();
  }

  end(): void {
    this.#round += 1;
    this.#isStill = true;
  }

  /** Called after each turn. */
  turned(): void {
    const { replica, identity } = this.#options;
    const { core } = replica;
    if (this.#isStill) return;
    const configuration = configurationAt(core.configurations, core.commitIndex)?.configuration ?? null;
    if (configuration === this.#seen && core.monotonicMs < this.#lookAtMs) return;
    this.#lookAtMs = core.monotonicMs + HISTORY_LOOK_MS;
    this.#seen = configuration;
    // Members of the released version do not know the history.
    if (configuration === null || featureLevelOf(configuration) < HISTORY_LEVEL) return;
    const events = [...this.#election(configuration), ...this.#members(configuration)];
    if (events.length === 0) return;
    const round = this.#round;
    this.#isStill = true;
    void proposed(replica, { requires: [], events, by: `node:${identity.nodeId}` }).then(({ kind }) => {
      if (this.#round !== round) return;
      this.#isStill = false;
      if (kind === 'applied') this.#isElectionTold = true;
    });
  }

  #election({ members }: Configuration): readonly TaskEvent[] {
    const { identity, projection, replica, isRetired } = this.#options;
    const { leading, role } = replica.core;
    if (this.#isElectionTold || leading === null) return [];
    const before = members.find((member) => memberIdOf(member) === leading.predecessor.before);
    const { silentMs } = leading.predecessor;
    const election = electionOf(identity, leading.predecessor, projection.entities.meta(), {
      isMember: before !== undefined,
      isStopping: before !== undefined && isRetired(before),
    });
    return [{ type: 'LeaderElected', nodeId: identity.nodeId, term: role.context.term, silentMs, ...election }];
  }

  #members(configuration: Configuration): readonly TaskEvent[] {
    if (isJoint(configuration)) return [];
    const { core } = this.#options.replica;
    const meta = this.#options.projection.entities.meta();
    const isLook = core.monotonicMs >= this.#presenceAtMs;
    if (isLook) this.#presenceAtMs = core.monotonicMs + PRESENCE_LOOK_MS;
    const members = configuration.members.map((member): RecordedMember => {
      const { nodeId, instance, kind } = member;
      const known = meta.members?.find((one) => one.nodeId === nodeId && one.instance === instance)?.away;
      const away = isLook ? this.#awayOf(member, known) : known;
      return { nodeId, instance, kind, ...(away === undefined ? {} : { away }) };
    });
    const changes = diffMembers(meta, members);
    return changes.length === 0 ? [] : [{ type: 'MembersRecorded', members, changes }];
  }

  /** In between, when a node was not heard for a moment, nothing changes. */
  #awayOf(member: Member, known: RecordedMember['away']): RecordedMember['away'] {
    const { replica, isRetired } = this.#options;
    const { leading, self, monotonicMs, responsiveSinceMs } = replica.core;
    const progress = leading?.peers.get(memberIdOf(member));
    if (memberIdOf(member) === self) return undefined;
    if (progress === undefined) return known;
    if (isRecentlyActive(progress, monotonicMs, NODE_LOST_MS)) {
      if (known === undefined || !progress.hasResponded) return known;
      // A node that was restarted answers a moment before its start is known. That start says enough.
      if (this.#back.delete(memberIdOf(member))) return undefined;
      this.#back.add(memberIdOf(member));
      return known;
    }
    if (known !== undefined || monotonicMs - responsiveSinceMs < MEMBER_SILENT_MS) return known;
    if (isRetired(member)) return 'stopped';
    return isRecentlyActive(progress, monotonicMs, MEMBER_SILENT_MS) ? undefined : 'silent';
  }
}

function electionOf(
  { nodeId, instance, incarnation }: NodeParts['identity'],
  { before, wasHandedOver, isGone }: LeaderPredecessor,
  meta: StateMeta,
  its: { readonly isMember: boolean; readonly isStopping: boolean },
): Omit<Election, 'silentMs'> {
  const { history = [], operations = [], drained = [], nodes } = meta;
  if (before === null) {
    // A leader that lost contact with the majority leads again. It has heard no other leader in between.
    const last = history.findLast((record) => record.type === 'leader' || record.nodeId === nodeId);
    const isSameStart = nodes[nodeId]?.instance === instance && nodes[nodeId].incarnation === incarnation;
    const leadsAgain = isSameStart && last?.type === 'leader' && last.nodeId === nodeId;
    return leadsAgain ? { before: nodeId, cause: 'silent', by: null } : { before, cause: 'none_known', by: null };
  }
  const name = before.split('/')[0] ?? '';
  if (!its.isMember) return { before: name, cause: 'removed', by: findRequester(meta, 'remove-member', name) };
  if (!wasHandedOver) return { before: name, cause: isGone ? 'process_ended' : 'silent', by: null };
  const sinceMs = history.findLast(({ type }) => type === 'leader')?.atMs ?? 0;
  const asked = operations.findLast(
    ({ operation, atMs }) => operation.type === 'transfer-leadership' && operation.to === nodeId && atMs >= sinceMs,
  );
  if (asked !== undefined && asked.ended?.end.kind !== 'refused')
    return { before: name, cause: 'handed_over', by: asked.by };
  if (drained.includes(name)) return { before: name, cause: 'drained', by: findRequester(meta, 'drain-node', name) };
  return { before: name, cause: its.isStopping ? 'stopped' : 'handed_over', by: null };
}
