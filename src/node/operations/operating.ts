import { featureLevelOf } from '../../raft/membership.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import type { LogIndex, Member, MemberId } from '../../raft/types.ts';
import { ageCutoffMs } from '../../tasks/clock-jumps.ts';
import { type CommandId, commandResultKey } from '../../tasks/command.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import {
  DAYS_OFF_LEVEL,
  FIRST_RELEASED_ENTRY_VERSION,
  HEALTH_CHECKS_LEVEL,
  NAMESPACES_LEVEL,
  RUNS_LEVEL,
  TARGETS_LEVEL,
} from '../../tasks/entry-version.ts';
import type { TaskEvent } from '../../tasks/event.ts';
import { operationOf } from '../../tasks/evolve.ts';
import { COMMAND_RESULT_RETENTION_MS } from '../../tasks/limits.ts';
import {
  type AdminOperationOutcome,
  type ClusterOperation,
  isNodeLocalOperation,
  type OperationRecord,
  redactForAudit,
} from '../../tasks/operation.ts';
import type { DoneHere, OperatedHere, OperationOutcome, UnavailableReason } from '../api.ts';
import {
  LEVEL_KNOWN_LOOK_MS,
  LEVEL_KNOWN_MAX_MS,
  NODE_LOST_MS,
  RETRY_AFTER_MS,
  SUBMIT_DEADLINE_MS,
} from '../limits.ts';
import type { ProposeOutcome } from '../log/proposal-queue.ts';
import type { NodeEvents } from '../node-parts.ts';
import {
  CarryingOut,
  type CarryingOutOptions,
  DONE,
  OperationEnds,
  type OperationEndsOptions,
  UNKNOWN,
} from './carrying-out.ts';
import { judge, type OperationView, successor } from './judging-operations.ts';

/**
 * Operations of the cluster. Any node can be asked. The leader decides, writes the request to the audit in the log, and
 * carries it out. A request that is repeated with the same id is not carried out twice.
 */
export interface OperatingOptions extends CarryingOutOptions, OperationEndsOptions {
  readonly events: Pick<NodeEvents, 'operating' | 'operated'>;
}

/** The level of a cluster until its leader has heard from all members. */
const NEW_CLUSTER_LEVEL = 1;

const tooLow = (level: number): OperationOutcome => ({
  outcome: 'refused',
  code: 'feature_level_too_low',
  message: `a member still runs a version that cannot read this operation (feature level ${level}): finish the upgrade first`,
});

const unavailable = (reason: UnavailableReason): OperationOutcome => ({
  outcome: 'unavailable',
  reason,
  retryAfterMs: RETRY_AFTER_MS,
});
const TOO_LARGE: OperationOutcome = {
  outcome: 'refused',
  code: 'operation_refused',
  message: 'it is too large for the log',
};
interface ToCommit {
  readonly operation: ClusterOperation;
  readonly events: readonly TaskEvent[];
}
interface Answered {
  readonly answer: () => Promise<OperationOutcome>;
}

const nodeIdOf = (id: MemberId): string => id.split('/')[0] ?? '';

export class Operating {
  readonly #options: OperatingOptions;
  /** Resolves when the last operation that was decided here is committed, or never will be. */
  #settled: Promise<void> = Promise.resolve();
  readonly #carryingOut: CarryingOut;
  readonly ends: OperationEnds;

  constructor(options: OperatingOptions) {
    this.#options = options;
    this.#carryingOut = new CarryingOut(options);
    this.ends = new OperationEnds(options);
  }

