import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { portOf } from '../../harness/ports.ts';
import type { KeyAndCertificate } from '../delivery/http/self-signed.ts';

// Without credentials, the AWS SDK would query the EC2 metadata address.
process.env.AWS_EC2_METADATA_DISABLED = 'true';

export const CREDENTIALS = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_ACCESS_KEY_ID: 'test-access-key',
  AWS_SECRET_ACCESS_KEY: 'test-secret-key',
  AWS_SESSION_TOKEN: 'test-session-token',
};

type Fault = 'reject' | 'corrupt' | 'hang';

export interface MockBucket {
  readonly url: string;
  readonly objects: Map<string, Buffer>;
  /** The parts of unfinished multipart uploads, by key. */
  readonly uploads: Map<string, Buffer[]>;
  /** The faults to inject, by HTTP method. */
  faults: Readonly<Record<string, Fault>>;
  faultCount: number;
  /** Sees every request, and may replace the response. */
  intercept?: (request: IncomingMessage) => readonly [status: number, body: string] | undefined;
}

const PAGE_KEYS = 2;

/**
 * Starts an S3 server with one bucket in memory. Like Amazon's, its errors quote the request's credentials. It requires
 * a checksum, as Object Lock does, and rejects the newer checksum headers, as some S3-compatible servers do.
 */
export async function startMockBucket(t: TestContext, tls?: KeyAndCertificate): Promise<MockBucket> {
  const listener: RequestListener = async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', bucket.url);
    const key = pathname.split('/').slice(2).join('/');
    const body = await buffer(request).catch(() => null);
    const fault = bucket.faults[request.method ?? ''];
    if (fault !== undefined) bucket.faultCount += 1;
    if (body === null || fault === 'hang') return;
    const respond = (status: number, content: string | Buffer = ''): void =>
      void response.writeHead(status, { etag: '"etag"', 'content-length': Buffer.byteLength(content) }).end(content);
    if (fault === 'reject')
      return respond(403, `<Error><Code>AccessDenied</Code><Message>${request.rawHeaders}</Message></Error>`);
    const replaced = bucket.intercept?.(request);
    if (replaced !== undefined) return respond(...replaced);
    if (Object.keys(request.headers).some((name) => name.includes('checksum')))
      return respond(501, '<Error><Code>NotImplemented</Code></Error>');
    if (request.method === 'PUT' && request.headers['content-md5'] !== hash('md5', body, 'base64'))
      return respond(400, '<Error><Code>InvalidRequest</Code><Message>Content-MD5 is required</Message></Error>');
    if (fault === 'corrupt') body.writeUInt8(body.readUInt8(0) ^ 1, 0);
    const { objects, uploads } = bucket;
    if (query.has('list-type')) {
      const after = query.get('continuation-token') ?? '';
      const keys = [...objects.keys()].filter((one) => one.startsWith(query.get('prefix') ?? '') && one > after).sort();
      const page = keys.slice(0, PAGE_KEYS);
      const next = keys.length > PAGE_KEYS ? `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` : '';
      return respond(
        200,
        `<ListBucketResult><Name>backups</Name><IsTruncated>${next !== ''}</IsTruncated>${page.map((one) => `<Contents><Key>${one}</Key></Contents>`).join('')}${next}</ListBucketResult>`,
      );
    }
    if (query.has('uploads')) {
      uploads.set(key, []);
      return respond(200, '<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>');
    }
    if (query.has('partNumber')) uploads.get(key)?.push(body);
    else if (query.has('uploadId')) {
      if (request.method === 'POST') objects.set(key, Buffer.concat(uploads.get(key) ?? []));
      uploads.delete(key);
    } else if (request.method === 'PUT') objects.set(key, body);
    else if (request.method === 'DELETE') objects.delete(key);
    else return respond(objects.has(key) ? 200 : 404, objects.get(key) ?? '<Error><Code>NoSuchKey</Code></Error>');
    respond(200, request.method === 'POST' ? '<CompleteMultipartUploadResult/>' : '');
  };
  const server = tls === undefined ? createServer(listener) : createTlsServer(tls, listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const url = `${tls === undefined ? 'http://127.0.0.1' : 'https://localhost'}:${portOf(server)}`;
  const bucket: MockBucket = { url, objects: new Map(), uploads: new Map(), faults: {}, faultCount: 0 };
  return bucket;
}
