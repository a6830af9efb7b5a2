import { type Clock, systemClock } from '../../clock.ts';
import { createSsrfGuard, type OwnAddress, parseCidrs, type SsrfGuard } from '../../dispatch/address-guard.ts';
import { checkCallbackHeaders } from '../../dispatch/callback-headers.ts';
import { checkCallbackUrl, parseCallbackUrl } from '../../dispatch/callback-url.ts';
import { validateSecretReferences } from '../../dispatch/putting-secrets.ts';
import { NO_SECRETS, type Secrets } from '../../dispatch/secrets.ts';
import { parseSigningKeys } from '../../dispatch/signatures.ts';

export { isLoopback, parseCidrs } from '../../dispatch/address-guard.ts';
export { createSecrets, SECRET_NAME, secretEnvVarOf } from '../../dispatch/secrets.ts';
export { parseSigningKeys } from '../../dispatch/signatures.ts';

/** Checks callbacks when a task is created. */
export interface CallbackRules {
  /** Returns what is wrong with the URL, for example a forbidden address. Returns null if it may be called. */
  refuseUrl(url: string): string | null;
  /** Returns what is wrong with the headers. Paths are JSON Pointers inside the headers object. */
  refuseHeaders(
    headers: Readonly<Record<string, string>>,
  ): readonly { readonly path: string; readonly message: string }[];
  /** Why the secret of this name cannot sign callbacks; null when it can. */
  refuseSignature(secret: string): string | null;
}

interface CallbackGuardOptions {
  /** True if this node itself accepts HTTP only from the same machine. */
  readonly allowLoopback: boolean;
  /** Networks in CIDR notation. */
  readonly allow: readonly string[];
  readonly deny: readonly string[];
  /**
   * Returns the HTTP addresses of the nodes as they are known now. It is the same array as long as they do not change.
   */
  readonly ownAddresses: () => readonly OwnAddress[];
  /** Absent: there are none. */
  readonly secrets?: Secrets;
}

/**
 * Creates the guard and the rules together. A task is checked when it is created, and again at each connection, by the
 * same rules.
 */
export function createCallbackGuard({
  allowLoopback,
  allow,
  deny,
  ownAddresses,
  secrets = NO_SECRETS,
}: CallbackGuardOptions): {
  readonly guard: SsrfGuard;
  readonly rules: CallbackRules;
} {
  const guard = createSsrfGuard({
    clock: systemClock,
    allowLoopback,
    allow: listOf(allow),
    deny: listOf(deny),
    ownAddresses,
  });
  const allowed = createVerdicts(ownAddresses);
  return {
    guard,
    rules: {
      refuseUrl(url) {
        if (allowed.has(url)) return null;
        const checked = checkCallbackUrl(url, guard.rules());
        const refusal = checked.ok ? validateSecretReferences(url, secrets) : checked.error.message;
        if (refusal === null) allowed.add(url);
        return refusal;
      },
      refuseHeaders(headers) {
        const checked = checkCallbackHeaders(headers, (value) => validateSecretReferences(value, secrets));
        return checked.ok ? [] : checked.error;
      },
      refuseSignature(name) {
        const found = secrets.read(name);
        const keys = found.ok ? parseSigningKeys(name, found.value) : found;
        return keys.ok ? null : keys.error;
      },
    },
  };
}

/**
 * Remembers URLs that were allowed a moment ago, because clients create many tasks for one target. Every connection is
 * checked anew all the same.
 */
const VERDICTS_MAX = 1_000;
const VERDICTS_FRESH_MS = 5_000;

function createVerdicts(ownAddresses: () => readonly OwnAddress[]) {
  const urls = new Set<string>();
  let untilMs = 0;
  let own: readonly OwnAddress[] = [];
  const refresh = (): void => {
    if (systemClock.monotonicMs() < untilMs && ownAddresses() === own && urls.size < VERDICTS_MAX) return;
    urls.clear();
    untilMs = systemClock.monotonicMs() + VERDICTS_FRESH_MS;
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

function listOf(cidrs: readonly string[]) {
  const parsed = parseCidrs(cidrs);
  // The settings were checked with this same parser before.
  if (!parsed.ok) throw new Error(parsed.error.message);
  return parsed.value;
}

/** Members tell each other their addresses once a second, and thousands of tasks can be created in that time. */
const MEMBERS_FRESH_MS = 1_000;

interface ClusterAddressesOptions {
  readonly clock: Clock;
  /** Returns where this node accepts HTTP, or null if it does not yet. */
  readonly bound: () => OwnAddress | null;
  /** Whether the nodes serve HTTPS themselves. Otherwise an https URL is that of a proxy. */
  readonly isSecure?: boolean;
  /** Returns the HTTP URLs that the members have told. */
  readonly httpUrls: () => readonly (string | null)[];
}

/**
 * Returns a function that tells the HTTP addresses of all nodes, as this one knows them. It returns the same array as
 * long as they do not change. Addresses of proxies are left out, because callbacks to other services behind them must
 * work.
 */
export function createClusterAddresses({ clock, bound, isSecure = false, httpUrls }: ClusterAddressesOptions) {
  let known: readonly OwnAddress[] = [];
  let freshUntilMs = Number.NEGATIVE_INFINITY;
  return (): readonly OwnAddress[] => {
    const own = bound();
    if (own === null) return known;
    const nowMs = clock.monotonicMs();
    if (nowMs < freshUntilMs) return known;
    freshUntilMs = nowMs + MEMBERS_FRESH_MS;
    const now = [own, ...httpUrls().flatMap((url) => addressOf(url, isSecure))];
    const isSame =
      now.length === known.length &&
      now.every(({ host, port }, at) => host === known[at]?.host && port === known[at]?.port);
    if (!isSame) known = now;
    return known;
  };
}

function addressOf(httpUrl: string | null, isSecure: boolean): readonly OwnAddress[] {
  const parsed = parseCallbackUrl(httpUrl ?? '');
  if (!parsed.ok || (parsed.value.protocol === 'https:' && !isSecure)) return [];
  return [{ host: parsed.value.hostname, port: parsed.value.port }];
}
