import {
  type Static,
  type TArray,
  type TArrayOptions,
  type TInteger,
  type TObject,
  type TObjectOptions,
  type TOptional,
  type TProperties,
  type TSchema,
  type TString,
  type TUnsafe,
  Type,
} from 'typebox';

/** The building blocks of the JSON schemas of admin operations and HTTP routes. */

/** The type of the values that a schema describes. */
export type JsonOf<Schema extends TSchema> = Immutable<Static<Schema>>;

type Immutable<T> = T extends object ? { readonly [Key in keyof T]: Immutable<T[Key]> } : T;

/** An object that has no properties other than these. */
export const closedObject = <Properties extends TProperties>(
  properties: Properties,
  options?: TObjectOptions,
): TObject<Properties> => Type.Object(properties, { additionalProperties: false, ...options });

export const countSchema = (description: string): TInteger => Type.Integer({ minimum: 0, description });

/** All instants are RFC 3339, in UTC, with milliseconds. */
export const timestampSchema = (description: string): TString => Type.String({ format: 'date-time', description });

export const enumSchema = <Value extends string>(values: readonly Value[], description?: string): TUnsafe<Value> =>
  Type.Unsafe({ type: 'string', enum: [...values], ...(description === undefined ? {} : { description }) });

export const optionalEnum = <Value extends string>(values: readonly Value[], description?: string) =>
  Type.Optional(enumSchema(values, description));

/** A query has only strings. */
export const booleanParameter = (description: string) => optionalEnum(['true', 'false'], description);

export const optionalBoolean = (description: string) => Type.Optional(Type.Boolean({ description }));
export const optionalCount = (description: string) => Type.Optional(countSchema(description));
export const optionalString = (description: string) => Type.Optional(Type.String({ description }));
export const optionalStrings = (description: string) => Type.Optional(Type.Array(Type.String(), { description }));

/** Unlike `optionalString`, it rejects an empty or a long string. */
export const optionalText = (maxLength: number, description: string, pattern?: string): TOptional<TString> =>
  Type.Optional(Type.String({ minLength: 1, maxLength, description, ...(pattern === undefined ? {} : { pattern }) }));

/** A validation error continues "must be" with the description. */
export const optionalPattern = (pattern: string, description: string): TOptional<TString> =>
  Type.Optional(Type.String({ pattern, description }));

export const optionalArray = <Item extends TSchema>(item: Item, options: TArrayOptions): TOptional<TArray<Item>> =>
  Type.Optional(Type.Array(item, options));

interface JsonTypes {
  readonly string: string;
  readonly number: number;
  readonly integer: number;
}

export const nullable = <Name extends keyof JsonTypes>(
  type: Name,
  description?: string,
  more?: object,
): TUnsafe<JsonTypes[Name] | null> =>
  Type.Unsafe({ type: [type, 'null'], ...(description === undefined ? {} : { description }), ...more });

export const nullableObject = <Schema extends TObject>(
  schema: Schema,
  description: string,
): TUnsafe<Static<Schema> | null> => Type.Unsafe({ ...schema, type: ['object', 'null'], description });

export const nullableStrings = (description: string): TUnsafe<string[] | null> =>
  Type.Unsafe({ type: ['array', 'null'], description, items: { type: 'string' } });

export const nullableEnum = <Value extends string>(
  values: readonly Value[],
  description?: string,
): TUnsafe<Value | null> =>
  Type.Unsafe({
    type: ['string', 'null'],
    enum: [...values, null],
    ...(description === undefined ? {} : { description }),
  });

export const timestampOrNull = (description: string): TUnsafe<string | null> =>
  nullable('string', description, { format: 'date-time' });
