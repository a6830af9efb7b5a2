import { hash } from 'node:crypto';
import type { CompletedPart, ListObjectsV2Request } from '@aws-sdk/client-s3';
import { BACKUP_NAME_PREFIX, type BackupDestination, type OpenBackup } from './backup-destination.ts';
import { BACKUP_CLEANUP_MS_MAX, S3_LIST_PAGES_MAX, S3_PART_BYTES, S3_PARTS_MAX } from './limits.ts';
import type { S3Caller, S3Options } from './s3-client.ts';

export interface BucketOptions extends S3Options {
  readonly bucket: string;
  /** The key prefix, without a trailing slash. It may be empty. */
  readonly prefix: string;
}

/** A bucket with Object Lock requires a checksum, and Content-MD5 is the most widely supported one. */
const withChecksum = (body: Buffer) => ({ Body: body, ContentMD5: hash('md5', body, 'base64') });

/**
 * Unlike Amazon, Google responds with 404 if the object is already deleted, as it can be when a request is retried:
 * https://cloud.google.com/storage/docs/xml-api/delete-object
 */
function ignoreMissingKey(error: Error): void {
  if (error.name !== 'NoSuchKey') throw error;
}

/** Stores backups in an S3-compatible bucket. At most one part of a backup is in memory. */
export function createBackupBucket(options: BucketOptions): BackupDestination {
  const keyOf = (name: string): string => (options.prefix === '' ? name : `${options.prefix}/${name}`);
  const objectOf = (name: string) => ({ Bucket: options.bucket, Key: keyOf(name) });
  let caller: S3Caller | undefined;
  const call: S3Caller = async (method, send) => {
    caller ??= await (await import('./s3-client.ts')).createS3Caller(options);
    return caller(method, send);
  };

  /** The SDK's `lib-storage` can neither add Content-MD5 to a part nor abort a request in flight. */
  async function uploadParts(name: string, backup: OpenBackup, abortSignal: AbortSignal): Promise<void> {
    if (backup.bytes > S3_PART_BYTES * S3_PARTS_MAX)
      throw new Error(
        `the backup has ${backup.bytes} bytes, and an upload has at most ${S3_PART_BYTES * S3_PARTS_MAX}`,
      );
    const { UploadId } = await call('POST', (s3) => s3.createMultipartUpload(objectOf(name), { abortSignal }));
    if (UploadId === undefined) throw new Error('the S3 server did not start the multipart upload');
    const upload = { ...objectOf(name), UploadId };
    try {
      const parts: CompletedPart[] = [];
      for await (const body of backup.read(S3_PART_BYTES)) {
        const part = { ...upload, ...withChecksum(body), PartNumber: parts.length + 1 };
        const { ETag } = await call('PUT', (s3) => s3.uploadPart(part, { abortSignal }));
        parts.push({ PartNumber: part.PartNumber, ETag });
      }
      const completed = { ...upload, MultipartUpload: { Parts: parts } };
      await call('POST', (s3) => s3.completeMultipartUpload(completed, { abortSignal }));
    } catch (error) {
      // The parts of an unfinished upload are invisible, but occupy storage until the upload is aborted.
      const cleanup = abortSignal.aborted ? AbortSignal.timeout(BACKUP_CLEANUP_MS_MAX) : abortSignal;
      await call('DELETE', (s3) => s3.abortMultipartUpload(upload, { abortSignal: cleanup })).catch(() => undefined);
      throw error;
    }
  }

  return {
    locate: (name) => `s3://${options.bucket}/${keyOf(name)}`,
    async list(abortSignal, { mayBePartial } = { mayBePartial: false }) {
      const names: string[] = [];
      const query: ListObjectsV2Request = { Bucket: options.bucket, Prefix: keyOf(BACKUP_NAME_PREFIX), Delimiter: '/' };
      for (let count = 0; count < S3_LIST_PAGES_MAX; count += 1) {
        const page = await call('GET', (s3) => s3.listObjectsV2(query, { abortSignal }));
        for (const { Key = '' } of page.Contents ?? []) names.push(Key.slice(keyOf('').length));
        // A partial listing can lack the newest backups: https://github.com/minio/minio-go/pull/1704
        if (page.IsTruncated && !page.NextContinuationToken && !mayBePartial)
          throw new Error(
            "the S3 server truncated the listing without a continuation token: to restore, give the backup's full URL",
          );
        if (!page.NextContinuationToken) return names;
        query.ContinuationToken = page.NextContinuationToken;
      }
      throw new Error(`the listing has more than ${S3_LIST_PAGES_MAX} pages: use another prefix`);
    },
    async size(name, abortSignal) {
      const { ContentLength } = await call('HEAD', (s3) => s3.headObject(objectOf(name), { abortSignal }));
      if (ContentLength === undefined) throw new Error(`the S3 server did not report the size of ${name}`);
      return ContentLength;
    },
    async write(name, backup, abortSignal) {
      if (backup.bytes > S3_PART_BYTES) return uploadParts(name, backup, abortSignal);
      for await (const body of backup.read(S3_PART_BYTES))
        await call('PUT', (s3) => s3.putObject({ ...objectOf(name), ...withChecksum(body) }, { abortSignal }));
    },
    async *read(name, abortSignal) {
      const { Body } = await call('GET', (s3) => s3.getObject(objectOf(name), { abortSignal }));
      yield* Body as AsyncIterable<Buffer>;
    },
    async remove(name, abortSignal) {
      await call('DELETE', (s3) => s3.deleteObject(objectOf(name), { abortSignal }).catch(ignoreMissingKey));
    },
  };
}
