import { type Clock, sleep } from '../../../../lib/base/clock.ts';
import { ok, type Result } from '../../../../lib/base/result.ts';
import { DAY_MS } from '../../../../lib/base/time-units.ts';
import { setNewest } from '../../../../lib/collections/recent-map.ts';
import { TOKEN_FAILURE_TTL_MS } from '../../../../tasks/retries/token-outage.ts';
import type { OAuthClient } from './callback-credentials.ts';
import { RouteAccess } from './route-access.ts';
import type { IssuedToken, TokenFailure } from './token-request.ts';

/** Fractions of a token's lifetime. */
const RENEW_AFTER = 0.75;
const USABLE_UNTIL = 0.9;
/** A token is used for this long whatever its `expires_in`, so that a herd still needs only one request. */
const USABLE_MS_MIN = 1_000;
const LIFETIME_MS_MAX = DAY_MS;
/** `expires_in` is rounded to seconds, in either direction. */
const ROUNDING_MS = 1_000;
/** A target that rejects a younger token would reject its replacement too. */
const REPLACEABLE_AFTER_MS = 10_000;
/** The tokens per client that are redacted. A target can echo one that has been replaced, but is still valid. */
const RECENT_TOKENS_MAX = 3;
/** Per client. The least recently used route is forgotten, and counts as new when it is next used. */
const ROUTES_MAX = 1_000;

/** All times are by the monotonic clock. */
export interface AccessToken {
  readonly value: string;
  readonly receivedAtMs: number;
  /** Earlier than `receivedAtMs` if the provider has repeated the token. */
  readonly knownSinceMs: number;
  readonly renewAtMs: number;
  readonly usableUntilMs: number;
  /** Set after a 401. The token stays usable until it is replaced, because the cause may lie in a single task. */
  isRejected: boolean;
}

type TokenResult = Result<AccessToken, TokenFailure>;
type TokenRequester = (client: OAuthClient) => Promise<Result<IssuedToken, TokenFailure>>;

/** Caches one access token per client, and makes one request for it at a time. A changed client starts afresh. */
export class TokenCache {
  readonly #clock: Clock;
  readonly #request: TokenRequester;
  readonly #tokens = new WeakMap<OAuthClient, AccessToken>();
  /** The requests that are in flight or have failed. */
  readonly #renewals = new WeakMap<OAuthClient, { readonly result: Promise<TokenResult>; readonly untilMs: number }>();
  readonly #recent = new Map<string, readonly string[]>();
  readonly #routes = new WeakMap<OAuthClient, Map<string, RouteAccess>>();
  readonly #closing = new AbortController();

  constructor(clock: Clock, request: TokenRequester) {
    this.#clock = clock;
    this.#request = request;
  }

  /** Returns the usable token, if there is one. A missing, rejected or ageing token is renewed in the background. */
  get(client: OAuthClient): AccessToken | null {
    const cached = this.#tokens.get(client);
    const token = cached !== undefined && this.isUsable(cached) ? cached : null;
    if (token === null || token.isRejected || this.#clock.monotonicMs() >= token.renewAtMs) void this.renew(client);
    return token;
  }

  isUsable(token: AccessToken): boolean {
    return this.#clock.monotonicMs() < token.usableUntilMs;
  }

  /** Requests a token, unless a request is in flight or has just failed. */
  renew(client: OAuthClient): Promise<TokenResult> {
    const renewal = this.#renewals.get(client);
    if (renewal !== undefined && this.#clock.monotonicMs() < renewal.untilMs) return renewal.result;
    const result: Promise<TokenResult> = this.#obtain(client).then((token) => {
      this.#renewals.delete(client);
      if (token.ok) return token;
      this.#renewals.set(client, { result, untilMs: this.#clock.monotonicMs() + TOKEN_FAILURE_TTL_MS });
      return token;
    });
    this.#renewals.set(client, { result, untilMs: Number.POSITIVE_INFINITY });
    return result;
  }

  /** Like `renew`, but asks again after an outage, which may have ended since the shared request began. */
  async renewWithRetry(client: OAuthClient): Promise<TokenResult> {
    const before = this.#tokens.get(client);
    const result = await this.renew(client);
    if (result.ok || !result.error.isOutage) return result;
    await this.#sleep(TOKEN_FAILURE_TTL_MS + ROUNDING_MS);
    const token = this.#tokens.get(client);
    return token !== undefined && token !== before && this.isUsable(token) ? ok(token) : this.renew(client);
  }

  /** Replaces a token that a target has rejected. Returns false if it is too new for that to help. */
  replace(client: OAuthClient, token: AccessToken, ageMsMin = REPLACEABLE_AFTER_MS): boolean {
    if (this.#clock.monotonicMs() - token.knownSinceMs <= ageMsMin) return false;
    token.isRejected = true;
    if (this.#tokens.get(client) === token) void this.renew(client);
    return true;
  }

  listRecent(name: string): readonly string[] {
    return this.#recent.get(name) ?? [];
  }

  listNames(): readonly string[] {
    return [...this.#recent.keys()];
  }

  accessOf(client: OAuthClient, route: string): RouteAccess {
    const routes = this.#routes.getOrInsertComputed(client, () => new Map());
    const access = routes.get(route) ?? new RouteAccess();
    setNewest(routes, route, access, ROUTES_MAX);
    return access;
  }

  close(): void {
    this.#closing.abort();
  }

  async #sleep(ms: number): Promise<void> {
    if (!this.#closing.signal.aborted) await sleep(this.#clock, ms, this.#closing.signal);
  }

  /** Some providers repeat a token until it expires. If that is imminent, this waits for it and asks once more. */
  async #obtain(client: OAuthClient, hasWaited = false): Promise<TokenResult> {
    const requestedAtMs = this.#clock.monotonicMs();
    const issued = await this.#request(client);
    if (!issued.ok) return issued;
    const { lifetimeMs } = issued.value;
    const leftMs = requestedAtMs + lifetimeMs - ROUNDING_MS - this.#clock.monotonicMs();
    if (hasWaited || leftMs > USABLE_MS_MIN) return ok(this.#store(client, issued.value, requestedAtMs));
    await this.#sleep(Math.max(0, lifetimeMs) + ROUNDING_MS);
    return this.#obtain(client, true);
  }

  #store(client: OAuthClient, { value, lifetimeMs }: IssuedToken, requestedAtMs: number): AccessToken {
    const receivedAtMs = this.#clock.monotonicMs();
    const cappedMs = Math.min(lifetimeMs, LIFETIME_MS_MAX);
    const timeAt = (fraction: number): number =>
      Math.max(requestedAtMs + Math.min(fraction * cappedMs, cappedMs - ROUNDING_MS), receivedAtMs + USABLE_MS_MIN);
    const previous = this.#tokens.get(client);
    const token = {
      value,
      receivedAtMs,
      // A token that is repeated after a 401 counts as new, or every further 401 would cause a request.
      knownSinceMs: previous?.value === value && !previous.isRejected ? previous.knownSinceMs : receivedAtMs,
      renewAtMs: timeAt(RENEW_AFTER),
      usableUntilMs: timeAt(USABLE_UNTIL),
      isRejected: false,
    };
    this.#tokens.set(client, token);
    this.#recent.set(client.name, [...new Set([value, ...this.listRecent(client.name)])].slice(0, RECENT_TOKENS_MAX));
    return token;
  }
}
