import type { TraceRecord } from '../../trace/format.ts';
import { listMessages } from './narration/message-arrows.ts';

/**
 * Returns the line indexes in time order, adjusted so that no message is received before it was sent. Node
 * clocks differ by a few milliseconds (more under load), and an election takes only a few.
 */
export function sortCausally(lines: readonly TraceRecord[]): readonly number[] {
  const steps = lines.map((line, lineIndex) => ({ lineIndex, node: line.node ?? '', ...listMessages(line) }));
  const sent = steps.flatMap((step) => step.sent);
  const copies = Map.groupBy(sent, ({ key }) => key);
  const countsByKey = new Map([...copies].map(([key, { length }]) => [key, { total: length, sent: 0, got: 0 }]));
  const isUnsent = ({ key }: { readonly key: string }): boolean => {
    const counts = countsByKey.get(key);
    return counts !== undefined && counts.sent <= counts.got && counts.sent < counts.total;
  };
  // The next line of each node is at the end of its stack.
  const stacks = Map.groupBy(steps.toReversed(), ({ node }) => node);
  const order: number[] = [];
  for (;;) {
    const heads = [...stacks.values()].flatMap((stack) => stack.slice(-1)).sort((a, b) => a.lineIndex - b.lineIndex);
    const first = heads.find(({ got }) => !got.some(isUnsent)) ?? heads[0];
    if (first === undefined) return order;
    stacks.get(first.node)?.pop();
    order.push(first.lineIndex);
    for (const side of ['sent', 'got'] as const)
      for (const { key } of first[side]) {
        const counts = countsByKey.get(key);
        if (counts !== undefined) counts[side] += 1;
      }
  }
}
