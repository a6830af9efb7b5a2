/** The permissions of an API token. */

/**
 * Roles in ascending order: each role includes the permissions of those before it. The exception is receiving
 * callbacks, which only admins and tokens with `receivers` may do.
 */
export const ROLES = ['receiver', 'viewer', 'editor', 'operator', 'admin'] as const;
export type Role = (typeof ROLES)[number];

export const hasRole = (role: Role, needed: Role): boolean => ROLES.indexOf(role) >= ROLES.indexOf(needed);

export interface TokenGrant {
  readonly role: Role;
  /** If set, the token can only access tasks with at least one of these tags. */
  readonly tags?: readonly string[];
  /** If set, the token can only access tasks in this namespace. Since entry version 9. */
  readonly namespace?: string;
  /** The key that encrypts the pagination cursors of a namespaced token. Only the nodes know it. */
  readonly cursorKey?: string;
  /** The receiver names that the token may connect as. Since entry version 9, and for editors since 13. */
  readonly receivers?: readonly string[];
  readonly expiresAtMs?: number;
}

export interface StoredToken extends TokenGrant {
  /** The token's SHA-256 hash in hex. The token is random, so it cannot be guessed from its hash. */
  readonly hash: string;
  readonly createdBy: string;
  readonly createdAtMs: number;
}

export const isExpired = ({ expiresAtMs }: TokenGrant, atMs: number): boolean =>
  expiresAtMs !== undefined && expiresAtMs <= atMs;
