import type { ApiRoute } from './route.ts';

type RouteKey = Pick<ApiRoute, 'path' | 'method'>;

/** Maps each path to its supported methods, to choose between 404 and 405. */
interface PathTable {
  /**
   * Returns the methods allowed for a URL, or none if the path does not exist. `*` means all paths (RFC 9110, section
   * 9.3.7).
   */
  allowedMethods(url: string): readonly string[];
  /**
   * Methods that a static path does not support, but a matching parameterized path does. They must be rejected
   * explicitly, or `GET /v1/tasks/bulk` would look up a task named `bulk`.
   */
  readonly unsupported: readonly RouteKey[];
}

export function createPathTable(routes: readonly RouteKey[], basePath: string): PathTable {
  const methods = new Map<string, RouteKey['method'][]>();
  for (const { path, method } of routes) methods.set(path, [...(methods.get(path) ?? []), method]);
  const patterns = [...methods]
    .filter(([path]) => path.includes('{'))
    .map(([path, supported]) => ({ pattern: new RegExp(`^${path.replace(/\{\w+\}/g, '[^/]+')}$`), supported }));
  const methodsByPattern = (path: string): readonly RouteKey['method'][] =>
    patterns.find(({ pattern }) => pattern.test(path))?.supported ?? [];

  function declaredMethods(url: string): readonly RouteKey['method'][] {
    if (url === '*') return [...new Set([...methods.values()].flat())];
    const [path = ''] = url.split('?', 1);
    if (!path.startsWith(basePath)) return [];
    const rest = path.slice(basePath.length);
    return methods.get(rest) ?? methodsByPattern(rest);
  }

  return {
    allowedMethods: (url) => declaredMethods(url).flatMap((method) => (method === 'GET' ? ['GET', 'HEAD'] : method)),
    unsupported: [...methods]
      .filter(([path]) => !path.includes('{'))
      .flatMap(([path, supported]) =>
        methodsByPattern(path)
          .filter((method) => !supported.includes(method))
          .map((method) => ({ path, method })),
      ),
  };
}
