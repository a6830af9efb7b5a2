import { inlineCode, toSentence } from './markdown.ts';

/** The subset of JSON Schema that xcron's own schemas use. */
export interface JsonSchema {
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly items?: JsonSchema;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly const?: unknown;
  readonly enum?: readonly (string | number | null)[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly maxItems?: number;
}

const TEXT_CHARS_MIN = 64;
const VALUES_LISTED_MAX = 12;

export type FieldRow = readonly [name: string, meaning: string];

interface FieldRowOptions {
  /** Whether the table also marks the required fields. */
  readonly isRequest: boolean;
  /**
   * Finds the section that already documents a schema, and returns a link to it. `rest` has the fields that the section
   * does not cover.
   */
  readonly findReference: (schema: JsonSchema) => { readonly link: string; readonly rest: JsonSchema } | undefined;
}

/** Returns one table row per field. Nested fields have dotted names such as `callback.url`. */
export function fieldRows(schema: JsonSchema, options: FieldRowOptions, prefix = ''): readonly FieldRow[] {
  const { properties = {}, required = [] } = schema;
  return Object.entries(properties).flatMap(([name, field]) => {
    const path = `${prefix}${name}`;
    const inner = field.items?.properties === undefined ? field : field.items;
    const reference = options.findReference(inner);
    const nested = fieldRows(reference?.rest ?? inner, options, inner === field ? `${path}.` : `${path}[].`);
    const isRequired = options.isRequest && required.includes(name);
    const meaning = [
      ...(field.description === undefined ? [] : [toSentence(field.description)]),
      ...(reference === undefined ? [] : [`${inner === field ? 'See' : 'For each item, see'} ${reference.link}.`]),
      ...describeConstraints(field),
      ...(isRequired ? ['Required.'] : []),
    ].join(' ');
    // An object needs no row of its own if it has no description and its fields have rows.
    return nested.length > 0 && field.description === undefined && reference === undefined
      ? nested
      : [[inlineCode(path), meaning] as const, ...nested];
  });
}

function describeConstraints({
  type,
  description = '',
  enum: values,
  items,
  minimum,
  maximum,
  maxLength,
  maxItems,
}: JsonSchema): readonly string[] {
  if (values !== undefined) {
    // Wherever null is allowed it means "no value", so it is not listed.
    const named = values.filter((value) => value !== null).map((value) => inlineCode(String(value)));
    const isInDescription = named.every((value) => description.includes(value));
    return isInDescription || named.length > VALUES_LISTED_MAX ? [] : [`${named.join(', ')}.`];
  }
  if (maxItems !== undefined)
    return [`Up to ${maxItems}${items?.maxLength === undefined ? '' : `, of up to ${items.maxLength} characters`}.`];
  if (maximum !== undefined) return [`${minimum ?? 0} to ${maximum}.`];
  // Short length limits are omitted, because the description explains the format of such strings.
  return type !== 'array' && maxLength !== undefined && maxLength >= TEXT_CHARS_MIN
    ? [`Up to ${maxLength} characters.`]
    : [];
}
