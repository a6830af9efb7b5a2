import type { TObject, TSchema } from 'typebox';
import type { SchedulerNode } from '../../node/api.ts';
import type { CallbackRules } from '../../node/delivery/validate-callback.ts';
import type { OperationRefusalCode, Unavailable, UnavailableReason } from '../../node/rpc/outcomes.ts';
import type { RequestContext } from '../../node/service/client-request.ts';
import type { Role } from '../../tasks/access/grant.ts';
import type { CommandId, RefusalCode } from '../../tasks/decide/command.ts';
import type { TaskId } from '../../tasks/task.ts';
import type { JsonOf } from './schema-builders.ts';

/**
 * An admin operation. It is defined once, and exposed over NATS, HTTP and the command line. Results and errors are
 * plain JSON with the field names of the API.
 */
export interface AdminOperation {
  /** The last segment of the operation's NATS subject and HTTP path, such as `drain`. */
  readonly name: string;
  /** `read` operations have no side effects, and `admin` operations change state. */
  readonly access: 'read' | 'admin';
  /**
   * A `node` operation applies to the node that receives the request. A `cluster` operation gives the same result on
   * every node.
   */
  readonly scope: 'cluster' | 'node';
  readonly summary: string;
  /** The description of status 200, if it means more than that the operation succeeded. */
  readonly successDescription?: string;
  /** The lowest role that may call the operation over HTTP. Defaults to `viewer` for reads and `operator` otherwise. */
  readonly role?: Role;
  /** The operation exposes data of all tasks, so a token that is restricted to tags may not call it. */
  readonly exposesAllTasks?: true;
  readonly input: TObject;
  readonly output: TSchema;
  /** The errors specific to this operation, in addition to those that any operation can return. */
  readonly errors: readonly AdminErrorCode[];
  run(input: AdminInput, context: AdminContext): Promise<AdminOutcome>;
}

/** A value that serializes to `T`: an optional member may be undefined. */
type WithUndefined<T> = T extends string | number
  ? T
  : T extends object
    ? { readonly [Key in keyof T]: WithUndefined<T[Key]> | (undefined extends T[Key] ? undefined : never) }
    : T;

/** What an operation or one of its mappers returns for a schema. */
export type ResultOf<Schema extends TSchema> = WithUndefined<JsonOf<Schema>>;

/** An operation whose result the compiler has checked against its `output`. */
export interface CheckedOperation<Name extends string, Output extends TSchema> extends AdminOperation {
  readonly name: Name;
  readonly output: Output;
}

interface AdminOperationDefinition<Name extends string, Output extends TSchema>
  extends Omit<CheckedOperation<Name, Output>, 'errors' | 'run'> {
  readonly errors?: readonly AdminErrorCode[];
  run(input: AdminInput, context: AdminContext): Promise<AdminOutcome<ResultOf<Output>>>;
}

export const defineOperation = <Name extends string, Output extends TSchema>(
  operation: AdminOperationDefinition<Name, Output>,
): CheckedOperation<Name, Output> => ({ errors: [], ...operation });

/** The input of an admin operation, after validation against its schema. */
export type AdminInput = Readonly<Record<string, unknown>>;

export interface AdminContext {
  readonly node: SchedulerNode;
  readonly requestContext: RequestContext;
  /** The idempotency id: requests with the same id execute only once. Null if the request is never retried. */
  readonly requestId: CommandId | null;
  readonly host: HostProcessControls;
  /** The SSRF guard, for URLs that xcron will request. */
  readonly rules: Pick<CallbackRules, 'validateUrl'>;
}

/** Access to the settings of the process that hosts the node. */
export interface HostProcessControls {
  /** The command that joins another node to this cluster. Null or absent in single-node mode. */
  readonly joinCommand?: string | null;
  logLevel(): string;
  setLogLevel(level: LogLevel): void;
}

export const LOG_LEVELS = ['error', 'warn', 'info', 'debug'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

export type AdminErrorCode =
  | OperationRefusalCode
  | UnavailableReason
  | RefusalCode
  | 'outcome_unknown'
  | 'validation_failed'
  | 'callback_url_refused'
  /** The request is addressed to a different node than the one that received it. */
  | 'other_node'
  | 'token_not_found'
  | 'calendar_not_found'
  | 'live_restore_refused'
  | 'backup_refused'
  | 'compaction_refused';

export interface AdminError {
  readonly code: AdminErrorCode;
  readonly detail: string;
  readonly retryAfterMs?: number;
  /** The affected task, if the outcome is unknown. */
  readonly taskId?: TaskId | null;
}

export type AdminOutcome<Value = unknown> =
  { readonly ok: true; readonly result: Value } | { readonly ok: false; readonly error: AdminError };

/** `Value` is inferred from the caller's return type, so that the compiler also finds members that the schema lacks. */
export const adminSuccess = <Value>(result: NoInfer<Value>): AdminOutcome<Value> => ({ ok: true, result });
export const adminFailure = (
  code: AdminErrorCode,
  detail: string,
  more?: Pick<AdminError, 'retryAfterMs' | 'taskId'>,
): AdminOutcome<never> => ({ ok: false, error: { code, detail, ...more } });
export const adminUnavailable = ({ reason, retryAfterMs }: Omit<Unavailable, 'outcome'>): AdminOutcome<never> =>
  adminFailure(reason, 'nothing was done', { retryAfterMs });
