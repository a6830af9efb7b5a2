/**
 * The simulator's discrete event queue, ordered by virtual time. Events with the same time run in the order in which
 * they were scheduled.
 */
export interface EventQueue {
  readonly nowMs: number;
  readonly size: number;
  /** The time of the next event, or Infinity if the queue is empty. */
  readonly nextMs: number;
  after(delayMs: number, run: () => void): void;
  /** Advances time to the next event and runs it. Returns false if the queue is empty. */
  step(): boolean;
}

interface ScheduledEvent {
  readonly atMs: number;
  readonly sequence: number;
  readonly run: () => void;
}

export function createEventQueue(): EventQueue {
  const heap: ScheduledEvent[] = [];
  let nowMs = 0;
  let sequence = 0;

  return {
    get nowMs() {
      return nowMs;
    },
    get size() {
      return heap.length;
    },
    get nextMs() {
      return heap[0]?.atMs ?? Number.POSITIVE_INFINITY;
    },
    after(delayMs, run) {
      sequence += 1;
      push(heap, { atMs: nowMs + Math.max(0, delayMs), sequence, run });
    },
    step() {
      const next = pop(heap);
      if (next === undefined) return false;
      nowMs = next.atMs;
      next.run();
      return true;
    },
  };
}

const isBefore = (a: ScheduledEvent, b: ScheduledEvent): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence);

function push(heap: ScheduledEvent[], event: ScheduledEvent): void {
  let at = heap.length;
  heap.push(event);
  while (at > 0) {
    const parentAt = (at - 1) >> 1;
    const parent = heap[parentAt];
    if (parent === undefined || !isBefore(event, parent)) break;
    heap[at] = parent;
    at = parentAt;
  }
  heap[at] = event;
}

function pop(heap: ScheduledEvent[]): ScheduledEvent | undefined {
  const first = heap[0];
  const last = heap.pop();
  if (first === undefined || last === undefined || heap.length === 0) return first;
  let at = 0;
  for (;;) {
    let childAt = 2 * at + 1;
    let child = heap[childAt];
    if (child === undefined) break;
    const right = heap[childAt + 1];
    if (right !== undefined && isBefore(right, child)) {
      child = right;
      childAt += 1;
    }
    if (!isBefore(child, last)) break;
    heap[at] = child;
    at = childAt;
  }
  heap[at] = last;
  return first;
}
