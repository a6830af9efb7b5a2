import { type Document, isMap, isNode, isSeq, LineCounter, parseAllDocuments, type YAMLParseError } from 'yaml';
import { findJsonSyntaxError } from '../http/requests/json-body.ts';
import { ok, type Result, refused } from '../result.ts';
import { blankInWords, mendLines, misreadBlanks } from './apply/pasted-yaml.ts';

/** Reads YAML and JSON as people write and paste them. What cannot be read is named with its line. */
export interface TextFault {
  /** Counted from 1. */
  readonly line: number;
  readonly what: string;
}

interface YamlText {
  readonly documents: readonly Document[];
  /** The text without what was mended. The documents have their places in it. */
  readonly text: string;
  /** The line of a field, or of what is there on the way to it. */
  readonly lineAt: (node: unknown, path?: readonly string[]) => number;
}

interface Options {
  /** Numbers of any length stay exact. */
  readonly intAsBigInt?: boolean;
}

export function readYamlText(written: string, options: Options = {}): Result<YamlText, TextFault> {
  const first = parse(written, options);
  const where = new Set(first.problems.map(({ line }) => line));
  const text = where.size === 0 ? written : mendLines(written, where);
  const { documents, lines, problems } = text === written ? first : parse(text, options);
  const [problem] = problems;
  if (problem === undefined)
    return ok({ documents, text, lineAt: (node, path = []) => lines.linePos(startOf(node, path)).line });
  const { line, message } = problem;
  const isMisread = first.problems.some((one) => one.line === line && one.message === MISREAD);
  return refused({ line, what: inWords(message, written.split('\n')[line - 1] ?? '', isMisread) });
}

/** YAML's reader would take what is nearly JSON, and read something else. */
export function jsonFault(text: string): (TextFault & { readonly column: number }) | null {
  try {
    JSON.parse(text);
    return null;
  } catch {
    const { at, message } = findJsonSyntaxError(text);
    const before = text.slice(0, at).split(/\r\n?|\n/);
    return { line: before.length, column: (before.at(-1) ?? '').length + 1, what: message };
  }
}

function inWords(message: string, line: string, isMisread: boolean): string {
  if (isMisread) return blankInWords(line);
  if (/^ *\t\s*[\w-]/.test(line)) return 'the line begins with a tab, and YAML takes only spaces there';
  if (/^\s*```/.test(line))
    return 'a line of backticks, which chats put around code: keep only what stands between them';
  if (message.includes('reserved character `')) return 'a backtick, which chats put around code: remove it';
  return message.startsWith('Implicit keys')
    ? 'this line names no field, or lacks the blank behind the colon: write "name: value"'
    : message;
}

const MISREAD = 'a blank is misread';

interface Parsed {
  readonly documents: readonly Document[];
  readonly lines: LineCounter;
  readonly problems: readonly { readonly line: number; readonly message: string }[];
}

function parse(text: string, options: Options): Parsed {
  const lines = new LineCounter();
  const parsed = parseAllDocuments(text, { lineCounter: lines, ...options, merge: true, prettyErrors: false });
  const documents = Array.isArray(parsed) ? parsed : [];
  const problems = documents.flatMap(({ errors }) =>
    errors
      .filter((error) => !isPastedJson(error))
      .map(({ pos, message }) => ({ line: lines.linePos(pos[0]).line, message })),
  );
  const misread = misreadBlanks(documents, text).map((at) => ({ line: lines.linePos(at).line, message: MISREAD }));
  return { documents, lines, problems: [...problems, ...misread] };
}

/** Pasted JSON is often indented less than YAML requires. It is still unambiguous, so this error is ignored. */
const isPastedJson = ({ code, message }: YAMLParseError): boolean =>
  code === 'BAD_INDENT' && message.startsWith('Flow');

/** Fails for an alias that is not defined, and for aliases that expand to far too much data. */
export function readValue(document: Document): Result<unknown, string> {
  try {
    return ok(document.toJS());
  } catch (error) {
    return refused(error instanceof Error ? error.message : String(error));
  }
}

/**
 * The position of the deepest node that exists on the way to a field. If the field is missing, this is the start of the
 * task or of an object in it.
 */
function startOf(node: unknown, path: readonly string[]): number {
  let at = isNode(node) ? (node.range?.[0] ?? 0) : 0;
  let inside = node;
  for (const field of path) {
    if (isMap(inside)) inside = inside.get(field, true);
    else if (isSeq(inside)) inside = inside.get(Number(field), true);
    else break;
    if (isNode(inside)) at = inside.range?.[0] ?? at;
  }
  return at;
}
