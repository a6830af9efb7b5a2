/** Builds a query string with its question mark. Omits parameters that are undefined, null or false. */
export function toQueryString(parameters: object): string {
  const given = Object.entries(parameters).flatMap(([name, value]: [string, unknown]): [string, string][] =>
    value === undefined || value === null || value === false
      ? []
      : [[name, value instanceof Date ? value.toISOString() : String(value)]],
  );
  return given.length === 0 ? '' : `?${new URLSearchParams(given)}`;
}
