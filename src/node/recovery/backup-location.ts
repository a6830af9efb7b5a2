/** Where backups are stored: a local path, or a key or key prefix in an S3 bucket. */
export type BackupLocation =
  | { readonly kind: 'path'; readonly path: string }
  | { readonly kind: 's3'; readonly bucket: string; readonly key: string };

/**
 * Keys are limited to characters that need no escaping in URLs and XML. Unlike Amazon, Google allows underscores in a
 * bucket's name, and 222 characters if it has dots: https://cloud.google.com/storage/docs/buckets#naming
 */
const S3_URL = /^s3:\/\/([a-z0-9][a-z0-9._-]{1,220}[a-z0-9])((?:\/[\w.-]+)*)\/?$/;
const KEY_CHARS_MAX = 800;

/** Returns null for an invalid S3 URL, and for any other URL, which would otherwise be mistaken for a directory. */
export function parseBackupLocation(text: string): BackupLocation | null {
  if (!/^(?:s3:|[a-z][a-z0-9+.-]+:\/\/)/i.test(text)) return { kind: 'path', path: text };
  const [, bucket, path = ''] = S3_URL.exec(text) ?? [];
  if (bucket === undefined || path.length > KEY_CHARS_MAX || /\/\.\.?(?:\/|$)/.test(path)) return null;
  return { kind: 's3', bucket, key: path.slice(1) };
}
