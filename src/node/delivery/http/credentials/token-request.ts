import { randomUUID } from 'node:crypto';
import { isRecord } from '../../../../lib/base/is-record.ts';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import { tryParseJson } from '../../../../lib/text/try-parse-json.ts';
import { toSingleLine } from '../../../../lib/text/untrusted-text.ts';
import { redactResult } from '../../../../tasks/callbacks/redact-secrets.ts';
import { isTargetFailure } from '../../../../tasks/retries/outage.ts';
import { isRetryable } from '../../../../tasks/runs/outcome.ts';
import type { CallbackOutcome } from '../callback.ts';
import { SENDER_LIMITS } from '../limits.ts';
import { createProbeRequest } from '../probe-request.ts';
import { truncateToBytes } from '../responses/response.ts';
import type { OutgoingRequest, Sender } from '../sender.ts';
import type { OAuthClient } from './callback-credentials.ts';

const TOKEN_REQUEST_TIMEOUT_MS = 20_000;
const TOKEN_CHARS_MAX = 8_192;
const QUOTED_ERROR_BYTES_MAX = 300;
/** `expires_in` is optional (RFC 6749 §5.1). */
const DEFAULT_LIFETIME_SECONDS = 300;
/** These types need a proof of possession with each request, as in RFC 9449. For others, the task names the scheme. */
const PROOF_TOKEN_TYPE = /^(?:dpop|pop|mac)$/i;
/** The errors of RFC 6749 §5.2. Waiting does not help, whatever their status. */
const CLIENT_ERROR = /^(?:invalid_(?:client|grant|scope)|unauthorized_client|unsupported_grant_type)$/;

export interface IssuedToken {
  readonly value: string;
  readonly lifetimeMs: number;
}

export interface TokenFailure {
  readonly cause: string;
  /** The endpoint is down or overloaded. */
  readonly isOutage: boolean;
}

/** Requests an access token with the client credentials grant (RFC 6749 §4.4). An error contains no secret (I11). */
export async function requestToken(
  sender: Sender,
  client: OAuthClient,
  recentTokens: readonly string[],
): Promise<Result<IssuedToken, TokenFailure>> {
  const fail = (cause: string, isOutage = false) => refused({ cause, isOutage });
  const chunks: Buffer[] = [];
  // The bytes are copied, because undici reuses their memory.
  const request = { ...buildTokenRequest(client), onData: (chunk: Buffer) => chunks.push(Buffer.from(chunk)) };
  const outcome = await new Promise<CallbackOutcome>((resolve) => sender.send(request, () => true, resolve));
  if (outcome.kind === 'error')
    return fail(`the token request failed (${outcome.error}): ${outcome.detail}`, isTargetFailure(outcome));
  if (outcome.kind !== 'response') return fail('too many token requests are in flight', true);
  const bytes = Buffer.concat(chunks);
  const text = new TextDecoder().decode(bytes);
  const body = tryParseJson(text);
  const responded = `the token endpoint responded with status ${outcome.status}`;
  const readField = (name: string): string => (isRecord(body) && typeof body[name] === 'string' ? body[name] : '');
  const error = readField('error');
  if (error !== '' || outcome.status >= 300) {
    const exposed = new Map([
      [client.name, [client.clientSecret, encodeBasicCredentials(client), readField('access_token'), ...recentTokens]],
    ]);
    const [description = ''] = redactResult(readField('error_description'), exposed).trim().split('\n', 1);
    const parts = [responded, redactResult(error || text, exposed), description].map(toQuotedLine);
    const isOutage = error === 'temporarily_unavailable' || (isRetryable(outcome.status) && !CLIENT_ERROR.test(error));
    return fail(parts.filter((part) => part !== '').join(': '), isOutage);
  }
  if (bytes.length > SENDER_LIMITS.responseBytesMax)
    return fail(`${responded}, but with more than ${SENDER_LIMITS.responseBytesMax} bytes`);
  const token = parseTokenResponse(body);
  return token.ok ? token : fail(`${responded}, but ${token.error}`);
}

function toQuotedLine(text: string): string {
  return truncateToBytes(toSingleLine(text).toWellFormed(), QUOTED_ERROR_BYTES_MAX);
}

/** Both halves are form-encoded first (RFC 6749 §2.3.1). */
function encodeBasicCredentials({ clientId, clientSecret }: OAuthClient): string {
  const encode = (value: string): string => new URLSearchParams({ '': value }).toString().slice('='.length);
  return Buffer.from(`${encode(clientId)}:${encode(clientSecret)}`).toString('base64');
}

function buildTokenRequest(client: OAuthClient): OutgoingRequest {
  const isBasic = client.clientAuth === 'basic';
  const login = isBasic ? {} : { client_id: client.clientId, client_secret: client.clientSecret };
  return {
    ...createProbeRequest(client.tokenUrl, randomUUID(), 0, TOKEN_REQUEST_TIMEOUT_MS),
    method: 'POST',
    headers: {
      accept: 'application/json',
      'accept-encoding': 'identity',
      'content-type': 'application/x-www-form-urlencoded',
      ...(isBasic && { authorization: `Basic ${encodeBasicCredentials(client)}` }),
    },
    body: new URLSearchParams({ ...client.params, grant_type: 'client_credentials', ...login }).toString(),
    // This selects a new connection, because the endpoint may be closing an idle one.
    atMostOnce: true,
    isTimedAfterLookup: true,
  };
}

function parseTokenResponse(body: unknown): Result<IssuedToken, string> {
  if (!isRecord(body)) return refused('the body is not a JSON object');
  const { access_token: value } = body;
  if (typeof value !== 'string' || value === '') return refused('access_token is missing');
  if (value.length > TOKEN_CHARS_MAX) return refused(`access_token has more than ${TOKEN_CHARS_MAX} characters`);
  if (!/^[!-~]+$/.test(value)) return refused('access_token has characters other than visible ASCII');
  const type = body.token_type;
  if (typeof type === 'string' && PROOF_TOKEN_TYPE.test(type)) return refused(`token_type is ${type}, not Bearer`);
  const given = body.expires_in ?? DEFAULT_LIFETIME_SECONDS;
  const seconds = typeof given === 'string' && /^\d+(?:\.\d+)?$/.test(given) ? Number(given) : given;
  if (typeof seconds !== 'number') return refused('expires_in is not a number of seconds');
  return ok({ value, lifetimeMs: seconds * 1_000 });
}
