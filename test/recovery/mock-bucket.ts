import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { portOf } from '../../ops/scripts/ports.ts';

export const CREDENTIALS = {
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
}

const PAGE_KEYS = 2;

/** Starts an S3 server with one bucket in memory. Like Amazon's, its errors quote the request's credentials. */
export async function startMockBucket(t: TestContext): Promise<MockBucket> {
  const server = createServer(async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', bucket.url);
    const key = pathname.split('/').slice(2).join('/');
    const body = await buffer(request).catch(() => null);
    const fault = bucket.faults[request.method ?? ''];
    if (fault !== undefined) bucket.faultCount += 1;
    if (body === null || fault === 'hang') return;
    const respond = (status: number, content: string | Buffer = ''): void =>
      void response.writeHead(status, { etag: '"etag"' }).end(content);
    if (fault === 'reject')
      return respond(403, `<Error><Code>AccessDenied</Code><Message>${request.rawHeaders}</Message></Error>`);
    if (fault === 'corrupt') body.writeUInt8(body.readUInt8(0) ^ 1, 0);
    const { objects, uploads } = bucket;
    if (query.has('list-type')) {
      const after = query.get('continuation-token') ?? '';
      const keys = [...objects.keys()].filter((one) => one.startsWith(query.get('prefix') ?? '') && one > after).sort();
      const page = keys.slice(0, PAGE_KEYS);
      const next = keys.length > PAGE_KEYS ? `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` : '';
      return respond(
        200,
        `<ListBucketResult>${page.map((one) => `<Key>${one}</Key>`).join('')}${next}</ListBucketResult>`,
      );
    }
    if (query.has('uploads')) {
      uploads.set(key, []);
      return respond(200, '<UploadId>1</UploadId>');
    }
    if (query.has('partNumber')) uploads.get(key)?.push(body);
    else if (query.has('uploadId')) {
      if (request.method === 'POST') objects.set(key, Buffer.concat(uploads.get(key) ?? []));
      uploads.delete(key);
    } else if (request.method === 'PUT') objects.set(key, body);
    else if (request.method === 'DELETE') objects.delete(key);
    else return respond(objects.has(key) ? 200 : 404, objects.get(key) ?? '<Error><Code>NoSuchKey</Code></Error>');
    respond(200);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${portOf(server)}`;
  const bucket: MockBucket = { url, objects: new Map(), uploads: new Map(), faults: {}, faultCount: 0 };
  return bucket;
}
