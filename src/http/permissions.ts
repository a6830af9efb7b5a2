import { createScopedNode, namespaceRefusal } from '../node/restricted-node.ts';
import { hasRole, type Role } from '../tasks/grant.ts';
import type { Caller } from './admission.ts';
import type { Answering } from './answers/answering.ts';
import { type ApiError, apiError, fieldError, refusalError } from './answers/api-error.ts';
import { isNamespace, NAMESPACE_IN_WORDS } from './namespaces.ts';
import type { ApiContext, ApiRequest, Operation } from './operation.ts';

/**
 * The node as a caller sees it. For a token that is restricted, other tasks do not exist, and neither do they for a
 * request whose path names another namespace.
 */
export function createAnswering(
  shared: Omit<ApiContext, 'caller' | 'asked'>,
  others: Omit<Answering, 'context'>,
): (caller: Caller, namespace?: string) => Answering {
  const known = new WeakMap<Caller, Answering>();
  const answeringFor = (caller: Caller, named?: string): Answering => {
    const { tags, namespace } = caller;
    const only = named ?? namespace;
    const reach = { ...(tags === null ? {} : { within: tags }), ...(only === null ? {} : { namespace: only }) };
    const isFree = tags === null && only === null;
    const node = isFree ? shared.node : createScopedNode(shared.node, reach, named);
    return { ...others, context: { ...shared, node, caller, asked: { by: caller.by } } };
  };
  return (caller, namespace) => {
    if (namespace !== undefined) return answeringFor(caller, namespace);
    const answering = known.get(caller) ?? answeringFor(caller);
    known.set(caller, answering);
    return answering;
  };
}

/** The lowest role that may use an operation. */
export const roleFor = ({ role, method }: Pick<Operation, 'role' | 'method'>): Role =>
  role ?? (method === 'GET' ? 'viewer' : 'editor');

export function refuseCaller(
  operation: Operation,
  { role, tags, namespace }: Caller,
  { params, query }: Pick<ApiRequest, 'params' | 'query'>,
): ApiError | null {
  const named = params.namespace;
  const needed = roleFor(operation);
  if (!hasRole(role, needed)) return apiError('forbidden', `this needs the role ${needed}, and your token has ${role}`);
  if (named !== undefined && !isNamespace(named))
    return fieldError('validation_failed', '/namespace', NAMESPACE_IN_WORDS);
  // The query was not checked yet, and may have a list in place of a text.
  const isByKey = String(params.task_id ?? query.task_id).startsWith('key:') || query.key !== undefined;
  if (isByKey && named === undefined && namespace !== null) return refusalError(namespaceRefusal(namespace));
  const isOther = named !== undefined && namespace !== null && namespace !== named;
  if (!isOther && (operation.ofAllTasks !== true || (tags === null && namespace === null))) return null;
  const only = [
    ...(namespace === null ? [] : [`in the namespace ${namespace}`]),
    ...(tags === null ? [] : [`with ${tags.join(', ')}`]),
  ].join(' ');
  const asked = isOther ? `about the namespace ${named}` : 'about all tasks';
  return apiError('forbidden', `this is ${asked}, and your token only reaches tasks ${only}`);
}
