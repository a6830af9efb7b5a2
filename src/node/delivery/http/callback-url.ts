import { isIP } from 'node:net';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { MAIL_SCHEME, MAIL_TARGET } from '../../../tasks/callbacks/mail-url.ts';
import { type AddressRules, CLUSTER_PORT_DENY_REASON, checkAddress, isLoopback } from './connections/ssrf-guard.ts';

/**
 * The maximum length of the percent-encoded URL. Proxies and servers commonly accept 8 KiB for the request line, and
 * all of them accept 2,048.
 */
export const CALLBACK_URL_CHARS_MAX = 2_048;

export interface HttpUrl {
  readonly kind: 'http';
  readonly origin: string;
  readonly protocol: 'http:' | 'https:';
  /** Without the brackets of an IPv6 address. */
  readonly hostname: string;
  readonly port: number;
  /** Path and query, with non-ASCII characters percent-encoded. The fragment is never sent (RFC 9110 §4.2.5). */
  readonly path: string;
}

export type CallbackUrl =
  | HttpUrl
  | { readonly kind: 'mail'; readonly origin: string; readonly path: string }
  | { readonly kind: 'worker'; readonly origin: string; readonly app: string; readonly path: string };

interface CallbackUrlError {
  readonly code:
    | 'callback_url_too_long'
    | 'callback_url_malformed'
    | 'callback_url_scheme'
    | 'callback_url_credentials'
    | 'callback_url_port'
    | 'callback_url_address';
  readonly message: string;
}

const refuse = (code: CallbackUrlError['code'], message: string) => refused({ code, message });

/**
 * Matches a URL whose path and query the WHATWG parser leaves unchanged: they have no dot segment, nothing to encode,
 * and no empty query (https://url.spec.whatwg.org/#path-state). The group is the text before the path.
 *
 * This pattern is part of the SSRF guard, because such a URL passes if another one with the same group has passed.
 * `test/node/delivery/http/callback-url.test.ts` compares it with the real parser. Keep those tests, and do not put a
 * rule about paths behind this shortcut.
 */
const PLAIN_URL = /^(https?:\/\/[\w.:-]+)(?:\/(?!\.|%2[eE])[\w.~%:@,+=-]*)+(?:\?[\w.~%:@,+=&/-]+)?$/;

/** Up to this length, a plain URL stays within `CALLBACK_URL_CHARS_MAX` however the parser rewrites its host. */
const PLAIN_URL_CHARS_MAX = CALLBACK_URL_CHARS_MAX / 2;

/**
 * Returns `https://shop.example` for `https://shop.example/orders/17`, and the whole text if the URL is not plain.
 * Caches use this as their key, because the URL of a one-time task usually contains an id.
 */
export function omitPlainPath(text: string): string {
  if (text.length > PLAIN_URL_CHARS_MAX) return text;
  return PLAIN_URL.exec(text)?.[1] ?? text;
}

/** Parses a URL without checking whether its address may be called. */
export function parseCallbackUrl(text: string): Result<CallbackUrl, CallbackUrlError> {
  if (text.startsWith(MAIL_SCHEME) || text === MAIL_TARGET) return ok({ kind: 'mail', origin: MAIL_TARGET, path: '/' });
  if (text.length > CALLBACK_URL_CHARS_MAX) return refuseTooLong(text.length);
  // The WHATWG parser strips tabs, line breaks and outer spaces, so the URL that is called would differ from the input.
  // Such a URL is rejected. API requests are parsed more strictly (`normalize-url.ts`).
  if (/[\p{Cc}\s]/u.test(text)) {
    return refuse('callback_url_malformed', 'a URL must not contain whitespace or control characters: remove them');
  }
  const url = URL.parse(text);
  if (url === null) return refuse('callback_url_malformed', describeMalformed(text));
  const { protocol } = url;
  if (protocol === 'xcron:') return parseWorkerUrl(text, url);
  if (protocol !== 'http:' && protocol !== 'https:') {
    const isHostAndPort = !text.startsWith(`${protocol}/`) && /^[^:]+:\d/.test(text);
    if (isHostAndPort) return refuse('callback_url_scheme', NO_SCHEME);
    return refuse('callback_url_scheme', `${protocol}// cannot be called; http:// and https:// are allowed`);
  }
  if (url.username !== '' || url.password !== '') {
    return refuse('callback_url_credentials', HAS_CREDENTIALS);
  }
  if (url.href.length > CALLBACK_URL_CHARS_MAX) return refuseTooLong(url.href.length);
  const port = url.port === '' ? (protocol === 'https:' ? 443 : 80) : Number(url.port);
  if (port === 0) return refuse('callback_url_port', 'port 0 cannot be called; 1 to 65535 are allowed');
  const hostname = url.hostname.startsWith('[') ? url.hostname.slice(1, -1) : url.hostname;
  return ok({ kind: 'http', origin: url.origin, protocol, hostname, port, path: url.pathname + url.search });
}

function describeMalformed(text: string): string {
  if (!/^[a-z][a-z0-9+.-]*:/i.test(text)) return NO_SCHEME;
  const [, port] = /^[^?#]*?:[/\\]*[^/\\?#]*:([0-9]+)(?=[/\\?#]|$)/.exec(text) ?? [];
  return Number(port) > PORT_MAX ? `port ${Number(port)} is out of range; 1 to ${PORT_MAX} are allowed` : NOT_ABSOLUTE;
}

/** The user name has a placeholder too, because some services take a token in its place (invariant I11). */
const HAS_CREDENTIALS =
  'a user name or password in the URL is not allowed; send the header "authorization: Basic CREDENTIALS" instead, ' +
  "where CREDENTIALS is the output of: printf %s 'USER:PASSWORD' | base64";

const PORT_MAX = 65_535;
const NOT_ABSOLUTE = 'not an absolute URL such as https://example.com/hook';
const NO_SCHEME = `${NOT_ABSOLUTE}: it has to begin with http:// or https://`;

/** An app, optionally followed by a dot and a namespace. It is never resolved, so the SSRF guard does not apply. */
const QUALIFIED_APP = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.[\w.-]{1,64})?$/;

