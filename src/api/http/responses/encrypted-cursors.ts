import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import type { ApiRequest } from '../route.ts';

/**
 * Encryption of pagination cursors. The cursor of a page that ended early can point to another tenant's task, so tokens
 * with a namespace get encrypted cursors. Every node knows the token's key, but the token's holder does not.
 */
const CIPHER = 'aes-128-gcm';
const IV_BYTES = 12;
const TAG_BYTES = 16;

export const generateCursorKey = (): string => randomBytes(16).toString('hex');

/**
 * Decrypts the request's cursor. A cursor that was not issued for this token becomes an empty string, which every list
 * rejects.
 */
export function decryptRequestCursor({ query, json, ...rest }: ApiRequest, key: string): ApiRequest {
  const { cursor } = (json?.value ?? {}) as { readonly cursor?: unknown };
  return {
    ...rest,
    query: query.cursor === undefined ? query : { ...query, cursor: decrypt(query.cursor, key) },
    json:
      json === null || typeof cursor !== 'string'
        ? json
        : { ...json, value: { ...(json.value as object), cursor: decrypt(cursor, key) } },
  };
}

export function encryptCursor(cursor: string, key: string): string {
  const iv = randomBytes(IV_BYTES);
  const cipher = createCipheriv(CIPHER, Buffer.from(key, 'hex'), iv);
  return Buffer.concat([iv, cipher.update(cursor), cipher.final(), cipher.getAuthTag()]).toString('base64url');
}

function decrypt(encrypted: string, key: string): string {
  const bytes = Buffer.from(encrypted, 'base64url');
  if (bytes.length < IV_BYTES + TAG_BYTES) return '';
  const decipher = createDecipheriv(CIPHER, Buffer.from(key, 'hex'), bytes.subarray(0, IV_BYTES), {
    authTagLength: TAG_BYTES,
  });
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
  const partial = decipher.update(bytes.subarray(IV_BYTES, -TAG_BYTES), undefined, 'utf8');
  try {
    return partial + decipher.final('utf8');
  } catch {
    // The cursor was tampered with, or belongs to another token.
    return '';
  }
}
