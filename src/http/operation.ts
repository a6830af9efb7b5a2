import type { IncomingHttpHeaders } from 'node:http';
import type { TSchema } from 'typebox';
import type { Clock } from '../clock.ts';
import type { HostControls } from '../control/verb.ts';
import type { RequestContext, SchedulerNode } from '../node/api.ts';
import type { CallbackRules } from '../node/sending/callback-guard.ts';
import type { Role } from '../tasks/grant.ts';
import type { Caller } from './admission.ts';
import type { ApiError } from './answers/api-error.ts';
import type { ErrorCode } from './answers/error-catalogue.ts';
import type { HeldAnswers } from './connections/held-answers.ts';
import type { JsonBody } from './requests/json-body.ts';
import type { TaskDefaults } from './requests/task-draft.ts';

/**
 * One operation of the API. The same value defines its route, the checks of its input and its part of /openapi.json. A
 * handler gets a request that matches the schemas and returns a value; it does not know the web framework.
 */
export interface Operation {
  readonly id: string;
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** The path as in OpenAPI, such as `/v1/tasks/{task_id}`. */
  readonly path: string;
  readonly summary: string;
  /** Parameters of the path that differ from those of the same name in other paths (openapi.ts). */
  readonly params?: Readonly<Record<string, TSchema>>;
  readonly query?: TSchema;
  readonly body?: TSchema;
  /** Allowed without a token and with any Host header, because health probes know neither. */
  readonly open?: true;
  /** The lowest role that may use it. By default, `viewer` for GET and `editor` for everything else. */
  readonly role?: Role;
  /** It tells about all tasks together, so a token that is restricted to tags may not use it. */
  readonly ofAllTasks?: true;
  /** Needs the token that came with a callback, in place of one of the API. */
  readonly ofCallback?: true;
  /** For requests with many tasks. Their bodies may be larger, and the handler checks each task itself. */
  readonly takesMany?: true;
  /** Other types of body that it takes besides JSON, with their descriptions. The handler reads all of them itself. */
  readonly file?: Readonly<Record<string, string>>;
  /** The body may be left out. Actions such as "pause" need none. */
  readonly bodyOptional?: true;
  readonly headers?: readonly HeaderParameter[];
  readonly success: {
    readonly status: number;
    readonly description: string;
    readonly schema: TSchema;
    readonly headers?: Readonly<Record<string, string>>;
    /** JSON by default. */
    readonly contentType?: string;
  };
  /** A second status that has the same kind of answer. */
  readonly otherwise?: { readonly status: number; readonly description: string };
  /** The errors of this operation, in addition to those that any operation may have. */
  readonly errors: readonly ErrorCode[];
  handle(
    request: ApiRequest,
    context: ApiContext,
  ): Answer | StreamedAnswer | ApiError | Promise<Answer | StreamedAnswer | ApiError>;
}

export interface HeaderParameter {
  readonly name: string;
  readonly description: string;
  /** The form of its value. The code that reads it checks that. */
  readonly form?: { readonly pattern: string; readonly maxLength?: number };
}

export interface ApiRequest {
  readonly params: Readonly<Record<string, string>>;
  readonly query: Readonly<Record<string, string>>;
  readonly headers: IncomingHttpHeaders;
  /** Null only if the operation has no body, or an optional one. */
  readonly json: JsonBody | null;
  /** Only for operations that take files. */
  readonly file?: Uint8Array | undefined;
}

export interface ApiContext {
  readonly node: SchedulerNode;
  readonly clock: Clock;
  readonly rules: CallbackRules;
  readonly defaults: TaskDefaults;
  readonly caller: Caller;
  readonly asked: RequestContext;
  readonly host: HostControls;
  readonly heldAnswers: HeldAnswers;
  /** The prefix of every path in our answers. */
  readonly basePath: string;
}

export interface Answer {
  readonly status: number;
  /** JSON text, unless `contentType` says otherwise. */
  readonly body: string;
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** An answer that is a stream. `stream` is called once, after the head was sent. */
export interface StreamedAnswer {
  readonly status: number;
  readonly contentType: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly stream: (to: AnswerStream) => void;
}

/** Writes to the client of a stream. */
export interface AnswerStream {
  /**
   * Returns false if the text was accepted, but the client reads too slowly. Write no more until `onDrained` reports.
   */
  write(text: string): boolean;
  end(): void;
  /** Closes the connection immediately, because the client reads nothing. */
  cutOff(): void;
  onDrained(run: () => void): void;
  /** Calls `run` once when the connection is closed, no matter by whom. */
  onClosed(run: () => void): void;
}

export const isStreamed = (answer: Answer | StreamedAnswer): answer is StreamedAnswer => 'stream' in answer;

/** The content type of an answer that names no other. */
export const JSON_TYPE = 'application/json; charset=utf-8';

export const isFailed = (answer: Answer | StreamedAnswer | ApiError): answer is ApiError => 'failed' in answer;
