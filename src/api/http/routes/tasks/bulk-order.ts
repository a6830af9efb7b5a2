import { sortByDependencies } from '../../../../lib/collections/dependency-order.ts';
import { UPSTREAM_KEYS_MAX } from '../../../../tasks/limits.ts';

/** The links between the items of one bulk write. The items are not validated yet. */

interface ItemLinks {
  readonly at: number;
  readonly key: string | null;
  readonly after: readonly string[];
}

function readLinks(item: unknown, at: number): ItemLinks {
  const { key, after } = (item ?? {}) as { readonly key?: unknown; readonly after?: unknown };
  const keys = Array.isArray(after) ? after.slice(0, UPSTREAM_KEYS_MAX).filter((one) => typeof one === 'string') : [];
  return { at, key: typeof key === 'string' ? key : null, after: keys };
}

const hasAfter = (item: unknown): boolean => (item as { readonly after?: unknown } | null)?.after != null;

function sortItems(items: readonly unknown[]): readonly ItemLinks[] {
  return sortByDependencies(
    items.map(readLinks),
    ({ key }) => key,
    ({ after }) => after,
  );
}

/** Returns the positions of the items in the order in which they are written: upstream tasks first. */
export const orderBulkItems = (items: readonly unknown[]): readonly number[] =>
  items.some(hasAfter) ? sortItems(items).map(({ at }) => at) : [...items.keys()];

/**
 * Lists the keys that a dry run may assume, because the request writes them before every item that names them. That
 * leaves out one key of each cycle, so the dry run refuses what the write would refuse.
 */
export function listUpstreamKeys(items: readonly unknown[]): readonly string[] {
  if (!items.some(hasAfter)) return [];
  const named = new Set<string>();
  const keys: string[] = [];
  for (const { key, after } of sortItems(items)) {
    for (const one of after) named.add(one);
    if (key !== null && !named.has(key)) keys.push(key);
  }
  return keys;
}
