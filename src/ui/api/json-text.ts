/**
 * A token of JSON text. This module works on tokens because parsing loses how a value was written: `1.0` becomes 1,
 * duplicate keys disappear, and an 18-digit number is rounded.
 */
interface Token {
  readonly text: string;
  readonly at: number;
}

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/gs;

function tokenize(text: string): readonly Token[] {
  return [...text.matchAll(TOKEN)].map((match) => ({ text: match[0], at: match.index }));
}

/**
 * Returns the source text of the member at the given path in `text`, which must be valid JSON, or undefined if the
 * member is missing. With duplicate keys, the last one wins.
 */
export function extractJsonMemberText(
  text: string,
  [name, ...deeper]: readonly [string, ...string[]],
): string | undefined {
  const tokens = tokenize(text);
  let found: string | undefined;
  let depth = 0;
  for (const [index, token] of tokens.entries()) {
    if (depth === 1 && tokens[index + 1]?.text === ':' && JSON.parse(token.text) === name) {
      found = valueText(text, tokens, index + 2);
    }
    if (token.text === '{' || token.text === '[') depth += 1;
    if (token.text === '}' || token.text === ']') depth -= 1;
  }
  const [next, ...rest] = deeper;
  return found === undefined || next === undefined ? found : extractJsonMemberText(found, [next, ...rest]);
}

function valueText(text: string, tokens: readonly Token[], from: number): string | undefined {
  let depth = 0;
  for (let index = from; index < tokens.length; index += 1) {
    const token = tokens[index];
    if (token === undefined) return undefined;
    if (token.text === '{' || token.text === '[') depth += 1;
    if (token.text === '}' || token.text === ']') depth -= 1;
    if (depth === 0) return text.slice(tokens[from]?.at, token.at + token.text.length);
  }
  return undefined;
}

/** Pretty-prints JSON with one member per line, without changing any token. */
export function prettyPrintJson(text: string): string {
  const tokens = tokenize(text);
  let out = '';
  let depth = 0;
  const line = (): string => `\n${'  '.repeat(depth)}`;
  for (const [index, { text: token }] of tokens.entries()) {
    const before = tokens[index - 1]?.text;
    const closes = token === '}' || token === ']';
    if (closes) depth -= 1;
    if (before === '{' || before === '[') out += closes ? '' : line();
    else if (closes || before === ',') out += line();
    out += token === ':' ? ': ' : token;
    if (token === '{' || token === '[') depth += 1;
  }
  return out;
}
