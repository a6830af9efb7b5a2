import { parseJsonOrKeep } from '../../../tasks/fields/field-codecs.ts';

/** Joins tags or keys with commas. An item that would not survive the split is written as a JSON string. */
export const formatList = (items: readonly string[]): string =>
  items.map((item) => (/,|^["\s]|\s$/.test(item) ? JSON.stringify(item) : item)).join(', ');

export function parseList(text: string): readonly string[] {
  const items = text.match(/"(?:[^"\\]|\\.)+"(?=\s*(?:,|$))|[^,\s][^,]*/g) ?? [];
  return [...new Set(items.map((item) => (item.startsWith('"') ? String(parseJsonOrKeep(item)) : item.trim())))];
}
