import { createHmac, timingSafeEqual } from 'node:crypto';
import { tryParseJson } from '../try-parse-json.ts';

/**
 * Signature verification for callback targets: `import { verifyCallback } from 'xcron/webhook'` verifies that a request
 * comes from xcron, and parses it.
 */
export interface ReceivedCallback {
  /** The ID of the run, identical for all its attempts. Use it to deduplicate callbacks. */
  readonly id: string;
  readonly taskId: string;
  /** When the run was due. */
  readonly scheduledAt: Date;
  /** The time defined by the schedule. It is earlier than `scheduledAt` if the task has `jitter`. */
  readonly plannedAt: Date;
  /** The time that the schedule names, before a move to a workday and `jitter`. It identifies the occurrence. */
  readonly nominalAt: Date;
  /** When the last successful run was sent, for incremental processing. Null if no run has succeeded yet. */
  readonly lastSuccessAt: Date | null;
  /** The attempt number, starting at 1. */
  readonly attempt: number;
  /** The value to pass to the client's `report` if the task has `completion: report`, otherwise null. */
  readonly accepted: { readonly id: string; readonly token: string } | null;
  /** The body as it was received. */
  readonly text: string;
  /** The parsed body; undefined if it is not JSON. */
  readonly json: unknown;
}

export type CallbackRefusal =
  | 'signature_missing'
  | 'signature_wrong'
  /** The callback was sent too long ago, or the clocks of the two machines differ. */
  | 'too_old'
  | 'too_new'
  | 'secret_malformed';

export class CallbackRefused extends Error {
  override readonly name = 'CallbackRefused';
  readonly code: CallbackRefusal;

  constructor(code: CallbackRefusal, message: string) {
    super(message);
    this.code = code;
  }
}

type HeaderValue = string | readonly string[] | null | undefined;
/** The headers of node:http, or those of a Request. */
export type GivenHeaders = Readonly<Record<string, HeaderValue>> | { get(name: string): string | null };

export interface VerifyOptions {
  readonly headers: GivenHeaders;
  /** The raw bytes or text of the body. Do not parse and reserialize it. */
  readonly body: string | Uint8Array;
  /** The signing secret in base64, with or without the prefix `whsec_`. Pass several secrets during key rotation. */
  readonly secret: string | readonly string[];
  /** The maximum age of a callback, in seconds. The default is 300, as in Standard Webhooks. */
  readonly toleranceSeconds?: number;
  /** Overrides the current time. */
  readonly now?: Date;
}

const DEFAULT_TOLERANCE_SECONDS = 300;

/**
 * Verifies and parses a callback (https://www.standardwebhooks.com). Throws `CallbackRefused` if the request is not
 * signed with the secret, was modified, or is too old.
 */
export function verifyCallback(options: VerifyOptions): ReceivedCallback {
  const { body, secret, toleranceSeconds = DEFAULT_TOLERANCE_SECONDS, now = new Date() } = options;
  const header = (name: string): string => getHeader(options.headers, name);
  const [id, timestamp, signature] = [header('webhook-id'), header('webhook-timestamp'), header('webhook-signature')];
  if (id === '' || timestamp === '' || signature === '')
    throw new CallbackRefused(
      'signature_missing',
      'the request has no webhook-id, webhook-timestamp or webhook-signature',
    );
  const keys = (typeof secret === 'string' ? [secret] : secret).map(decodeSecret);
  const text = typeof body === 'string' ? body : new TextDecoder('utf-8', { ignoreBOM: true }).decode(body);
  const isSigned = keys.some((key) => {
    const expected = createHmac('sha256', key).update(`${id}.${timestamp}.`).update(body).digest();
    return signature.split(' ').some((one) => matchesSignature(one, expected));
  });
  if (!isSigned) throw new CallbackRefused('signature_wrong', 'the signature does not match this request and secret');
  // The age is checked after the signature, because an unsigned timestamp proves nothing.
  const ageSeconds = now.getTime() / 1_000 - Number(timestamp);
  if (!(ageSeconds <= toleranceSeconds))
    throw new CallbackRefused('too_old', `the callback was sent more than ${toleranceSeconds} s ago`);
  if (ageSeconds < -toleranceSeconds)
    throw new CallbackRefused(
      'too_new',
      `the callback was sent more than ${toleranceSeconds} s in the future: check for clock skew`,
    );
  const token = header('xcron-report-token');
  return {
    id,
    taskId: header('xcron-task-id'),
    scheduledAt: new Date(header('xcron-scheduled-at')),
    // Older nodes do not send `xcron-planned-at`.
    plannedAt: new Date(header('xcron-planned-at') || header('xcron-scheduled-at')),
    nominalAt: new Date(header('xcron-nominal-at') || header('xcron-scheduled-at')),
    lastSuccessAt: header('xcron-last-success-at') === '' ? null : new Date(header('xcron-last-success-at')),
    attempt: Number(header('xcron-attempt')),
    accepted: token === '' ? null : { id, token },
    text,
    json: tryParseJson(text),
  };
}

function getHeader(headers: GivenHeaders, name: string): string {
  if (typeof headers.get === 'function') return headers.get(name) ?? '';
  const given = headers as Readonly<Record<string, HeaderValue>>;
  const value = given[name] ?? Object.entries(given).find(([one]) => one.toLowerCase() === name)?.[1];
  return typeof value === 'string' ? value : (value?.[0] ?? '');
}

function decodeSecret(secret: string): Buffer {
  const text = secret.trim().replace(/^whsec_/, '');
  const key = Buffer.from(text, 'base64');
  if (key.length === 0 || !/^[A-Za-z0-9+/_-]+={0,2}$/.test(text))
    throw new CallbackRefused('secret_malformed', 'the secret must be base64, with or without the prefix whsec_');
  return key;
}

/** A signature is `v1,` followed by the digest in base64. Other versions are ignored. */
function matchesSignature(signature: string, expected: Buffer): boolean {
  const [version, digest = ''] = signature.split(',');
  const given = Buffer.from(digest, 'base64');
  return version === 'v1' && given.length === expected.length && timingSafeEqual(given, expected);
}
