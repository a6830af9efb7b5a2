import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import {
  type ExposedSecrets,
  formatSecretReference,
  PARTIAL_SECRET_CHARS_MIN,
  SECRET_REFERENCE_PREFIX,
} from '../../../../tasks/callbacks/redact-secrets.ts';
import type { CallbackRequest } from '../../../rpc/callback-request.ts';
import {
  buildRequestHeaders,
  checkCallbackHeaders,
  formatUnixSeconds,
  REPORT_TOKEN_HEADER,
} from '../callback-headers.ts';
import { CALLBACK_URL_CHARS_MAX } from '../callback-url.ts';
import { SECRET_NAME_REGEX, SECRET_PATH_MESSAGE, type SecretStore, scopeSecrets } from './secrets.ts';
import { parseSigningKeys, signCallback } from './signatures.ts';

/**
 * `${secret:NAME}` in a header or a URL stands for the first line of that secret. It is interpolated just before the
 * request is sent, so the value is never stored or displayed.
 */
const REFERENCE = /\$\{secret:([^}]*)\}/g;
/** URL parsing percent-encodes the braces in a path. */
const REFERENCE_IN_URL = /\$(?:\{|%7B)secret:([\w.-]*)(?:\}|%7D)/g;

interface PreparedRequest {
  /** Path and query. */
  readonly path: string;
  /** The headers as a flat list of names and values. */
  readonly wire: string[];
  /** The secrets to redact if the target echoes them. */
  readonly exposed: ExposedSecrets;
}

/** An OAuth access token, which only headers can reference. The first value is sent, and all are redacted. */
export interface RequestToken {
  readonly name: string;
  readonly values: readonly string[];
}

const addToken = (secrets: SecretStore, token: RequestToken): SecretStore => ({
  ...secrets,
  read: (name) => (name === token.name ? ok(token.values) : secrets.read(name)),
});

/** Interpolates the secrets of a request and signs it. `path` is the path and query of its URL. */
export function interpolateAndSign(
  request: CallbackRequest,
  path: string,
  startedAtMs: number,
  userAgent: string,
  store: SecretStore,
  token?: RequestToken,
): Result<PreparedRequest, string> {
  const secrets = scopeSecrets(store, request.namespace);
  const exposed: ExposedSecrets = new Map();
  const headers = interpolateHeaders(request.headers, token ? addToken(secrets, token) : secrets, exposed);
  if (!headers.ok) return headers;
  const interpolated = interpolatePath(path, secrets, exposed);
  if (!interpolated.ok) return interpolated;
  // A secret's value may be invalid in a header, or exceed a length limit. A token has a limit of its own.
  const withoutToken =
    token && interpolateHeaders(request.headers, addToken(secrets, { ...token, values: [] }), new Map());
  const checked = checkCallbackHeaders(withoutToken?.ok ? withoutToken.value : headers.value);
  const errors = checked.ok ? [] : checked.error.map(({ path: at, message }) => `${at} ${message}`.trim());
  if (interpolated.value.length > CALLBACK_URL_CHARS_MAX) errors.push('the URL is too long');
  if (errors.length > 0)
    return refused(`invalid after inserting ${[...exposed.keys()].join(' and ')}: ${errors.join('; ')}`);
  const wire = buildRequestHeaders({ ...request, headers: headers.value }, startedAtMs, userAgent);
  if (request.report !== undefined) exposed.set(REPORT_TOKEN_HEADER, [request.report.token]);
  if (request.signature === undefined) return ok({ path: interpolated.value, wire, exposed });
  const found = readAndExpose(request.signature, secrets, exposed);
  if (!found.ok) return found;
  const keys = parseSigningKeys(request.signature, found.value);
  if (!keys.ok) return keys;
  const signed = { id: request.executionId, timestamp: formatUnixSeconds(startedAtMs), body: request.body ?? '' };
  wire.push('webhook-signature', signCallback(signed, keys.value));
  return ok({ path: interpolated.value, wire, exposed });
}

type Headers = CallbackRequest['headers'];

export const secretNamesIn = (value: string): readonly string[] =>
  value.includes(SECRET_REFERENCE_PREFIX) ? [...value.matchAll(REFERENCE)].map(([, name = '']) => name) : [];

/** Validates the secret references in a value. Returns the error, or null if all of them resolve. */
export function validateSecretReferences(value: string, secrets: SecretStore): string | null {
  const names = secretNamesIn(value);
  if (names.some((name) => name.includes('/')))
    return `reference a secret like this: ${formatSecretReference('billing-key')}; ${SECRET_PATH_MESSAGE}`;
  if (
    names.length < value.split(SECRET_REFERENCE_PREFIX).length - 1 ||
    names.some((name) => !SECRET_NAME_REGEX.test(name))
  )
    return `reference a secret like this: ${formatSecretReference('billing-key')}`;
  for (const name of names) {
    const found = secrets.read(name);
    if (!found.ok) return found.error;
  }
  return null;
}

