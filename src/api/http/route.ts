import type { IncomingHttpHeaders } from 'node:http';
import type { TSchema } from 'typebox';
import type { Clock } from '../../lib/base/clock.ts';
import type { SchedulerNode } from '../../node/api.ts';
import type { CallbackRules } from '../../node/delivery/validate-callback.ts';
import type { RequestContext } from '../../node/service/client-request.ts';
import type { Role } from '../../tasks/access/grant.ts';
import type { HostProcessControls } from '../admin/operation.ts';
import type { JsonOf } from '../admin/schema-builders.ts';
import type { Caller } from './auth/caller.ts';
import type { ResponseBufferBudget } from './connections/backpressure.ts';
import type { PollPacer } from './connections/poll-pacer.ts';
import type { JsonBody } from './requests/json-body.ts';
import type { TaskDefaults } from './requests/task-draft.ts';
import type { ApiError } from './responses/api-error.ts';
import type { ErrorCode } from './responses/error-catalogue.ts';
import type { JsonText } from './responses/raw-json.ts';

/**
 * An API route. One definition drives routing, input validation and the route's entry in /openapi.json. The handler
 * receives a validated request and returns a value; it does not depend on Fastify.
 */
export interface ApiRoute {
  readonly id: string;
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** The path as in OpenAPI, such as `/v1/tasks/{task_id}`. */
  readonly path: string;
  readonly summary: string;
  /** Schemas of path parameters that override the shared defaults in openapi.ts. */
  readonly params?: Readonly<Record<string, TSchema>>;
  readonly query?: TSchema;
  readonly body?: TSchema;
  /** The route is public: it needs no token and accepts any Host header, because health probes know neither. */
  readonly isPublic?: true;
  /** The minimum role for the route. Defaults to `viewer` for GET and `editor` for all other methods. */
  readonly role?: Role;
  /** The route exposes data about all tasks, so scoped tokens may not use it. */
  readonly coversAllTasks?: true;
  /** The route is authenticated with the report token of a callback instead of an API token. */
  readonly usesReportToken?: true;
  /** The route is no write to the cluster's state, or its response must not be stored (I15). */
  readonly ignoresRequestId?: true;
  /** Marks a bulk route. Its body may be larger, and the handler validates each task itself. */
  readonly isBulk?: true;
  /** The response of this bulk route is small, so it needs no backpressure and may take the fast path. */
  readonly hasSmallResponse?: true;
  /** Replaces the default limits for the size of the body and for the members of each array or object in it. */
  readonly bodyLimits?: { readonly bytes: number; readonly members: number };
  /** Content types accepted in addition to JSON, with their descriptions. The handler parses every body itself. */
  readonly file?: Readonly<Record<string, string>>;
  /** The request body is optional, as for actions such as "pause". */
  readonly bodyOptional?: true;
  /** Where the route takes `dry_run`. A dry run is a read, so it gets `ApiRequest.signal`. */
  readonly dryRunIn?: 'query' | 'body';
  /** The dry run shows only what a viewer can read, so it needs no higher role. */
  readonly allowsViewerDryRun?: true;
  /** A write that gets a `signal`, which it may use until its first change. */
  readonly startsWithSearch?: true;
  readonly headers?: readonly HeaderParameter[];
  readonly success: {
    readonly status: number;
    readonly description: string;
    readonly schema: TSchema;
    readonly headers?: Readonly<Record<string, string>>;
    /** The content type of the response. Defaults to JSON. */
    readonly contentType?: string;
  };
  /** A second status code with the same response schema. */
  readonly alternateStatus?: { readonly status: number; readonly description: string };
  /** Error codes specific to this route, in addition to the common ones. */
  readonly errors: readonly ErrorCode[];
  handle(request: ApiRequest, context: ApiContext): HandlerResult | Promise<HandlerResult>;
}

/**
 * The result of a handler whose responses have the type `Body`. `Readonly` makes the compiler compare the members
 * instead of the type arguments, so that a checked response is also one of an unknown body.
 */
export type HandlerResult<Body = unknown> =
  Readonly<ApiResponse<Body>> | Readonly<PageResponse<Body>> | StreamingResponse | ApiError;

interface RouteDefinition<Id extends string, Schema extends TSchema> extends Omit<ApiRoute, 'handle'> {
  readonly id: Id;
  readonly success: ApiRoute['success'] & { readonly schema: Schema };
  handle(
    request: ApiRequest,
    context: ApiContext,
  ): NoInfer<HandlerResult<JsonOf<Schema>> | Promise<HandlerResult<JsonOf<Schema>>>>;
}

