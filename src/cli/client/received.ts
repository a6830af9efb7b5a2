import type { ResponseOf, RouteId } from '../../api/http/response-types.ts';

/** Makes every member optional at every depth, because a node of another release may lack any of them. */
export type Received<Value> = Value extends readonly (infer Item)[]
  ? readonly Received<Item>[]
  : Value extends object
    ? { readonly [Key in keyof Value]?: Received<Value[Key]> }
    : Value;

/** The response body of a route, as the CLI may receive it. */
export type ReceivedFrom<Id extends RouteId> = Received<ResponseOf<Id>>;

/** An item of the list that a route responds with. */
export type ReceivedItem<Id extends RouteId> =
  ResponseOf<Id> extends { readonly items: readonly (infer Item)[] } ? Received<Item> : never;
