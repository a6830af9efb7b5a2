import { Wifi, WifiOff } from 'lucide-preact';
import { isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { useLogin } from '../components/permission.tsx';
import { type LiveConnectionState, type LiveEvents, useLiveState } from './live-events.ts';

const LABEL_BY_STATE: Readonly<Record<LiveConnectionState, string>> = {
  off: 'not live',
  connecting: 'connecting',
  live: 'live',
  broken: 'reconnecting',
};

const LABEL_BY_LOGIN = { valid: null, expired: 'signed out', no_role: 'no access' } as const;

/** Shows whether the dashboard receives live updates. It is not a badge, because those show the states of runs. */
export function ConnectionStatus({ events }: { readonly events: LiveEvents }) {
  const state = useLiveState(events);
  const isStale = isLeaderless(useLastKnownStatus()) && state === 'live';
  // An open stream can outlast the proxy's session, but the page can then read nothing that the events announce.
  const loginLabel = LABEL_BY_LOGIN[useLogin().kind];
  const warning = loginLabel ?? (isStale ? 'no leader' : null);
  const Icon = state === 'live' && loginLabel === null ? Wifi : WifiOff;
  return (
    <span role="status" class={`connection small ${warning !== null || state === 'broken' ? 'tone-warn' : 'quiet'}`}>
      <Icon size={13} role="img" aria-label="Dashboard connection" />
      {warning ?? LABEL_BY_STATE[state]}
    </span>
  );
}