declare const respondsWith: unique symbol;

/** A route whose handler the compiler has checked against its response schema. */
export interface CheckedRoute<Id extends string = string, Body = unknown> extends ApiRoute {
  readonly id: Id;
  readonly [respondsWith]: Body;
}

export const defineRoute = <Id extends string, Schema extends TSchema>(route: RouteDefinition<Id, Schema>) =>
  route as ApiRoute as CheckedRoute<Id, JsonOf<Schema>>;

export interface HeaderParameter {
  readonly name: string;
  readonly description: string;
  /** The format of the header value, for documentation. The code that reads the header validates it. */
  readonly form?: { readonly pattern: string; readonly maxLength?: number };
}

export interface ApiRequest {
  readonly params: Readonly<Record<string, string>>;
  readonly query: Readonly<Record<string, string>>;
  readonly headers: IncomingHttpHeaders;
  /** The parsed body. Null only if the route has no body or an optional one. */
  readonly json: JsonBody | null;
  /** The raw body. Set only for routes that accept files. */
  readonly file?: Uint8Array | undefined;
  /** Aborts when the connection closes. Only reads have it, and pass it to every query that takes a signal. */
  readonly signal?: AbortSignal | undefined;
  /** True for a HEAD request, whose response body is discarded. */
  readonly isHead?: boolean;
  /** Whether the client of a public route has a valid token or needs none. Absent on the fast path. */
  readonly isTrusted?: () => boolean;
  /** Runs a long wait within the limits of the server (`WaitingRequests.run`). Absent on the fast path. */
  readonly runWaiting?: (wait: (signal: AbortSignal) => Promise<void>, jobCount?: number) => Promise<boolean>;
  /** Runs the poll of a worker within the limits of the server. Absent on the fast path. */
  readonly runPoll?: PollPacer['run'];
  /** Calls `run` when the client has gone, or when the response has been sent. */
  readonly onClosed?: (run: () => void) => void;
}

export interface ApiContext {
  readonly node: SchedulerNode;
  readonly clock: Clock;
  readonly rules: CallbackRules;
  /** The node has neither a token nor `insecure_open` (`secret-checks.ts`). */
  readonly refusesSecretReferences: boolean;
  /** The node and the rules without the namespace of the path. Absent if the caller's token has a scope. */
  readonly unscoped?: Pick<ApiContext, 'node' | 'rules'>;
  readonly defaults: TaskDefaults;
  readonly caller: Caller;
  readonly requestContext: RequestContext;
  readonly host: HostProcessControls;
  readonly responseBudget: ResponseBufferBudget;
  /** The prefix of every path that appears in a response. */
  readonly basePath: string;
}

interface Recordable {
  /** The request has changed something, and a later copy could not compute this response again (I15). */
  readonly needsRecord?: boolean;
}

export interface ApiResponse<Body = unknown> extends Recordable {
  readonly status: number;
  /** The serialized body: JSON unless `contentType` specifies another type. */
  readonly body: Body extends string ? string : JsonText<Body>;
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

declare const pageOf: unique symbol;

type CheckedPage<Body> = unknown extends Body ? unknown : { readonly [pageOf]: Body };

/** One page of a list or of a bulk action. The cursor is separate, because it is encrypted for some callers. */
export interface PageResponse<Body = unknown> extends Recordable {
  /** The members of the body other than `next_cursor`. They may contain `RawJson`. */
  readonly page: object & CheckedPage<Body>;
  readonly nextCursor: string | null;
}

/** A streaming response. `stream` is called once, after the headers have been sent. */
export interface StreamingResponse {
  readonly status: number;
  readonly contentType: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The body is valid only if it is complete, so a shutdown aborts the response instead of ending it. */
  readonly isFile?: true;
  readonly stream: (to: ResponseStream) => void;
}

/** The writable side of a streaming response. */
export interface ResponseStream {
  /**
   * Returns false to signal backpressure: the data was buffered, and the caller should wait for `onDrained` before it
   * writes more.
   */
  write(data: string | Uint8Array): boolean;
  end(): void;
  /** Destroys the connection immediately. Used when the client has stopped reading. */
  destroy(): void;
  onDrained(run: () => void): void;
  /** Calls `run` once when either side closes the connection. */
  onClosed(run: () => void): void;
}

export const isStreamingResponse = (response: ApiResponse | StreamingResponse): response is StreamingResponse =>
  'stream' in response;

/** The default content type of responses. */
export const JSON_CONTENT_TYPE = 'application/json; charset=utf-8';

export const isApiError = (response: HandlerResult): response is ApiError => 'failed' in response;
