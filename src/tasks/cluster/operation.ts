import type { Calendars } from '../../schedule/types.ts';
import type { StoredToken, TokenGrant } from '../access/grant.ts';
import type { CommandId } from '../decide/command.ts';
import { maskHealthCheck } from '../notifications/masked-definition.ts';
import type { RetentionChanges, RetentionSettings } from '../retention/retention-policy.ts';
import type { JobPausePeriod } from './job-pauses.ts';
import type { QuotaChanges, Quotas } from './quotas.ts';

/** A limit that several tasks share. At least one of the two fields is set. */
export interface NamedLimit {
  /** The maximum number of callbacks in flight. */
  readonly concurrency?: number;
  /** The maximum number of callbacks that may start per `perMs` milliseconds. */
  readonly rate?: { readonly count: number; readonly perMs: number };
}

/** An operator's overrides for one target (scheme, host and port). */
export interface TargetSettings {
  /** The maximum number of concurrent requests to the target, across all nodes. */
  readonly concurrency: number;
}

/** Selects one job type, or without `job` every run of a worker name. */
export interface JobSelector {
  readonly namespace?: string;
  readonly app: string;
  readonly job?: string;
}

/** Sets the health check of a URL prefix. Both values are normalized (health-checks.ts). */
export interface HealthCheckChange {
  readonly prefix: string;
  /** Null removes the health check. */
  readonly url: string | null;
}

/** The part of the replicated state that admin operations change. */
export interface ClusterSettings {
  /** Present while an operator has paused all scheduling. No run is claimed during the pause. */
  readonly schedulingPaused?: true;
  /** By the internal name of a worker: its paused job types, sorted. Null is the whole worker name. Since entry version 11. */
  readonly pausedJobs?: Readonly<Record<string, readonly (string | null)[]>>;
  /** When jobs of a worker name were last resumed, oldest first. Since entry version 11. */
  readonly resumedJobs?: readonly (readonly [receiver: string, atMs: number])[];
  /** Least recently changed first. Since entry version 19. */
  readonly jobPausePeriods?: readonly JobPausePeriod[];
  /** Names of the drained nodes, sorted. They get no claims and cannot be the leader. */
  readonly drained?: readonly string[];
  /** Limits that tasks can share, sorted by name. Absent if there are none. */
  readonly limits?: Readonly<Record<string, NamedLimit>>;
  /** Per-target concurrency overrides, sorted by origin. Absent if there are none. */
  readonly targets?: Readonly<Record<string, TargetSettings>>;
  /**
   * Health check URLs by URL prefix, sorted by prefix. Absent if there are none. A prefix is an origin and a path
   * without a trailing slash (health-checks.ts), and covers the URLs below it at segment boundaries.
   */
  readonly healthChecks?: Readonly<Record<string, string>>;
  /** Quotas by namespace, sorted by name. Absent if there are none. Since entry version 10. */
  readonly quotas?: Quotas;
  /** The retention settings that an operator has set. Absent if there are none. Since entry version 10. */
  readonly retention?: RetentionSettings;
  /** API tokens, sorted by name. Absent if there are none. */
  readonly tokens?: Readonly<Record<string, StoredToken>>;
  /**
   * Holiday calendars that tasks can reference (src/schedule/calendars), sorted by name. Absent if there are none.
   */
  readonly calendars?: Calendars;
  /**
   * The log time of each calendar's last change, by calendar name. Tasks that reference these calendars may still have
   * due times that were computed before the change.
   */
  readonly calendarsChanged?: Readonly<Record<string, number>>;
}

/**
 * An admin operation on the cluster. Each operation is committed with its requester before it is executed, so the log
 * is the audit trail. The state holds the newest operations.
 */
