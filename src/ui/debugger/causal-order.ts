import type { TraceRecord } from '../../trace/format.ts';
import { listMessages } from './narration/message-arrows.ts';

interface MessageCounts {
  total: number;
  sent: number;
  got: number;
}

/**
 * Returns the line indexes in time order, adjusted so that no message is received before it was sent. Node
 * clocks differ by a few milliseconds (more under load), and an election takes only a few.
 */
export function sortCausally(lines: readonly TraceRecord[]): readonly number[] {
  const queues = new Map<string, number[]>();
  const messages = new Map<string, MessageCounts>();
  for (const [lineIndex, line] of lines.entries()) {
    const queue = queues.get(line.node ?? '') ?? [];
    queues.set(line.node ?? '', queue);
    queue.push(lineIndex);
    for (const { key } of listMessages(line).sent) {
      const counts = messages.get(key) ?? { total: 0, sent: 0, got: 0 };
      counts.total += 1;
      messages.set(key, counts);
    }
  }
  const isTooEarly = (line: TraceRecord): boolean =>
    listMessages(line).got.some(({ key }) => {
      const { total, sent, got } = messages.get(key) ?? { total: 0, sent: 0, got: 0 };
      return sent <= got && sent < total;
    });
  const cursors = [...queues.values()].map((lineIndexes) => ({ lineIndexes, next: 0 }));
  const order: number[] = [];
  while (order.length < lines.length) {
    const heads = cursors
      .filter(({ lineIndexes, next }) => next < lineIndexes.length)
      .sort((one, other) => (one.lineIndexes[one.next] ?? 0) - (other.lineIndexes[other.next] ?? 0));
    const first =
      heads.find(({ lineIndexes, next }) => !isTooEarly(lines[lineIndexes[next] ?? 0] as TraceRecord)) ?? heads[0];
    const lineIndex = first?.lineIndexes[first.next];
    if (first === undefined || lineIndex === undefined) break;
    first.next += 1;
    order.push(lineIndex);
    const line = lines[lineIndex] as TraceRecord;
    for (const { key } of listMessages(line).sent) (messages.get(key) as MessageCounts).sent += 1;
    for (const { key } of listMessages(line).got) {
      const counts = messages.get(key);
      if (counts !== undefined) counts.got += 1;
    }
  }
  return order;
}
