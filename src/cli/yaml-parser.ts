import { type Document, isMap, isNode, isSeq, LineCounter, parseAllDocuments, type YAMLParseError } from 'yaml';
import { ok, type Result, refused } from '../lib/base/result.ts';
import { findJsonSyntaxError } from '../lib/text/json-syntax-error.ts';
import { describeUnicodeSpace, findMisreadWhitespace, repairYamlLines } from './apply/pasted-yaml.ts';

/**
 * Lenient parsing of hand-written or pasted YAML and JSON. Common paste errors are repaired, and all other syntax
 * errors are reported with their line number.
 */

/** A syntax error in a YAML or JSON text. */
export interface TextSyntaxError {
  /** The 1-based line number. */
  readonly line: number;
  readonly message: string;
}

type JsonTextError = TextSyntaxError & { readonly column: number };

interface ParsedYaml {
  readonly documents: readonly Document[];
  /** The text after repairs. The source ranges of the documents refer to this text. */
  readonly text: string;
  /** Returns the line number of a field, or of its nearest ancestor if the field is missing. */
  readonly lineAt: (node: unknown, path?: readonly string[]) => number;
}

interface YamlOptions {
  /** Parses integers as bigint, so that they stay exact at any length. */
  readonly intAsBigInt?: boolean;
}

export function parseYamlText(source: string, options: YamlOptions = {}): Result<ParsedYaml, TextSyntaxError> {
  const first = parse(source, options);
  const errorLines = new Set(first.problems.map(({ line }) => line));
  const text = errorLines.size === 0 ? source : repairYamlLines(source, errorLines);
  const { documents, lines, problems } = text === source ? first : parse(text, options);
  const [problem] = problems;
  if (problem === undefined)
    return ok({ documents, text, lineAt: (node, path = []) => lines.linePos(findNodeOffset(node, path)).line });
  const { line, message } = problem;
  const isMisread = first.problems.some((one) => one.line === line && one.message === MISREAD_WHITESPACE_MESSAGE);
  return refused({ line, message: describeYamlError(message, source.split('\n')[line - 1] ?? '', isMisread) });
}

/**
 * Returns the first syntax error in a JSON text, or null. The YAML parser cannot do this check: it accepts almost-valid
 * JSON and gives it a different meaning.
 */
export function describeJsonError(text: string): JsonTextError | null {
  try {
    JSON.parse(text);
    return null;
  } catch {
    const { at, message } = findJsonSyntaxError(text);
    const before = text.slice(0, at).split(/\r\n?|\n/);
    return { line: before.length, column: (before.at(-1) ?? '').length + 1, message };
  }
}

/** Validates JSON or NDJSON, and returns YAML with the same line numbers. Each line of NDJSON becomes a document. */
export function jsonToYaml(source: string): Result<string, JsonTextError> {
  // The YAML parser does not support the CR line endings of classic Mac OS.
  const text = source.replace(/\r(?!\n)/g, '\n');
  const error = describeJsonError(text);
  if (error === null) return ok(text);
  const lines = text.split(/\r?\n/);
  const hasContent = (line: string): boolean => line.trim() !== '';
  if (describeJsonError(lines.find(hasContent) ?? '') !== null) return refused(error);
  for (const [index, line] of lines.entries()) {
    const lineError = hasContent(line) ? describeJsonError(line) : null;
    if (lineError !== null) return refused({ ...lineError, line: index + 1 });
  }
  return ok(lines.map((line) => (hasContent(line) ? `--- ${line.trim()}` : '')).join('\n'));
}

function describeYamlError(message: string, line: string, isMisread: boolean): string {
  if (isMisread) return describeUnicodeSpace(line);
  if (/^ *\t\s*[\w-]/.test(line)) return 'the line begins with a tab, but YAML allows only spaces for indentation';
  if (/^\s*```/.test(line)) return 'this line is a Markdown code fence: keep only the text between the fences';
  if (message.includes('reserved character `')) return 'unexpected backtick, probably from Markdown: remove it';
  return message.startsWith('Implicit keys')
    ? 'this line has no field name, or no space after the colon: write "name: value"'
    : message;
}

const MISREAD_WHITESPACE_MESSAGE = 'a Unicode space is not parsed as whitespace';

interface ParseAttempt {
  readonly documents: readonly Document[];
  readonly lines: LineCounter;
  readonly problems: readonly { readonly line: number; readonly message: string }[];
}

function parse(text: string, options: YamlOptions): ParseAttempt {
  const lines = new LineCounter();
  const parsed = parseAllDocuments(text, { lineCounter: lines, ...options, merge: true, prettyErrors: false });
  const documents = Array.isArray(parsed) ? parsed : [];
  const problems = documents.flatMap(({ errors }) =>
    errors
      .filter((error) => !isPastedJson(error))
      .map(({ pos, message }) => ({ line: lines.linePos(pos[0]).line, message })),
  );
  const misread = findMisreadWhitespace(documents, text).map((at) => ({
    line: lines.linePos(at).line,
    message: MISREAD_WHITESPACE_MESSAGE,
  }));
  return { documents, lines, problems: [...problems, ...misread] };
}

/** Pasted JSON is often indented less than YAML requires. It is still unambiguous, so this error is ignored. */
const isPastedJson = ({ code, message }: YAMLParseError): boolean =>
  code === 'BAD_INDENT' && message.startsWith('Flow');

/**
 * Converts a YAML document to a JavaScript value. Fails on an undefined alias, and on aliases that expand to an
 * excessive amount of data.
 */
export function documentToValue(document: Document): Result<unknown, string> {
  try {
    return ok(document.toJS());
  } catch (error) {
    return refused(error instanceof Error ? error.message : String(error));
  }
}

/**
 * Returns the offset of the deepest existing node on the path to a field. For a missing field, this is the start of the
 * task or of an object inside it.
 */
function findNodeOffset(node: unknown, path: readonly string[]): number {
  let at = isNode(node) ? (node.range?.[0] ?? 0) : 0;
  let current = node;
  for (const field of path) {
    if (isMap(current)) current = current.get(field, true);
    else if (isSeq(current)) current = current.get(Number(field), true);
    else break;
    if (isNode(current)) at = current.range?.[0] ?? at;
  }
  return at;
}
