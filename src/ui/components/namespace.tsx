import type { ApiClient } from '../api/client.ts';
import type { ResponseOf } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { useUser } from './permission.tsx';
import { createSharedPreference } from './preferences.ts';

/** The namespace that all pages are filtered by. The choice is stored per tab, and the empty string means all. */
const selected = createSharedPreference('xcron-namespace', (text) => text ?? '', 'sessionStorage');
const REFRESH_INTERVAL_MS = 60_000;

/** Returns the selected namespace, and re-renders the component when it changes. */
export function useSelectedNamespace(): string {
  const namespace = selected.use();
  // A choice that was made with another token does not apply to a token that belongs to a namespace.
  return (useUser()?.namespace ?? null) === null ? namespace : '';
}

/** Scopes an API path, such as `v1/tasks`, to a namespace. The empty string leaves the path as it is. */
export const scopePath = (namespace: string, path: string): string =>
  namespace === '' ? path : path.replace('v1/', () => `v1/namespaces/${encodeURIComponent(namespace)}/`);

/** Scopes an API path to the selected namespace. */
export const useNamespacedPath = (path: string): string => scopePath(useSelectedNamespace(), path);

/** Offers the namespaces that exist. A token that belongs to a namespace has no choice. */
export function NamespaceSwitcher({ client }: { readonly client: ApiClient }) {
  const user = useUser();
  const namespace = useSelectedNamespace();
  const path = user !== null && user.namespace === null ? 'v1/namespaces' : null;
  const { value } = useFetch<ResponseOf<'listNamespaces'>>(client, path, {}, REFRESH_INTERVAL_MS);
  const names = new Set([...(value?.items ?? []).map(({ name }) => name), ...(namespace === '' ? [] : [namespace])]);
  if (names.size === 0) return null;
  return (
    <select
      class="input namespace-switcher"
      aria-label="Show namespace"
      value={namespace}
      onChange={(event) => selected.set(event.currentTarget.value)}
    >
      <option value="">All namespaces</option>
      {[...names].map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}
