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

interface WriteOrder {
  /** The positions of the items in the order in which they are written. */
  readonly order: readonly number[];
  /** The positions of the items that wait for each other. */
  readonly inCycle: ReadonlySet<number>;
}

export function sortUpstreamFirst(items: readonly unknown[]): WriteOrder {
  if (!items.some(hasAfter)) return { order: [...items.keys()], inCycle: new Set() };
  const sorted = sortByDependencies(
    items.map(readLinks),
    ({ key }) => key,
    ({ after }) => after,
  );
  return { order: sorted.map(({ at }) => at), inCycle: findCycleMembers(sorted) };
}

/** Only a cycle makes an item wait for a later one. Its members lie on the paths from that later item back to it. */
function findCycleMembers(sorted: readonly ItemLinks[]): ReadonlySet<number> {
  const firstAt = new Map(sorted.map(({ key }, position) => [key, position] as const).toReversed());
  const awaited = new Set<string | null>();
  const blocked = new Set<string | null>();
  for (const [position, { key, after }] of sorted.entries()) {
    const later = after.filter((one) => (firstAt.get(one) ?? 0) > position);
    for (const one of later) awaited.add(one);
    if (later.length > 0 || after.some((one) => blocked.has(one))) blocked.add(key);
  }
  const members = new Set<number>();
  for (const { at, key, after } of sorted.toReversed()) {
    if (!awaited.has(key) || !blocked.has(key)) continue;
    members.add(at);
    for (const one of after) awaited.add(one);
  }
  return members;
}
