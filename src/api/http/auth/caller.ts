import type { Role } from '../../../tasks/access/grant.ts';
import type { GroupGrant } from '../../../tasks/access/group-grants.ts';
import type { ApiError } from '../responses/api-error.ts';

/** An authenticated client and its permissions. */
export interface Caller {
  /** The caller's name in the audit log and in task events. Never contains the token itself (I11). */
  readonly by: string;
  readonly role: Role;
  /** The tags that the token is scoped to, or null if it is not scoped by tag. */
  readonly tags: readonly string[] | null;
  /** The namespace that the token is scoped to, or null if it has none. */
  readonly namespace: string | null;
  readonly cursorKey: string | null;
  /** The receiver names that the token may connect as, or null if it names none. */
  readonly receivers: readonly string[] | null;
  /** For a person: all grants, of which this request has one. */
  readonly grants?: readonly GroupGrant[];
  readonly expiresAtMs: number | null;
  /** Whether the token may be revoked or expire. */
  readonly isRevocable: boolean;
  /** Whether the token is still valid. If not, the request must be authenticated again. */
  isStillValid(): boolean;
}

export type AuthResult = Caller | ApiError;
