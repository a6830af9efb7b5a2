import { errors, type JWTPayload, type JWTVerifyGetKey, jwtVerify } from 'jose';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { PROVIDER_CLOCK_TOLERANCE_MS } from '../limits.ts';
import type { ApiError } from '../responses/api-error.ts';
import { EXPIRED_ID_TOKEN_ERROR, idTokenError, PROVIDER_UNREACHABLE_ERROR } from './id-token-errors.ts';
import { ProviderKeys } from './provider-keys.ts';
import type { SingleSignOn } from './single-sign-on.ts';

/**
 * Verifies the signature, issuer, audience and times of an ID token (OpenID Connect Core §3.1.3.7). This file loads
 * jose, so it must be imported dynamically.
 */

type ClaimsVerifier = (token: string) => Promise<Result<JWTPayload, ApiError>>;

/**
 * Only asymmetric algorithms, because the keys are public. jose rejects any other before it requests a key (jose 6.2,
 * lib/jws_verify.js).
 */
const ALGORITHMS = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
  'Ed25519',
];

/** Google's tokens can name it without the scheme (developers.google.com/identity/openid-connect/reference). */
const GOOGLE_HOST = 'accounts.google.com';

/** Carries an outage through jose, whose key lookup can fail only by throwing. */
class ProviderUnreachable extends Error {}

export function createClaimsVerifier(options: SingleSignOn): ClaimsVerifier {
  const { issuer, audiences, clock } = options;
  const providerKeys = new ProviderKeys(options);

  async function verify(token: string, findKey: JWTVerifyGetKey): Promise<Result<JWTPayload, Error>> {
    try {
      // jose accepts a token without `exp`, and one with further audiences (jose 6.2, lib/jwt_claims_set.js).
      const { payload } = await jwtVerify(token, findKey, {
        algorithms: ALGORITHMS,
        issuer: issuer === `https://${GOOGLE_HOST}` ? [issuer, GOOGLE_HOST] : issuer,
        audience: [...audiences],
        requiredClaims: ['exp'],
        currentDate: new Date(clock.nowMs()),
        clockTolerance: PROVIDER_CLOCK_TOLERANCE_MS / 1_000,
      });
      return ok(payload);
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) return refused(error as Error);
      // A `kid` is optional and may repeat (RFC 7517 §4.5). jose leaves it to its caller to try each matching key.
      for await (const key of error) {
        const claims = await verify(token, () => key);
        if (claims.ok || !isWrongKey(claims.error)) return claims;
      }
      return refused(new errors.JWSSignatureVerificationFailed());
    }
  }

  return async (token) => {
    let claims = await verify(token, async (...jws) => requireKeys(await providerKeys.read())(...jws));
    if (!claims.ok && isWrongKey(claims.error))
      claims = await verify(token, async (...jws) => requireKeys(await providerKeys.refresh())(...jws));
    return claims.ok ? claims : refused(toApiError(claims.error));
  };
}

/** Whether another key may verify the token. jose throws a TypeError for an RSA key that is too short. */
const isWrongKey = (error: Error): boolean =>
  [errors.JWKSNoMatchingKey, errors.JWSSignatureVerificationFailed, TypeError].some((kind) => error instanceof kind);

function requireKeys(keys: JWTVerifyGetKey | null): JWTVerifyGetKey {
  if (keys === null) throw new ProviderUnreachable();
  return keys;
}

function toApiError(error: Error): ApiError {
  if (error instanceof ProviderUnreachable) return PROVIDER_UNREACHABLE_ERROR;
  const claim = error instanceof errors.JWTClaimValidationFailed ? error.claim : null;
  if (claim === 'aud') return idTokenError('its audience is not in oidc_audience');
  if (claim === 'iss') return idTokenError('its issuer is not oidc_issuer');
  return error instanceof errors.JWTExpired ? EXPIRED_ID_TOKEN_ERROR : idTokenError(error.message);
}