  operate(operation: ClusterOperation, by: string, requestId: CommandId): Promise<OperationOutcome> {
    const { core } = this.#options.replica;
    const level = featureLevelOf(core.configuration);
    // An older leader would not answer. In a new cluster, the leader may not have heard yet what the members can read.
    if (core.leading === null && level !== NEW_CLUSTER_LEVEL && level < neededFor(operation))
      return Promise.resolve(tooLow(level));
    if (level < HEALTH_CHECKS_LEVEL && neededFor(operation) >= HEALTH_CHECKS_LEVEL)
      return this.#awaitLevel(neededFor(operation)).then(
        (refusal) => refusal ?? this.#submit(operation, by, requestId),
      );
    return this.#submit(operation, by, requestId);
  }

  /**
   * Resolves to null once this node sees the feature level, or to a refusal. A leader of version 9 would accept
   * `set-target` and ignore its health check, so the operation must not be forwarded while the level is unknown.
   */
  async #awaitLevel(needed: number): Promise<OperationOutcome | null> {
    const { replica, clock } = this.#options;
    for (const untilMs = clock.monotonicMs() + LEVEL_KNOWN_MAX_MS; ; ) {
      if (replica.core.leading !== null) return this.#notWritten(needed);
      const level = featureLevelOf(replica.core.configuration);
      if (level >= needed) return null;
      if (clock.monotonicMs() >= untilMs)
        return replica.core.leaderContact === null ? unavailable('no_leader') : tooLow(level);
      await new Promise<void>((resolve) => clock.setTimer(LEVEL_KNOWN_LOOK_MS, resolve));
    }
  }

  #submit(operation: ClusterOperation, by: string, requestId: CommandId): Promise<OperationOutcome> {
    return this.#options.throughLeader.untilKnown<OperationOutcome>({
      askId: requestId,
      ask: { type: 'operate', operation, by },
      here: () => this.decide(operation, by, requestId),
      read: (answer) => (answer.type === 'operated' ? answer.outcome : null),
      unavailable,
      unknown: () => UNKNOWN,
    });
  }

  /**
   * Does something that concerns only this node, and has it written to the audit. It is done even if there is no leader
   * that could write it. The result is reported to the leader, but nobody waits for that.
   */
  async operateHere<T>(
    operation: ClusterOperation,
    by: string,
    requestId: CommandId,
    work: () => Promise<DoneHere<T>>,
  ): Promise<OperatedHere<T>> {
    const audit = await this.operate(operation, by, requestId);
    const { result, end } = await work();
    const { outcome } = audit;
    this.#options.events.operated({ operation, by, end });
    // If it is not in the audit, there is nothing to report.
    if (outcome === 'done' || outcome === 'unknown') void this.ends.report(requestId, end);
    return { audited: outcome === 'done', result };
  }

  /**
   * Decides as the leader, one operation after the other. If two drains were decided at the same time, each could be
   * fine and both together would leave nobody to send callbacks.
   */
  async decide(asked: ClusterOperation, by: string, requestId: CommandId): Promise<OperationOutcome> {
    const before = this.#settled;
    const { promise, resolve: settled } = Promise.withResolvers<void>();
    this.#settled = promise;
    await before;
    const judged = await this.#judge(asked, requestId).catch((error: unknown) => {
      settled();
      throw error;
    });
    if (!('operation' in judged)) {
      settled();
      return judged.answer();
    }
    const { events } = judged;
    const operation = redactForAudit(judged.operation);
    const audited = await this.#commit({ type: 'OperationRequested', requestId, operation }, events, by, settled);
    switch (audited.kind) {
      case 'applied':
        return this.#carryOut(operation, by, requestId, audited.index);
      case 'not-applied':
        // The same request was made before. The answer depends on what the state shows of it.
        return isOfCore(operation) ? UNKNOWN : this.#carryingOut.holds(operation, DONE);
      case 'refused':
        return audited.why === 'too_large' ? TOO_LARGE : unavailable(audited.why);
      case 'unknown':
        return UNKNOWN;
    }
  }

  async #carryOut(
    operation: ClusterOperation,
    by: string,
    requestId: CommandId,
    index: LogIndex,
  ): Promise<OperationOutcome> {
    const { events } = this.#options;
    events.operating({ operation, by });
    const outcome = await this.#carryingOut.carryOut(operation, index);
    if (isNodeLocalOperation(operation)) return outcome;
    const end = endOf(outcome);
    events.operated({ operation, by, end });
    if (!isDoneByItsEntry(operation)) await this.ends.report(requestId, end);
    return outcome;
  }

  /** Returns what has to be written and carried out, or the answer if nothing has to be. */
  async #judge(asked: ClusterOperation, requestId: CommandId): Promise<ToCommit | Answered> {
    const { replica, meta } = this.#options;
    const closed = await this.#notWritten(neededFor(asked));
    if (closed !== null) return { answer: async () => closed };
    // After this, everything that was acknowledged before is known. A follower could know that as well, but not which
    // nodes are there.
    const isFresh = await replica.readBarrier();
    if (!isFresh || replica.core.leading === null) return { answer: async () => unavailable('no_leader') };
    const before = operationOf(meta(), requestId);
    const isRepeated = isOfCore(asked) && before !== undefined && isRemembered(before, meta());
    const ended = isRepeated ? (asItEnded(before) ?? (this.#tookOverBy(before) ? DONE : null)) : null;
    if (ended !== null) return { answer: () => this.#carryingOut.holds(asked, ended) };
    const view: OperationView = {
      self: nodeIdOf(replica.core.self),
      members: replica.core.configuration.members,
      meta: meta(),
      nowMs: this.#options.clock.nowMs(),
      isAlive: (nodeId) => this.#isAlive(nodeId),
    };
    const operation =
      asked.type === 'transfer-leadership' && asked.to === null
        ? { ...asked, to: successor(view, (nodeId) => this.#matchIndexOf(nodeId)) }
        : asked;
    const judged = judge(operation, view);
    // A request that is repeated gets the same answer as the first time.
    if (judged.kind === 'already')
      return { answer: () => this.#carryingOut.holds(operation, { outcome: 'done', changed: before !== undefined }) };
    // Nobody knows yet whether the first request has changed anything, and an operator may have changed it back. So it
    // is not done again. The result may still be reported later.
    if (isRepeated) return { answer: async () => UNKNOWN };
    if (judged.kind === 'go') {
      if (!isDoneByItsEntry(operation)) return { operation, events: judged.events };
      const end: TaskEvent = { type: 'OperationEnded', requestId, operation, end: { kind: 'done' } };
      return { operation, events: [...judged.events, end] };
    }
    const { code, message } = judged;
    return { answer: async () => ({ outcome: 'refused', code, message }) };
  }

  /**
   * Returns an answer if the members cannot read operations. A new leader learns within a few heartbeats what they can
   * read, so this waits a moment.
   */
  async #notWritten(needed: number): Promise<OperationOutcome | null> {
    const { replica, clock } = this.#options;
    for (const untilMs = clock.monotonicMs() + LEVEL_KNOWN_MAX_MS; ; ) {
      const { configuration, leading } = replica.core;
      const level = Math.max(FIRST_RELEASED_ENTRY_VERSION, featureLevelOf(configuration));
      if (leading === null) return unavailable('no_leader');
      if (level >= needed) return null;
      const readBy = (member: Member): number | null | undefined => leading.peers.get(memberIdOf(member))?.featureLevel;
      const isOld = configuration.members.some((member) => (readBy(member) ?? needed) < needed);
      if (isOld || clock.monotonicMs() >= untilMs) {
        const unheard = configuration.members.filter((member) => readBy(member) === null).map(({ nodeId }) => nodeId);
        if (isOld || unheard.length === 0) return tooLow(level);
        const message = `the leader has not heard yet whether ${unheard.join(', ')} can read operations: start them if they are not running`;
        return { outcome: 'refused', code: 'feature_level_too_low', message };
      }
      await new Promise<void>((resolve) => clock.setTimer(LEVEL_KNOWN_LOOK_MS, resolve));
    }
  }

  /** A transfer may have made this very node the leader. Then the question has come back to it. */
  #tookOverBy({ operation }: OperationRecord): boolean {
    return operation.type === 'transfer-leadership' && operation.to === nodeIdOf(this.#options.replica.core.self);
  }

  #commit(
    audit: Extract<TaskEvent, { type: 'OperationRequested' }>,
    events: readonly TaskEvent[],
    by: string,
    settled: () => void,
  ): Promise<ProposeOutcome> {
    const { replica, clock } = this.#options;
    return new Promise((settle) => {
      const deadline = clock.setTimer(SUBMIT_DEADLINE_MS, () => settle({ kind: 'unknown' }));
      replica.propose(
        {
          requires: [{ type: 'key-is-free', key: commandResultKey(audit.requestId) }],
          events: [audit, ...events],
          by,
        },
        (outcome) => {
          deadline.cancel();
          // This can be later than the deadline, because the entry may still be committed.
          settled();
          settle(outcome);
        },
        'client',
      );
    });
  }

  #matchIndexOf(nodeId: string): LogIndex {
    const { core } = this.#options.replica;
    const member = core.configuration.members.find((one) => one.nodeId === nodeId && one.kind === 'voter');
    return (member === undefined ? undefined : core.leading?.peers.get(memberIdOf(member))?.matchIndex) ?? 0;
  }

  #isAlive(nodeId: string): boolean {
    const { core } = this.#options.replica;
    return core.configuration.members.some((member) => {
      const id = memberIdOf(member);
      if (member.nodeId !== nodeId) return false;
      const heardAtMs = core.leading?.peers.get(id)?.lastContactAtMs;
      return id === core.self || (heardAtMs !== undefined && core.monotonicMs - heardAtMs < NODE_LOST_MS);
    });
  }
}

