/**
 * Orders items so that each one follows those whose keys it names. Otherwise they keep their order. A name that no item
 * has is ignored, and the items of a cycle come in any order.
 */
export function sortByDependencies<Item>(
  items: readonly Item[],
  keyOf: (item: Item) => string | null | undefined,
  dependenciesOf: (item: Item) => readonly string[],
): readonly Item[] {
  const byKey = Map.groupBy(items, keyOf);
  const sorted: Item[] = [];
  const visited = new Set<Item>();
  // A stack instead of recursion, because a chain can be as long as the input.
  const stack = items.toReversed().map((item) => ({ item, isExpanded: false }));
  for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
    const { item, isExpanded } = top;
    if (isExpanded) sorted.push(item);
    if (visited.has(item)) continue;
    visited.add(item);
    stack.push({ item, isExpanded: true });
    for (const key of dependenciesOf(item).toReversed())
      for (const earlier of byKey.get(key)?.toReversed() ?? []) stack.push({ item: earlier, isExpanded: false });
  }
  return sorted;
}
