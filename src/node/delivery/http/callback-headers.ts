import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { getTraceparent, getTracestate } from '../../../tasks/callbacks/trace-context.ts';
import { hasMask } from '../../../tasks/notifications/masked-definition.ts';
import type { CallbackRequest } from '../../rpc/callback-request.ts';

export const CALLBACK_HEADERS_MAX = 32;
const CALLBACK_HEADER_NAME_CHARS_MAX = 128;
export const CALLBACK_HEADER_VALUE_CHARS_MAX = 4_096;
/**
 * The limit for all names and values together. Many servers reject more than 8 KiB of headers, and xcron adds its own.
 */
const CALLBACK_HEADERS_CHARS_MAX = 6_144;

interface HeaderError {
  /** A JSON pointer (RFC 6901) within the headers object. '' means the object itself. */
  readonly path: string;
  readonly message: string;
}

/** Only xcron sets headers with these prefixes, so that targets can trust them. */
const RESERVED_PREFIXES = ['webhook-', 'xcron-'] as const;

/**
 * Headers that xcron sets, or that belong to the connection and the framing of messages (RFC 9110 §7.6.1, RFC 9112 §6).
 * A wrong length would allow request smuggling.
 */
const RESERVED_NAMES: ReadonlySet<string> = new Set([
  'host',
  'content-length',
  'transfer-encoding',
  'connection',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'upgrade',
  'expect',
]);

/** The grammar of a token, RFC 9110 §5.6.2. */
const NAME = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
/**
 * Visible US-ASCII characters, spaces and tabs (RFC 9110 §5.5). Other characters have no agreed meaning, and CR, LF
 * and NUL could split a message.
 */
const VALUE = /^[\t\x20-\x7e]*$/;

export function checkCallbackHeaders(
  headers: Readonly<Record<string, string>>,
  validateExtra: (value: string) => string | null = () => null,
): Result<Readonly<Record<string, string>>, readonly HeaderError[]> {
  const errors: HeaderError[] = [];
  const seen = new Set<string>();
  let chars = 0;
  const entries = Object.entries(headers);
  if (entries.length > CALLBACK_HEADERS_MAX) {
    return refused([{ path: '', message: `${entries.length} headers; at most ${CALLBACK_HEADERS_MAX} are allowed` }]);
  }
  for (const [name, value] of entries) {
    const message =
      validateName(name) ??
      (seen.has(name.toLowerCase()) ? 'duplicate header' : null) ??
      validateValue(value) ??
      validateExtra(value);
    if (message !== null) errors.push({ path: `/${pointerToken(name)}`, message });
    seen.add(name.toLowerCase());
    chars += name.length + value.length;
  }
  if (chars > CALLBACK_HEADERS_CHARS_MAX) {
    errors.push({
      path: '',
      message: `${chars} characters in total; at most ${CALLBACK_HEADERS_CHARS_MAX} are allowed`,
    });
  }
  return errors.length === 0 ? ok(headers) : refused(errors);
}

function validateName(name: string): string | null {
  const lower = name.toLowerCase();
  if (name === '') return 'a header needs a name';
  if (name.length > CALLBACK_HEADER_NAME_CHARS_MAX) {
    return `a name of ${name.length} characters; at most ${CALLBACK_HEADER_NAME_CHARS_MAX} are allowed`;
  }
  if (!NAME.test(name)) return "not a header name; letters, digits and !#$%&'*+-.^_`|~ are allowed";
  if (RESERVED_NAMES.has(lower) || RESERVED_PREFIXES.some((prefix) => lower.startsWith(prefix))) {
    return `${lower} is set by xcron and cannot be set by a task`;
  }
  return null;
}

function validateValue(value: string): string | null {
  if (value.length > CALLBACK_HEADER_VALUE_CHARS_MAX) {
    return `a value of ${value.length} characters; at most ${CALLBACK_HEADER_VALUE_CHARS_MAX} are allowed`;
  }
  // The value is not repeated in the message, because it may be a secret (invariant I11).
  if (VALUE.test(value)) return null;
  if (hasMask(value)) return 'the value is masked: send the real one, which a token with the role editor can read';
  return 'only visible US-ASCII characters, spaces and tabs are allowed in a value';
}

const pointerToken = (name: string): string => name.replaceAll('~', '~0').replaceAll('/', '~1');

export const REPORT_TOKEN_HEADER = 'xcron-report-token';

export const formatUnixSeconds = (ms: number): string => String(Math.floor(ms / 1000));

/** Caches the last formatted due time, which thousands of runs can share. */
let lastFormatted = { atMs: Number.NaN, text: '' };

/**
 * Builds the request headers as a flat list of names and values. Task headers with forbidden names are omitted, because
 * a stored task may predate a rule. xcron's own headers come last. A task's `user-agent` replaces xcron's. A body is
 * sent as `application/json` unless the task's headers name another type.
 */
export function buildRequestHeaders(request: CallbackRequest, startedAtMs: number, userAgent: string): string[] {
  const wire: string[] = [];
  let hasContentType = false;
  let hasTraceparent = false;
  let hasTracestate = false;
  let hasUserAgent = false;
  for (const name in request.headers) {
    const value = request.headers[name];
    if (value === undefined || validateName(name) !== null) continue;
    if (name.toLowerCase() === 'content-type') hasContentType = true;
    if (name.toLowerCase() === 'traceparent') hasTraceparent = true;
    if (name.toLowerCase() === 'tracestate') hasTracestate = true;
    if (name.toLowerCase() === 'user-agent') hasUserAgent = true;
    wire.push(name, value);
  }
  // A request without a body gets no content type: strict JSON parsers respond with 400 to an empty body that is
  // declared as JSON.
  if (!hasContentType && request.body !== null && request.body !== '') wire.push('content-type', 'application/json');
  if (!hasUserAgent) wire.push('user-agent', userAgent);
  // Health checks and watchdog pings get no callback headers.
  if (request.taskId === '') return wire;
  if (request.scheduledAtMs !== lastFormatted.atMs)
    lastFormatted = { atMs: request.scheduledAtMs, text: new Date(request.scheduledAtMs).toISOString() };
  const scheduledAt = lastFormatted.text;
  wire.push(
    'webhook-id',
    request.executionId,
    'webhook-timestamp',
    formatUnixSeconds(startedAtMs),
    'xcron-task-id',
    request.taskId,
    'xcron-scheduled-at',
    scheduledAt,
    'xcron-planned-at',
    request.plannedAtMs === undefined ? scheduledAt : new Date(request.plannedAtMs).toISOString(),
    'xcron-attempt',
    String(request.attempt),
    'xcron-term',
    String(request.term),
  );
  if (request.nominalAtMs !== undefined) wire.push('xcron-nominal-at', new Date(request.nominalAtMs).toISOString());
  if (request.lastSuccessMs !== undefined)
    wire.push('xcron-last-success-at', new Date(request.lastSuccessMs).toISOString());
  // A task's own `traceparent` header takes precedence, and the stored `tracestate` does not belong to it.
  if (request.trace !== undefined && !hasTraceparent) {
    wire.push('traceparent', getTraceparent(request.trace));
    const tracestate = getTracestate(request.trace);
    if (tracestate !== '' && !hasTracestate) wire.push('tracestate', tracestate);
  }
  if (request.report !== undefined) {
    const { url, token } = request.report;
    if (url !== null) wire.push('xcron-report-url', url);
    wire.push(REPORT_TOKEN_HEADER, token);
  }
  return wire;
}
