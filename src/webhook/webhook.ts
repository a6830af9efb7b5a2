import { parseRunHeaders, type RunHeaders } from '../lib/text/run-headers.ts';
import { tryParseJson } from '../lib/text/try-parse-json.ts';
import {
  checkSignature,
  computeDigests,
  decodeKey,
  MISSING_HEADERS,
  readSignedPrefix,
} from '../lib/text/webhook-signature.ts';

/**
 * Signature verification for callback targets: `import { verifyCallback } from 'xcron/webhook'` verifies that a request
 * comes from xcron, and parses it.
 */
export interface ReceivedCallback extends RunHeaders {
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
  return completeVerification(options, await computeDigests(crypto.subtle, keys, content));
}

/** Returns the HMAC keys and the signed content. */
function prepareVerification({ headers, body, secret }: VerifyOptions) {
  const header = (name: string): string => getHeader(headers, name);
  const signedPrefix = readSignedPrefix(header);
  if (signedPrefix === null) throw new CallbackRefused('signature_missing', MISSING_HEADERS);
  const keys = (typeof secret === 'string' ? [secret] : secret).map(decodeSecret);
  // A parsed body would be copied as zero bytes, and would then match the signature of an empty body.
  if (typeof body !== 'string' && !ArrayBuffer.isView(body))
    throw new TypeError('body must be the raw request body, as a string or a Uint8Array');
  const encoder = new TextEncoder();
  const prefix = encoder.encode(signedPrefix);
  const bytes =
    typeof body === 'string' ? encoder.encode(body) : new Uint8Array(body.buffer, body.byteOffset, body.byteLength);
  const content = new Uint8Array(prefix.length + bytes.length);
  content.set(prefix);
  content.set(bytes, prefix.length);
  return { keys, content };
}

/** Compares the signatures with the expected digests, checks the age, and parses the callback. */
function completeVerification(options: VerifyOptions, digests: readonly Uint8Array[]): ReceivedCallback {
  const { body, toleranceSeconds, now = new Date() } = options;
  const header = (name: string): string => getHeader(options.headers, name);
  const refusal = checkSignature(header, digests, now.getTime(), toleranceSeconds);
  if (refusal !== null) throw new CallbackRefused(refusal.code, refusal.message);
  const run = parseRunHeaders((name) => header(name) || undefined, 0);
  const text = typeof body === 'string' ? body : new TextDecoder('utf-8', { ignoreBOM: true }).decode(body);
  const token = header('xcron-report-token');
  return {
    ...run,
    accepted: token === '' ? null : { id: run.id, token },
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

function decodeSecret(secret: string): Uint8Array<ArrayBuffer> {
  const key = decodeKey(secret);
  if (key.length === 0)
    throw new CallbackRefused('secret_malformed', 'the secret must be base64, with or without the prefix whsec_');
  return key;
}
