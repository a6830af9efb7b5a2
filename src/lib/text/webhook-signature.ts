/** The steps that verify a signature of Standard Webhooks (https://www.standardwebhooks.com), in any runtime. */

/** Returns the empty string for a missing header. */
type HeaderReader = (name: string) => string;
type Bytes = Uint8Array<ArrayBuffer>;

interface SignatureRefusal {
  readonly code: 'signature_wrong' | 'too_old' | 'too_new';
  readonly message: string;
}

const DEFAULT_TOLERANCE_SECONDS = 300;
export const MISSING_HEADERS = 'the request has no webhook-id, webhook-timestamp or webhook-signature';

/** Returns no bytes for a malformed secret. */
export const decodeKey = (secret: string): Bytes => decodeBase64(secret.trim().replace(/^whsec_/, ''));

/** Returns what precedes the body in the signed content, or null if a header is missing. */
export function readSignedPrefix(header: HeaderReader): string | null {
  const id = header('webhook-id');
  const timestamp = header('webhook-timestamp');
  return id && timestamp && header('webhook-signature') ? `${id}.${timestamp}.` : null;
}

export const computeDigests = (
  subtle: (typeof crypto)['subtle'],
  keys: readonly Bytes[],
  content: Bytes,
): Promise<Bytes[]> =>
  Promise.all(
    keys.map(async (bytes) => {
      const key = await subtle.importKey('raw', bytes, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
      return new Uint8Array(await subtle.sign('HMAC', key, content));
    }),
  );

/** Returns null if the request is recent, and signed with one of the expected digests. */
export function checkSignature(
  header: HeaderReader,
  digests: readonly Uint8Array[],
  nowMs: number,
  toleranceSeconds = DEFAULT_TOLERANCE_SECONDS,
): SignatureRefusal | null {
  const signatures = header('webhook-signature').split(' ');
  const isSigned = digests.some((digest) => signatures.some((signature) => matchesSignature(signature, digest)));
  if (!isSigned) return { code: 'signature_wrong', message: 'the signature does not match this request and secret' };
  // The age is checked after the signature, because an unsigned timestamp proves nothing.
  const ageSeconds = nowMs / 1_000 - Number(header('webhook-timestamp'));
  const sent = `the callback was sent more than ${toleranceSeconds} s`;
  if (!(ageSeconds <= toleranceSeconds)) return { code: 'too_old', message: `${sent} ago` };
  if (ageSeconds < -toleranceSeconds)
    return { code: 'too_new', message: `${sent} in the future: check for clock skew` };
  return null;
}

/** Decodes base64 or base64url, with optional padding. Returns no bytes for any other text. */
function decodeBase64(text: string): Bytes {
  const digits = /^([\w+/-]+)={0,2}$/.exec(text)?.[1] ?? '';
  // Like Buffer, this ignores a final digit that does not complete a byte.
  const complete = digits.length % 4 === 1 ? digits.slice(0, -1) : digits;
  return Uint8Array.from(atob(complete.replaceAll('-', '+').replaceAll('_', '/')), (char) => char.charCodeAt(0));
}

/** A signature is `v1,` followed by the digest in base64. Other versions are ignored. */
function matchesSignature(signature: string, expected: Uint8Array): boolean {
  const [version, digest = ''] = signature.split(',');
  const given = decodeBase64(digest);
  if (version !== 'v1' || given.length !== expected.length) return false;
  // The comparison visits every byte, so that its duration does not reveal where the digests differ.
  return expected.reduce((difference, byte, index) => difference | (byte ^ (given[index] ?? 0)), 0) === 0;
}
