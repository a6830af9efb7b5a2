import { tryParseJson } from '../lib/text/try-parse-json.ts';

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
 * signed with the secret, was modified, or is too old. Edge runtimes need `verifyCallbackAsync`.
 */
export function verifyCallback(options: VerifyOptions): ReceivedCallback {
  // Bundlers for edge runtimes reject an import of a Node.js module, even if it is never used.
  const nodeCrypto = globalThis.process?.getBuiltinModule?.('node:crypto');
  if (nodeCrypto === undefined)
    throw new Error('verifyCallback needs node:crypto, which this runtime does not have: use verifyCallbackAsync');
  const { keys, content } = prepareVerification(options);
  const digests = keys.map((key) => nodeCrypto.createHmac('sha256', key).update(content).digest());
  return completeVerification(options, digests);
}

/** Like `verifyCallback`, but uses the Web Crypto API, which every runtime has. */
export async function verifyCallbackAsync(options: VerifyOptions): Promise<ReceivedCallback> {
  const { keys, content } = prepareVerification(options);
  const digests = keys.map(async (bytes) => {
    const key = await crypto.subtle.importKey('raw', bytes, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
    return new Uint8Array(await crypto.subtle.sign('HMAC', key, content));
  });
  return completeVerification(options, await Promise.all(digests));
}

/** Returns the HMAC keys and the signed content. */
function prepareVerification({ headers, body, secret }: VerifyOptions) {
  const header = (name: string): string => getHeader(headers, name);
  const id = header('webhook-id');
  const timestamp = header('webhook-timestamp');
  const signature = header('webhook-signature');
  if (id === '' || timestamp === '' || signature === '')
    throw new CallbackRefused(
      'signature_missing',
      'the request has no webhook-id, webhook-timestamp or webhook-signature',
    );
  const keys = (typeof secret === 'string' ? [secret] : secret).map(decodeSecret);
  // A parsed body would be copied as zero bytes, and would then match the signature of an empty body.
  if (typeof body !== 'string' && !ArrayBuffer.isView(body))
    throw new TypeError('body must be the raw request body, as a string or a Uint8Array');
  const encoder = new TextEncoder();
  const prefix = encoder.encode(`${id}.${timestamp}.`);
  const bytes =
    typeof body === 'string' ? encoder.encode(body) : new Uint8Array(body.buffer, body.byteOffset, body.byteLength);
  const content = new Uint8Array(prefix.length + bytes.length);
  content.set(prefix);
  content.set(bytes, prefix.length);
  return { keys, content };
}

/** Compares the signatures with the expected digests, checks the age, and parses the callback. */
function completeVerification(options: VerifyOptions, digests: readonly Uint8Array[]): ReceivedCallback {
  const { body, toleranceSeconds = DEFAULT_TOLERANCE_SECONDS, now = new Date() } = options;
  const header = (name: string): string => getHeader(options.headers, name);
  const signatures = header('webhook-signature').split(' ');
  const isSigned = digests.some((digest) => signatures.some((signature) => matchesSignature(signature, digest)));
  if (!isSigned) throw new CallbackRefused('signature_wrong', 'the signature does not match this request and secret');
  // The age is checked after the signature, because an unsigned timestamp proves nothing.
  const ageSeconds = now.getTime() / 1_000 - Number(header('webhook-timestamp'));
  if (!(ageSeconds <= toleranceSeconds))
    throw new CallbackRefused('too_old', `the callback was sent more than ${toleranceSeconds} s ago`);
  if (ageSeconds < -toleranceSeconds)
    throw new CallbackRefused(
      'too_new',
      `the callback was sent more than ${toleranceSeconds} s in the future: check for clock skew`,
    );
  const id = header('webhook-id');
  const text = typeof body === 'string' ? body : new TextDecoder('utf-8', { ignoreBOM: true }).decode(body);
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

/** Decodes base64 or base64url, with optional padding. Returns no bytes for any other text. */
function decodeBase64(text: string): Uint8Array<ArrayBuffer> {
  const digits = /^([\w+/-]+)={0,2}$/.exec(text)?.[1] ?? '';
  // Like Buffer, this ignores a final digit that does not complete a byte.
  const complete = digits.length % 4 === 1 ? digits.slice(0, -1) : digits;
  return Uint8Array.from(atob(complete.replaceAll('-', '+').replaceAll('_', '/')), (char) => char.charCodeAt(0));
}

function decodeSecret(secret: string): Uint8Array<ArrayBuffer> {
  const key = decodeBase64(secret.trim().replace(/^whsec_/, ''));
  if (key.length === 0)
    throw new CallbackRefused('secret_malformed', 'the secret must be base64, with or without the prefix whsec_');
  return key;
}

/** A signature is `v1,` followed by the digest in base64. Other versions are ignored. */
function matchesSignature(signature: string, expected: Uint8Array): boolean {
  const [version, digest = ''] = signature.split(',');
  const given = decodeBase64(digest);
  if (version !== 'v1' || given.length !== expected.length) return false;
  // The comparison visits every byte, so that its duration does not reveal where the digests differ.
  return expected.reduce((difference, byte, index) => difference | (byte ^ (given[index] ?? 0)), 0) === 0;
}
