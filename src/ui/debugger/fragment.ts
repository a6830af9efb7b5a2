/** The URL fragment of the debugger and the sandbox is a query string. A field without a value is a flag. */

/** Null removes a field. */
export type FragmentChanges = Readonly<Record<string, string | null>>;

/** A `+` is not read as a space, because it is typed in the offset of a time. */
export const parseFragment = (hash: string): URLSearchParams =>
  new URLSearchParams(hash.replace(/^#/, '').replaceAll('+', '%2B'));

export function changeFragment(hash: string, changes: FragmentChanges): string {
  const fields = parseFragment(hash);
  for (const [name, value] of Object.entries(changes))
    if (value === null) fields.delete(name);
    else fields.set(name, value);
  const text = fields.toString().replaceAll('+', '%20');
  return `#${text.replace(/%3A|%2F/g, decodeURIComponent).replace(/=(?=&|$)/g, '')}`;
}