export type ClusterOperation =
  | {
      readonly type: 'add-member';
      readonly nodeId: string;
      readonly instance: string;
      /** A learner automatically becomes a voter once it is up to date. */
      readonly kind: 'learner' | 'worker';
    }
  | { readonly type: 'promote-member'; readonly nodeId: string }
  | {
      readonly type: 'remove-member';
      readonly nodeId: string;
      /** Remove the member even if the remaining reachable voters do not form a majority. */
      readonly acceptLostMajority: boolean;
    }
  /**
   * Transfers leadership. `to` is null if the leader should choose the best candidate. The committed operation then
   * contains the choice.
   */
  | { readonly type: 'transfer-leadership'; readonly to: string | null }
  /** The node gets no new claims and cannot be the leader until it is undrained. */
  | {
      readonly type: 'drain-node';
      readonly nodeId: string;
      /** Drain the node even if no other node is left to send callbacks. */
      readonly acceptNoSender: boolean;
    }
  | { readonly type: 'undrain-node'; readonly nodeId: string }
  /** No task fires until scheduling is resumed. Then the misfire policies decide about the missed due times. */
  | { readonly type: 'pause-scheduling' }
  | { readonly type: 'resume-scheduling' }
  /** New jobs are accepted and wait. Claims that were already made finish. */
  | ({ readonly type: 'pause-jobs' | 'resume-jobs' } & JobSelector)
  | { readonly type: 'set-limit'; readonly name: string; readonly limit: NamedLimit }
  | { readonly type: 'remove-limit'; readonly name: string }
  | { readonly type: 'set-retention'; readonly changes: RetentionChanges }
  | { readonly type: 'set-quota'; readonly namespace: string; readonly changes: QuotaChanges }
  /** Changes a target's settings. An absent setting stays unchanged. */
  | {
      readonly type: 'set-target';
      readonly target: string;
      /** Null restores the default. Always present before entry version 10. */
      readonly concurrency?: number | null;
      /** The health check to set or remove. Since entry version 10. */
      readonly healthCheck?: HealthCheckChange;
    }
  /**
   * Creates or replaces a holiday calendar. `days` is the result of `encodeCalendar`, and the audit log omits it. The
   * events are dropped if they exceed `CALENDARS_EVENTS_CHARS_MAX`.
   */
  | { readonly type: 'set-calendar'; readonly name: string; readonly days?: string; readonly expected?: string }
  /** Both operations require the stored form `expected`, if given. It is empty for a calendar that must not exist. */
  | { readonly type: 'remove-calendar'; readonly name: string; readonly expected?: string }
  /** Creates an API token. The audit log omits `hash`. */
  | ({ readonly type: 'create-token'; readonly name: string; readonly hash?: string } & TokenGrant)
  | { readonly type: 'revoke-token'; readonly name: string }
  /** Only the named node can execute this operation. */
  | { readonly type: 'compact-log' | 'back-up'; readonly nodeId: string }
  | { readonly type: 'set-log-level'; readonly nodeId: string; readonly level: string }
  | { readonly type: 'set-trace'; readonly nodeId: string; readonly on: boolean };

export interface OperationRecord {
  readonly requestId: CommandId;
  readonly operation: ClusterOperation;
  readonly by: string;
  /** The namespace of the caller's token, or of the calendar that a person changes. Since entry version 10. */
  readonly tenant?: string;
  /** Log time of the request. */
  readonly atMs: number;
  /**
   * The outcome. Absent while the operation is running, or if the node that executed it was lost, in which case the
   * outcome is unknown.
   */
  readonly ended?: { readonly end: AdminOperationOutcome; readonly atMs: number };
}

/** The outcome of an admin operation, as reported by the node that executed it. */
export type AdminOperationOutcome =
  | { readonly kind: 'done' }
  | { readonly kind: 'refused'; readonly reason: string }
  /** The operation may have succeeded, but the node could not confirm it. */
  | { readonly kind: 'unknown' };

const NODE_LOCAL_TYPES = ['compact-log', 'back-up', 'set-log-level', 'set-trace'] as const;
type NodeLocalOperation = Extract<ClusterOperation, { readonly type: (typeof NODE_LOCAL_TYPES)[number] }>;

/** Whether the operation is executed by the node that it names, which need not be the leader. */
export const isNodeLocalOperation = (operation: ClusterOperation): operation is NodeLocalOperation =>
  NODE_LOCAL_TYPES.some((type) => type === operation.type);

/**
 * Removes a calendar's days, a health check's credentials and a token's hash and cursor key for the audit log. The
 * events that apply the operation still contain them. Readers apply it too, because stored records can have more.
 */
export function redactForAudit(operation: ClusterOperation): ClusterOperation {
  if (operation.type === 'set-calendar' || operation.type === 'remove-calendar')
    return { type: operation.type, name: operation.name };
  if (operation.type === 'set-target' && operation.healthCheck !== undefined)
    return { ...operation, healthCheck: maskHealthCheck(operation.healthCheck) };
  if (operation.type !== 'create-token') return operation;
  const { hash: _, cursorKey: __, ...rest } = operation;
  return rest;
}
