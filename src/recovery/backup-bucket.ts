import { type IncomingMessage, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { AwsV4Signer } from 'aws4fetch';
import { BACKUP_NAME_PREFIX, type BackupDestination, type OpenBackup } from './backup-destination.ts';
import {
  BACKUP_CLEANUP_MS_MAX,
  BACKUP_IDLE_TIMEOUT_MS,
  S3_LIST_PAGES_MAX,
  S3_PART_BYTES,
  S3_PARTS_MAX,
  S3_XML_BYTES_MAX,
} from './limits.ts';

export interface BucketOptions {
  readonly bucket: string;
  /** The key prefix, without a trailing slash. It may be empty. */
  readonly prefix: string;
  /** The URL of an S3-compatible server, or null for Amazon S3. */
  readonly endpoint: string | null;
  readonly region: string;
  /** Provides the credentials. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

interface S3Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
}

/** Stores backups in an S3-compatible bucket. At most one part of a backup is in memory. */
export function createBackupBucket(options: BucketOptions): BackupDestination {
  const keyOf = (name: string): string => (options.prefix === '' ? name : `${options.prefix}/${name}`);
  const call = async (request: S3Request, signal: AbortSignal): Promise<string> =>
    readXml(await sendRequest(options, request, signal));

  async function uploadParts(key: string, backup: OpenBackup, signal: AbortSignal): Promise<void> {
    if (backup.bytes > S3_PART_BYTES * S3_PARTS_MAX)
      throw new Error(
        `the backup has ${backup.bytes} bytes, and an upload has at most ${S3_PART_BYTES * S3_PARTS_MAX}`,
      );
    const [uploadId] = findElements(await call({ method: 'POST', key, query: { uploads: '' } }, signal), 'UploadId');
    if (uploadId === undefined) throw new Error('the S3 server did not start the multipart upload');
    try {
      const parts: string[] = [];
      for await (const body of backup.read(S3_PART_BYTES)) {
        const partNumber = String(parts.length + 1);
        const response = await sendRequest(
          options,
          { method: 'PUT', key, query: { partNumber, uploadId }, body },
          signal,
        );
        await readXml(response);
        parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${response.headers.etag}</ETag></Part>`);
      }
      const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`);
      // S3 may report the failure of this request in the body of a 200 response.
      const result = await call({ method: 'POST', key, query: { uploadId }, body }, signal);
      if (result.includes('<Error>')) throw new Error(`the S3 server did not complete the upload${formatCode(result)}`);
    } catch (error) {
      // The parts of an unfinished upload are invisible, but occupy storage until the upload is aborted.
      const cleanup = signal.aborted ? AbortSignal.timeout(BACKUP_CLEANUP_MS_MAX) : signal;
      await call({ method: 'DELETE', key, query: { uploadId } }, cleanup).catch(() => undefined);
      throw error;
    }
  }

  return {
    locate: (name) => `s3://${options.bucket}/${keyOf(name)}`,
    async list(signal) {
      const names: string[] = [];
      const query: Record<string, string> = { 'list-type': '2', prefix: keyOf(BACKUP_NAME_PREFIX), delimiter: '/' };
      for (let page = 0; page < S3_LIST_PAGES_MAX; page += 1) {
        const xml = await call({ method: 'GET', key: '', query }, signal);
        if (!xml.includes('<ListBucketResult'))
          throw new Error('the response is not an S3 listing: check the endpoint');
        names.push(...findElements(xml, 'Key').map((key) => key.slice(keyOf('').length)));
        const [token] = findElements(xml, 'NextContinuationToken');
        if (token === undefined) return names;
        query['continuation-token'] = token;
      }
      throw new Error(`the listing has more than ${S3_LIST_PAGES_MAX} pages: use another prefix`);
    },
    async write(name, backup, signal) {
      const key = keyOf(name);
      if (backup.bytes > S3_PART_BYTES) return uploadParts(key, backup, signal);
      for await (const body of backup.read(S3_PART_BYTES)) await call({ method: 'PUT', key, body }, signal);
    },
    async *read(name, signal) {
      yield* await sendRequest(options, { method: 'GET', key: keyOf(name) }, signal);
    },
    async remove(name, signal) {
      await call({ method: 'DELETE', key: keyOf(name) }, signal);
    },
  };
}

/** Sends a signed request, and rejects unless the status is 2xx. Redirects are not followed. */
async function sendRequest(
  options: BucketOptions,
  { method, key, query = {}, body = Buffer.alloc(0) }: S3Request,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const url = new URL(`${formatBucketUrl(options)}/${key}`);
  url.search = new URLSearchParams(query).toString();
  const payloadHash = Buffer.from(await crypto.subtle.digest('SHA-256', body as Uint8Array<ArrayBuffer>));
  const signed = await new AwsV4Signer({
    ...readCredentials(options.environment),
    method,
    url: url.href,
    headers: { 'x-amz-content-sha256': payloadHash.toString('hex') },
    service: 's3',
    region: options.region,
  }).sign();
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = Object.fromEntries(signed.headers);
    const send = url.protocol === 'https:' ? requestHttps : requestHttp;
    const request = send(url, { method, headers, signal, agent: false, timeout: BACKUP_IDLE_TIMEOUT_MS }, resolve);
    request.on('timeout', () => request.destroy(new Error(`no progress for ${BACKUP_IDLE_TIMEOUT_MS / 1_000} s`)));
    request.on('error', (error: NodeJS.ErrnoException) =>
      reject(new Error(`${method} to ${url.origin} failed: ${error.message || error.code}`)),
    );
    request.end(body);
  });
  const { statusCode = 0 } = response;
  if (statusCode >= 200 && statusCode < 300) return response;
  throw new Error(`${url.origin} responded to ${method} with ${statusCode}${formatCode(await readXml(response))}`);
}

