import { useEffect, useState } from 'preact/hooks';
import type { PageContext } from '../page.ts';
import type { Debugger, TraceSource } from './debugger.ts';
import { changeFragment, parseFragment } from './fragment.ts';
import { fetchHistoricalTrace, type HistoricalTrace, type TraceLoadError } from './historical-trace.ts';
import type { PendingNavigation } from './leave-warning.ts';
import { type TraceBatch, watchTraces } from './live-trace.ts';
import { parseReplayLink, toReplayFields } from './replay-link.ts';
import { formatTimeRange } from './time-range.ts';
import { parseLinePosition } from './trace-position.ts';
import { getHash, replaceHash, useHash } from './use-hash.ts';

/** Opens the trace that the URL fragment selects. */

export const LIVE_HASH = '#live';

/** Returns null if the fragment selects the live actors instead of a trace. */
export function parseTraceSource(hash: string): TraceSource | null {
  const fields = parseFragment(hash);
  if (parseReplayLink(hash) !== null) return 'past';
  return fields.has('live') ? 'live' : fields.has('trace') ? 'file' : null;
}

/** The trace goes on while the user looks at the live actors. */
export function useLiveTrace({ client }: PageContext, debug: Debugger, isSelected: boolean): void {
  const isLive = debug.source === 'live';
  useEffect(() => {
    if (isSelected && debug.source !== 'live') debug.watch();
  }, [debug, isSelected]);
  useEffect(() => {
    if (!isLive) return;
    let linked = parseLinePosition(parseFragment(getHash()).get('line'));
    const received = (batch: TraceBatch): void => {
      const atMs = linked?.atMs;
      linked = null;
      if (atMs === undefined || batch.lines.some((line) => line.atMs === atMs)) {
        debug.appendLive(batch);
        return;
      }
      // The line of a shared link has left the live trace, so the replay of its time shows it.
      const view = parseFragment(getHash()).get('view') ?? 'messages';
      debug.close();
      replaceHash(changeFragment(getHash(), { live: null, ...toReplayFields(atMs), view }));
    };
    return watchTraces(
      client,
      { received, onError: debug.setConnectionError.bind(debug) },
      () => document.hidden,
      () => ({ heartbeats: parseFragment(debug.hash).has('heartbeats') }),
    ).stop;
  }, [client, debug, isLive]);
}

export type ReplayState = HistoricalTrace | TraceLoadError | 'reading';

export function useHistoricalTrace(
  { client, session }: PageContext,
  debug: Debugger,
  confirmLeave: (navigation: PendingNavigation) => void,
): ReplayState {
  const hash = useHash();
  const link = parseReplayLink(hash);
  const range = JSON.stringify(link);
  const heartbeats = parseFragment(hash).has('heartbeats');
  const [loaded, setLoaded] = useState<{ readonly range: string; readonly past: ReplayState } | null>(null);
  useEffect(() => {
    if (link === null) return setLoaded(null);
    if (debug.unsavedLines > 0) {
      replaceHash(debug.hash);
      const proceed = (): void => {
        debug.close();
        replaceHash(hash);
      };
      return confirmLeave({ confirmLabel: 'Open the replay', proceed });
    }
    let isCurrent = true;
    const read = async (): Promise<void> => {
      const past = await fetchHistoricalTrace(client, link, heartbeats);
      if (!isCurrent) return;
      if ('lines' in past && past.lines.length > 0)
        debug.openHistorical(past.header, past.lines, formatTimeRange(past));
      setLoaded({ range, past });
    };
    void read();
    const unsubscribe = session.subscribe(() => {
      if (session.refusal() === null && debug.trace === null) void read();
    });
    return () => {
      isCurrent = false;
      unsubscribe();
    };
  }, [client, session, debug, confirmLeave, range, heartbeats]);
  return loaded?.range === range ? loaded.past : 'reading';
}
