/** Looks up fields in values that users write, such as task files and manifests. API responses have types instead. */

export function getJsonField(json: unknown, key: string): unknown {
  if (typeof json !== 'object' || json === null || !Object.hasOwn(json, key)) return undefined;
  return (json as Readonly<Record<string, unknown>>)[key];
}

export function getStringField(json: unknown, key: string): string {
  const value = getJsonField(json, key);
  if (typeof value === 'string') return value;
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : '';
}
