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

export const hasAfter = (item: unknown): boolean => (item as { readonly after?: unknown } | null)?.after != null;

/** Returns the positions of the items in the order in which they are written. */
export function sortUpstreamFirst(items: readonly unknown[]): readonly number[] {
  const sorted = sortByDependencies(
    items.map(readLinks),
    ({ key }) => key,
    ({ after }) => after,
  );
  return sorted.map(({ at }) => at);
}
