import type { TraceRecord } from '../../trace/format.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';

/**
 * A link names a trace line as `TIME:NODE:OFFSET`, because its index depends on when the trace was loaded. The offset
 * counts the node's earlier lines with the same time.
 */
const POSITION_PATTERN = /^(\d{1,15}(?:\.\d+)?):(.*):(\d+)$/;

export interface LinePosition {
  readonly atMs: number;
  readonly node: string;
  readonly offset: number;
}

export function parseLinePosition(text: string | null): LinePosition | null {
  const [, atMs, node = '', offset] = POSITION_PATTERN.exec(text ?? '') ?? [];
  return atMs === undefined ? null : { atMs: Number(atMs), node, offset: Number(offset) };
}

export function formatLinePosition(trace: TraceIndex, lineIndex: number): string | null {
  const line = trace.line(lineIndex);
  return line ? `${line.atMs}:${line.node ?? ''}:${listLinesAt(trace, line).indexOf(lineIndex)}` : null;
}

/** Returns the indexes of a node's lines with one time. Node clocks differ, so the lines are not strictly ordered. */
export function listLinesAt(trace: TraceIndex, { atMs, node = '' }: Pick<TraceRecord, 'atMs' | 'node'>): number[] {
  const found: number[] = [];
  for (let lineIndex = trace.first; lineIndex < trace.end; lineIndex += 1) {
    const line = trace.line(lineIndex);
    if (line?.atMs === atMs && (line.node ?? '') === node) found.push(lineIndex);
  }
  return found;
}
