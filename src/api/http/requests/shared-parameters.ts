import { hash } from 'node:crypto';
import { type TSchema, Type } from 'typebox';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import type { Consistency } from '../../../node/service/reads/dispatcher.ts';
import { parseTraceContext, type TraceContext } from '../../../tasks/callbacks/trace-context.ts';
import type { CreateTask } from '../../../tasks/decide/command.ts';
import { closedObject, optionalEnum } from '../../admin/schema-builders.ts';
import { IDEMPOTENCY_KEY_CHARS_MAX } from '../limits.ts';
import { NAMESPACE_PATTERN } from '../namespaces.ts';
import { type ApiError, apiError } from '../responses/api-error.ts';
import type { ApiRequest, HeaderParameter } from '../route.ts';

/** Headers and query parameters that several routes share. */

const KEY_PATTERN = /^[!-~]+$/;

/**
 * The format of an Idempotency-Key. A bulk request derives one key per task by appending a suffix, which reduces the
 * maximum length.
 */
export const buildIdempotencyKeyFormat = (longestSuffix = '') => ({
  pattern: KEY_PATTERN.source,
  maxLength: IDEMPOTENCY_KEY_CHARS_MAX - longestSuffix.length,
});

export const IDEMPOTENCY_HEADER: HeaderParameter = {
  name: 'Idempotency-Key',
  description:
    'Makes the request safe to retry for 24 hours: the same request with the same key returns the same task, and a different request with that key is rejected.',
  form: buildIdempotencyKeyFormat(),
};

/**
 * Parses the Idempotency-Key and computes the request fingerprint from the method, the path and the exact body. A key
 * that is reused for a different request is then rejected instead of returning the wrong task. Bulk requests pass a
 * `suffix` to derive one key per task.
 */
export function parseIdempotencyKey(
  header: string | readonly string[] | undefined,
  methodAndPath: string,
  bodyText: string,
  suffix = '',
): Result<CreateTask['idempotency'], ApiError> {
  if (header === undefined) return ok(null);
  const charsMax = IDEMPOTENCY_KEY_CHARS_MAX - suffix.length;
  if (typeof header !== 'string' || !KEY_PATTERN.test(header) || header.length > charsMax) {
    const detail = `an Idempotency-Key must have 1 to ${charsMax} visible ASCII characters and no spaces`;
    return refused(apiError('idempotency_key_refused', detail));
  }
  return ok({ key: `${header}${suffix}`, fingerprint: hash('sha256', `${methodAndPath}\n${bodyText}`, 'base64url') });
}

export const TRACEPARENT_HEADER: HeaderParameter = {
  name: 'traceparent',
  description:
    'The trace context of the caller (W3C Trace Context). The callback of a one-off task or a manual run continues this trace.',
};

export const TRACESTATE_HEADER: HeaderParameter = {
  name: 'tracestate',
  description: 'Vendor data that is passed on with `traceparent`, up to 512 characters. An invalid value is ignored.',
};

/** Parses `traceparent` and `tracestate`. Invalid values are ignored, as W3C Trace Context requires. */
export function parseTraceHeaders({ traceparent, tracestate }: ApiRequest['headers']): {
  readonly trace?: TraceContext;
} {
  if (typeof traceparent !== 'string') return {};
  const trace = parseTraceContext(traceparent, tracestate?.toString());
  return trace === null ? {} : { trace };
}

/** Schema keywords that reject an empty filter, so that a client cannot act on all tasks by accident. */
export const NON_EMPTY_FILTER = {
  additionalProperties: false,
  minProperties: 1,
  dependentSchemas: { all: { anyOf: [{ properties: { all: { const: true } } }, { minProperties: 2 }] } },
} as const;

/**
 * The `consistency` query parameter. `stale` reads the node's local state immediately, even if there is no leader or
 * the node lags behind.
 */
export const CONSISTENCY_PARAMETER: Readonly<Record<'consistency', TSchema>> = {
  consistency: optionalEnum<Consistency>(
    ['linearizable', 'stale'],
    '`linearizable` (the default), or `stale`: read the local state of this node, which may be out of date.',
  ),
};

export const namespaceParameter = (description: string) =>
  Type.Optional(Type.String({ pattern: NAMESPACE_PATTERN, description }));

export const consistencyQuerySchema = closedObject(CONSISTENCY_PARAMETER);

/** Returns the consistency level that the query requests. The schema has already validated the value. */
export const parseConsistency = (query: Readonly<Record<string, string>>): Consistency =>
  query.consistency === 'stale' ? 'stale' : 'linearizable';

export const toReadOptions = (
  query: Readonly<Record<string, string>>,
  signal: AbortSignal | undefined,
): { readonly consistency: Consistency; readonly signal: AbortSignal | undefined } => ({
  consistency: parseConsistency(query),
  signal,
});
