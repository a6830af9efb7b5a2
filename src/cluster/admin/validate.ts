import { unreachable } from '../../base/invariant.ts';
import type { LogIndex, Member } from '../../raft/types.ts';
import type { OperationRefusalCode } from '../../rpc/outcomes.ts';
import { stripCalendarEvents } from '../../schedule/calendar-content.ts';
import { isExpired } from '../../tasks/access/grant.ts';
import { findStoredToken, TOKENS_MAX } from '../../tasks/access/tokens.ts';
import {
  ALL_NAMESPACES_CALENDARS_MAX,
  CALENDARS_CHARS_MAX,
  CALENDARS_EVENTS_CHARS_MAX,
  CALENDARS_MAX,
  CONFIGURED_LIMITS_MAX,
} from '../../tasks/cluster/named-limits.ts';
import type { ClusterOperation } from '../../tasks/cluster/operation.ts';
import { findQuota, mergeQuota, QUOTAS_MAX } from '../../tasks/cluster/quotas.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { TaskEvent } from '../../tasks/evolve/event.ts';
import { ENTRY_VERSION, FEATURE_LEVELS } from '../../tasks/log/entry-version.ts';
import {
  mergeRetention,
  type RetentionChanges,
  validateRetentionAges,
} from '../../tasks/retention/retention-policy.ts';
import { HEALTH_CHECKS_MAX } from '../../tasks/retries/health-checks.ts';

/** The input for validating an admin operation on the leader. Validation is a pure function of it. */
export interface OperationValidationContext {
  readonly self: string;
  readonly members: readonly Member[];
  readonly meta: StateMeta;
  readonly nowMs: number;
  /** The feature level of the cluster. Defaults to the newest. */
  readonly level?: number;
  /** Whether the given node has responded recently. */
  readonly isAlive: (nodeId: string) => boolean;
}

export type OperationValidationResult =
  /** The operation is a no-op. */
  | { readonly kind: 'already' }
  | { readonly kind: 'refused'; readonly code: OperationRefusalCode; readonly message: string }
  /** `events` are written in the same entry as the audit record, and take effect with it. */
  | { readonly kind: 'go'; readonly events: readonly TaskEvent[] };

const NO_CHANGE: OperationValidationResult = { kind: 'already' };
const approve = (...events: readonly TaskEvent[]): OperationValidationResult => ({ kind: 'go', events });
const refuse = (code: OperationRefusalCode, message: string): OperationValidationResult => ({
  kind: 'refused',
  code,
  message,
});

/**
 * Chooses the next leader if the operator named none: the voter with the longest log among those that are alive and not
 * drained.
 */
export function chooseSuccessor(
  { self, members, meta, isAlive }: OperationValidationContext,
  matchIndexOf: (nodeId: string) => LogIndex,
): string | null {
  const eligible = members.filter(
    ({ nodeId, kind }) =>
      kind === 'voter' && nodeId !== self && isAlive(nodeId) && meta.drained?.includes(nodeId) !== true,
  );
  const best = eligible.toSorted((a, b) => matchIndexOf(b.nodeId) - matchIndexOf(a.nodeId))[0];
  return best?.nodeId ?? null;
}

