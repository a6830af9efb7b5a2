import * as fc from 'fast-check';

/** The part of JSON Schema that /openapi.json uses for requests. */
export interface RequestSchema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly examples?: readonly unknown[];
  readonly format?: string;
  readonly pattern?: string;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly items?: RequestSchema;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly properties?: Readonly<Record<string, RequestSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: boolean | RequestSchema;
  readonly propertyNames?: RequestSchema;
}

const LENGTH_MAX = 12;
const ITEMS_MAX = 3;
const anyValue = fc.jsonValue({ maxDepth: 1 });

/** Generates values that satisfy the supported keywords of a schema. */
function validValues(schema: RequestSchema): fc.Arbitrary<unknown> {
  const { examples, enum: values, type } = schema;
  if (examples !== undefined) return fc.constantFrom(...examples);
  if (values !== undefined) return fc.constantFrom(...values);
  if (Array.isArray(type)) return fc.oneof(...type.map((one: string) => validValues({ ...schema, type: one })));
  switch (type) {
    case 'null':
      return fc.constant(null);
    case 'boolean':
      return fc.boolean();
    case 'integer':
    case 'number':
      return fc.integer({ min: schema.minimum ?? -1_000, max: schema.maximum ?? 1_000 });
    case 'string':
      return text(schema);
    case 'array':
      return fc.uniqueArray(validValues(schema.items ?? {}), {
        minLength: schema.minItems ?? 0,
        maxLength: Math.min(schema.maxItems ?? ITEMS_MAX, ITEMS_MAX),
        selector: (item) => JSON.stringify(item),
      });
    case 'object':
      return object(schema);
    default:
      return anyValue;
  }
}

function text({ format, pattern, minLength = 0, maxLength = LENGTH_MAX }: RequestSchema): fc.Arbitrary<string> {
  if (format === 'date-time') {
    const min = new Date('2026-01-01');
    const max = new Date('2029-01-01');
    return fc.date({ min, max, noInvalidDate: true }).map((date) => date.toISOString());
  }
  if (pattern === undefined) return fc.string({ minLength, maxLength: Math.min(maxLength, LENGTH_MAX) });
  return fc
    .stringMatching(new RegExp(pattern, 'u'))
    .filter((one) => one.length >= minLength && one.length <= maxLength);
}

function object({ properties = {}, required = [], additionalProperties, propertyNames }: RequestSchema) {
  if (typeof additionalProperties === 'object')
    return fc.dictionary(text(propertyNames ?? {}), validValues(additionalProperties), { maxKeys: ITEMS_MAX });
  // Use few properties, so that one rejected property masks fewer others.
  const all = Object.keys(properties);
  return fc.subarray(all, { maxLength: Math.min(all.length, ITEMS_MAX) }).chain((names) => {
    const fields = [...new Set([...required, ...names])].map(
      (name) => [name, validValues(properties[name] ?? {})] as const,
    );
    return fc.record(Object.fromEntries(fields));
  });
}

const EDGE_VALUES = [
  ...['', ' ', 'x', 'x'.repeat(300), ' a', 'a\nb', 'É', '0', '-1', '01', '1.5', '1001', '0ms', '999999999h'],
  ...['2027-02-30T00:00:00Z', '2027-01-01', null, true, -1, 0, 1.5, 1e9, [], {}, ['a', 'a'], { a: 1 }],
];

/** Generates mostly valid values, and some with one mutated part. */
export function mostlyValidValues(schema: RequestSchema): fc.Arbitrary<unknown> {
  const wrong = fc.tuple(validValues(schema), fc.nat(), fc.constantFrom(...EDGE_VALUES));
  return fc.oneof(
    { weight: 3, arbitrary: validValues(schema) },
    { weight: 1, arbitrary: wrong.map(([value, seed, odd]) => mutate(value, seed, odd)) },
  );
}

/** Replaces a part of the value, or the entire value, with `odd`. `seed` selects the part. */
function mutate(value: unknown, seed: number, odd: unknown): unknown {
  if (typeof value !== 'object' || value === null || seed % 4 === 0) return odd;
  const names = Object.keys(value);
  const name = names[(seed >> 2) % (names.length + 1)] ?? (Array.isArray(value) ? String(names.length) : 'odd');
  const inner = mutate((value as Readonly<Record<string, unknown>>)[name], seed >> 4, odd);
  return Array.isArray(value) ? value.toSpliced(Number(name), 1, inner) : { ...value, [name]: inner };
}
