declare const parsedAs: unique symbol;

/** The JSON text of a value that the compiler has checked against the type `Value`. Any text will do for `unknown`. */
export type JsonText<Value> = unknown extends Value ? string : string & { readonly [parsedAs]: Value };

/**
 * JSON text that `serializeJson` embeds unchanged. Users' bodies and results are returned byte for byte, and
 * `JSON.rawJSON` accepts no objects or arrays. `Value` is the type of the parsed text, if it was checked.
 */
export class RawJson<Value = unknown> {
  readonly text: JsonText<Value>;

  constructor(text: JsonText<Value>) {
    this.text = text;
  }
}

/** Without a text, the member is omitted: `"body":null` would mean the four-byte body `null`. */
export const optionalRawJson = (text: string | null | undefined): RawJson | undefined =>
  text == null ? undefined : new RawJson(text);

const containsRawJson = (value: unknown): value is object =>
  typeof value === 'object' &&
  value !== null &&
  (value instanceof RawJson || Object.values(value).some(containsRawJson));

/** Like `JSON.stringify`, for plain data that may contain `RawJson`. */
export function serializeJson(value: unknown): string {
  if (value instanceof RawJson) return value.text;
  if (!containsRawJson(value)) return JSON.stringify(value ?? null);
  return Array.isArray(value) ? `[${value.map(serializeJson).join()}]` : `{${serializeMembers(value)}}`;
}

/** Serializes the members of an object without the braces. */
export const serializeMembers = (members: object): string =>
  Object.entries(members)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${JSON.stringify(name)}:${serializeJson(value)}`)
    .join();