/** Whether a request uses any secret. Most do not, and skip interpolation. */
export function needsSecrets({ signature, report, headers, url }: CallbackRequest): boolean {
  if (signature !== undefined || report !== undefined || url.includes(SECRET_REFERENCE_PREFIX)) return true;
  for (const name in headers) if (headers[name]?.includes(SECRET_REFERENCE_PREFIX) === true) return true;
  return false;
}

/** Returns the secrets that a task's callback was sent with, as far as this node knows them. */
export function collectExposedSecrets(
  { url, headers, signature }: Pick<CallbackRequest, 'url' | 'headers'> & { readonly signature: string | undefined },
  secrets: SecretStore,
): ExposedSecrets {
  const exposed: ExposedSecrets = new Map();
  interpolateHeaders(headers, secrets, exposed);
  interpolatePath(url, secrets, exposed);
  if (signature !== undefined) readAndExpose(signature, secrets, exposed);
  return exposed;
}

/** Adds every secret of the store, for a request that is no longer known. Each may have been sent as `Basic` credentials. */
export function markAllExposed(exposed: ExposedSecrets, secrets: SecretStore, namespace: string | undefined): void {
  for (const name of secrets.listNames?.(namespace) ?? []) {
    const found = readAndExpose(name, scopeSecrets(secrets, namespace), exposed);
    if (found.ok) markExposed(exposed, name, listPossibleLogins(found.value[0] ?? ''));
  }
}

/** Also marks the former values of the secret, because its file may have changed since the target got the request. */
function readAndExpose(name: string, secrets: SecretStore, exposed: ExposedSecrets): Result<readonly string[], string> {
  const found = secrets.read(name);
  const current = found.ok ? found.value : [];
  const former = secrets.listRecent?.(name).filter((line) => !current.includes(line)) ?? [];
  markExposed(exposed, name, [...current, ...former, ...former.flatMap(listPossibleLogins)]);
  return found;
}

const listPossibleLogins = (value: string): readonly string[] => [value, `Basic ${value}`].flatMap(credentialsIn);

/** Merges the values of a secret, which can be referenced several times and also sign the request. */
export const markExposed = (exposed: ExposedSecrets, name: string, texts: readonly string[]): unknown =>
  exposed.set(name, [...new Set([...(exposed.get(name) ?? []), ...texts])]);

function interpolateHeaders(headers: Headers, secrets: SecretStore, exposed: ExposedSecrets): Result<Headers, string> {
  let missing: Result<never, string> | null = null;
  for (const name of Object.values(headers).flatMap(secretNamesIn)) {
    const found = readAndExpose(name, secrets, exposed);
    if (!found.ok) missing ??= found;
  }
  const lookUp = (_: string, name: string): string => exposed.get(name)?.[0] ?? '';
  const interpolated = Object.entries(headers).map(
    ([name, value]) => [name, value.replace(REFERENCE, lookUp)] as const,
  );
  for (const [name, value] of interpolated) {
    const [secret] = secretNamesIn(headers[name] ?? '');
    if (secret !== undefined) markExposed(exposed, secret, credentialsIn(value));
  }
  return missing ?? ok(Object.fromEntries(interpolated));
}

/** Decodes `Basic` credentials (RFC 7617 §2), because the server may echo the decoded pair or the password alone. */
function credentialsIn(value: string): readonly string[] {
  const [, encoded = ''] = /^basic +([\w+/-]+=*)$/i.exec(value.trim()) ?? [];
  const pair = Buffer.from(encoded, 'base64').toString('utf8');
  const password = pair.slice(pair.indexOf(':') + 1);
  return pair.includes(':') && password.length >= PARTIAL_SECRET_CHARS_MIN ? [pair, password] : [];
}

/** Matches a secret that is already percent-encoded, because it was copied from a URL. */
const PERCENT_ENCODED = /^(?:[\w.~/:-]|%[\da-f]{2})+$/i;

/**
 * Interpolates percent-encoded secrets. In the path, `/` and `:` are kept, because services issue several path segments
 * as one secret.
 */
function interpolatePath(path: string, secrets: SecretStore, exposed: ExposedSecrets): Result<string, string> {
  let missing: Result<never, string> | null = null;
  const queryAt = path.indexOf('?');
  const interpolated = path.replace(REFERENCE_IN_URL, (_, name: string, at: number) => {
    const found = readAndExpose(name, secrets, exposed);
    if (!found.ok) {
      missing ??= found;
      return '';
    }
    const [secret = ''] = found.value;
    const isInPath = queryAt === -1 || at < queryAt;
    const encoded = PERCENT_ENCODED.test(secret) && secret.includes('%') ? secret : encodeURIComponent(secret);
    return isInPath
      ? encoded.replace(/%2f/gi, '/').replace(/%3a/gi, ':')
      : encoded.replaceAll('/', '%2F').replaceAll(':', '%3A');
  });
  return missing ?? ok(interpolated);
}
