import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { Alert } from '../components/alert.tsx';
import { pluralize } from '../components/numbers.ts';
import { formatDateTime } from '../components/relative-time.ts';
import type { PageContext } from '../page.ts';
import { SequenceDiagram } from '../sandbox/moments.tsx';
import { NodeHeader } from '../sandbox/node-card.tsx';
import { getNodeStyle } from '../sandbox/node-labels.ts';
import { PlaybackControls } from '../sandbox/playback-controls.tsx';
import type { Debugger } from './debugger.ts';
import { fetchHistoricalTrace, type HistoricalTrace, type TraceLoadError } from './historical-trace.ts';
import type { PendingNavigation } from './leave-warning.ts';
import { parseReplayLink } from './replay-link.ts';
import { narrateReplay } from './replay-narration.ts';
import { formatTraceTime } from './timestamps.ts';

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
        debug.openHistorical(found.header, found.lines, formatTimeRange(found), found.run);
      setPast(found);
    };
    const onHashChange = (): void => {
      if (debug.unsavedLines === 0) void read();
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
      if ('lines' in found) debug.replaceHistorical(found.header, found.lines);
      setPast(found);
    });
    return () => {
      isCurrent = false;
    };
  }, [page, debug, debug.showsHeartbeats]);
  return past;
}

const formatTimeRange = ({ fromMs, toMs }: Pick<HistoricalTrace, 'fromMs' | 'toMs'>): string =>
  `${formatDateTime(fromMs)} to ${formatDateTime(toMs).slice(11)}`;

interface ReplayProps {
  readonly debug: Debugger;
  readonly past: Exclude<ReplayState, null>;
  /** The state machine and trace panels. */
  readonly children: ComponentChildren;
}

/** Replays a historical trace as a narration, with the state machines and trace lines below it. */
export function ReplayView({ debug, past, children }: ReplayProps) {
  if (past === 'reading') return <p class="quiet">Loading the trace from the nodes …</p>;
  if (!('lines' in past))
    return (
      <Alert kind="bad" title={past.title}>
        {past.detail}
      </Alert>
    );
  const { unreachableNodes, skipped, lines } = past;
  const isRunRetained = past.run === null || debug.matches.length > 0;
  return (
    <>
      {unreachableNodes.length === 0 ? null : (
        <Alert
          kind="warn"
          title={`${unreachableNodes.join(', ')} ${unreachableNodes.length === 1 ? 'is' : 'are'} currently unreachable`}
        >
          What {unreachableNodes.length === 1 ? 'it' : 'they'} did is known only from the traces of the other nodes.
        </Alert>
      )}
      {skipped === 0 ? null : (
        <Alert kind="quiet" title={`${pluralize(skipped, 'line', 'lines')} omitted because of the size limit`}>
          Elections and votes have priority, so mostly ordinary steps are missing.
        </Alert>
      )}
      {lines.length > 0 && isRunRetained ? null : (
        <Alert
          kind="quiet"
          title={`No trace is retained for ${past.run === null ? formatTimeRange(past) : 'this run'}`}
        >
          Nodes retain election traces for a day and other traces for a few minutes, until they restart.
          {past.run === null ? '' : ' A busy node retains only a sample, without the data of large entries.'}
        </Alert>
      )}
      {lines.length === 0 ? null : (
        <NarratedReplay key={`${past.fromMs} ${past.toMs}`} debug={debug} past={past}>
          {children}
        </NarratedReplay>
      )}
    </>
  );
}

function NarratedReplay({ debug, past, children }: ReplayProps & { readonly past: HistoricalTrace }) {
  const { header, lines, run, coverage, fromMs } = past;
  const { moments, arrows } = useMemo(
    () => narrateReplay(header.nodes, lines, coverage, fromMs),
    [header, lines, coverage, fromMs],
  );
  const [shown, setShown] = useState(1);
  const [isPlaying, setPlaying] = useState(false);
  const hasNarration = moments.length > 1;
  const [isOpen, setOpen] = useState(run !== null || !hasNarration);
  const { trace } = debug;
  const last = moments[shown - 1] ?? moments.at(-1);
  const show = (count: number): void => {
    setShown(count);
    debug.goToLine(moments[count - 1]?.line ?? 0);
  };
  if (trace === null) return null;
  return (
    <>
      {last === undefined || (run !== null && !hasNarration) ? null : (
        <div class="card world world-past" style={{ '--lanes': last.nodes.length }}>
          <div class="nodes">
            {last.nodes.map((seen) => (
              <section key={seen.node} class={`node look-${getNodeStyle(seen)}`} aria-labelledby={`node-${seen.node}`}>
                <NodeHeader status={seen} />
              </section>
            ))}
          </div>
          <SequenceDiagram
            moments={moments.slice(0, shown)}
            arrows={arrows}
            clock={(atMs) => formatTraceTime(trace, atMs)}
          />
          <PlaybackControls
            sentence={last.sentence}
            isAtStart={shown === 1}
            isAtEnd={shown >= moments.length}
            isFinished={shown >= moments.length}
            isPlaying={isPlaying}
            setPlaying={setPlaying}
            next={() => show(shown + 1)}
            back={() => show(shown - 1)}
            restart={() => show(1)}
          />
        </div>
      )}
      {arrows.some(({ hasNoData, isLost, sentAt }) => (hasNoData === true || isLost) && sentAt < shown) ? (
        <p class="quiet small">
          A grey dotted line means no data: the receiver’s trace is missing, so the message may have arrived. A cross
          marks a lost message: the receiver’s trace is complete and does not contain it.
        </p>
      ) : null}
      <details class="inside" open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>Details: state machines and all retained messages</summary>
        {isOpen ? <div class="debugger">{children}</div> : null}
      </details>
    </>
  );
}
