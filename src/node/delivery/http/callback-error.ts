import { errors } from 'undici';
import type { CallbackErrorCode } from './callback.ts';
import type { ClientCertificate } from './credentials/callback-credentials.ts';

/** The maximum length of an error message, which is stored in the log. */
const ERROR_DETAIL_CHARS_MAX = 256;

export function formatErrorDetail(error: Error): string {
  return (error.message === '' ? String(codeOf(error) ?? error.name) : error.message).slice(0, ERROR_DETAIL_CHARS_MAX);
}

const codeOf = (error: Error): string | null => {
  const code = 'code' in error ? error.code : null;
  return typeof code === 'string' ? code : null;
};

/** The alerts for a missing or rejected certificate. TLS 1.2 uses `handshake_failure` for the former (RFC 5246 §7.4.6). */
const CERTIFICATE_ALERT = /_ALERT_(HANDSHAKE_FAILURE|UNKNOWN_CA|\w*CERTIFICATE\w*)$/;

const suggestCertificate = (certificate: ClientCertificate | null): string =>
  certificate === null
    ? 'the target may require a client certificate (--callback-credentials)'
    : `the target may have rejected the client certificate "${certificate.name}"`;

export function describeCertificateAlert(error: Error, certificate: ClientCertificate | null): string | null {
  const alert = CERTIFICATE_ALERT.exec(codeOf(error) ?? '')?.[1];
  return alert === undefined ? null : `TLS alert ${alert.toLowerCase()}: ${suggestCertificate(certificate)}`;
}

/** A target that closes the connection later than this was working on the request. */
export const EARLY_CLOSE_MS_MAX = 10_000;

/**
 * Describes a new TLS connection that closed without a response. Under TLS 1.3, a server rejects a client only after
 * the client has finished its handshake, and the alert is often lost. The request still counts as sent.
 */
export function describeEarlyClose(error: Error, certificate: ClientCertificate | null): string {
  const hint = `${formatErrorDetail(error)}; if every attempt ends this way, ${suggestCertificate(certificate)}`;
  return describeCertificateAlert(error, certificate) ?? hint.slice(0, ERROR_DETAIL_CHARS_MAX);
}

export function classifyCallbackError(error: Error, sent: boolean): CallbackErrorCode {
  if (error instanceof ConnectFailure || error instanceof MailFailure) return error.code;
  const code = codeOf(error);
  if (!sent) {
    return code === 'UND_ERR_INVALID_ARG' || code === 'UND_ERR_NOT_SUPPORTED' ? 'request_invalid' : 'connect_failed';
  }
  if (error instanceof errors.HTTPParserError || error instanceof errors.HeadersOverflowError)
    return 'response_invalid';
  // undici reports an unwanted 1xx response (100 without a request for it, or 101) and bytes that are not
  // a response with these messages.
  if (error.message === 'bad response' || error.message === 'bad upgrade') return 'response_invalid';
  // The connection was reset or closed, or the body was shorter than its Content-Length.
  return 'connection_closed';
}

type ConnectErrorCode = Extract<
  CallbackErrorCode,
  'blocked_address' | 'dns_failed' | 'connect_refused' | 'connect_timeout' | 'connect_failed' | 'tls_failed'
>;

/**
 * A failure to connect. It extends Error only because undici's connector interface and net.Socket require that; it ends
 * up as a value in the outcome of an attempt.
 */
export class ConnectFailure extends Error {
  /** Must not be one of undici's own codes, because undici reconnects after some of those. */
  readonly code: ConnectErrorCode;

  constructor(code: ConnectErrorCode, message: string, cause?: Error) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'ConnectFailure';
    this.code = code;
  }
}

/** A mail that was not accepted. Like `ConnectFailure`, it ends up as a value in the outcome of an attempt. */
export class MailFailure extends Error {
  readonly code: Extract<CallbackErrorCode, `mail_${string}`>;

  constructor(code: MailFailure['code'], message: string) {
    super(message);
    this.code = code;
  }
}

/** Merges the errors of all attempted addresses into one failure. */
export function mergeConnectErrors(errors: readonly (Error & { readonly code?: unknown })[]): ConnectFailure {
  const detail = errors.map((error) => error.message || String(error.code)).join('; ');
  // "Connection refused" is more informative than "unreachable", so it takes precedence.
  const refused = errors.find((error) => error.code === 'ECONNREFUSED');
  if (refused !== undefined) return new ConnectFailure('connect_refused', detail, refused);
  const [first] = errors;
  return new ConnectFailure(first?.code === 'ETIMEDOUT' ? 'connect_timeout' : 'connect_failed', detail, first);
}
