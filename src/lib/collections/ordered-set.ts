/** Operations that use the insertion order of a Set as a queue. */

export const first = <T>(set: ReadonlySet<T>): T | undefined =>
  set.size === 0 ? undefined : set.values().next().value;

export function takeFirst<T>(set: ReadonlySet<T>, count: number): readonly T[] {
  const few: T[] = [];
  for (const item of set) if (few.push(item) >= count) break;
  return few;
}

export function moveToEnd<T>(set: Set<T>, item: T): void {
  if (set.size > 1 && set.delete(item)) set.add(item);
}
