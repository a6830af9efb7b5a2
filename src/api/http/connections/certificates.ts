import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import type { RequestListener, Server } from 'node:http';
import { createServer, type ServerOptions } from 'node:https';
import type { Socket } from 'node:net';
import { isIP } from 'node:net';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import type { Clock, Timer } from '../../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { CERTIFICATE_POLL_INTERVAL_MS, type ConnectionLimits } from '../limits.ts';
import { apiError } from '../responses/api-error.ts';
import { fingerprintFiles, StableFiles } from './file-changes.ts';
import { closeWithError } from './malformed.ts';

/** The TLS certificate files of the HTTP server. They are reloaded when they change. */
export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
}

export interface Certificate {
  readonly files: CertificateFiles;
  /** The fingerprint of the files, taken before they were read. */
  readonly fingerprint: string;
  /** False if one of the files is a pipe, which cannot be read again. */
  readonly isReloadable: boolean;
  readonly context: SecureContextOptions & { readonly cert: Buffer };
  readonly leaf: X509Certificate;
  readonly expiresAtMs: number;
}

export function readCertificate(files: CertificateFiles): Result<Certificate, string> {
  const { cert, key } = files;
  const fingerprint = fingerprintFiles([cert, key]);
  let currentFile = cert;
  try {
    const certificate = readFileSync(cert);
    const [leaf, ...chain] = parseCertificates(certificate);
    if (leaf === undefined) return refused(`${cert}: ${describeMissingPem('certificate', certificate)}`);
    currentFile = key;
    const keyText = readFileSync(key);
    if (!keyText.includes('PRIVATE KEY-----')) return refused(`${key}: ${describeMissingPem('private key', keyText)}`);
    const privateKey = createPrivateKey(keyText);
    if (!leaf.checkPrivateKey(privateKey)) return refused(describeKeyMismatch(files, chain, privateKey));
    // `minVersion` is part of the secure context, so it must be set again for each new certificate.
    const context = { cert: certificate, key: keyText, minVersion: 'TLSv1.2' } as const;
    currentFile = cert;
    createSecureContext(context);
    const isReloadable = statSync(cert).isFile() && statSync(key).isFile();
    return ok({ files, fingerprint, isReloadable, context, leaf, expiresAtMs: leaf.validToDate.getTime() });
  } catch (error) {
    return refused(`${currentFile}: ${describeReadError(error, currentFile)}`);
  }
}

const CERTIFICATE = /-----BEGIN ((?:X509 |TRUSTED )?CERTIFICATE)-----[^-]*-----END \1-----/g;

export const parseCertificates = (file: Buffer): X509Certificate[] =>
  (file.toString('latin1').match(CERTIFICATE) ?? []).map((text) => new X509Certificate(text));

