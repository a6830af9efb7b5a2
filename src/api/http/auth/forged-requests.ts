import type { IncomingHttpHeaders } from 'node:http';
import { apiError } from '../responses/api-error.ts';

/**
 * Protection against cross-site request forgery (CSRF) behind a login proxy, which inserts a token into every request
 * that has its cookie. The only write that a page on another origin can send without a CORS preflight is a POST, and
 * the node never agrees to a preflight.
 */

export const FORGEABLE_POST_ERROR = apiError(
  'origin_refused',
  'a page on another origin may have caused this POST: if the page is yours, send "content-type: application/json", ' +
    'or add its origin to the setting http_trusted_origins',
);

/**
 * Whether a page on another origin can have sent this POST without a preflight. Go's `CrossOriginProtection` finds the
 * origin in the same way, but also rejects the requests whose preflight a proxy has allowed.
 */
export function isForgeablePost(headers: IncomingHttpHeaders): boolean {
  const { origin, 'sec-fetch-site': site, 'xcron-token': token } = headers;
  if (site === 'same-origin' || site === 'none' || neededPreflight(headers)) return false;
  if (site !== undefined) return true;
  // Over plain HTTP, browsers send only `Origin`, and a proxy may have replaced `Host`. The dashboard sends its token.
  if (origin === undefined || token !== undefined) return false;
  return !isOriginOfHost(origin, headers.host) && !isOriginOfHost(origin, headers['x-forwarded-host']?.toString());
}

/** A browser uses the last of several content types, so a list with a comma proves nothing. */
const JSON_TYPE = /^application\/json *(?:;[^,]*)?$/i;

/** Whether the request has a header that needs a preflight, and that no proxy inserts. */
const neededPreflight = (headers: IncomingHttpHeaders): boolean =>
  JSON_TYPE.test(headers['content-type'] ?? '') ||
  headers['xcron-token'] === '' ||
  headers['xcron-request-id'] !== undefined ||
  headers['idempotency-key'] !== undefined;

export function isOriginOfHost(origin: string, host: string | undefined): boolean {
  const [scheme, authority] = origin.toLowerCase().split('://');
  return (scheme === 'http' || scheme === 'https') && authority === host?.toLowerCase();
}
