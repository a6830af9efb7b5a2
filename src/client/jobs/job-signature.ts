import {
  checkSignature,
  computeDigests,
  decodeKey,
  MISSING_HEADERS,
  readSignedPrefix,
} from '../../lib/text/webhook-signature.ts';

/** Resolves to the reason why a request is rejected, or to null if its signature is valid. */
export type SignatureVerifier = (headers: Headers, body: string) => Promise<string | null>;

/** Uses Web Crypto, because edge runtimes do not have `node:crypto`. */
export function createSignatureVerifier(secret: string | readonly string[] | undefined): SignatureVerifier {
  // `openssl rand -base64` wraps a long secret.
  const keys = [secret ?? []].flat().map((one) => decodeKey(one.replace(/\s/g, '')));
  if (keys.length === 0 || keys.some((key) => key.length === 0))
    throw new TypeError('handler() needs a secret in base64, with or without the prefix whsec_');
  return async (headers, body) => {
    const header = (name: string): string => headers.get(name) ?? '';
    const prefix = readSignedPrefix(header);
    if (prefix === null) return MISSING_HEADERS;
    const digests = await computeDigests(crypto.subtle, keys, new TextEncoder().encode(prefix + body));
    return checkSignature(header, digests, Date.now())?.message ?? null;
  };
}
