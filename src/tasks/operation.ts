import type { CommandId } from './command.ts';
import type { TokenGrant } from './grant.ts';

/** A limit that several tasks share. At least one of the two fields is set. */
export interface NamedLimit {
  /** How many callbacks may be in progress at the same time. */
  readonly concurrency?: number;
  /** How many callbacks may start in each span of `perMs` milliseconds. */
  readonly rate?: { readonly count: number; readonly perMs: number };
}

/** The settings of a target (scheme, host and port) that an operator has changed. */
export interface TargetSettings {
  /** How many requests it gets at a time, from all nodes together. */
  readonly concurrency: number;
}

/** Sets the health check of a URL prefix. Both values are normalized (health-checks.ts). */
export interface HealthCheckChange {
  readonly prefix: string;
  /** Null removes the health check. */
  readonly url: string | null;
}

/**
 * The operations on the cluster. Each one is committed together with who requested it before it is carried out. So the
 * log is the audit, and the state has the newest operations.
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
  /** Null if the leader should choose the best candidate. The committed operation then contains the choice. */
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
  | { readonly type: 'set-limit'; readonly name: string; readonly limit: NamedLimit }
  | { readonly type: 'remove-limit'; readonly name: string }
  /** An absent setting stays unchanged. */
  | {
      readonly type: 'set-target';
      readonly target: string;
      /** Null for the usual number. Always present before entry version 10. */
      readonly concurrency?: number | null;
      /** Since entry version 10. */
      readonly healthCheck?: HealthCheckChange;
    }
  /** The audit leaves out the days. */
  | { readonly type: 'set-calendar'; readonly name: string; readonly days?: string }
  | { readonly type: 'remove-calendar'; readonly name: string }
  /** The audit leaves out the hash. */
  | ({ readonly type: 'create-token'; readonly name: string; readonly hash?: string } & TokenGrant)
  | { readonly type: 'revoke-token'; readonly name: string }
  /** Only the named node can carry this out. */
  | { readonly type: 'compact-log' | 'back-up'; readonly nodeId: string }
  | { readonly type: 'set-log-level'; readonly nodeId: string; readonly level: string }
  | { readonly type: 'set-trace'; readonly nodeId: string; readonly on: boolean };

export interface OperationRecord {
  readonly requestId: CommandId;
  readonly operation: ClusterOperation;
  readonly by: string;
  /** Log time of the request. */
  readonly atMs: number;
  /**
   * Absent while the operation is running, or if the node that carried it out was lost. In that case nobody knows the
   * outcome.
   */
  readonly ended?: { readonly end: OperationEnd; readonly atMs: number };
}

/** The outcome, as reported by the node that carried out the operation. */
export type OperationEnd =
  | { readonly kind: 'done' }
  | { readonly kind: 'refused'; readonly reason: string }
  /** It may have been done, but the node could not find out. */
  | { readonly kind: 'unknown' };

/** Whether the named node carries out the operation itself. It need not be the leader. */
export const isOfOneNode = (
  operation: ClusterOperation,
): operation is Extract<
  ClusterOperation,
  { readonly type: 'compact-log' | 'back-up' | 'set-log-level' | 'set-trace' }
> =>
  operation.type === 'compact-log' ||
  operation.type === 'back-up' ||
  operation.type === 'set-log-level' ||
  operation.type === 'set-trace';

/** The events have the days of a calendar, and the hash and the key of a token. Nobody who reads the audit needs them. */
export function asAudited(operation: ClusterOperation): ClusterOperation {
  if (operation.type === 'set-calendar') return { type: operation.type, name: operation.name };
  if (operation.type !== 'create-token') return operation;
  const { hash: _, cursorKey: __, ...rest } = operation;
  return rest;
}