export function validateOperation(
  operation: ClusterOperation,
  view: OperationValidationContext,
): OperationValidationResult {
  const { members, meta, self, isAlive } = view;
  if ('expected' in operation) {
    const { calendars = {} } = meta;
    if (operation.expected !== (Object.hasOwn(calendars, operation.name) ? calendars[operation.name] : ''))
      return refuse('version_mismatch', 'the calendar has changed since you read it');
  }
  const named = 'nodeId' in operation ? members.filter(({ nodeId }) => nodeId === operation.nodeId) : [];
  const memberNotFound = (nodeId: string): OperationValidationResult =>
    refuse(
      'member_not_found',
      `${nodeId} is not a member; the members are ${members.map((member) => member.nodeId).join(', ')}`,
    );
  switch (operation.type) {
    case 'add-member': {
      const same = named.find(({ instance }) => instance === operation.instance);
      if (same === undefined && named.some(({ kind }) => kind !== 'learner') && isAlive(operation.nodeId))
        return refuse('operation_refused', `${operation.nodeId} is already a running member: remove it first`);
      if (same === undefined) return approve();
      // A member that was added as a learner may have been promoted since.
      const matchesRequest = same.kind === operation.kind || (operation.kind === 'learner' && same.kind === 'voter');
      return matchesRequest
        ? NO_CHANGE
        : refuse('operation_refused', `${operation.nodeId} is already a member, as a ${same.kind}: remove it first`);
    }
    case 'promote-member':
      if (named.length === 0) return memberNotFound(operation.nodeId);
      if (named.every(({ kind }) => kind === 'voter')) return NO_CHANGE;
      return named.some(({ kind }) => kind === 'learner')
        ? approve()
        : refuse('operation_refused', `${operation.nodeId} is a worker node, and worker nodes cannot be promoted`);
    case 'remove-member': {
      if (named.length === 0)
        return meta.nodes[operation.nodeId] === undefined ? memberNotFound(operation.nodeId) : NO_CHANGE;
      const { nodeId, acceptLostMajority } = operation;
      const problem = acceptLostMajority ? null : (checkMajority(nodeId, view) ?? checkLastSenderRemoval(nodeId, view));
      const drained = meta.drained?.includes(operation.nodeId) === true;
      return problem ?? (drained ? approve({ type: 'NodeUndrained', nodeId: operation.nodeId }) : approve());
    }
    case 'transfer-leadership':
      if (operation.to === null) return refuse('operation_refused', 'all other voters are unreachable or drained');
      if (operation.to === self) return NO_CHANGE;
      if (!members.some(({ nodeId }) => nodeId === operation.to)) return memberNotFound(operation.to);
      return meta.drained?.includes(operation.to) === true
        ? refuse('operation_refused', `${operation.to} is drained, so it cannot be the leader: undrain it first`)
        : approve();
    case 'drain-node': {
      if (named.length === 0) return memberNotFound(operation.nodeId);
      if (meta.drained?.includes(operation.nodeId) === true) return NO_CHANGE;
      const problem = operation.acceptNoSender ? null : checkLastSenderDrain(operation.nodeId, view);
      return problem ?? approve({ type: 'NodeDrained', nodeId: operation.nodeId });
    }
    case 'undrain-node':
      if (meta.drained?.includes(operation.nodeId) === true)
        return approve({ type: 'NodeUndrained', nodeId: operation.nodeId });
      return named.length === 0 ? memberNotFound(operation.nodeId) : NO_CHANGE;
    case 'pause-scheduling':
      return meta.schedulingPaused === true ? NO_CHANGE : approve({ type: 'SchedulingPaused' });
    case 'resume-scheduling':
      return meta.schedulingPaused === true ? approve({ type: 'SchedulingResumed' }) : NO_CHANGE;
    case 'set-limit': {
      const { name, limit: requested } = operation;
      if (requested.concurrency === undefined && requested.rate === undefined)
        return refuse('operation_refused', 'a limit needs a concurrency, a rate, or both');
      const limits = meta.limits ?? {};
      // An omitted value keeps its current setting.
      const { concurrency, rate } = { ...(Object.hasOwn(limits, name) ? limits[name] : {}), ...requested };
      const limit = { ...(concurrency === undefined ? {} : { concurrency }), ...(rate === undefined ? {} : { rate }) };
      if (JSON.stringify(limits[name]) === JSON.stringify(limit)) return NO_CHANGE;
      if (!Object.hasOwn(limits, name) && Object.keys(limits).length >= CONFIGURED_LIMITS_MAX)
        return refuse('operation_refused', `there are already ${CONFIGURED_LIMITS_MAX} limits, which is the maximum`);
      return approve({ type: 'LimitSet', name, limit });
    }
    case 'remove-limit':
      return Object.hasOwn(meta.limits ?? {}, operation.name)
        ? approve({ type: 'LimitRemoved', name: operation.name })
        : NO_CHANGE;
    case 'set-retention':
      return validateSetRetention(operation.changes, meta);
    case 'set-quota':
      return validateSetQuota(operation, meta);
    case 'set-target':
      return validateSetTarget(operation, meta);
    case 'set-calendar':
      return validateSetCalendar(operation, view);
    case 'remove-calendar':
      return Object.hasOwn(meta.calendars ?? {}, operation.name)
        ? approve({ type: 'CalendarRemoved', name: operation.name })
        : NO_CHANGE;
    case 'create-token':
      return validateCreateToken(operation, view);
    case 'revoke-token':
      return findStoredToken(meta, operation.name) === undefined
        ? NO_CHANGE
        : approve({ type: 'TokenRevoked', name: operation.name });
    case 'compact-log':
    case 'back-up':
    case 'set-log-level':
    case 'set-trace':
      return approve();
    default:
      return unreachable(operation);
  }
}

