import { type Clock, systemClock } from '../../lib/base/clock.ts';
import { ok, refused } from '../../lib/base/result.ts';
import { SECRET_REFERENCE_PREFIX } from '../../tasks/callbacks/redact-secrets.ts';
import type { FieldValidators } from '../../tasks/fields/field-codecs.ts';
import { checkCallbackHeaders } from './http/callback-headers.ts';
import { checkCallbackUrl, omitPlainPath, parseCallbackUrl } from './http/callback-url.ts';
import {
  type ClusterHttpAddress,
  createSsrfGuard,
  parseCidrsOrThrow,
  type SsrfGuard,
} from './http/connections/ssrf-guard.ts';
import type { CredentialStore } from './http/credentials/callback-credentials.ts';
import { checkCredentialScope } from './http/credentials/credential-scope.ts';
import { validateSecretReferences } from './http/credentials/interpolate-secrets.ts';
import { EMPTY_SECRET_STORE, type SecretStore, scopeSecrets } from './http/credentials/secrets.ts';
import { parseSigningKeys } from './http/credentials/signatures.ts';
import { type MailSettings, validateRecipients } from './http/mail/mail-settings.ts';

export { isLoopback, parseCidrs } from './http/connections/ssrf-guard.ts';
export {
  createSecretStore,
  isNamespaceDirectory,
  SECRET_NAME_REGEX,
  toSecretEnvVarName,
} from './http/credentials/secrets.ts';
export { parseSigningKeys } from './http/credentials/signatures.ts';

/** Validates callbacks when a task is created. */
export interface CallbackRules extends Omit<FieldValidators, 'readInstant'> {
  /** Returns the rules for the tasks of a namespace. Absent if the rules do not depend on the namespace. */
  forNamespace?(namespace: string | undefined): CallbackRules;
}

export const scopeCallbackRules = (rules: CallbackRules, namespace: string | undefined): CallbackRules =>
  rules.forNamespace?.(namespace) ?? rules;

/** A viewer cannot read the node's secrets, credentials, allowed networks or mail settings, so these rules use none. */
export const VIEWER_RULES: CallbackRules = {
  validateUrl(url) {
    const checked = checkCallbackUrl(url, null);
    return checked.ok ? null : checked.error.message;
  },
  validateMailUrl: () => null,
  validateHeaders(headers) {
    const checked = checkCallbackHeaders(headers, () => null);
    return checked.ok ? [] : checked.error;
  },
  validateSignature: () => null,
};

interface CallbackGuardOptions {
  /** True if this node's own HTTP server listens only on loopback. */
  readonly allowLoopback: boolean;
  /** Networks in CIDR notation. */
  readonly allow: readonly string[];
  readonly deny: readonly string[];
  /** Returns the current HTTP addresses of all nodes. The array keeps its identity until they change. */
  readonly ownAddresses: () => readonly ClusterHttpAddress[];
  /** Defaults to no secrets. */
  readonly secrets?: SecretStore;
  readonly credentials?: CredentialStore | undefined;
  /** Defaults to no mail relay. */
  readonly mail?: MailSettings | null;
}

/**
 * Creates the SSRF guard and the validation rules together, so that task creation and each connection apply the same
 * rules.
 */
export function createCallbackGuard({
  allowLoopback,
  allow,
  deny,
  ownAddresses,
  secrets = EMPTY_SECRET_STORE,
  credentials,
  mail = null,
}: CallbackGuardOptions): {
  readonly guard: SsrfGuard;
  readonly rules: CallbackRules;
} {
  const guard = createSsrfGuard({
    clock: systemClock,
    allowLoopback,
    // The settings were already validated with this parser.
    allow: parseCidrsOrThrow(allow),
    deny: parseCidrsOrThrow(deny),
    ownAddresses,
  });
  const allowed = createAllowedUrlCache(ownAddresses);
  const createRules = (namespace: string | undefined): CallbackRules => {
    const scoped = scopeSecrets(secrets, namespace);
    const usable = credentials ? refuseTokens(scoped, credentials) : scoped;
    const usableInHeaders = credentials ? acceptTokens(scoped, credentials) : scoped;
    return {
      validateUrl(url) {
        const cacheKey = omitPlainPath(url);
        if (!allowed.has(cacheKey)) {
          const checked = checkCallbackUrl(url, guard.rules());
          if (!checked.ok) return checked.error.message;
          allowed.add(cacheKey);
        }
        // All namespaces share the cache, so it does not cover secrets.
        return url.includes(SECRET_REFERENCE_PREFIX) ? validateSecretReferences(url, usable) : null;
      },
      validateMailUrl: (url) => validateRecipients(url, mail),
      validateHeaders(headers) {
        const checked = checkCallbackHeaders(headers, (value) => validateSecretReferences(value, usableInHeaders));
        return checked.ok ? [] : checked.error;
      },
      validateSignature(name) {
        const found = usable.read(name);
        const keys = found.ok ? parseSigningKeys(name, found.value) : found;
        return keys.ok ? null : keys.error;
      },
      ...(credentials && { validateCredentials: createCredentialValidator(credentials, namespace) }),
      forNamespace: createRules,
    };
  };
  return { guard, rules: createRules(undefined) };
}

