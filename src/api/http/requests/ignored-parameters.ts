import { isRecord } from '../../../lib/base/is-record.ts';
import { type ApiError, invalidField } from '../responses/api-error.ts';
import type { ApiRequest, ApiRoute } from '../route.ts';
import { escapeJsonPointer, normalizeName, truncateName } from './schema-validation.ts';

/**
 * A write ignores unknown query parameters, such as a cache buster. But a client that puts a dry run or a filter in the
 * wrong place must not get the whole change instead, so these names are refused wherever they would have no effect.
 */

/** The names that can prevent any write, or direct it elsewhere. */
const CONDITIONS = ['dry_run', 'namespace', 'if_match', 'if_none_match', 'idempotency_key'];

/** The names with which lists and actions select what exists already. */
const SELECTORS = `all app calendar created_from created_to cursor dead_letters delivery error_type failing filter from
  group health id ids job key limit limit_name name name_contains node_id notifications one_time_jobs origin payload queued
  reason recurring run schedules search since state tag tags target task_id to until upstream url version`.split(/\s+/);

/** A route that only creates tasks selects none. */
const CREATION_PATH = /^\/(?:xcron\/createTask|v1(?:\/namespaces\/\{namespace\})?\/(?:tasks|jobs))$/;

const toRecord = (value: unknown): Readonly<Record<string, unknown>> => (isRecord(value) ? value : {});
const listFields = (schema: unknown): readonly string[] => Object.keys(toRecord(toRecord(schema).properties));

/** Returns the error for a write that would ignore a meaningful parameter. */
export function checkIgnoredParameters(route: ApiRoute, { params, query, json, file }: ApiRequest): ApiError | null {
  if (file !== undefined && query.dry_run !== 'true' && hasDryRunMember(file)) return ignoredError('dry_run');
  const queryFields = listFields(route.query);
  const body = toRecord(json?.value);
  const takesBody = route.body !== undefined;
  const ignored = [
    ...Object.entries(query).filter(([name]) => !queryFields.includes(name)),
    ...(takesBody ? [] : Object.entries(body)),
  ];
  const selectors = CREATION_PATH.test(route.path) ? [] : SELECTORS;
  const meaningful = [...CONDITIONS, ...selectors, ...queryFields, ...listFields(route.body)].map(normalizeName);
  const inEffect = toRecord({ dry_run: false, ...(takesBody && { ...body, ...toRecord(body.filter) }), ...params });
  for (const [name, value] of ignored) {
    // Some libraries write `filter[tag]`, `filter.tag` or `ids[]`.
    const [stem = ''] = name.split(/[[.]/, 1);
    if (!meaningful.includes(normalizeName(stem))) continue;
    if (!isSameScalar(inEffect[name], value)) return ignoredError(name);
  }
  return null;
}

const isScalar = (value: unknown): boolean => ['string', 'number', 'boolean'].includes(typeof value);

/** A query has only strings, and Python writes a boolean into it as `False`. */
function isSameScalar(inEffect: unknown, given: unknown): boolean {
  const text = typeof inEffect === 'boolean' ? String(given).toLowerCase() : String(given);
  return isScalar(inEffect) && isScalar(given) && String(inEffect) === text;
}

/** Whether a body has a `dry_run` member, in any spelling, that is not switched off. */
export const asksForDryRun = (body: unknown): boolean =>
  Object.entries(toRecord(body)).some(
    ([name, value]) => normalizeName(name) === 'dryrun' && value !== null && !isSameScalar(false, value),
  );

/** The other members of an uploaded object are ignored on purpose, so that a response can be sent back. */
function hasDryRunMember(file: Uint8Array): boolean {
  try {
    return asksForDryRun(JSON.parse(new TextDecoder().decode(file)));
  } catch {
    return false;
  }
}

export const ignoredError = (name: string): ApiError =>
  invalidField(
    `/${truncateName(escapeJsonPointer(name))}`,
    'has no effect in this part of the request, so nothing was changed',
  );
