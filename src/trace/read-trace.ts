import { tryParseJson } from '../lib/text/try-parse-json.ts';
import { type EndRecord, TRACE_FORMAT, TRACE_VERSION, type TraceHeader, type TraceRecord } from './format.ts';
import { classifyTraceRecord, isTraceHeader } from './line-schema.ts';

/**
 * A parsed trace file. After an error, it has a message for the user and all lines before the error, so a truncated
 * file or one from a newer version still shows as much as possible.
 */
export interface ParsedTrace {
  readonly header: TraceHeader;
  readonly lines: readonly TraceRecord[];
  /** The message for the user, or null if the file is complete and was fully understood. */
  readonly problem: string | null;
}

export type UnreadableTrace = { readonly header: null; readonly problem: string };

/** Longer files are read up to this line, with a warning. */
const LINES_READ_MAX = 500_000;

export function readTrace(text: string): ParsedTrace | UnreadableTrace {
  const parsedHeader = readHeader(text);
  if (parsedHeader.header === null) return parsedHeader;
  const { header } = parsedHeader;
  const lines: TraceRecord[] = [];
  const stop = (problem: string): ParsedTrace => ({ header, lines, problem });
  const skipped = new Map<string, number>();
  let end: EndRecord | null = null;
  let number = 1;
  for (const { row, ends } of rowsAfter(text, parsedHeader.length)) {
    number += 1;
    if (end !== null) return stop(`Line ${number} comes after the end of the trace.`);
    if (lines.length >= LINES_READ_MAX)
      return stop(`The file has more than ${LINES_READ_MAX} lines, which is the maximum that is shown.`);
    const line = tryParseJson(row);
    if (line === undefined)
      return stop(
        ends ? describeInvalidLine(number, 'not JSON', lines.length) : describeTruncation(number, lines.length),
      );
    const shape = classifyTraceRecord(line);
    if (shape === 'end') end = line as EndRecord;
    else if (shape === 'line') lines.push(line as TraceRecord);
    else if (shape === 'unknown') {
      const { what } = line as { readonly what: string };
      skipped.set(what, (skipped.get(what) ?? 0) + 1);
    } else return stop(describeInvalidLine(number, shape, lines.length));
  }
  return { header, lines, problem: checkCompleteness(header, lines.length, end, skipped) };
}

function readHeader(text: string): { readonly header: TraceHeader; readonly length: number } | UnreadableTrace {
  const newline = text.indexOf('\n');
  const first = (newline < 0 ? text : text.slice(0, newline)).replace(/^\uFEFF/, '');
  const value = tryParseJson(first);
  const format = typeof value === 'object' && value !== null ? (value as Partial<TraceHeader>).format : undefined;
  if (text.trim() === '') return { header: null, problem: 'The file is empty.' };
  if (value === undefined && newline < 0 && isHeaderPrefix(first)) {
    return { header: null, problem: 'The file is truncated: its first line is incomplete.' };
  }
  if (format !== TRACE_FORMAT) {
    return {
      header: null,
      problem: `This is not an xcron trace: its first line must contain "format":"${TRACE_FORMAT}". Traces are saved from this page, by "xcron cluster read-trace", or by "npm run sim -- --seed 42 --trace FILE".`,
    };
  }
  const { version } = value as { readonly version?: unknown };
  if (!Number.isSafeInteger(version) || (version as number) < 1) {
    return { header: null, problem: `The trace has the version ${JSON.stringify(version)}, which does not exist.` };
  }
  if (!isTraceHeader(value)) {
    return {
      header: null,
      problem:
        (version as number) > TRACE_VERSION
          ? `${describeNewerVersion(version as number)} It cannot be read at all: open it with the xcron that wrote it.`
          : 'The first line of this trace is incomplete: the file is corrupt.',
    };
  }
  return { header: value, length: newline < 0 ? text.length : newline + 1 };
}

/** The prefix of every header that `writeTrace`, a node or the simulator writes. */
const HEADER_PREFIX = `{"format":"${TRACE_FORMAT}"`;
const isHeaderPrefix = (row: string): boolean => row.startsWith(HEADER_PREFIX) || HEADER_PREFIX.startsWith(row);

function* rowsAfter(text: string, from: number): Generator<{ readonly row: string; readonly ends: boolean }> {
  for (let at = from; at < text.length;) {
    const newline = text.indexOf('\n', at);
    const end = newline < 0 ? text.length : newline;
    if (end > at) yield { row: text.slice(at, end), ends: newline >= 0 };
    at = end + 1;
  }
}

const describeNewerVersion = (version: number): string =>
  `This trace has format version ${version}; this xcron reads up to ${TRACE_VERSION}.`;

const describeLinesRead = (lines: number): string =>
  lines === 0 ? 'Nothing could be read before it.' : `The ${lines} lines before it are shown.`;

const describeInvalidLine = (number: number, why: string, lines: number): string =>
  `Line ${number} is not a valid trace line: ${why}. ${describeLinesRead(lines)}`;

const describeTruncation = (number: number, lines: number): string =>
  `The file is truncated: line ${number} is incomplete. ${describeLinesRead(lines)}`;

function checkCompleteness(
  { version }: TraceHeader,
  lines: number,
  end: EndRecord | null,
  skipped: ReadonlyMap<string, number>,
): string | null {
  const unread = [...skipped].map(([what, count]) => `${count} of "${what}"`).join(', ');
  if (version > TRACE_VERSION) {
    return `${describeNewerVersion(version)} The part that it understands is shown: ${lines} lines${unread === '' ? '' : `, without ${unread}`}.`;
  }
  if (unread !== '') return `Lines of a kind that this xcron does not know were skipped: ${unread}.`;
  if (end === null) return `The file is truncated: its last line is missing. ${lines} lines are shown.`;
  if (end.lines !== lines) return `The file should have ${end.lines} lines, but has ${lines}: some are missing.`;
  return null;
}

/** Serializes a trace to text that `readTrace` parses back unchanged. */
export function writeTrace(header: TraceHeader, lines: readonly TraceRecord[]): string {
  const end: EndRecord = { what: 'end', lines: lines.length };
  return [header, ...lines, end].map((line) => `${JSON.stringify(line)}\n`).join('');
}
