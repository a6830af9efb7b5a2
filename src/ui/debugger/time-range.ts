import { formatDateTime } from '../components/relative-time.ts';
import type { HistoricalTrace } from './historical-trace.ts';

export function formatTimeRange({ fromMs, toMs }: Pick<HistoricalTrace, 'fromMs' | 'toMs'>): string {
  const from = formatDateTime(fromMs);
  const to = formatDateTime(toMs);
  const isSameDay = from.slice(0, 10) === to.slice(0, 10);
  return `${from} to ${isSameDay ? to.slice(11) : to}`;
}
