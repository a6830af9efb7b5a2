import { hash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { parseEtagList } from '../../requests/preconditions.ts';
import { type ApiError, apiError } from '../../responses/api-error.ts';

/** Conditional requests for calendars. */

const ETAG_CHARS = 32;

/** The name is included because a read in a namespace can return the global calendar. */
export const computeCalendarEtag = (qualifiedName: string, stored: string): string =>
  `"${hash('sha256', `${qualifiedName}\n${stored}`).slice(0, ETAG_CHARS)}"`;

/** Checks If-Match and If-None-Match. `stored` is undefined if the calendar does not exist. */
export function checkCalendarPreconditions(
  headers: IncomingHttpHeaders,
  qualifiedName: string,
  stored: string | undefined,
): ApiError | null {
  const [match, noneMatch] = [headers['if-match'], headers['if-none-match']].map((header) =>
    header === undefined ? undefined : parseEtagList(header),
  );
  if (match === null || noneMatch === null)
    return apiError('if_match_refused', 'If-Match and If-None-Match must be * or ETags, including the quotes');
  const etag = stored === undefined ? null : computeCalendarEtag(qualifiedName, stored);
  const isListed = (tags: 'any' | readonly string[]): boolean =>
    etag !== null && (tags === 'any' || tags.includes(etag.slice(1, -1)));
  if (match !== undefined && !isListed(match))
    return apiError(
      'version_mismatch',
      `the calendar ${etag === null ? 'does not exist' : 'has changed since you read it'}`,
    );
  if (noneMatch !== undefined && isListed(noneMatch))
    return apiError('version_mismatch', 'the calendar already exists');
  return null;
}

/** Makes the leader repeat the check, so that a write through another node cannot come between. */
export const expectStored = (headers: IncomingHttpHeaders, stored: string | undefined) =>
  (headers['if-match'] ?? headers['if-none-match']) === undefined ? {} : { expected: stored ?? '' };

/** The last queued write of each calendar. */
const lastWrites = new Map<string, Promise<unknown>>();

/** Runs this process's writes of a calendar one at a time, so that none comes between a check and its write. */
export async function serializeWrite<T>(qualifiedName: string, write: () => Promise<T>): Promise<T> {
  const result = (lastWrites.get(qualifiedName) ?? Promise.resolve()).then(write, write);
  lastWrites.set(qualifiedName, result);
  try {
    return await result;
  } finally {
    if (lastWrites.get(qualifiedName) === result) lastWrites.delete(qualifiedName);
  }
}
