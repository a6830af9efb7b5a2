import { Wifi, WifiOff } from 'lucide-preact';
import { isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { type LiveConnectionState, type LiveEvents, useLiveState } from './live-events.ts';

const LABEL_BY_STATE: Readonly<Record<LiveConnectionState, string>> = {
  off: 'not live',
  connecting: 'connecting',
  live: 'live',
  broken: 'reconnecting',
};

/** Shows whether the dashboard receives live updates. It is not a badge, because those show the states of runs. */
export function ConnectionStatus({ events }: { readonly events: LiveEvents }) {
  const state = useLiveState(events);
  const isStale = isLeaderless(useLastKnownStatus()) && state === 'live';
  const Icon = state === 'live' ? Wifi : WifiOff;
  return (
    <span role="status" class={`connection small ${isStale || state === 'broken' ? 'tone-warn' : 'quiet'}`}>
      <Icon size={13} role="img" aria-label="Dashboard connection" />
      {isStale ? 'no leader' : LABEL_BY_STATE[state]}
    </span>
  );
}
