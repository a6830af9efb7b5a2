import type { StateMeta } from '../entities.ts';
import { isExpired, type StoredToken } from './grant.ts';

/** API tokens of the cluster. The log and the state only store their hashes. */

/** The number of tokens is limited, because all of them are stored in one row of the state. */
export const TOKENS_MAX = 200;
export const TOKEN_TAGS_MAX = 10;
export const TOKEN_RECEIVERS_MAX = 20;

/** Returns the token with this name. Names are user input, so they may collide with properties of Object.prototype. */
export const findStoredToken = ({ tokens = {} }: StateMeta, name: string): StoredToken | undefined =>
  Object.hasOwn(tokens, name) ? tokens[name] : undefined;

/**
 * Sets or removes a token. Adding a token evicts all expired ones. Tokens are sorted by name, and the field is omitted
 * if there are none, so that equal states have the same form (invariant I4).
 */
export function setToken({ tokens, ...meta }: StateMeta, name: string, token: StoredToken | null): StateMeta {
  const others = Object.entries(tokens ?? {}).filter(
    ([other, known]) => other !== name && (token === null || !isExpired(known, token.createdAtMs)),
  );
  const all = token === null ? others : [...others, [name, token] as const];
  if (all.length === 0) return meta;
  return { ...meta, tokens: Object.fromEntries(all.sort(([one], [other]) => (one < other ? -1 : 1))) };
}