/** Other servers get path-style URLs. So does a bucket with a dot, which Amazon's certificate does not cover. */
function formatBucketUrl({ bucket, endpoint, region }: BucketOptions): string {
  if (endpoint !== null) return `${new URL(endpoint).origin}/${bucket}`;
  const host = `s3.${region}.amazonaws.com`;
  return bucket.includes('.') ? `https://${host}/${bucket}` : `https://${bucket}.${host}`;
}

/** Validates the credentials here, because the error for an invalid header would quote them (invariant I11). */
function readCredentials(environment: BucketOptions['environment']) {
  const read = (variable: string): string => {
    const value = environment[variable]?.trim() ?? '';
    if (/^[\x21-\x7e]+$/.test(value)) return value;
    throw new Error(`${variable} ${value === '' ? 'is not set' : 'contains a space or an invalid character'}`);
  };
  return {
    accessKeyId: read('AWS_ACCESS_KEY_ID'),
    secretAccessKey: read('AWS_SECRET_ACCESS_KEY'),
    ...(environment.AWS_SESSION_TOKEN ? { sessionToken: read('AWS_SESSION_TOKEN') } : {}),
  };
}

/** Returns only the code of an error response. The rest can quote the access key and the session token. */
function formatCode(xml: string): string {
  const [, code] = /<Code>([A-Za-z0-9.]{1,64})<\/Code>/.exec(xml) ?? [];
  return code === undefined ? '' : ` (${code})`;
}

async function readXml(response: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    if (bytes > S3_XML_BYTES_MAX) throw new Error(`the S3 response is longer than ${S3_XML_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

const XML_ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

const findElements = (xml: string, tag: string): readonly string[] =>
  [...xml.matchAll(new RegExp(`<${tag}>([^<]+)</${tag}>`, 'g'))].map(([, text = '']) =>
    text.replace(/&(amp|lt|gt|quot|apos);/g, (entity, name: string) => XML_ENTITIES[name] ?? entity),
  );
