import { scopeCallbackRules } from '../../../node/delivery/validate-callback.ts';
import { createMissingNamespaceRefusal, createScopedNode } from '../../../node/scoped-node.ts';
import { hasRole, type Role } from '../../../tasks/access/grant.ts';
import { isNamespace, NAMESPACE_FORMAT_MESSAGE } from '../namespaces.ts';
import { type ApiError, apiError, invalidField, refusalToApiError } from '../responses/api-error.ts';
import type { HandlerDeps } from '../responses/respond.ts';
import type { ApiContext, ApiRequest, ApiRoute } from '../route.ts';
import type { Caller } from './caller.ts';
import { createMaskedNode } from './masked-node.ts';
import type { RoutedRequest } from './request-grant.ts';

/**
 * Returns a function that provides the handler dependencies for a caller, with a view of the node that is limited to
 * the caller's scope. Tasks outside the token's tags or namespace, or outside the namespace in the path, appear not to
 * exist.
 */
export function createHandlerDepsProvider(
  shared: Omit<ApiContext, 'caller' | 'requestContext'>,
  rest: Omit<HandlerDeps, 'context'>,
): (caller: Caller, namespace?: string) => HandlerDeps {
  const cache = new WeakMap<Caller, HandlerDeps>();
  const forEditors = { ...shared, node: createMaskedNode(shared.node, 'alerts') };
  const forViewers = { ...shared, node: createMaskedNode(shared.node, 'credentials') };
  const buildDeps = (caller: Caller, pathNamespace?: string): HandlerDeps => {
    const { tags, namespace } = caller;
    const effectiveNamespace = pathNamespace ?? namespace;
    const scope = {
      ...(tags === null ? {} : { within: tags }),
      ...(effectiveNamespace === null ? {} : { namespace: effectiveNamespace }),
    };
    const isUnscoped = tags === null && effectiveNamespace === null;
    // The node's alerts are in no namespace.
    const forWriters = hasRole(caller.role, 'operator') || namespace !== null ? shared : forEditors;
    const visible = hasRole(caller.role, 'editor') ? forWriters : forViewers;
    const node = isUnscoped ? visible.node : createScopedNode(visible.node, scope, pathNamespace);
    const rules = scopeCallbackRules(shared.rules, effectiveNamespace ?? undefined);
    const unscoped = tags === null && namespace === null ? { unscoped: visible } : {};
    return { ...rest, context: { ...shared, ...unscoped, node, rules, caller, requestContext: { by: caller.by } } };
  };
  return (caller, namespace) => {
    if (namespace !== undefined) return buildDeps(caller, namespace);
    return cache.getOrInsertComputed(caller, () => buildDeps(caller));
  };
}

/** Returns the minimum role for a route. */
export const getRequiredRole = ({ role, method }: Pick<ApiRoute, 'role' | 'method'>): Role =>
  role ?? (method === 'GET' ? 'viewer' : 'editor');

export function toRoutedRequest(
  route: ApiRoute,
  { params, query }: Pick<ApiRequest, 'params' | 'query'>,
): RoutedRequest {
  return {
    routeId: route.id,
    isScopedWrite: getRequiredRole(route) === 'editor' && route.coversAllTasks !== true,
    hasTaskId: params.task_id?.startsWith('key:') === false,
    pathNamespace: params.namespace,
    // The query is not validated yet, so the parameter may be an array.
    queryNamespace: query.namespace?.toString(),
  };
}

/**
 * `isViewerDryRun` admits a viewer to a write route. That excludes a viewer with tags, because a dry run shows which keys
 * the other tasks hold.
 */
export function authorize(
  route: ApiRoute,
  { role, tags, namespace, grants = [] }: Caller,
  { params, query }: Pick<ApiRequest, 'params' | 'query'>,
  isViewerDryRun = false,
): ApiError | null {
  const pathNamespace = params.namespace;
  const needed = getRequiredRole(route);
  const isAdmittedViewer = isViewerDryRun && role === 'viewer' && tags === null;
  if (!isAdmittedViewer && !hasRole(role, needed)) {
    const sufficient = grants.filter((grant) => route.coversAllTasks !== true && hasRole(grant.role, needed));
    const names = [...new Set(sufficient.map((grant) => grant.namespace))].join(', ');
    const hint = names && `: name a namespace in which you are ${needed} (${names}), as with "--namespace"`;
    return apiError('forbidden', `this request requires the role ${needed}, but your token has ${role}${hint}`);
  }
  if (pathNamespace !== undefined && !isNamespace(pathNamespace))
    return invalidField('/namespace', NAMESPACE_FORMAT_MESSAGE);
  // The query is not validated yet, so a parameter may be an array instead of a string.
  const isByKey = String(params.task_id ?? query.task_id).startsWith('key:') || query.key !== undefined;
  if (isByKey && pathNamespace === undefined && namespace !== null)
    return refusalToApiError(createMissingNamespaceRefusal(namespace));
  const isOtherNamespace = pathNamespace !== undefined && namespace !== null && namespace !== pathNamespace;
  if (!isOtherNamespace && (route.coversAllTasks !== true || (tags === null && namespace === null))) return null;
  const scopeText = [
    ...(namespace === null ? [] : [`in the namespace ${namespace}`]),
    ...(tags === null ? [] : [`with ${tags.join(', ')}`]),
  ].join(' ');
  const subject = isOtherNamespace ? `the namespace ${pathNamespace}` : 'all tasks';
  return apiError('forbidden', `this request covers ${subject}, but your token is scoped to tasks ${scopeText}`);
}

/** For a route that takes its namespace as a query parameter. */
export function authorizeNamespace(wanted: string | undefined, { namespace }: Caller): ApiError | null {
  if (wanted === undefined || namespace === null || wanted === namespace) return null;
  return apiError(
    'forbidden',
    `this request covers the namespace ${wanted}, but your token is scoped to tasks in the namespace ${namespace}`,
  );
}
