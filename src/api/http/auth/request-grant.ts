import type { IncomingHttpHeaders } from 'node:http';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { chooseGrant, type GroupGrant } from '../../../tasks/access/group-grants.ts';
import { ALL_NAMESPACES, isNamespace, NAMESPACE_FORMAT_MESSAGE, NAMESPACE_HEADER } from '../namespaces.ts';
import { type ApiError, apiError, refuseField } from '../responses/api-error.ts';

/** Chooses the grant under which the request of a person runs. From there on, it is treated like that of a token. */

/** A request as the router has understood it. The URL is not parsed again, so that the two cannot disagree. */
export interface RoutedRequest {
  readonly routeId: string;
  /** Whether the route changes tasks or calendars, which a namespace can limit. */
  readonly isScopedWrite: boolean;
  /** Whether the path has the ID of a task, which is unique across namespaces. */
  readonly hasTaskId: boolean;
  readonly pathNamespace: string | undefined;
  readonly queryNamespace: string | undefined;
}

type RequestGrant = Pick<GroupGrant, 'role' | 'namespace'>;

export function chooseRequestGrant(
  grants: readonly GroupGrant[],
  headers: IncomingHttpHeaders,
  routed: RoutedRequest | undefined,
): Result<RequestGrant, ApiError> {
  const header = headers[NAMESPACE_HEADER]?.toString();
  const wantsAll = header === ALL_NAMESPACES;
  const named = routed?.pathNamespace ?? (routed?.queryNamespace || (wantsAll ? null : header) || null);
  const covering = chooseGrant(grants, named);
  const own = [...new Set(grants.map(({ namespace }) => namespace))];
  const isWrite = routed?.isScopedWrite === true;
  if (isWrite && named !== null && !isNamespace(named)) return refuseField('/namespace', NAMESPACE_FORMAT_MESSAGE);
  if (covering !== undefined) {
    // A handler knows only the namespace of the path. Without one, a bulk action would reach the tasks of every team.
    const needsLimit = isWrite && named !== null && routed.pathNamespace === undefined && !routed.hasTaskId;
    return ok(needsLimit ? limitGrant(covering, named) : covering);
  }
  // `whoami` succeeds with a namespace that the person has lost, so that the dashboard learns of the loss.
  if (named !== null && routed?.routeId !== 'whoAmI')
    return refused(
      apiError('forbidden', `you have no role in the namespace of this request, only in ${own.join(', ')}`),
    );
  const first = (isWrite || wantsAll) && own.length > 1 ? undefined : chooseGrant(grants, own[0] ?? null);
  if (first !== undefined) return ok(first);
  return refused(
    apiError('namespace_refused', `name one of your namespaces (${own.join(', ')}), as with "--namespace"`),
  );
}

/** As for tokens, `editor` is the highest role in a namespace. */
const limitGrant = (grant: RequestGrant, namespace: string): RequestGrant =>
  grant.role === 'viewer' ? grant : { role: 'editor', namespace };
