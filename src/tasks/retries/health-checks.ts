import { ok, type Result, refused } from '../../lib/base/result.ts';
import { normalizeUrl } from '../callbacks/normalize-url.ts';

/** Health checks are limited in number and length, because all of them are stored in one row of the state. */
export const HEALTH_CHECKS_MAX = 100;
/** The limit for a prefix and for a health check URL, after percent-encoding. */
export const HEALTH_CHECK_URL_CHARS_MAX = 512;

/**
 * Normalizes the URL prefix that a health check covers to its origin and path, without a trailing slash. A trailing
 * `/*` is dropped, because `xcron target list` prints targets in that form. Errors never repeat the input (invariant
 * I11).
 */
export function parseHealthCheckPrefix(text: string): Result<string, string> {
  const typed = normalizeUrl(text);
  const parsed = typed.ok ? parseHttpUrl(typed.value) : typed;
  if (!parsed.ok) return parsed;
  const { origin, pathname, search } = parsed.value;
  if (search !== '') return refused('a prefix is matched by origin and path only: remove the query');
  const segments = pathname.split('/');
  const path = segments.slice(0, segments.findLastIndex((segment) => segment !== '' && segment !== '*') + 1).join('/');
  if (path.includes('*'))
    return refused('a prefix has no wildcards, and covers all URLs below it: end it before the segment with the *');
  return checkLength(origin + path);
}

/** Normalizes a health check URL and applies the SSRF guard. An absolute path is resolved against the prefix's origin. */
export function parseHealthCheckUrl(
  text: string,
  prefix: string,
  guard: { validateUrl(url: string): string | null },
): Result<string, string> {
  const typed = normalizeUrl(text);
  if (!typed.ok) return typed;
  const isPath = /^\/(?![/\\])/.test(typed.value);
  const parsed = parseHttpUrl(isPath ? new URL(prefix).origin + typed.value : typed.value);
  if (!parsed.ok) return parsed;
  const { origin, pathname, search } = parsed.value;
  const url = checkLength(origin + pathname + search);
  const refusal = url.ok ? guard.validateUrl(url.value) : null;
  return refusal === null ? url : refused(refusal);
}

function parseHttpUrl(text: string): Result<URL, string> {
  if (text.includes('$' + '{secret:'))
    return refused('secrets are not allowed here: a health check needs an endpoint without authentication');
  if (/^xcron:/i.test(text))
    return refused('workers (xcron://) have no health checks, because xcron knows whether they are connected');
  if (!/^https?:\/\//i.test(text)) return refused('the URL has to begin with http:// or https://');
  const url = URL.parse(text);
  if (url === null) return refused('the URL is malformed: check its host and port');
  if (url.username !== '' || url.password !== '') return refused('a user name or password in the URL is not allowed');
  return ok(url);
}

const checkLength = (url: string): Result<string, string> =>
  url.length > HEALTH_CHECK_URL_CHARS_MAX
    ? refused(`the URL has ${url.length} characters; at most ${HEALTH_CHECK_URL_CHARS_MAX} are allowed`)
    : ok(url);
