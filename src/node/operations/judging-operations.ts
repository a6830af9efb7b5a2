import { unreachable } from '../../invariant.ts';
import type { LogIndex, Member } from '../../raft/types.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { TaskEvent } from '../../tasks/event.ts';
import { isExpired } from '../../tasks/grant.ts';
import { HEALTH_CHECKS_MAX } from '../../tasks/health-checks.ts';
import { CALENDARS_CHARS_MAX, CALENDARS_MAX, LIMITS_MAX } from '../../tasks/named-limits.ts';
import type { ClusterOperation } from '../../tasks/operation.ts';
import { TOKENS_MAX, tokenOf } from '../../tasks/tokens.ts';
import type { OperationRefusalCode } from '../api.ts';

/** Decides whether the leader carries out an operation. It depends only on what is passed in. */
export interface OperationView {
  readonly self: string;
  readonly members: readonly Member[];
  readonly meta: StateMeta;
  readonly nowMs: number;
  /** Whether this node was heard from lately. */
  readonly isAlive: (nodeId: string) => boolean;
}

export type Judgement =
  /** Nothing has to be changed. */
  | { readonly kind: 'already' }
  | { readonly kind: 'refused'; readonly code: OperationRefusalCode; readonly message: string }
  /** `events` are written in the same entry as the audit, and take effect with it. */
  | { readonly kind: 'go'; readonly events: readonly TaskEvent[] };

const ALREADY: Judgement = { kind: 'already' };
const go = (...events: readonly TaskEvent[]): Judgement => ({ kind: 'go', events });
const refuse = (code: OperationRefusalCode, message: string): Judgement => ({ kind: 'refused', code, message });

/**
 * Chooses the next leader if the operator named none: a voter that answers and is not drained. Of several, it takes the
 * one with the longest log.
 */
export function successor(
  { self, members, meta, isAlive }: OperationView,
  matchIndexOf: (nodeId: string) => LogIndex,
): string | null {
  const fit = members.filter(
    ({ nodeId, kind }) =>
      kind === 'voter' && nodeId !== self && isAlive(nodeId) && meta.drained?.includes(nodeId) !== true,
  );
  const best = fit.toSorted((a, b) => matchIndexOf(b.nodeId) - matchIndexOf(a.nodeId))[0];
  return best?.nodeId ?? null;
}

