import type { TObject, TSchema } from 'typebox';
import type { OperationRefusalCode, RequestContext, SchedulerNode, UnavailableReason } from '../node/api.ts';
import type { CallbackRules } from '../node/sending/callback-guard.ts';
import type { CommandId, RefusalCode } from '../tasks/command.ts';
import type { Role } from '../tasks/grant.ts';
import type { TaskId } from '../tasks/task.ts';

/**
 * An operation for operators. It is defined once and available over NATS, HTTP and the command line. Results and errors
 * are plain JSON, with the names that the API uses.
 */
export interface Verb {
  /** The last part of its NATS subject and of its HTTP path, such as `drain`. */
  readonly name: string;
  /** `admin` operations change something. */
  readonly access: 'read' | 'admin';
  /**
   * `node` operations are about the node that receives the request. `cluster` operations give
   * the same result on every node.
   */
  readonly about: 'cluster' | 'node';
  readonly summary: string;
  /** The meaning of status 200, unless it is that the operation is done. */
  readonly answer?: string;
  /** The lowest role that may use it over HTTP. By default, `viewer` to read and `operator` for everything else. */
  readonly role?: Role;
  /** It shows data of all tasks, so a token that is restricted to tags may not use it. */
  readonly ofAllTasks?: true;
  readonly input: TObject;
  readonly output: TSchema;
  /** The errors of this operation, in addition to those that every operation can have. */
  readonly errors: readonly ControlErrorCode[];
  run(input: VerbInput, context: ControlContext): Promise<VerbOutcome>;
}

/** Input that has been checked against the schema. */
export type VerbInput = Readonly<Record<string, unknown>>;

export interface ControlContext {
  readonly node: SchedulerNode;
  readonly asked: RequestContext;
  /** Two requests with the same id are one operation. Null if the request will never be repeated. */
  readonly requestId: CommandId | null;
  readonly host: HostControls;
  /** The SSRF guard, for URLs that xcron will request. */
  readonly rules: Pick<CallbackRules, 'validateUrl'>;
}

/** Settings of the process around the node. */
export interface HostControls {
  /** The command that starts another node of this cluster. Null or absent if this one needs no other server. */
  readonly joinCommand?: string | null;
  logLevel(): string;
  setLogLevel(level: LogLevel): void;
}

export const LOG_LEVELS = ['error', 'warn', 'info', 'debug'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

export type ControlErrorCode =
  | OperationRefusalCode
  | UnavailableReason
  | RefusalCode
  | 'outcome_unknown'
  | 'validation_failed'
  | 'callback_url_refused'
  /** The request names another node than the one that received it. */
  | 'other_node'
  | 'token_not_found'
  | 'calendar_not_found'
  | 'live_restore_refused'
  | 'backup_refused'
  | 'compaction_refused';

export interface ControlError {
  readonly code: ControlErrorCode;
  readonly detail: string;
  readonly retryAfterMs?: number;
  /** The task, if the outcome is unknown. */
  readonly taskId?: TaskId | null;
}

export type VerbOutcome =
  | { readonly ok: true; readonly result: Readonly<Record<string, unknown>> }
  | { readonly ok: false; readonly error: ControlError };

export const done = (result: Readonly<Record<string, unknown>>): VerbOutcome => ({ ok: true, result });
export const failed = (code: ControlErrorCode, detail: string): VerbOutcome => ({ ok: false, error: { code, detail } });
export const unavailable = ({
  reason: code,
  retryAfterMs,
}: {
  readonly reason: UnavailableReason;
  readonly retryAfterMs: number;
}): VerbOutcome => ({ ok: false, error: { code, detail: 'nothing was done', retryAfterMs } });
