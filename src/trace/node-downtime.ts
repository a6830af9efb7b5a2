import type { TraceIndex } from './trace-index.ts';

/** A period in which a node was down or unreachable, so the trace has no data for it. */
export interface NodeDowntime {
  /** The kind of the note that reported the downtime. */
  readonly kind: string;
  /**
   * The index of the line that starts the downtime. `to` is the index of the line that ends it, or null if the node is
   * still down.
   */
  readonly from: number;
  readonly fromMs: number;
  readonly to: number | null;
  readonly toMs: number | null;
}

const DOWN_NOTE_KINDS: ReadonlySet<string> = new Set(['does not answer', 'is not seen', 'stopped']);
const UP_NOTE_KINDS: ReadonlySet<string> = new Set(['answers again', 'is seen again', 'started', 'was started again']);

export function findNodeDowntimes(trace: TraceIndex, node: string): readonly NodeDowntime[] {
  const downtimes: NodeDowntime[] = [];
  let open: NodeDowntime | null = null;
  for (const lineIndex of trace.notes) {
    const line = trace.line(lineIndex);
    if (line?.what !== 'note' || line.node !== node) continue;
    const { kind, atMs } = line;
    if (open === null && DOWN_NOTE_KINDS.has(kind))
      open = { kind, from: lineIndex, fromMs: atMs, to: null, toMs: null };
    else if (open !== null && UP_NOTE_KINDS.has(kind)) {
      downtimes.push({ ...open, to: lineIndex, toMs: atMs });
      open = null;
    }
  }
  if (open !== null) return [...downtimes, open];
  const silence = findLeaderSilence(trace, node);
  const isReported = silence === null || downtimes.some(({ to }) => to !== null && to > silence.from);
  return isReported ? downtimes : [...downtimes, silence];
}

/** A killed leader leaves no note in a stored trace, so it would appear to lead beside its successor. */
function findLeaderSilence(trace: TraceIndex, node: string): NodeDowntime | null {
  const spans = trace.spansOf(node);
  const led = spans.findLast(({ role }) => role === 'leader');
  if (led === undefined) return null;
  const next = spans[spans.indexOf(led) + 1];
  const [successor] = trace.nodes
    .flatMap((peer) => trace.spansOf(peer).find(({ role, term }) => role === 'leader' && term > led.term) ?? [])
    .sort((one, other) => one.from - other.from);
  if (successor === undefined || led.lastMs >= successor.fromMs) return null;
  if (next !== undefined && next.from < successor.from) return null;
  const { from, fromMs } = successor;
  return { kind: 'is not seen', from, fromMs, to: next?.from ?? null, toMs: next?.fromMs ?? null };
}

export const isDownAt = ({ from, to }: NodeDowntime, lineIndex: number): boolean =>
  from <= lineIndex && (to === null || lineIndex < to);

export const findDowntimeAt = (trace: TraceIndex, node: string, lineIndex: number): NodeDowntime | undefined =>
  findNodeDowntimes(trace, node).find((downtime) => isDownAt(downtime, lineIndex));
