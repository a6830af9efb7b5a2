/**
 * Whether the object has one of these keys. V8 lists the keys of a small object much faster than it looks up many names
 * that are absent, so a loop over a table of optional fields checks this first.
 */
export function hasAnyKey(object: object, keys: ReadonlySet<string>): boolean {
  for (const key in object) if (keys.has(key)) return true;
  return false;
}
