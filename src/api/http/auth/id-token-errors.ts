import { PROVIDER_RETRY_MS } from '../limits.ts';
import { type ApiError, apiError } from '../responses/api-error.ts';

/** The header is that of RFC 6750 §3.1. */
export const idTokenError = (reason: string): ApiError => ({
  ...apiError('id_token_refused', `the ID token is not accepted: ${reason}`),
  headers: { 'www-authenticate': 'Bearer error="invalid_token"' },
});

export const EXPIRED_ID_TOKEN_ERROR: ApiError = idTokenError('it has expired');

/** The client is not authenticated, so only the log has the cause. */
export const PROVIDER_UNREACHABLE_ERROR: ApiError = {
  ...apiError('identity_provider_unreachable', 'the node cannot read the keys of the identity provider: see its log'),
  headers: { 'retry-after': String(PROVIDER_RETRY_MS / 1_000) },
};