export function judge(operation: ClusterOperation, view: OperationView): Judgement {
  const { members, meta, self, isAlive } = view;
  const named = 'nodeId' in operation ? members.filter(({ nodeId }) => nodeId === operation.nodeId) : [];
  const notThere = (nodeId: string): Judgement =>
    refuse(
      'member_not_found',
      `${nodeId} is not a member; the members are ${members.map((member) => member.nodeId).join(', ')}`,
    );
  switch (operation.type) {
    case 'add-member': {
      const same = named.find(({ instance }) => instance === operation.instance);
      if (same === undefined && named.some(({ kind }) => kind !== 'learner') && isAlive(operation.nodeId))
        return refuse('operation_refused', `${operation.nodeId} is already a running member: remove it first`);
      if (same === undefined) return go();
      // A learner that was added may have become a voter since.
      const asAsked = same.kind === operation.kind || (operation.kind === 'learner' && same.kind === 'voter');
      return asAsked
        ? ALREADY
        : refuse('operation_refused', `${operation.nodeId} is already a member, as a ${same.kind}: remove it first`);
    }
    case 'promote-member':
      if (named.length === 0) return notThere(operation.nodeId);
      if (named.every(({ kind }) => kind === 'voter')) return ALREADY;
      return named.some(({ kind }) => kind === 'learner')
        ? go()
        : refuse('operation_refused', `${operation.nodeId} is a worker, and workers cannot be promoted`);
    case 'remove-member': {
      if (named.length === 0) return meta.nodes[operation.nodeId] === undefined ? notThere(operation.nodeId) : ALREADY;
      const { nodeId, acceptLostMajority } = operation;
      const problem = acceptLostMajority
        ? null
        : (wouldLoseMajority(nodeId, view) ?? wouldRemoveLastSender(nodeId, view));
      const drained = meta.drained?.includes(operation.nodeId) === true;
      return problem ?? (drained ? go({ type: 'NodeUndrained', nodeId: operation.nodeId }) : go());
    }
    case 'transfer-leadership':
      if (operation.to === null)
        return refuse('operation_refused', 'there is no other voter that answers and is not drained');
      if (operation.to === self) return ALREADY;
      if (!members.some(({ nodeId }) => nodeId === operation.to)) return notThere(operation.to);
      return meta.drained?.includes(operation.to) === true
        ? refuse('operation_refused', `${operation.to} is drained, so it cannot be the leader: undrain it first`)
        : go();
    case 'drain-node': {
      if (named.length === 0) return notThere(operation.nodeId);
      if (meta.drained?.includes(operation.nodeId) === true) return ALREADY;
      const problem = operation.acceptNoSender ? null : wouldLeaveNoSender(operation.nodeId, view);
      return problem ?? go({ type: 'NodeDrained', nodeId: operation.nodeId });
    }
    case 'undrain-node':
      if (meta.drained?.includes(operation.nodeId) === true)
        return go({ type: 'NodeUndrained', nodeId: operation.nodeId });
      return named.length === 0 ? notThere(operation.nodeId) : ALREADY;
    case 'pause-scheduling':
      return meta.schedulingPaused === true ? ALREADY : go({ type: 'SchedulingPaused' });
    case 'resume-scheduling':
      return meta.schedulingPaused === true ? go({ type: 'SchedulingResumed' }) : ALREADY;
    case 'set-limit': {
      const { name, limit: asked } = operation;
      if (asked.concurrency === undefined && asked.rate === undefined)
        return refuse('operation_refused', 'a limit needs a concurrency, a rate, or both');
      const limits = meta.limits ?? {};
      // A value that is not given stays as it is.
      const { concurrency, rate } = { ...(Object.hasOwn(limits, name) ? limits[name] : {}), ...asked };
      const limit = { ...(concurrency === undefined ? {} : { concurrency }), ...(rate === undefined ? {} : { rate }) };
      if (JSON.stringify(limits[name]) === JSON.stringify(limit)) return ALREADY;
      if (!Object.hasOwn(limits, name) && Object.keys(limits).length >= LIMITS_MAX)
        return refuse('operation_refused', `there are already ${LIMITS_MAX} limits, which is the maximum`);
      return go({ type: 'LimitSet', name, limit });
    }
    case 'remove-limit':
      return Object.hasOwn(meta.limits ?? {}, operation.name)
        ? go({ type: 'LimitRemoved', name: operation.name })
        : ALREADY;
    case 'set-target':
      return judgeTarget(operation, meta);
    case 'set-calendar':
      return judgeCalendar(operation, meta);
    case 'remove-calendar':
      return Object.hasOwn(meta.calendars ?? {}, operation.name)
        ? go({ type: 'CalendarRemoved', name: operation.name })
        : ALREADY;
    case 'create-token':
      return judgeToken(operation, view);
    case 'revoke-token':
      return tokenOf(meta, operation.name) === undefined ? ALREADY : go({ type: 'TokenRevoked', name: operation.name });
    case 'compact-log':
    case 'back-up':
    case 'set-log-level':
    case 'set-trace':
      return go();
    default:
      return unreachable(operation);
  }
}