function validateSetRetention(changes: RetentionChanges, { retention }: StateMeta): OperationValidationResult {
  const problem =
    Object.keys(changes).length === 0
      ? 'set at least one of runs, age, dead_letters and finished_tasks'
      : validateRetentionAges(changes);
  if (problem !== null) return refuse('operation_refused', problem);
  return JSON.stringify(mergeRetention(retention, changes)) === JSON.stringify(retention)
    ? NO_CHANGE
    : approve({ type: 'RetentionSet', changes });
}

function validateSetQuota(
  { namespace, changes }: Extract<ClusterOperation, { type: 'set-quota' }>,
  { quotas = {} }: StateMeta,
): OperationValidationResult {
  if (Object.keys(changes).length === 0) return refuse('operation_refused', 'set at least one of tasks and in_flight');
  const current = findQuota(quotas, namespace);
  const quota = mergeQuota(current, changes);
  if (quota?.tasks === current?.tasks && quota?.inFlight === current?.inFlight) return NO_CHANGE;
  if (current === undefined && Object.keys(quotas).length >= QUOTAS_MAX)
    return refuse('operation_refused', `${QUOTAS_MAX} namespaces already have quotas, which is the maximum`);
  return approve({ type: 'QuotaSet', namespace, quota });
}

function validateSetTarget(
  operation: Extract<ClusterOperation, { type: 'set-target' }>,
  { targets = {}, healthChecks = {} }: StateMeta,
): OperationValidationResult {
  const { target, healthCheck } = operation;
  const known = targets[target]?.concurrency ?? null;
  const { concurrency = known } = operation;
  if (known === null && concurrency !== null && Object.keys(targets).length >= CONFIGURED_LIMITS_MAX)
    return refuse(
      'operation_refused',
      `${CONFIGURED_LIMITS_MAX} targets already have their own concurrency limit, which is the maximum`,
    );
  if (healthCheck === undefined || healthCheck.url === (healthChecks[healthCheck.prefix] ?? null))
    return concurrency === known ? NO_CHANGE : approve({ type: 'TargetSet', target, concurrency });
  if (!Object.hasOwn(healthChecks, healthCheck.prefix) && Object.keys(healthChecks).length >= HEALTH_CHECKS_MAX)
    return refuse(
      'operation_refused',
      `there are already ${HEALTH_CHECKS_MAX} health checks, which is the maximum: remove one, or use a shorter prefix for several`,
    );
  return approve({ type: 'TargetSet', target, concurrency, healthCheck });
}

interface CalendarBudget {
  /** The calendars that share the budget, as a phrase that follows "calendars". */
  readonly scope: string;
  readonly covers: (name: string) => boolean;
  readonly max: { readonly count: number; readonly dayChars: number; readonly eventChars: number };
}

function listCalendarBudgets(name: string, level: number): readonly CalendarBudget[] {
  const max = { count: CALENDARS_MAX, dayChars: CALENDARS_CHARS_MAX, eventChars: CALENDARS_EVENTS_CHARS_MAX };
  // An older leader applies the limits to all calendars together, and would reject every change beyond them.
  if (level < FEATURE_LEVELS.quotas) return [{ scope: 'in the cluster', covers: () => true, max }];
  const hasNamespace = (other: string): boolean => other.includes('/');
  if (!hasNamespace(name)) return [{ scope: 'without a namespace', covers: (other) => !hasNamespace(other), max }];
  const namespace = name.slice(0, name.indexOf('/'));
  return [
    { scope: `in the namespace ${namespace}`, covers: (other) => other.startsWith(`${namespace}/`), max },
    { scope: 'in all namespaces together', covers: hasNamespace, max: ALL_NAMESPACES_CALENDARS_MAX },
  ];
}

