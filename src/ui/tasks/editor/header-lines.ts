/** Formats headers for a text area: one per line, as `name: value`. */
export const formatHeaderLines = (headers: Readonly<Record<string, string>>): string =>
  Object.entries(headers)
    .map(([name, value]) => `${name}: ${value}`)
    .join('\n');

export const parseHeaderLines = (lines: string): readonly (readonly [name: string, value: string])[] =>
  lines
    .split('\n')
    .map((line) => /^\s*([^:]+?)\s*:\s*(.*?)\s*$/.exec(line))
    .filter((match) => match !== null)
    .map(([, name = '', value = '']) => [name, value]);

export function validateHeaderLines(lines: string): string | null {
  const invalid = lines.split('\n').find((line) => line.trim() !== '' && !/^\s*[^:\s]+\s*:/.test(line));
  return invalid === undefined ? null : `"${invalid.trim()}" does not have the form "name: value"`;
}
