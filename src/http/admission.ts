import { hash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { isIPv4, isIPv6 } from 'node:net';
import type { ClusterToken, TokenCheckResult, TokenVerifier } from '../node/token-checks.ts';
import type { Role } from '../tasks/grant.ts';
import { type ApiError, apiError, unavailableError } from './answers/api-error.ts';
import { HEADERS_MAX, TOKEN_RETRY_AFTER_MS, URL_CHARS_MAX } from './limits.ts';

/**
 * Decides whether a request is allowed at all, before it is routed or its body is read.
 *
 * Tokens of the cluster (`POST /v1/tokens`) are known by their form, and always checked. What a node without a token of
 * its own is sent otherwise is ignored, as it always was.
 *
 * With a token, everyone who has it is allowed. Browsers never send it by themselves (it is not a cookie), so nothing
 * else needs to be checked.
 *
 * Without a token (on loopback), everyone who reaches the port is allowed. But a web page in a browser on this machine
 * reaches it too:
 * - DNS rebinding: evil.example may suddenly resolve to 127.0.0.1, and then its pages have the "same origin" as this
 *   node. Their requests still carry `Host: evil.example`. So the Host must be a loopback name or address, or the
 *   address that the server is bound to.
 * - Cross-site requests: any page may send GET requests and simple POSTs to any site. Browsers add `Origin` to such
 *   POSTs, and an origin other than our own is refused. Besides, a body must be application/json (app.ts). No
 *   HTML form can send that, and a script has to ask first (preflight); we never answer a preflight with CORS headers.
 * - An image or script tag on another site causes a GET without `Origin`. Browsers tell us its source in
 *   `Sec-Fetch-Site`.
 */
export interface AdmissionOptions {
  readonly token: string | null;
  /** Additional names that the Host header may have if no token is set. */
  readonly hostNames: readonly string[];
  /** Checks the tokens of the cluster. A node that has just found its cluster has others than before. */
  readonly tokens: () => TokenVerifier;
}

export interface ArrivedRequest {
  readonly url?: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: readonly string[];
  readonly httpVersion?: string;
}

export interface Admission {
  /** Checks the request line and headers as such, for every path. */
  refuseHead(request: ArrivedRequest): ApiError | null;
  /** Returns the caller, or the reason for a refusal. It only waits if the node must ask the leader about a token. */
  admit(request: ArrivedRequest): Admitted | Promise<Admitted>;
  /** Sets the address that the server is bound to, once it is known. */
  bound(host: string): void;
}

export type Admitted = Caller | ApiError;

const sha256 = (text: string): Buffer => hash('sha256', text, 'buffer');

export const bearerIn = ({ authorization = '' }: IncomingHttpHeaders): string | undefined =>
  /^Bearer +([^ ]+) *$/i.exec(authorization)?.[1];

/** Accepted Host headers are remembered, so that each is parsed only once. Clients use one or two. */
const HOSTS_REMEMBERED_MAX = 64;

export function createAdmission({ token, hostNames, tokens }: AdmissionOptions): Admission {
  const expected = token === null ? null : sha256(token);
  const names = new Set(hostNames.map((name) => name.toLowerCase()));
  const goodHosts = new Set<string>();
  let anyHost = false;

  const callers = new WeakMap<ClusterToken, Caller>();

  function judged(verdict: TokenCheckResult): Admitted {
    if (verdict.kind === 'unsure') return unavailableError(verdict.why, TOKEN_RETRY_AFTER_MS);
    if (verdict.kind !== 'good') return unauthorized(TOKEN_PROBLEMS[verdict.kind]);
    const caller = callers.get(verdict.token) ?? callerOf(verdict.token, tokens);
    callers.set(verdict.token, caller);
    return caller;
  }

  function refuseHost(host: string | undefined): ApiError | null {
    if (anyHost || (host !== undefined && goodHosts.has(host))) return null;
    const name = host === undefined ? null : hostName(host);
    if (name === null || !(isLoopbackName(name) || names.has(name))) {
      return apiError(
        'host_refused',
        'the Host header is neither a loopback name nor the address that the node listens on: name it in the setting http_host_names, ' +
          'or start the node with an API token',
      );
    }
    if (goodHosts.size < HOSTS_REMEMBERED_MAX) goodHosts.add(host ?? '');
    return null;
  }

  return {
    bound(host) {
      names.add(host.toLowerCase());
      // With --insecure-open, the server may be bound to every address without a token. Then any name may be correct,
      // and the port is open to everyone anyway.
      anyHost = host === '0.0.0.0' || host === '::';
    },
    refuseHead({ url = '', headers, rawHeaders, httpVersion = '' }) {
      if (url.length > URL_CHARS_MAX) {
        return apiError('url_too_long', `${url.length} characters; at most ${URL_CHARS_MAX} are allowed`);
      }
      // `rawHeaders` has a name and a value for each header.
      if (rawHeaders.length > HEADERS_MAX * 2) {
        return apiError('head_too_large', `at most ${HEADERS_MAX} headers are allowed`);
      }
      // node:http keeps the first of several, and something on the way may have looked at another one.
      const hosts = rawHeaders.filter((name, at) => at % 2 === 0 && name.length === 4 && /^host$/i.test(name)).length;
      if (hosts > 1 || (hosts === 0 && httpVersion === '1.1')) {
        return apiError('http_malformed', `there must be one Host header, and not ${hosts}`);
      }
      const { expect, 'transfer-encoding': coding } = headers;
      if (expect !== undefined && !/^100-continue$/i.test(expect)) {
        return apiError('http_malformed', 'the only known expectation is 100-continue');
      }
      if (coding !== undefined && !/^chunked$/i.test(coding)) {
        return apiError('content_encoding_refused', 'the only known transfer-encoding is chunked');
      }
      return null;
    },
    admit({ headers }) {
      const given = bearerIn(headers);
      // Comparing digests of equal length reveals nothing about the token, not even its length.
      if (given !== undefined && expected !== null && timingSafeEqual(sha256(given), expected)) return WITH_NODE_TOKEN;
      if (given !== undefined && CLUSTER_TOKEN.test(given)) {
        const verdict = tokens().check(hashOfToken(given));
        return verdict instanceof Promise ? verdict.then(judged) : judged(verdict);
      }
      if (expected !== null) return unauthorized(given === undefined ? withoutToken(headers) : 'the token is wrong');
      return (
        refuseHost(headers.host) ?? refuseOrigin(headers.origin, headers.host) ?? refuseEmbedded(headers) ?? ANONYMOUS
      );
    },
  };
}

const unauthorized = (detail: string): ApiError => ({
  ...apiError('unauthorized', detail),
  headers: { 'www-authenticate': 'Bearer realm="xcron"' },
});

const withoutToken = ({ authorization }: IncomingHttpHeaders): string =>
  authorization === undefined
    ? 'the request has no bearer token'
    : 'the authorization header has another form than "Bearer TOKEN"';

const OTHER_SITES = 'call the API from a server, and not from a page';

function refuseOrigin(origin: string | undefined, host: string | undefined): ApiError | null {
  if (origin === undefined) return null;
  const [scheme, authority] = origin.toLowerCase().split('://');
  if ((scheme === 'http' || scheme === 'https') && authority === host?.toLowerCase()) return null;
  return apiError('origin_refused', `the Origin header names a different site than the Host header: ${OTHER_SITES}`);
}

/** Whether a page of another site caused the request. This includes a link that a person clicked there. */
export const isFromAnotherSite = (headers: IncomingHttpHeaders): boolean =>
  headers['sec-fetch-site'] === 'cross-site' || headers['sec-fetch-site'] === 'same-site';

/** A person may follow a link from any site. But requests that a page makes by itself are refused. */
const refuseEmbedded = (headers: IncomingHttpHeaders): ApiError | null =>
  isFromAnotherSite(headers) && headers['sec-fetch-mode'] !== 'navigate'
    ? apiError('origin_refused', `this request was made by a page of another site: ${OTHER_SITES}`)
    : null;

/** The host without port and brackets; null if it is not valid. */
function hostName(host: string): string | null {
  const [, bracketed, plain] = /^(?:\[([0-9a-f:.]+)\]|([^:[\]]+))(?::\d{1,5})?$/i.exec(host) ?? [];
  return (bracketed ?? plain)?.toLowerCase().replace(/\.$/, '') ?? null;
}

function isLoopbackName(name: string): boolean {
  if (name === 'localhost' || name.endsWith('.localhost')) return true;
  return (isIPv4(name) && name.startsWith('127.')) || (isIPv6(name) && name === '::1');
}

/** The sender of a request, and its permissions. */
export interface Caller {
  /** The name in the audit and in the events of tasks. It is never the token itself (I11). */
  readonly by: string;
  readonly role: Role;
  /** Null if the caller may reach all tasks. */
  readonly tags: readonly string[] | null;
  /** Null if the token belongs to no namespace. */
  readonly namespace: string | null;
  readonly cursorKey: string | null;
  /** The names under which it may receive callbacks. Null if it is no token for that. */
  readonly receivers: readonly string[] | null;
  readonly expiresAtMs: number | null;
  /** Whether the token may be revoked or expire. */
  readonly isRevocable: boolean;
  /** Whether the token still works. If not, the request has to be admitted again. */
  isStill(): boolean;
}

/** A caller with all permissions: it has the token that the node was started with, or the node needs none. */
const admin = (by: string): Caller => ({
  by,
  role: 'admin',
  tags: null,
  namespace: null,
  cursorKey: null,
  receivers: null,
  expiresAtMs: null,
  isRevocable: false,
  isStill: () => true,
});
export const ANONYMOUS = admin('anonymous');
const WITH_NODE_TOKEN = admin('token');

function callerOf(
  { name, hash, role, tags, namespace, cursorKey, receivers, expiresAtMs }: ClusterToken,
  tokens: () => TokenVerifier,
): Caller {
  return {
    by: `token:${name}`,
    role,
    tags: tags ?? null,
    namespace: namespace ?? null,
    cursorKey: cursorKey ?? null,
    receivers: receivers ?? null,
    expiresAtMs: expiresAtMs ?? null,
    isRevocable: true,
    isStill: () => tokens().isValid(hash),
  };
}

const TOKEN_PROBLEMS: Readonly<Record<Exclude<TokenCheckResult['kind'], 'good' | 'unsure'>, string>> = {
  unknown: 'the token is wrong, or it was revoked',
  expired: 'the token has expired',
};

/**
 * The form of a token of the cluster. Its beginning lets scanners find a token that was published by mistake, and tells it
 * from the token that a node was started with.
 */
const PREFIX = 'xcron_';
const RANDOM_BYTES = 32;
const CLUSTER_TOKEN = /^xcron_[A-Za-z0-9_-]{43}$/;

export const newToken = (): string => `${PREFIX}${randomBytes(RANDOM_BYTES).toString('base64url')}`;

/** The token is random, so a plain hash is enough: there is nothing to guess. */
export const hashOfToken = (token: string): string => hash('sha256', token);
