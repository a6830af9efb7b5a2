import type { IncomingHttpHeaders } from 'node:http';
import { crc32 } from 'node:zlib';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import type { RequestConditions, TaskVersion } from '../../../tasks/decide/command.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import { type ApiError, apiError } from '../responses/api-error.ts';
import type { ApiResponse, HeaderParameter } from '../route.ts';
import { emptyBodySchema } from './task-schema.ts';

/** Conditional requests: If-Match and If-None-Match (RFC 9110, section 13.1). */

const ETAG_LIST_FORMAT = { pattern: '^(\\*|(W/)?"[^"]*"( *, *(W/)?"[^"]*")*)$' };

export const IF_MATCH_HEADER: HeaderParameter = {
  name: 'If-Match',
  description:
    'Optional. The ETag that you received with the task. The change is refused if the task has changed since then.',
  form: ETAG_LIST_FORMAT,
};

/** The request of an action on a task that takes no input other than a precondition. */
export const CONDITIONAL_ACTION = { body: emptyBodySchema, bodyOptional: true, headers: [IF_MATCH_HEADER] } as const;

export const IF_NONE_MATCH_HEADER: HeaderParameter = {
  name: 'If-None-Match',
  description: 'Optional. The ETag of your cached response. If nothing has changed, the status is 304.',
};

export const CREATE_ONLY_HEADER: HeaderParameter = {
  name: 'If-None-Match',
  description:
    'Optional. With `*`, the request only creates a task. It is rejected if a task with this key already exists.',
  form: ETAG_LIST_FORMAT,
};

/**
 * Builds the ETag from the task ID, the version and a checksum of the body. The version changes when a client updates
 * the task, but not when the task fires. The checksum lets `If-None-Match` detect those changes too.
 */
export const computeTaskEtag = ({ taskId, version }: Task, body: string): string =>
  `"${taskId}-${version}.${crc32(body).toString(36)}"`;

/**
 * Matches xcron's ETags. The checksum is optional because clients cannot compute it, and the task ID because released
 * clients omit it.
 */
const TASK_ETAG = /^(?:([1-9][0-9]{0,18})-)?([1-9][0-9]{0,14})(?:\.[0-9a-z]+)?$/;
const ETAG = /(?:W\/)?"([^"]*)"/g;
/** The suffixes that proxies append when they compress a response, such as `-gzip`, `--gzip` and `;gzip`. */
const ENCODING_SUFFIXES = /(?:(?:--?|;)(?:gzip|deflate|br|zstd)){1,4}$/i;

/**
 * Parses the value of If-Match or If-None-Match into ETags without their quotes, or returns null if it is malformed.
 * It removes the marks of a compressing proxy: `W/` and an encoding suffix. RFC 9110 excludes weak ETags from If-Match,
 * but xcron only issues strong ones, so a weak ETag still identifies one exact version.
 */
export function parseEtagList(header: string): 'any' | readonly string[] | null {
  if (header.trim() === '*') return 'any';
  const tags = [...header.matchAll(ETAG)];
  if (tags.length === 0 || /[^\s,]/.test(header.replace(ETAG, ''))) return null;
  return tags.map(([, tag = '']) => tag.replace(ENCODING_SUFFIXES, ''));
}

/** Parses If-Match and If-None-Match. The value is null if the request has neither. */
export function parsePreconditions({
  'if-match': match,
  'if-none-match': noneMatch,
}: IncomingHttpHeaders): Result<RequestConditions | null, ApiError> {
  if (match === undefined && noneMatch === undefined) return ok(null);
  const expected = parseVersions(match);
  const excluded = parseVersions(noneMatch);
  if (expected === null || excluded === null) {
    const detail = 'If-Match and If-None-Match must be * or ETags of a task, such as "128667766067560448-3"';
    return refused(apiError('if_match_refused', `${detail} including the quotes`));
  }
  return ok({
    ...(expected === undefined ? {} : { match: expected }),
    ...(excluded === undefined ? {} : { noneMatch: excluded }),
  });
}

/**
 * Parses the task versions in a header, or returns null if it is malformed. Foreign ETags match no task and are
 * skipped.
 */
function parseVersions(header: string | undefined): RequestConditions['match'] | null {
  if (header === undefined) return undefined;
  const tags = parseEtagList(header);
  return tags === null || tags === 'any' ? tags : tags.flatMap(parseEtag);
}

function parseEtag(tag: string): readonly TaskVersion[] {
  const [, taskId, version] = TASK_ETAG.exec(tag) ?? [];
  if (version === undefined) return [];
  return [{ ...(taskId === undefined ? {} : { taskId: taskId as TaskId }), version: Number(version) }];
}

/** Turns the response to a read into a 304 without a body if its ETag matches If-None-Match. */
export function applyIfNoneMatch(
  response: ApiResponse,
  { 'if-none-match': ifNoneMatch }: IncomingHttpHeaders,
): ApiResponse {
  const { etag } = response.headers ?? {};
  if (etag === undefined || ifNoneMatch === undefined) return response;
  const tags = parseEtagList(ifNoneMatch) ?? [];
  const isNotModified = tags === 'any' || tags.some((tag) => `"${tag}"` === etag);
  return isNotModified ? { ...response, status: 304, body: '' } : response;
}
