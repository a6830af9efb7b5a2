/**
 * Rewrites the exact OpenAPI document into the published one, without the constructs that break the clients of OpenAPI
 * Generator. Requests are still validated against the exact schemas.
 */

import { isRecord } from '../../lib/base/is-record.ts';

type JsonObject = Readonly<Record<string, unknown>>;

interface OpenApiDocument {
  readonly paths: unknown;
  readonly components: { readonly schemas: JsonObject };
}

const SCHEMA_REF_PREFIX = '#/components/schemas/';
/**
 * Allows any value. The alternatives break a client: without a keyword, Java sends null for an unset field, which would
 * remove a task's body. `object` allows no value but `{}` in TypeScript, and a list of types becomes a wrapper class.
 */
const ANY_VALUE = { allOf: [{}] };

export function toPortableDocument(document: OpenApiDocument): OpenApiDocument {
  const { paths, components } = document;
  const responseNames = findResponseSchemaNames(document);
  const schemas = mapValues(components.schemas, (schema, name) => rewrite(schema, responseNames.has(name)));
  return { ...document, paths: rewrite(paths, false), components: { ...components, schemas } };
}

function findResponseSchemaNames({ paths, components }: OpenApiDocument): ReadonlySet<string> {
  const names = new Set<string>();
  const visit = (value: unknown, isResponse: boolean): void => {
    if (typeof value !== 'object' || value === null) return;
    for (const [key, inner] of Object.entries(value)) visit(inner, isResponse || key === 'responses');
    if (!isResponse || !('$ref' in value)) return;
    const name = String(value.$ref).slice(SCHEMA_REF_PREFIX.length);
    if (names.has(name)) return;
    names.add(name);
    visit(components.schemas[name], true);
  };
  visit(paths, false);
  return names;
}

function rewrite(value: unknown, isResponse: boolean): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => rewrite(item, isResponse));
  const schema = withOneType(mapValues(value, (inner, key) => rewrite(inner, isResponse || key === 'responses')));
  // A client must accept the fields that a later release adds.
  if (isResponse && schema.additionalProperties === false) delete schema.additionalProperties;
  if (!isResponse && schema.type !== undefined && schema.properties)
    schema.properties = mapValues(schema.properties, markUntypedField);
  // In Java, a boolean constant becomes an enum that does not compile.
  if (schema.type === 'boolean') delete schema.const;
  // PHP rejects \u, and would match \x against the single bytes of a character.
  if (typeof schema.pattern === 'string' && schema.pattern.includes('\\u')) delete schema.pattern;
  // The default has 32 bits, which sizes and counters exceed.
  if ([schema.type].flat().includes('integer')) schema.format = 'int64';
  return schema;
}

function markUntypedField(field: unknown): unknown {
  const isUntyped = isRecord(field) && Object.keys(field).every((key) => key === 'description');
  return isUntyped ? { ...field, ...ANY_VALUE } : field;
}

/** Replaces several types with the array if a parameter may be repeated, the first type of an enum, or else any value. */
function withOneType(schema: Record<string, unknown>): Record<string, unknown> {
  const { type: types, enum: values, items, description } = schema;
  if (!Array.isArray(types) || types.includes('null')) return schema;
  if (types.includes('array')) return { type: 'array', items, maxItems: schema.maxItems, description };
  if (!Array.isArray(values)) return { ...ANY_VALUE, examples: schema.examples, description };
  const [type] = types;
  return { ...schema, type, enum: values.filter((value) => (typeof value === 'string') === (type === 'string')) };
}

const mapValues = (object: object, map: (value: unknown, key: string) => unknown): Record<string, unknown> =>
  Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));
