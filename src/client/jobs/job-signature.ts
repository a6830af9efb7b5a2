/**
 * Verifies Standard Webhooks signatures with Web Crypto. `xcron/webhook` does the same synchronously with
 * `node:crypto`, which edge runtimes do not have.
 */
const TOLERANCE_SECONDS = 300;

/** Resolves to the reason why a request is rejected, or to null if its signature is valid. */
export type SignatureVerifier = (headers: Headers, body: string) => Promise<string | null>;

export function createSignatureVerifier(secret: string | readonly string[] | undefined): SignatureVerifier {
  const keys = [secret ?? []].flat().map((one) => decodeBase64(one.trim().replace(/^whsec_/, '')));
  if (keys.length === 0 || keys.some((key) => key.length === 0))
    throw new TypeError('handler() needs a secret in base64, with or without the prefix whsec_');
  return async (headers, body) => {
    const [id, timestamp, header] = ['id', 'timestamp', 'signature'].map((name) => headers.get(`webhook-${name}`));
    if (!id || !timestamp || !header) return 'the request has no webhook-id, webhook-timestamp or webhook-signature';
    const content = new TextEncoder().encode(`${id}.${timestamp}.${body}`);
    const signatures = header.split(' ').flatMap((one) => (one.startsWith('v1,') ? [decodeBase64(one.slice(3))] : []));
    for (const bytes of keys) {
      const key = await crypto.subtle.importKey('raw', bytes, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
      const expected = new Uint8Array(await crypto.subtle.sign('HMAC', key, content));
      if (!signatures.some((signature) => equalsInConstantTime(signature, expected))) continue;
      const isFresh = Math.abs(Date.now() / 1_000 - Number(timestamp)) <= TOLERANCE_SECONDS;
      return isFresh ? null : `the timestamp of the request differs from this clock by over ${TOLERANCE_SECONDS} s`;
    }
    return 'the signature does not match this request and secret';
  };
}

const equalsInConstantTime = (given: Uint8Array, expected: Uint8Array): boolean =>
  given.length === expected.length &&
  expected.reduce((difference, byte, at) => difference | (byte ^ (given[at] ?? 0)), 0) === 0;

/** Decodes base64 or base64url. Returns no bytes if the text is malformed. */
function decodeBase64(text: string): Uint8Array<ArrayBuffer> {
  try {
    return Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (char) => char.charCodeAt(0));
  } catch {
    return new Uint8Array();
  }
}
