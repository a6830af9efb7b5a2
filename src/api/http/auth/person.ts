import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { type GroupGrant, PERSON_PREFIX } from '../../../tasks/access/group-grants.ts';
import { ID_TOKEN_LIFETIME_MS_MAX } from '../limits.ts';
import { type ApiError, apiError } from '../responses/api-error.ts';
import { idTokenError } from './id-token-errors.ts';
import type { SingleSignOn } from './single-sign-on.ts';

/** The person whom the verified claims of an ID token describe. */
export interface Person {
  readonly by: string;
  /** At least one, in the order of the settings. */
  readonly grants: readonly GroupGrant[];
  readonly expiresAtMs: number;
}

type Claims = Readonly<Record<string, unknown>>;

/** Names are stored and printed. Without spaces and colons, none looks like a token, a node or a `sub`. */
const NAME = /^[^\p{C}\p{Z}:]{1,255}$/u;
/** At most 255 ASCII characters (OpenID Connect Core §2). */
const SUBJECT = /^[ -~]{1,255}$/;

export function identifyPerson(signed: Claims, options: SingleSignOn): Result<Person, ApiError> {
  const { audiences, nameClaim, groupsClaim, clock } = options;
  if (!isIssuedTo(audiences, signed))
    return refused(idTokenError('it was issued to a client that is not in oidc_audience'));
  const claims = hasUnverifiedEmail(signed) ? { ...signed, email: undefined } : signed;
  const by = readName(claims, nameClaim);
  if (by === null) return refused(idTokenError('it names no person'));
  const groups = new Set([readClaim(claims, groupsClaim)].flat());
  const grants = options.grants.filter(({ group }) => groups.has(group));
  if (grants.length === 0) return refused(apiError('forbidden', describeMissingRole(by, signed, groupsClaim)));
  const expiresAtMs = Math.min(Number(signed.exp) * 1_000, clock.nowMs() + ID_TOKEN_LIFETIME_MS_MAX);
  return ok({ by, grants, expiresAtMs: Math.floor(expiresAtMs) });
}

/**
 * A provider may add this audience to the tokens of other applications. OpenID Connect Core §3.1.3.7 rejects untrusted
 * further audiences, and checks `azp`, which is the client that the token was issued to. Access tokens have `client_id`.
 */
function isIssuedTo(audiences: readonly unknown[], { azp, client_id: clientId, aud }: Claims): boolean {
  const client = azp ?? clientId;
  const clients = client === undefined ? [aud].flat() : [client];
  return clients.every((one) => audiences.includes(one));
}

/** An unverified address is neither a name nor a group. Some providers omit the claim, and some send a string. */
const hasUnverifiedEmail = ({ email_verified: verified }: Claims): boolean =>
  verified !== undefined && verified !== true && verified !== 'true';

function readName(claims: Claims, nameClaim: string): string | null {
  const name = readClaim(claims, nameClaim);
  if (typeof name === 'string' && NAME.test(name)) return PERSON_PREFIX + name;
  const { sub } = claims;
  return typeof sub === 'string' && SUBJECT.test(sub) ? `${PERSON_PREFIX}sub:${sub}` : null;
}

/** Reads a claim by its name, which may be a URL, or else by a path such as `realm_access.roles`. */
const readClaim = (claims: Claims, name: string): unknown =>
  readMember(claims, name) ?? name.split('.').reduce<unknown>(readMember, claims);

const readMember = (value: unknown, key: string): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, key) ? (value as Claims)[key] : undefined;

function describeMissingRole(by: string, signed: Claims, groupsClaim: string): string {
  if (groupsClaim === 'email' && hasUnverifiedEmail(signed))
    return `the identity provider has not verified the email address of ${by}`;
  const claim = readClaim(signed, groupsClaim);
  if (claim !== undefined) return describeUnmatchedGroups(by, claim, groupsClaim);
  const missing = `the ID token of ${by} has no claim "${groupsClaim}"`;
  // Entra ID replaces more than 200 groups with a distributed claim (OpenID Connect Core §5.6.2).
  const isOverage = readMember(signed._claim_names, groupsClaim) !== undefined;
  return isOverage ? `${missing}, because the person has too many groups: use app roles` : missing;
}

function describeUnmatchedGroups(by: string, claim: unknown, groupsClaim: string): string {
  const values = [claim].flat();
  const groups = values.filter((value) => typeof value === 'string');
  if (groups.length === 0 && values.length > 0) return `the claim "${groupsClaim}" of ${by} is not a list of strings`;
  const unmatched = `no group of ${by} in the claim "${groupsClaim}" has a role in oidc_grants`;
  if (typeof claim === 'string' && /[\s,;"]/.test(claim))
    return `${unmatched}: the claim is one string, which counts as one group`;
  const hasComma = groups.some((group) => group.includes(','));
  return hasComma ? `${unmatched}, and a grant cannot name a group with a comma` : unmatched;
}