function validateSetCalendar(
  { name, days: requested = '' }: Extract<ClusterOperation, { type: 'set-calendar' }>,
  { meta: { calendars = {} }, level = ENTRY_VERSION }: OperationValidationContext,
): OperationValidationResult {
  const changed = Object.entries({ ...calendars, [name]: requested });
  const budgets = listCalendarBudgets(name, level).map((budget) => {
    const all = changed.flatMap(([other, stored]) => (budget.covers(other) ? [stored] : []));
    const dayChars = all.reduce((sum, stored) => sum + stripCalendarEvents(stored).length, 0);
    const eventChars = all.reduce((sum, stored) => sum + stored.length, 0) - dayChars;
    return { ...budget, count: all.length, dayChars, eventChars };
  });
  // Event names are only displayed, so a lack of space for them must not block an update of the days.
  const fitsEvents = budgets.every(({ eventChars, max }) => eventChars <= max.eventChars);
  const days = fitsEvents ? requested : stripCalendarEvents(requested);
  if (calendars[name] === days) return NO_CHANGE;
  for (const { scope, count, dayChars, max } of budgets) {
    if (count > max.count)
      return refuse('operation_refused', `there are already ${max.count} calendars ${scope}, which is the maximum`);
    if (dayChars > max.dayChars)
      return refuse(
        'operation_refused',
        `the calendars ${scope} have too many excluded days in total: remove some, or merge consecutive days into ranges`,
      );
  }
  return approve({ type: 'CalendarSet', name, days });
}

function validateCreateToken(
  operation: Extract<ClusterOperation, { type: 'create-token' }>,
  { meta, nowMs }: OperationValidationContext,
): OperationValidationResult {
  const { type: _, hash = '', ...granted } = operation;
  const known = findStoredToken(meta, granted.name);
  if (known?.hash === hash) return NO_CHANGE;
  if (known !== undefined && !isExpired(known, nowMs))
    return refuse('token_exists', `token ${granted.name} already exists: revoke it first, or choose another name`);
  if (Object.values(meta.tokens ?? {}).filter((one) => !isExpired(one, nowMs)).length >= TOKENS_MAX)
    return refuse('operation_refused', `there are already ${TOKENS_MAX} tokens, which is the maximum: revoke some`);
  return approve({ type: 'TokenCreated', hash, ...granted });
}

function checkMajority(
  removed: string,
  { members, isAlive }: OperationValidationContext,
): OperationValidationResult | null {
  const remaining = members.filter(({ nodeId, kind }) => kind === 'voter' && nodeId !== removed);
  // Raft itself refuses to remove the last voter.
  const alive = remaining.filter(({ nodeId }) => isAlive(nodeId)).length;
  const needed = Math.floor(remaining.length / 2) + 1;
  if (remaining.length === 0 || alive >= needed) return null;
  return refuse(
    'would_lose_majority',
    `${remaining.length} voters would remain, and ${alive} of them are reachable, but ${needed} are needed for a quorum; use accept_lost_majority (--accept-lost-majority) to do it anyway`,
  );
}

/** Lists the nodes that can be assigned claims. */
const listSenders = ({ members, meta, isAlive }: OperationValidationContext): readonly string[] =>
  members
    .filter(({ nodeId, kind }) => kind !== 'learner' && isAlive(nodeId) && meta.drained?.includes(nodeId) !== true)
    .map(({ nodeId }) => nodeId);

function checkLastSenderRemoval(removed: string, view: OperationValidationContext): OperationValidationResult | null {
  const { drained = [] } = view.meta;
  const [last, ...others] = listSenders(view);
  if (drained.length === 0 || last !== removed || others.length > 0) return null;
  return refuse(
    'would_leave_no_sender',
    `no other node could send callbacks, because all others are drained or unreachable; undrain one of ${drained.join(', ')} first`,
  );
}

function checkLastSenderDrain(drained: string, view: OperationValidationContext): OperationValidationResult | null {
  if (listSenders(view).some((nodeId) => nodeId !== drained)) return null;
  return refuse(
    'would_leave_no_sender',
    'all other nodes are unreachable or drained, so no node could send callbacks; use accept_no_sender (--accept-no-sender) to do it anyway',
  );
}