const acceptTokens = (secrets: SecretStore, credentials: CredentialStore): SecretStore => ({
  read(name) {
    const { oauth2 } = credentials.current;
    const found = oauth2.has(name) ? ok([]) : secrets.read(name);
    if (found.ok || oauth2.size === 0) return found;
    return refused(`${found.error}. No OAuth client in callback_credentials has that name`);
  },
});

const refuseTokens = (secrets: SecretStore, credentials: CredentialStore): SecretStore => ({
  read: (name) =>
    credentials.current.oauth2.has(name)
      ? refused(`"${name}" is an OAuth token, which can be used only in a header`)
      : secrets.read(name),
});

function createCredentialValidator(
  credentials: CredentialStore,
  namespace: string | undefined,
): NonNullable<CallbackRules['validateCredentials']> {
  return (url, headers) => {
    const parsed = parseCallbackUrl(url);
    // `validateUrl` reports an invalid URL.
    if (!parsed.ok) return null;
    const scope = checkCredentialScope(credentials.current, { origin: parsed.value.origin, headers, namespace });
    if (scope.ok) return null;
    const { field, message } = scope.error;
    return { at: `/${field}`, code: `callback_${field}_refused`, message };
  };
}

/**
 * The size of the cache of recently allowed URLs, which helps because clients create many tasks for one target. Every
 * connection is still checked.
 */
const ALLOWED_URLS_MAX = 1_000;
const ALLOWED_URLS_TTL_MS = 5_000;

function createAllowedUrlCache(ownAddresses: () => readonly ClusterHttpAddress[]) {
  const urls = new Set<string>();
  let untilMs = 0;
  let own: readonly ClusterHttpAddress[] = [];
  const refresh = (): void => {
    if (systemClock.monotonicMs() < untilMs && ownAddresses() === own && urls.size < ALLOWED_URLS_MAX) return;
    urls.clear();
    untilMs = systemClock.monotonicMs() + ALLOWED_URLS_TTL_MS;
    own = ownAddresses();
  };
  return {
    has(url: string): boolean {
      refresh();
      return urls.has(url);
    },
    add: (url: string) => urls.add(url),
  };
}

/**
 * How long the member addresses are cached. Members exchange them once a second, and thousands of tasks can be created
 * in that time.
 */
const MEMBER_ADDRESSES_TTL_MS = 1_000;

interface ClusterAddressesOptions {
  readonly clock: Clock;
  /** Returns the address of this node's HTTP server, or null if it is not listening yet. */
  readonly bound: () => ClusterHttpAddress | null;
  /** Whether the nodes serve HTTPS themselves. Otherwise an https URL is that of a proxy. */
  readonly isSecure?: boolean;
  /** Returns the HTTP URLs that the members advertise. */
  readonly httpUrls: () => readonly (string | null)[];
}

/**
 * Creates a cached getter for the HTTP addresses of all nodes. The array keeps its identity until they change. Proxy
 * addresses are omitted, because callbacks to other services behind a proxy must work.
 */
export function createClusterAddressProvider({ clock, bound, isSecure = false, httpUrls }: ClusterAddressesOptions) {
  let cached: readonly ClusterHttpAddress[] = [];
  let freshUntilMs = Number.NEGATIVE_INFINITY;
  return (): readonly ClusterHttpAddress[] => {
    const own = bound();
    if (own === null) return cached;
    const nowMs = clock.monotonicMs();
    if (nowMs < freshUntilMs) return cached;
    freshUntilMs = nowMs + MEMBER_ADDRESSES_TTL_MS;
    const current = [own, ...httpUrls().flatMap((url) => addressOf(url, isSecure))];
    const isSame =
      current.length === cached.length &&
      current.every(({ host, port }, at) => host === cached[at]?.host && port === cached[at]?.port);
    if (!isSame) cached = current;
    return cached;
  };
}

function addressOf(httpUrl: string | null, isSecure: boolean): readonly ClusterHttpAddress[] {
  const parsed = parseCallbackUrl(httpUrl ?? '');
  if (!parsed.ok || parsed.value.kind !== 'http' || (parsed.value.protocol === 'https:' && !isSecure)) return [];
  return [{ host: parsed.value.hostname, port: parsed.value.port }];
}
