/**
 * One line of a golden script, which is a human-readable Raft scenario. Each command is an English sentence, and the
 * indented lines below it are its expected output. Lines that start with # are comments, and empty lines separate
 * sections.
 */
export interface ScriptLine {
  /** The raw line: a comment, a command, or empty. */
  readonly text: string;
  readonly isCommand: boolean;
  /** The 1-based line number in the file. */
  readonly row: number;
  /** The indented output lines below the command. */
  readonly output: readonly string[];
}

const INDENT = '  ';

export function parseScript(source: string): ScriptLine[] {
  const lines: (ScriptLine & { output: string[] })[] = [];
  source
    .trimEnd()
    .split('\n')
    .forEach((text, at) => {
      if (text.startsWith(INDENT)) lines.at(-1)?.output.push(text.slice(INDENT.length));
      else lines.push({ text, isCommand: text !== '' && !text.startsWith('#'), row: at + 1, output: [] });
    });
  return lines;
}

export const writeScript = (lines: readonly ScriptLine[]): string =>
  `${lines.flatMap(({ text, output }) => [text, ...output.map((line) => INDENT + line)]).join('\n')}\n`;

/** Describes the first difference between a script's expected and actual output. Null if there is none. */
export function diffScripts(
  path: string,
  expected: readonly ScriptLine[],
  actual: readonly ScriptLine[],
): string | null {
  for (const [at, line] of expected.entries()) {
    const output = actual[at]?.output ?? [];
    const lineCount = Math.max(line.output.length, output.length);
    for (let row = 0; row < lineCount; row += 1) {
      if (line.output[row] === output[row]) continue;
      return [
        `${path}:${line.row + row + 1}: not what happened after "${line.text}"`,
        ...line.output.slice(0, row).map((same) => `    ${same}`),
        ...line.output.slice(row).map((missing) => `  - ${missing}`),
        ...output.slice(row).map((added) => `  + ${added}`),
        'If it is right so: npm run golden -- --rewrite',
      ].join('\n');
    }
  }
  return null;
}