function parseWorkerUrl(text: string, { href, host, username, password, pathname, search }: URL) {
  if (href.length > CALLBACK_URL_CHARS_MAX) return refuseTooLong(href.length);
  if (!text.startsWith('xcron://') || username !== '' || password !== '' || !QUALIFIED_APP.test(host))
    return refuse(
      'callback_url_malformed',
      'xcron:// must be followed by a worker name (lowercase letters, digits and hyphens) and a path: xcron://billing/close',
    );
  const path = `${pathname === '' ? '/' : pathname}${search}`;
  return ok({ kind: 'worker', origin: `xcron://${host}`, app: host, path } as const);
}

const refuseTooLong = (chars: number) =>
  refuse('callback_url_too_long', `${chars} characters; at most ${CALLBACK_URL_CHARS_MAX} are allowed`);

/**
 * Validates the URL of a new task. IP addresses are checked immediately, in every notation: the WHATWG parser turns
 * `2130706433` and `0x7f.1` into 127.0.0.1. A host name is checked each time it is resolved for a connection, because
 * its addresses may change. Without `rules`, every address is accepted.
 */
export function checkCallbackUrl(text: string, rules: AddressRules | null): Result<CallbackUrl, CallbackUrlError> {
  const parsed = parseCallbackUrl(text);
  if (!parsed.ok) return parsed;
  if (parsed.value.kind === 'mail')
    return refuse('callback_url_scheme', 'only notifications can be sent by mail; http:// and https:// are allowed');
  if (parsed.value.kind === 'worker') {
    if (!parsed.value.app.includes('.')) return parsed;
    return refuse(
      'callback_url_malformed',
      'a worker name must not contain a dot: the worker is in the same namespace as the task',
    );
  }
  const { hostname, port } = parsed.value;
  const reason = rules && findHostDenyReason(hostname, port, rules);
  if (reason !== null) {
    const isOwnHost = isIP(hostname) === 0 ? isLocalhost(hostname) : isLoopback(hostname);
    const sentences = [`${hostname} port ${port} may not be called: ${reason}`];
    if (isOwnHost) sentences.push(CONTAINER_ADVICE);
    if (!/own HTTP|callback_deny/.test(reason))
      sentences.push(`${isOwnHost ? 'Otherwise' : 'To allow it'}, add it to the callback_allow setting of the nodes`);
    return refuse('callback_url_address', sentences.join('. '));
  }
  return parsed;
}

const CONTAINER_ADVICE =
  "If xcron runs in a container, this address is that container: write the other container's name, or " +
  'host.docker.internal for the host';

/** `localhost`, `LOCALHOST.` and `app.localhost` always mean loopback, regardless of DNS (RFC 6761 §6.3). */
export const isLocalhost = (hostname: string): boolean => /(^|\.)localhost\.?$/i.test(hostname);

/**
 * Returns why a host is denied, based on its name or literal address. Null if it is allowed, or if that depends on a
 * DNS lookup. A callback to another name of a cluster node is therefore accepted at creation, and rejected on each
 * attempt.
 */
export function findHostDenyReason(hostname: string, port: number, rules: AddressRules): string | null {
  if (isIP(hostname) !== 0) return addressDenyReason(hostname, port, rules);
  const name = hostname.toLowerCase().replace(/\.$/, '');
  if (rules.own.some((own) => own.port === port && own.host.toLowerCase().replace(/\.$/, '') === name)) {
    return CLUSTER_PORT_DENY_REASON;
  }
  if (isLocalhost(name)) {
    const reasons = ['127.0.0.1', '::1'].map((address) => addressDenyReason(address, port, rules));
    // One allowed loopback address is enough. But if either is the cluster's own port, the host is denied, because the
    // connection might end up there.
    if (reasons.includes(CLUSTER_PORT_DENY_REASON)) return CLUSTER_PORT_DENY_REASON;
    return reasons.includes(null) ? null : (reasons[0] ?? null);
  }
  return null;
}

function addressDenyReason(address: string, port: number, rules: AddressRules): string | null {
  const verdict = checkAddress(address, port, rules);
  return verdict.allowed ? null : verdict.reason;
}

/**
 * The size of the cache of parsed URLs. Parsing takes 2.5 µs of an attempt's 40 µs. Plain URLs share the entry of their
 * origin, and any other URL has its own.
 */
const URL_CACHE_SIZE_MAX = 1_024;

export function createCachingUrlParser(): typeof parseCallbackUrl {
  const cache = new Map<string, ReturnType<typeof parseCallbackUrl>>();
  return function parse(text): ReturnType<typeof parseCallbackUrl> {
    const cached = cache.get(text);
    if (cached !== undefined) return cached;
    const origin = omitPlainPath(text);
    if (origin !== text) {
      const target = parse(origin);
      if (target.ok) return ok({ ...target.value, path: text.slice(origin.length) });
    }
    const parsed = parseCallbackUrl(text);
    // A full cache is cleared. LRU tracking would cost as much as the cache saves.
    if (cache.size === URL_CACHE_SIZE_MAX) cache.clear();
    cache.set(text, parsed);
    return parsed;
  };
}