function judgeTarget(
  operation: Extract<ClusterOperation, { type: 'set-target' }>,
  { targets = {}, healthChecks = {} }: StateMeta,
): Judgement {
  const { target, healthCheck } = operation;
  const known = targets[target]?.concurrency ?? null;
  const { concurrency = known } = operation;
  if (known === null && concurrency !== null && Object.keys(targets).length >= LIMITS_MAX)
    return refuse('operation_refused', `${LIMITS_MAX} targets already have their own, which is the maximum`);
  if (healthCheck === undefined || healthCheck.url === (healthChecks[healthCheck.prefix] ?? null))
    return concurrency === known ? ALREADY : go({ type: 'TargetSet', target, concurrency });
  if (!Object.hasOwn(healthChecks, healthCheck.prefix) && Object.keys(healthChecks).length >= HEALTH_CHECKS_MAX)
    return refuse(
      'operation_refused',
      `there are already ${HEALTH_CHECKS_MAX} health checks, which is the maximum: remove one, or use a shorter prefix for several`,
    );
  return go({ type: 'TargetSet', target, concurrency, healthCheck });
}

function judgeCalendar(
  { name, days = '' }: Extract<ClusterOperation, { type: 'set-calendar' }>,
  { calendars = {} }: StateMeta,
): Judgement {
  const others = Object.entries(calendars).filter(([other]) => other !== name);
  if (calendars[name] === days) return ALREADY;
  if (others.length >= CALENDARS_MAX)
    return refuse('operation_refused', `there are already ${CALENDARS_MAX} calendars, which is the maximum`);
  if (others.reduce((sum, [, text]) => sum + text.length, days.length) > CALENDARS_CHARS_MAX)
    return refuse(
      'operation_refused',
      'all calendars together have too many days: remove some, or join neighbouring days',
    );
  return go({ type: 'CalendarSet', name, days });
}

function judgeToken(
  operation: Extract<ClusterOperation, { type: 'create-token' }>,
  { meta, nowMs }: OperationView,
): Judgement {
  const { type: _, hash = '', ...granted } = operation;
  const known = tokenOf(meta, granted.name);
  if (known?.hash === hash) return ALREADY;
  if (known !== undefined && !isExpired(known, nowMs))
    return refuse('token_exists', `there is already a token ${granted.name}: revoke it first, or choose another name`);
  if (Object.values(meta.tokens ?? {}).filter((one) => !isExpired(one, nowMs)).length >= TOKENS_MAX)
    return refuse('operation_refused', `there are already ${TOKENS_MAX} tokens, which is the maximum: revoke some`);
  return go({ type: 'TokenCreated', hash, ...granted });
}

function wouldLoseMajority(removed: string, { members, isAlive }: OperationView): Judgement | null {
  const left = members.filter(({ nodeId, kind }) => kind === 'voter' && nodeId !== removed);
  // Consensus itself refuses to remove the last voter.
  const alive = left.filter(({ nodeId }) => isAlive(nodeId)).length;
  const needed = Math.floor(left.length / 2) + 1;
  if (left.length === 0 || alive >= needed) return null;
  return refuse(
    'would_lose_majority',
    `${left.length} voters would be left, and ${alive} of them answer, but ${needed} are needed for a majority; use accept_lost_majority (--accept-lost-majority) to do it anyway`,
  );
}

/** The nodes that can get claims. */
const senders = ({ members, meta, isAlive }: OperationView): readonly string[] =>
  members
    .filter(({ nodeId, kind }) => kind !== 'learner' && isAlive(nodeId) && meta.drained?.includes(nodeId) !== true)
    .map(({ nodeId }) => nodeId);

function wouldRemoveLastSender(removed: string, view: OperationView): Judgement | null {
  const { drained = [] } = view.meta;
  const [last, ...others] = senders(view);
  if (drained.length === 0 || last !== removed || others.length > 0) return null;
  return refuse(
    'would_leave_no_sender',
    `no other node could send callbacks, because all others are drained or do not answer; undrain one of ${drained.join(', ')} first`,
  );
}

function wouldLeaveNoSender(drained: string, view: OperationView): Judgement | null {
  if (senders(view).some((nodeId) => nodeId !== drained)) return null;
  return refuse(
    'would_leave_no_sender',
    'no other node answers and is not drained, so nobody could send callbacks; use accept_no_sender (--accept-no-sender) to do it anyway',
  );
}
