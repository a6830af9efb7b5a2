import { Badge } from '../components/badge.tsx';
import { isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { type LiveConnectionState, type LiveEvents, useLiveState } from './live-events.ts';

const BADGE_BY_STATE: Readonly<Record<LiveConnectionState, readonly [tone: 'good' | 'warn' | 'idle', words: string]>> =
  {
    off: ['idle', 'not live'],
    connecting: ['idle', 'connecting'],
    live: ['good', 'live'],
    broken: ['warn', 'reconnecting'],
  };

/** Shows whether the page receives live updates. */
export function LiveBadge({ events }: { readonly events: LiveEvents }) {
  const state = useLiveState(events);
  const isStale = isLeaderless(useLastKnownStatus()) && state === 'live';
  const [tone, label] = isStale ? (['warn', 'no leader'] as const) : BADGE_BY_STATE[state];
  return (
    <span role="status">
      <Badge tone={tone}>{label}</Badge>
    </span>
  );
}
