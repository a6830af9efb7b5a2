import type { Clock } from '../../../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import { DAY_MS } from '../../../../lib/base/time-units.ts';
import type { OAuthClient } from './callback-credentials.ts';
import type { IssuedToken } from './token-request.ts';

/** Fractions of a token's lifetime. */
const RENEW_AFTER = 0.75;
const USABLE_UNTIL = 0.9;
/** A token is used for this long whatever its `expires_in`, so that a herd still needs only one request. */
const USABLE_MS_MIN = 1_000;
const LIFETIME_MS_MAX = DAY_MS;
const FAILURE_TTL_MS = 5_000;
/** A target that rejects a younger token would reject its replacement too. */
const REPLACEABLE_AFTER_MS = 10_000;
/** The tokens per client that are redacted. A target can echo one that has been replaced, but is still valid. */
const RECENT_TOKENS_MAX = 3;

/** All times are by the monotonic clock. */
export interface AccessToken {
  readonly value: string;
  readonly receivedAtMs: number;
  readonly renewAtMs: number;
  readonly usableUntilMs: number;
  /** Set after a 401. The token stays usable until it is replaced, because the cause may lie in a single task. */
  isRejected: boolean;
}

type TokenResult = Result<AccessToken, string>;
type TokenRequester = (client: OAuthClient) => Promise<Result<IssuedToken, string>>;

/** Caches one access token per client, and makes one request for it at a time. A changed client starts afresh. */
export class TokenCache {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #request: TokenRequester;
  readonly #tokens = new WeakMap<OAuthClient, AccessToken>();
  /** The requests that are in flight or have failed. */
  readonly #renewals = new WeakMap<OAuthClient, { readonly result: Promise<TokenResult>; readonly untilMs: number }>();
  readonly #recent = new Map<string, readonly string[]>();

  constructor(clock: Pick<Clock, 'monotonicMs'>, request: TokenRequester) {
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
    const requestedAtMs = this.#clock.monotonicMs();
    const result: Promise<TokenResult> = this.#request(client).then((issued) => {
      this.#renewals.delete(client);
      if (issued.ok) return ok(this.#store(client, issued.value, requestedAtMs));
      this.#renewals.set(client, { result, untilMs: this.#clock.monotonicMs() + FAILURE_TTL_MS });
      return refused(issued.error);
    });
    this.#renewals.set(client, { result, untilMs: Number.POSITIVE_INFINITY });
    return result;
  }

  /** Replaces a token that a target has rejected. Returns false if it is too new for that to help. */
  replace(client: OAuthClient, token: AccessToken): boolean {
    if (this.#clock.monotonicMs() - token.receivedAtMs <= REPLACEABLE_AFTER_MS) return false;
    token.isRejected = true;
    if (this.#tokens.get(client) === token) void this.renew(client);
    return true;
  }

  listRecent(name: string): readonly string[] {
    return this.#recent.get(name) ?? [];
  }

  #store(client: OAuthClient, { value, lifetimeMs }: IssuedToken, requestedAtMs: number): AccessToken {
    const receivedAtMs = this.#clock.monotonicMs();
    const timeAt = (fraction: number): number =>
      Math.max(requestedAtMs + fraction * Math.min(lifetimeMs, LIFETIME_MS_MAX), receivedAtMs + USABLE_MS_MIN);
    const token = {
      value,
      receivedAtMs,
      renewAtMs: timeAt(RENEW_AFTER),
      usableUntilMs: timeAt(USABLE_UNTIL),
      isRejected: false,
    };
    this.#tokens.set(client, token);
    this.#recent.set(client.name, [...new Set([value, ...this.listRecent(client.name)])].slice(0, RECENT_TOKENS_MAX));
    return token;
  }
}
