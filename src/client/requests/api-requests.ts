import { toQueryString } from '../../lib/text/query-string.ts';
import { toValidationError } from '../errors.ts';
import type { CallOptions, Changed, ReadOptions } from '../types.ts';
import { createRequestId } from './request-id.ts';
import type { ClientRequest, createRequestSender } from './retry.ts';

interface RequestOptions {
  readonly body?: object;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether the request can be retried safely. Defaults to true. */
  readonly isIdempotent?: boolean;
}

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly next_cursor: string | null;
}

/** Returns the kinds of request that the client's methods are built from. */
export function createApiRequests(call: ReturnType<typeof createRequestSender>) {
  const request = async <Body>(
    method: ClientRequest['method'],
    path: string,
    { signal, timeoutMs }: CallOptions = {},
    { body, headers, isIdempotent = true }: RequestOptions = {},
  ): Promise<Body> => {
    const text = body === undefined ? undefined : serializeBody(body);
    return (await call({ method, path, text, headers, isIdempotent }, { signal, timeoutMs })).json as Body;
  };

  /** Sends a write with an idempotency key, so that its retries have no further effect. */
  const writeOnce = <Body>(method: 'POST' | 'PUT', path: string, body: object, options?: CallOptions): Promise<Body> =>
    request(method, path, options, { body, headers: idempotencyHeader() });
  const operate = (operation: string, body: object, options?: CallOptions): Promise<Changed> =>
    writeOnce('POST', `/v1/cluster/${operation}`, body, options);

  const read = <Body>(path: string, options: ReadOptions = {}, query: object = {}): Promise<Body> =>
    request('GET', `${path}${serializeQuery({ ...query, consistency: options.consistency })}`, options);

  async function* paginate<Item>(
    path: string,
    options?: ReadOptions,
    query?: object,
  ): AsyncGenerator<Item, void, undefined> {
    for (let cursor: string | null | undefined; cursor !== null;) {
      const page: Page<Item> = await read(path, options, { ...query, cursor });
      yield* page.items;
      cursor = page.next_cursor;
    }
  }

  return { call, request, writeOnce, operate, read, paginate };
}

/** Returns a header with a new idempotency key, which makes a request safe to retry. */
export const idempotencyHeader = (): Readonly<Record<string, string>> => ({ 'idempotency-key': createRequestId() });

export function serializeQuery(query: object): string {
  assertValidDates(query);
  return toQueryString(query);
}

export function serializeBody(body: unknown): string {
  assertValidDates(body);
  return JSON.stringify(body) ?? 'null';
}

/**
 * Rejects invalid dates. JSON would serialize them as null, and the node could only report that the field must be a
 * string.
 */
export function assertValidDates(body: unknown): void {
  for (const [field, value] of Object.entries(body ?? {})) {
    if (!(value instanceof Date && Number.isNaN(value.getTime()))) continue;
    const error = { path: `/${field}`, message: 'is an invalid Date' };
    throw toValidationError(`${error.path} ${error.message}, so nothing was sent`, [error]);
  }
}
