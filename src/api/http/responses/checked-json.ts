import type { TSchema } from 'typebox';
import type { JsonOf } from '../../admin/schema-builders.ts';
import type { ApiResponse, PageResponse } from '../route.ts';
import { type JsonText, type RawJson, serializeJson, serializeMembers } from './raw-json.ts';

/**
 * The functions that build response bodies. The schema argument is only for the compiler, which checks the value against
 * it here, and it against the route's schema in `defineRoute`.
 */

/** A value that serializes to `T`: an optional member may be undefined, and any part may be serialized already. */
export type Serializable<T> = T extends object ? Members<T> | RawJson<T> : T;

type Members<T> = {
  readonly [Key in keyof T]: Serializable<T[Key]> | (undefined extends T[Key] ? undefined : never);
};

/** What a mapper returns. With this as its declared type, the compiler also finds members that the schema lacks. */
export type BodyOf<Schema extends TSchema> = Members<JsonOf<Schema>>;

export const jsonResponse = <Schema extends TSchema>(_schema: Schema, body: NoInfer<BodyOf<Schema>>, status = 200) =>
  ({ status, body: serializeJson(body) }) as ApiResponse<JsonOf<Schema>>;

export const pageResponse = <Schema extends TSchema>(
  _schema: Schema,
  page: NoInfer<Omit<BodyOf<Schema>, 'next_cursor'>>,
  nextCursor: string | null,
) => ({ page, nextCursor }) as PageResponse<JsonOf<Schema>>;

export const serializeAs = <Schema extends TSchema>(_schema: Schema, value: NoInfer<BodyOf<Schema>>) =>
  serializeJson(value) as JsonText<JsonOf<Schema>>;

/** For hot paths, because it does not search the value for `RawJson`. The value must contain none. */
export const stringifyAs = <Schema extends TSchema>(_schema: Schema, value: NoInfer<BodyOf<Schema>>) =>
  JSON.stringify(value) as JsonText<JsonOf<Schema>>;

/** Adds members to a serialized object that has at least one. */
export function appendMembers<Schema extends TSchema>(
  _schema: Schema,
  json: NoInfer<JsonText<JsonOf<Schema>>>,
  members: NoInfer<Partial<BodyOf<Schema>>>,
) {
  const added = serializeMembers(members);
  return (added === '' ? json : `${json.slice(0, -1)},${added}}`) as JsonText<JsonOf<Schema>>;
}
