import type { IncomingHttpHeaders } from 'node:http';
import { crc32 } from 'node:zlib';
import { ok, type Result, refused } from '../../result.ts';
import type { RequestConditions, TaskVersion } from '../../tasks/command.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { type ApiError, apiError } from '../answers/api-error.ts';
import type { Answer, HeaderParameter } from '../operation.ts';

/** Conditions of requests (RFC 9110, section 13.1). */

const TAGS = { pattern: '^(\\*|(W/)?"[^"]*"( *, *(W/)?"[^"]*")*)$' };

export const IF_MATCH_HEADER: HeaderParameter = {
  name: 'If-Match',
  description:
    'Optional. The ETag that you received with the task. The change is refused if the task has changed since then.',
  form: TAGS,
};

export const IF_NONE_MATCH_HEADER: HeaderParameter = {
  name: 'If-None-Match',
  description: 'Optional. The ETag of the answer that you have. If nothing has changed, the status is 304.',
};

export const CREATE_ONLY_HEADER: HeaderParameter = {
  name: 'If-None-Match',
  description: 'Optional. With `*`, a task is only created. If one has this key already, the request is refused.',
  form: TAGS,
};

/**
 * The task and its version, which changes when the owner changes the task, but not when the task fires. The checksum
 * after them lets `If-None-Match` notice that too.
 */
export const etagOf = ({ taskId, version }: Task, body: string): string =>
  `"${taskId}-${version}.${crc32(body).toString(36)}"`;

/** Also without the checksum, which programs cannot know, and without the task, as released programs send it. */
const OWN_TAG = /^(?:([1-9][0-9]{0,18})-)?([1-9][0-9]{0,14})(?:\.[0-9a-z]+)?$/;
const TAG = /(W\/)?"([^"]*)"/g;

/** Null if the request has no conditions. */
export function readConditions({
  'if-match': match,
  'if-none-match': noneMatch,
}: IncomingHttpHeaders): Result<RequestConditions | null, ApiError> {
  if (match === undefined && noneMatch === undefined) return ok(null);
  // A weak tag never fits If-Match: something on the way has changed the answer that it came with.
  const [expected, excluded] = [versionsIn(match, false), versionsIn(noneMatch, true)];
  if (expected === null || excluded === null) {
    const detail = 'If-Match and If-None-Match must be * or ETags of a task, such as "128667766067560448-3"';
    return refused(apiError('if_match_refused', `${detail} including the quotes`));
  }
  return ok({
    ...(expected === undefined ? {} : { match: expected }),
    ...(excluded === undefined ? {} : { noneMatch: excluded }),
  });
}

/** Null if the header cannot be read. Tags that are not ours fit no task, so they are left out. */
function versionsIn(header: string | undefined, withWeak: boolean): RequestConditions['match'] | null {
  if (header === undefined) return undefined;
  if (header.trim() === '*') return 'any';
  const tags = [...header.matchAll(TAG)];
  if (tags.length === 0 || /[^\s,]/.test(header.replace(TAG, ''))) return null;
  return tags.flatMap(([, weak, tag = '']) => (weak === undefined || withWeak ? versionOf(tag) : []));
}

function versionOf(tag: string): readonly TaskVersion[] {
  const [, taskId, version] = OWN_TAG.exec(tag) ?? [];
  if (version === undefined) return [];
  return [{ ...(taskId === undefined ? {} : { taskId: taskId as TaskId }), version: Number(version) }];
}

/** An answer to a read, without its body if the client has it already. */
export function unlessKnown(answer: Answer, { 'if-none-match': known }: IncomingHttpHeaders): Answer {
  const { etag } = answer.headers ?? {};
  if (etag === undefined || known === undefined) return answer;
  const isKnown = known.trim() === '*' || [...known.matchAll(TAG)].some(([, , tag]) => `"${tag}"` === etag);
  return isKnown ? { ...answer, status: 304, body: '' } : answer;
}
