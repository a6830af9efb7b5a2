/** Configures the AWS SDK. Import this file on demand, so that a node without a bucket never loads the SDK. */
import { Readable } from 'node:stream';
import { S3, type S3ServiceException } from '@aws-sdk/client-s3';
import { getProfileName, parseKnownFiles } from '@smithy/core/config';
import { createTrustedTlsContext } from '../delivery/http/connections/ca-certificates.ts';
import { BACKUP_IDLE_TIMEOUT_MS, S3_ATTEMPTS_MAX, S3_XML_BYTES_MAX } from './limits.ts';

export interface S3Options {
  /** The URL of an S3-compatible server, or null for Amazon S3. */
  readonly endpoint: string | null;
  readonly region: string | null;
  /** Whether the bucket is named in the path or in the host. By default, only Amazon S3 gets it in the host. */
  readonly addressing?: 'path' | 'virtual' | null;
  /** Provides the access key, the region and the CAs. The SDK finds profiles and roles through `process.env`. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** Sends a request with retries. It rejects with a message that is safe to log. */
export type S3Caller = <T>(method: string, send: (s3: S3) => Promise<T>) => Promise<T>;

/**
 * Credentials come from the access key with its optional `AWS_SESSION_TOKEN`, a profile, a web identity token, or the
 * role of the container or EC2 instance (unless `AWS_EC2_METADATA_DISABLED=true`). Requests trust the same CAs as
 * callbacks, and ignore proxies.
 */
export async function createS3Caller({ endpoint, region, addressing, environment }: S3Options): Promise<S3Caller> {
  const origin = endpoint === null ? null : new URL(endpoint).origin;
  const signingRegion = region || (origin === null && (await findAmazonRegion(environment))) || 'us-east-1';
  const s3 = new S3({
    ...(origin === null
      ? { followRegionRedirects: true }
      : { endpoint: origin, useFipsEndpoint: false, useDualstackEndpoint: false }),
    ...(environment.AWS_ACCESS_KEY_ID ? { credentials: readAccessKey(environment) } : {}),
    region: signingRegion,
    forcePathStyle: addressing ? addressing === 'path' : origin !== null,
    // An AWS_ENDPOINT_URL that was set for another program must not redirect the backups.
    ignoreConfiguredEndpointUrls: true,
    // Several S3-compatible servers reject the default CRC32 headers. Uploads carry Content-MD5 instead.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // The SDK sends "Expect: 100-continue" requests through an agent of its own, which lacks the CAs.
    expectContinueHeader: false,
    maxAttempts: S3_ATTEMPTS_MAX,
    // Without a logger, the SDK prints a credential provider's errors to the console, unredacted.
    logger: { debug() {}, info() {}, warn() {}, error() {} },
    streamCollector: readXml,
    requestHandler: {
      connectionTimeout: BACKUP_IDLE_TIMEOUT_MS,
      socketTimeout: BACKUP_IDLE_TIMEOUT_MS,
      httpAgent: { keepAlive: false },
      httpsAgent: { keepAlive: false, secureContext: await createTrustedTlsContext(environment) },
    },
  });
  rejectInvalidListings(s3);
  retryRequestTimeouts(s3);
  return async (method, send) => {
    // The SDK caches and renews credentials. A provider's message can quote its response, so only the name is shown.
    await s3.config.credentials().catch(({ code, name }: NodeJS.ErrnoException) => {
      throw new Error(
        `no AWS credentials could be loaded${formatCode(code ?? name)}: ` +
          "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check the node's IAM role",
      );
    });
    return send(s3).catch((error) => Promise.reject(new Error(describeFailure(origin, signingRegion, method, error))));
  };
}

/** The SDK's own lookup ends by asking the EC2 metadata service, even with an access key, and then throws. */
async function findAmazonRegion({ AWS_REGION, AWS_DEFAULT_REGION }: S3Options['environment']) {
  return AWS_REGION || AWS_DEFAULT_REGION || (await parseKnownFiles({}))[getProfileName({})]?.region;
}

/** The SDK ignores the root element, so it would parse a web page as the listing of an empty bucket. */
function rejectInvalidListings(s3: S3): void {
  s3.middlewareStack.add(
    (next, context) => async (request) => {
      const result = await next(request);
      const response = result.response as { statusCode: number; body: unknown };
      if (context.commandName !== 'ListObjectsV2Command' || response.statusCode >= 300) return result;
      const xml = await readXml(response.body as AsyncIterable<Buffer>);
      if (!xml.includes('<ListBucketResult')) throw new Error('the response is not an S3 listing: check the endpoint');
      response.body = Readable.from([xml]);
      return result;
    },
    { step: 'deserialize', priority: 'low' },
  );
}

/** The SDK does not retry a 408, but Google asks for that: https://cloud.google.com/storage/docs/retry-strategy */
function retryRequestTimeouts(s3: S3): void {
  s3.middlewareStack.add(
    (next) => (request) =>
      next(request).catch((error: S3Failure) => {
        throw error.$metadata?.httpStatusCode === 408 ? Object.assign(error, { $retryable: {} }) : error;
      }),
    // This runs inside the SDK's retry loop, which has a high priority in the same step.
    { step: 'finalizeRequest', priority: 'low' },
  );
}

/** Validates the key here, because the error for an invalid header could quote it (invariant I11). */
function readAccessKey(environment: S3Options['environment']) {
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

type S3Failure = NodeJS.ErrnoException & Partial<S3ServiceException> & { readonly Code?: string };

function describeFailure(origin: string | null, region: string, method: string, error: S3Failure): string {
  const server = origin ?? 'Amazon S3';
  const status = error.$metadata?.httpStatusCode;
  const [message = ''] = error.message.split('\n');
  if (status === undefined || error.code !== undefined || error instanceof RangeError)
    return `${method} to ${server} failed: ${message || error.code}`;
  const summary = `${server} responded to ${method} with ${status}${formatCode(error.Code)}`;
  if (status < 300) return `${summary}, but not with an S3 response: check the endpoint`;
  if (/^(?:AuthorizationHeaderMalformed|InvalidRegion|PermanentRedirect|IllegalLocation)/.test(error.Code ?? ''))
    return `${summary}: if the bucket's region is not ${region}, set it with --backup-s3-region`;
  // This code has dozens of causes. Messages of other codes can quote the access key and the session token.
  return error.Code === 'InvalidRequest' ? `${summary}: ${message.slice(0, 200)}` : summary;
}

const formatCode = (code = ''): string => (/^[\w.]{1,64}$/.test(code) ? ` (${code})` : '');

/** Replaces the SDK's collector, which has no limit. */
async function readXml(response: AsyncIterable<Buffer>): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    if (bytes > S3_XML_BYTES_MAX) throw new RangeError(`the response is longer than ${S3_XML_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
