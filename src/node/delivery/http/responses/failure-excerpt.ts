import {
  CUT_MARK,
  type ExposedSecrets,
  hasTooManyParts,
  redactMessage,
} from '../../../../tasks/callbacks/redact-secrets.ts';
import { RESPONSE_EXCERPT_BYTES_MAX, truncateToBytes } from './response.ts';
import { shortenStacks } from './stack-frames.ts';

/** The end gets more room, because a stack often follows the error. The beginning gets what a short end leaves. */
const START_SHARE = 0.4;
const CHALLENGE_BYTES_MAX = 400;
/** With less room, only the beginning of the body is kept. */
const BOTH_ENDS_BYTES_MIN = 128;
const MARK_BYTES = Buffer.byteLength(`\n${CUT_MARK}\n`);

/** The text of a body, which must still be redacted. */
export interface BodyText {
  /** It begins at the start of the body, or at a forbidden text. */
  readonly text: string | null;
  /** Set if the body continues after `text`: its last part, which is empty if it is unknown. */
  readonly ending?: string;
}

interface FailedResponse extends BodyText {
  /** The lines before the body. */
  readonly notes: readonly string[];
  /** The `WWW-Authenticate` header, if it can explain the status, or else empty. */
  readonly challenge: string;
  /** The beginning then has the error, and gets all the room. */
  readonly hasForbiddenText: boolean;
}

/** Keeps both ends of a failed response. Each part is redacted before it is cut, which would disguise a secret (I11). */
export function buildFailureExcerpt(response: FailedResponse, exposed: ExposedSecrets | null): string | null {
  const { text, ending, hasForbiddenText } = response;
  const redact = (part: string): string => (exposed === null ? part : redactMessage(part, exposed));
  const notes = [...response.notes.map(redact), ...quoteChallenge(redact(response.challenge))];
  const redacted = redact(text ?? '');
  const isWhole = ending === undefined;
  // A stack would push the error out of a text that must be cut.
  const keepsStacks = hasForbiddenText || (isWhole && fitsExcerpt(joinLines(...notes, redacted)));
  const fillBytes = isWhole ? RESPONSE_EXCERPT_BYTES_MAX - Buffer.byteLength(`${joinLines(...notes)}\n`) : 0;
  const start = keepsStacks ? redacted : shortenStacks(redacted, fillBytes);
  const whole = joinLines(...notes, start);
  const last = ending ?? text ?? '';
  const losesEnd = exposed !== null && hasTooManyParts(last);
  if (isWhole && !losesEnd && fitsExcerpt(whole)) return whole || null;

  const bytesMax = RESPONSE_EXCERPT_BYTES_MAX - MARK_BYTES;
  const roomBytes = bytesMax - Buffer.byteLength(`${joinLines(...notes)}\n`);
  if (ending === '' || losesEnd || hasForbiddenText || roomBytes < BOTH_ENDS_BYTES_MIN)
    return joinLines(keepStart(whole, bytesMax), CUT_MARK);
  const end = isWhole ? start : shortenStacks(redact(ending));
  const head = keepStart(start, Math.max(Math.floor(roomBytes * START_SHARE), roomBytes - Buffer.byteLength(end)));
  const rest = isWhole ? start.slice(head.length) : end;
  return joinLines(...notes, head, CUT_MARK, keepEnd(rest.trim(), roomBytes - Buffer.byteLength(head)));
}

const fitsExcerpt = (text: string): boolean => Buffer.byteLength(text) <= RESPONSE_EXCERPT_BYTES_MAX;
const joinLines = (...lines: readonly string[]): string => lines.filter((line) => line !== '').join('\n');

/** A server may explain its refusal only in this header (RFC 6750 §3). */
function quoteChallenge(header: string): readonly string[] {
  const at = header.search(/(?<=^|[\s,])error(?:_description)?\s*=/i);
  if (at === -1) return [];
  const line = `WWW-Authenticate: ${header.slice(at)}`;
  const kept = keepStart(line, CHALLENGE_BYTES_MAX);
  return [kept === line ? line : `${kept} ${CUT_MARK}`];
}

/** Both cuts move to nearby white space, because half of a number or a name misleads. */
function keepStart(text: string, bytesMax: number): string {
  const kept = truncateToBytes(text, bytesMax);
  return kept === text ? text : kept.replace(/\s\S{0,64}$/, '');
}

function keepEnd(text: string, bytesMax: number): string {
  if (Buffer.byteLength(text) <= bytesMax) return text;
  const kept = Buffer.from(text.slice(-bytesMax)).subarray(-bytesMax).toString();
  // Each byte of a character that was cut has become U+FFFD.
  return kept.replace(/^\ufffd{1,3}/, '').replace(/^\S{0,64}\s/, '');
}
