import type { StateMeta } from '../entities.ts';
import type { StoredToken } from './grant.ts';

/** API tokens of the cluster. The log and the state only store their hashes. */

/** The number of tokens is limited, because all of them are stored in one row of the state. */
export const TOKENS_MAX = 200;
export const TOKEN_TAGS_MAX = 10;
export const TOKEN_RECEIVERS_MAX = 20;

/** Returns the token with this name. Names are user input, so they may collide with properties of Object.prototype. */
export const findStoredToken = ({ tokens = {} }: StateMeta, name: string): StoredToken | undefined =>
  Object.hasOwn(tokens, name) ? tokens[name] : undefined;
