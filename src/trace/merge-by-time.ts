/**
 * Merges lists by timestamp, preserving the order within each list. A node's timestamps may step back slightly, because
 * they are corrected against the other nodes' clocks.
 */
export function mergeByTime<Line extends { readonly atMs: number }>(
  lists: readonly (readonly Line[])[],
): readonly Line[] {
  const queues = lists.filter((list) => list.length > 0).map((list) => ({ list, next: 0 }));
  const all: Line[] = [];
  for (;;) {
    let first: { readonly queue: { next: number }; readonly line: Line } | null = null;
    for (const queue of queues) {
      const line = queue.list[queue.next];
      if (line !== undefined && (first === null || line.atMs < first.line.atMs)) first = { queue, line };
    }
    if (first === null) return all;
    first.queue.next += 1;
    all.push(first.line);
  }
}
