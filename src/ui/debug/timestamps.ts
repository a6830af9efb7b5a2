import type { TraceIndex } from '../../trace/trace-index.ts';
import { formatDateTime } from '../components/relative-time.ts';

/**
 * Formats the time of a trace line: seconds since the start for a simulation, or the time of day in the selected zone
 * for a real cluster.
 */
export function formatTraceTime({ header }: TraceIndex, atMs: number): string {
  if (header.source === 'sim') return `${(atMs / 1_000).toFixed(3)} s`;
  return Number.isNaN(new Date(atMs).getTime()) ? '' : formatWithMillis(atMs).slice(11);
}

export const formatOptionalTimestamp = (atMs: number | null): string => (atMs === null ? '–' : formatWithMillis(atMs));

const formatWithMillis = (atMs: number): string =>
  `${formatDateTime(atMs)}.${new Date(atMs).toISOString().slice(20, 23)}`;
