/** The types of the requests that laws and targets send to a world's HTTP API. */
import type { OutgoingHttpHeaders } from 'node:http';
import type { ItemError } from '../../../../src/client/responses.ts';

/** The body of a PUT of a task. */
export type Definition = Readonly<Record<string, unknown>>;

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

/** `Body` is the type of a successful response. A refusal has a problem instead. */
export interface Reply<Body = unknown> {
  readonly status: number;
  readonly json: Body;
  readonly text: string;
  readonly headers: OutgoingHttpHeaders;
}

export interface Page<Item> {
  readonly items: readonly Item[];
}

export const isAccepted = ({ status }: Reply): boolean => status < 300;

/** Returns the problem of a refused request, or of the first refused item of a bulk write. */
export function findRefusal(reply: Reply): ItemError | undefined {
  if (!isAccepted(reply)) return reply.json as ItemError;
  const { items = [] } = (reply.json ?? {}) as Partial<Page<{ readonly error?: ItemError }>>;
  return items.find(({ error }) => error !== undefined)?.error;
}

export const pathOf = (key: string): string => `/v1/tasks/key:${key}`;

export const toTimestamp = (ms: number): string => new Date(ms).toISOString();

export const toDate = (ms: number): string => toTimestamp(ms).slice(0, 'YYYY-MM-DD'.length);