/** The version of entries that every member must be able to read. */
const neededFor = (operation: ClusterOperation): number => {
  const { type } = operation;
  if (type === 'set-target') return operation.healthCheck === undefined ? TARGETS_LEVEL : HEALTH_CHECKS_LEVEL;
  if (type === 'set-calendar' || type === 'remove-calendar') return DAYS_OFF_LEVEL;
  if (type === 'create-token' && (operation.namespace ?? operation.receivers) !== undefined) return NAMESPACES_LEVEL;
  return ['set-limit', 'remove-limit', 'create-token', 'revoke-token'].includes(type)
    ? RUNS_LEVEL
    : FIRST_RELEASED_ENTRY_VERSION;
};

/** Operations that take effect with their entry. */
const isDoneByItsEntry = ({ type }: ClusterOperation): boolean =>
  [
    'drain-node',
    'undrain-node',
    'resume-scheduling',
    'set-limit',
    'remove-limit',
    'set-target',
    'set-calendar',
    'remove-calendar',
    'create-token',
  ].includes(type);

function endOf(outcome: OperationOutcome): AdminOperationOutcome {
  switch (outcome.outcome) {
    case 'done':
      return { kind: 'done' };
    case 'refused':
      return { kind: 'refused', reason: outcome.message };
    case 'unavailable':
    case 'unknown':
      return { kind: 'unknown' };
  }
}

/** Returns null if the result is not known. */
function asItEnded(record: OperationRecord | undefined): OperationOutcome | null {
  const end = record?.ended?.end;
  if (end?.kind === 'done') return DONE;
  return end?.kind === 'refused' ? { outcome: 'refused', code: 'operation_refused', message: end.reason } : null;
}

/** The audit is kept for longer than ids are. After that time, the same id is a new request. */
const isRemembered = ({ atMs }: OperationRecord, { logTimeMs, leaps }: StateMeta): boolean =>
  atMs > ageCutoffMs(logTimeMs, COMMAND_RESULT_RETENTION_MS, leaps);

/** Operations that consensus carries out. */
const isOfCore = ({ type }: ClusterOperation): boolean =>
  type === 'add-member' || type === 'promote-member' || type === 'remove-member' || type === 'transfer-leadership';