export const isValidForHost = (certificate: X509Certificate, host: string): boolean =>
  (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;

/**
 * Describes what the file contains instead of the expected PEM block. The two files are easily swapped, and many tools
 * write other formats.
 */
function describeMissingPem(what: 'certificate' | 'private key', file: Buffer): string {
  const [, found] = /-----BEGIN ([A-Z0-9 ]+)-----/.exec(file.toString('latin1')) ?? [];
  const instead = found === undefined ? 'the file is not in PEM format' : `it begins with "${found}"`;
  return `no PEM-encoded ${what} was found: ${instead}`;
}

/** Describes a key mismatch. The usual cause is a CA certificate that comes first in the file. */
function describeKeyMismatch(
  { cert, key }: CertificateFiles,
  chain: readonly X509Certificate[],
  privateKey: KeyObject,
): string {
  const at = chain.findIndex((one) => one.checkPrivateKey(privateKey));
  return at === -1
    ? `${key}: the key does not match the certificate`
    : `${cert}: the node's own certificate must come first, but it is number ${at + 2}: move it to the beginning`;
}

function describeReadError(error: unknown, file: string): string {
  const { code = '', message = String(error) } = error as { readonly code?: string; readonly message?: string };
  if (code === 'ENOENT') return 'the file does not exist';
  if (code === 'EACCES') return 'this user has no permission to read the file';
  if (code === 'EISDIR') return 'this is a directory, not a file';
  if (code === 'ERR_OSSL_PEM_BAD_END_LINE') return 'the file is incomplete: an END line is missing or damaged';
  if (code === 'ERR_OSSL_PEM_NO_START_LINE' || code === 'ERR_OSSL_UNSUPPORTED')
    return `the PEM text is incomplete, has lost its line feeds, or is of an unsupported type (${message})`;
  if (/MISSING_PASSPHRASE|INTERRUPTED_OR_CANCELLED|BAD_DECRYPT|BAD_PASSWORD/.test(code))
    return `the key is protected by a passphrase; 'openssl pkey -in ${file} -out NEW' writes it without one`;
  return message;
}

interface CertificateWatcherOptions {
  readonly initial: Certificate;
  /** The host of `http_url`. A certificate that no longer names it was probably made for another machine. */
  readonly advertisedHost: string | null;
  /** Returns why a new certificate must not be loaded, or null. */
  readonly checkRenewal?: ((leaf: X509Certificate) => string | null) | undefined;
  readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>;
  readonly onRenewed: (certificate: Certificate) => void;
  /** Called once for each unusable change to the files. The previous certificate stays in use. */
  readonly onRejected: (reason: string) => void;
}

/** Polls the files for changes between `start` and `stop`. */
export function watchCertificate(options: CertificateWatcherOptions) {
  const { initial, advertisedHost, checkRenewal, clock, onRenewed, onRejected } = options;
  const { files } = initial;
  const readRenewal = (): Result<Certificate, string> => {
    const read = readCertificate(files);
    const why = read.ok ? checkRenewal?.(read.value.leaf) : null;
    return why == null ? read : refused(why);
  };
  const paths = [files.cert, files.key];
  // The files can have changed since the process started, if the node restarts within it.
  const renewed = initial.isReloadable && fingerprintFiles(paths) !== initial.fingerprint ? readRenewal() : null;
  let current = renewed?.ok === true ? renewed.value : initial;
  let offered = current.fingerprint;
  let timer: Timer | null = null;
  const stable = new StableFiles();

  function schedulePoll(): void {
    if (current.isReloadable) timer = clock.setTimer(CERTIFICATE_POLL_INTERVAL_MS, poll);
  }

  function poll(): void {
    const fingerprint = stable.poll(paths);
    if (fingerprint !== null && fingerprint !== offered) {
      offered = fingerprint;
      applyReload(readRenewal());
    }
    schedulePoll();
  }

  const dropsAdvertisedHost = ({ leaf }: Certificate): boolean =>
    advertisedHost !== null && isValidForHost(current.leaf, advertisedHost) && !isValidForHost(leaf, advertisedHost);

  function applyReload(read: Result<Certificate, string>): void {
    if (!read.ok) onRejected(read.error);
    else if (read.value.expiresAtMs <= clock.nowMs()) onRejected(`${files.cert}: the certificate has already expired`);
    else if (dropsAdvertisedHost(read.value))
      onRejected(`${files.cert} was made for another host than ${advertisedHost}`);
    else {
      current = read.value;
      onRenewed(current);
    }
  }

  return {
    get current() {
      return current;
    },
    start: schedulePoll,
    stop: () => timer?.cancel(),
  };
}

/** Extra socket capacity above the connection limit, for TLS handshakes, which do not count as connections yet. */
const HANDSHAKE_HEADROOM = 0.25;

/** Returns the HTTPS server factory for Fastify, with the same limits as Fastify's own HTTP server. */
export const createHttpsServerFactory =
  (options: ServerOptions, { headMs, requestMs, keepAliveMs, openMax }: ConnectionLimits) =>
  (handler: RequestListener): Server => {
    const server = createServer({ ...options, handshakeTimeout: headMs }, handler);
    server.requestTimeout = requestMs;
    server.keepAliveTimeout = keepAliveMs;
    server.maxConnections = Math.ceil(openMax * (1 + HANDSHAKE_HEADROOM));
    rejectUnencryptedHttp(server, headMs);
    return server;
  };

/**
 * Sends a descriptive error to clients that use http:// on the HTTPS port. TLS alone would just close the connection.
 */
function rejectUnencryptedHttp(server: Server, firstBytesMs: number): void {
  const [toTls] = server.listeners('connection') as [(socket: Socket) => void];
  server.removeListener('connection', toTls);
  server.on('connection', (socket: Socket) => {
    const drop = (): void => void socket.destroy();
    socket.on('error', drop).setTimeout(firstBytesMs, drop);
    socket.once('readable', () => {
      const first: Buffer | null = socket.read();
      // The client disconnected without sending any data.
      if (first === null) return drop();
      if (HTTP_METHOD_PREFIX.test(first.toString('latin1', 0, METHOD_CHARS_MAX)))
        return closeWithError(socket, apiError('http_malformed', 'this port requires HTTPS: use https:// in the URL'));
      socket.setTimeout(0).off('timeout', drop).off('error', drop);
      socket.unshift(first);
      toTls.call(server, socket);
    });
  });
}

/** Matches an HTTP method followed by a space. A TLS handshake starts with the byte 22 (RFC 8446 §5.1). */
const HTTP_METHOD_PREFIX = /^[A-Z]{3,} /;
const METHOD_CHARS_MAX = 10;
