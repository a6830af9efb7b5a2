import type { LeaderMark, PeerBatch, SchedulingPeriod } from './transport.ts';

/** Every heartbeat has a mark. It usually trails the scheduling period by a moment, and then only that lag is sent. */
export const shortenMark = (
  mark: LeaderMark | null,
  scheduling?: SchedulingPeriod | null,
): LeaderMark | number | null =>
  mark && mark.term === scheduling?.term ? scheduling.throughMs - mark.throughMs : mark;

export function readMark({ led = null, scheduling }: Pick<PeerBatch, 'led' | 'scheduling'>): LeaderMark | null {
  if (typeof led !== 'number') return led;
  return scheduling === undefined ? null : { term: scheduling.term, throughMs: scheduling.throughMs - led };
}
