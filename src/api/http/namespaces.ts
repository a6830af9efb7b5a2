import { NAMESPACE_PATTERN } from '../../tasks/namespaced-key.ts';
import type { ApiRoute } from './route.ts';

/** The format of a namespace name. Each namespace has its own tasks and keys. */

export { NAMESPACE_PATTERN };
export const NAMESPACE_FORMAT_MESSAGE =
  'must have 1 to 64 letters, digits, dots, hyphens and underscores, and begin with a letter or a digit';

/** Chooses among the namespaces of a person if neither the path nor the query names one. API tokens ignore it. */
export const NAMESPACE_HEADER = 'xcron-namespace';
/** The value of that header for a request that must not omit any of the person's namespaces. */
export const ALL_NAMESPACES = '*';

const NAMESPACE = new RegExp(NAMESPACE_PATTERN);
export const isNamespace = (name: string): boolean => NAMESPACE.test(name);

const TASK_RELATED_PATH =
  /^\/v1\/(?:tasks|jobs|executions(?!\/)|dead-letters|missed|report|running|events|receivers|job-types|workers|schedule\/preview|calendars|notifications)\b/;

/** Scopes a task-related path to a namespace. Other paths are returned unchanged. */
export const addNamespaceToPath = (namespace: string, path: string): string =>
  TASK_RELATED_PATH.test(path) ? path.replace('/v1', `/v1/namespaces/${namespace}`) : path;

/** Returns a namespaced copy of every task-related route. */
export const toNamespacedRoutes = (routes: readonly ApiRoute[]): readonly ApiRoute[] =>
  routes
    .filter(({ path }) => TASK_RELATED_PATH.test(path))
    .map((route) => ({
      ...route,
      id: `${route.id}OfNamespace`,
      path: addNamespaceToPath('{namespace}', route.path),
    }));
