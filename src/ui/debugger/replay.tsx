import { useEffect, useState } from 'preact/hooks';
import { Alert } from '../components/alert.tsx';
import { useModule } from '../components/use-module.ts';
import type { PageContext } from '../page.ts';
import type { Debugger } from './debugger.ts';
import { fetchHistoricalTrace, type HistoricalTrace, type TraceLoadError } from './historical-trace.ts';
import type { PendingNavigation } from './leave-warning.ts';
import { parseReplayLink } from './replay-link.ts';
import { formatTimeRange } from './time-range.ts';
import { TraceView } from './trace-view.tsx';

/** The loading state of the historical trace that the page URL selects, or null if the URL selects none. */
export type ReplayState = HistoricalTrace | TraceLoadError | 'reading' | null;

/** Opens the historical trace that the URL selects, on mount and whenever the URL changes. */
export function useHistoricalTrace(
  page: PageContext,
  debug: Debugger,
  confirmLeave: (navigation: PendingNavigation) => void,
): ReplayState {
  const [past, setPast] = useState<ReplayState>(null);
  useEffect(() => {
    let latestRequest = 0;
    const read = async (): Promise<void> => {
      const link = parseReplayLink(location.hash);
      latestRequest += 1;
      const request = latestRequest;
      setPast(link === null ? null : 'reading');
      if (link === null) return;
      const found = await fetchHistoricalTrace(page.client, link, debug.showsHeartbeats);
      if (request !== latestRequest) return;
      if ('lines' in found && found.lines.length > 0)
        debug.openHistorical(found.header, found.lines, formatTimeRange(found));
      setPast(found);
    };
    const onHashChange = (): void => {
      if (debug.unsavedLines === 0 || parseReplayLink(location.hash) === null) void read();
      else confirmLeave({ confirmLabel: 'Open the replay', proceed: () => void read() });
    };
    void read();
    addEventListener('hashchange', onHashChange);
    const unsubscribe = page.session.subscribe(() => {
      if (page.session.refusal() === null && debug.trace === null) void read();
    });
    return () => {
      latestRequest += 1;
      removeEventListener('hashchange', onHashChange);
      unsubscribe();
    };
  }, [page, debug, confirmLeave]);
  // The nodes omit heartbeats, so the toggle reloads the open time range.
  useEffect(() => {
    const { trace, source, showsHeartbeats } = debug;
    const link = parseReplayLink(location.hash);
    if (source !== 'past' || link?.about !== 'time') return;
    let isCurrent = true;
    void fetchHistoricalTrace(page.client, link, showsHeartbeats).then((found) => {
      if (!isCurrent || debug.trace !== trace) return;
      if ('lines' in found) debug.openHistorical(found.header, found.lines, formatTimeRange(found));
      setPast(found);
    });
    return () => {
      isCurrent = false;
    };
  }, [page, debug, debug.showsHeartbeats]);
  return past;
}

interface ReplayProps {
  readonly debug: Debugger;
  readonly past: Exclude<ReplayState, null>;
}

const loadReplay = () => import('./replay-view.tsx');

/** Replays a historical trace as a narration, beside its actors. */
export function ReplayView({ debug, past }: ReplayProps) {
  const module = useModule(loadReplay);
  if (past === 'reading' || module === null) return <p class="quiet">Loading the trace from the nodes …</p>;
  if (!('lines' in past))
    return (
      <Alert kind="bad" title={past.title}>
        {past.detail}
      </Alert>
    );
  if (module === 'failed') return <p class="quiet">The replay could not be loaded. Reload the page.</p>;
  const { Replay } = module;
  if (past.lines.length === 0 || debug.trace === null) return <Replay past={past} />;
  return (
    <TraceView
      key={debug.openCount}
      debug={debug}
      trace={debug.trace}
      renderReplay={(selectLine) => <Replay past={past} onSelect={selectLine} />}
    />
  );
}
