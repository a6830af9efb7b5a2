import type { ComponentChildren } from 'preact';
import { useCallback, useEffect, useErrorBoundary, useRef, useState } from 'preact/hooks';
import { Alert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { Dialog } from '../components/dialog.tsx';
import { FormField } from '../components/field.tsx';
import { PageLayout } from '../components/layout.tsx';
import { pluralize } from '../components/numbers.ts';
import { EmptyState } from '../components/placeholders.tsx';
import { useDisplayZone } from '../components/time-zone.ts';
import { isStandaloneFile, type PageContext } from '../page.ts';
import { Debugger, PLAYBACK_SPEEDS, TRACE_FILE_BYTES_MAX } from './debugger.ts';
import { TraceRecordDetail } from './detail.tsx';
import { EventList } from './event-list.tsx';
import { NodeLanes } from './lanes.tsx';
import { describeUnsavedWork, type PendingNavigation, useLeaveWarning } from './leave-warning.ts';
import { watchTraces } from './live-trace.ts';
import { StatechartPanel } from './machines.tsx';
import { ProjectionPanel } from './projection.tsx';
import { ReplayView, useHistoricalTrace } from './replay.tsx';
import { parseReplayLink } from './replay-link.ts';
import { useHash } from './use-hash.ts';

/** The minimum time between renders. Users cannot see faster changes. */
const RENDER_INTERVAL_MS = 100;

/**
 * Returns the page's Debugger. Its change events are batched, because they arrive far more often than the page renders.
 */
export function useDebugger(): Debugger {
  const [, redraw] = useState(0);
  const instance = useRef<Debugger | null>(null);
  if (instance.current === null) {
    let isScheduled = false;
    let renderedAtMs = 0;
    instance.current = new Debugger(() => {
      if (isScheduled) return;
      isScheduled = true;
      const waitMs = Math.max(0, renderedAtMs + RENDER_INTERVAL_MS - performance.now());
      setTimeout(() => {
        isScheduled = false;
        renderedAtMs = performance.now();
        redraw((times) => times + 1);
      }, waitMs);
    });
  }
  return instance.current;
}

/** The URL fragment of the trace tab. A link to a historical trace also selects that tab. */
const TRACE_HASH = '#trace';

interface DebuggerPageProps {
  readonly page: PageContext;
  /** The content of the first tab. A standalone file has no cluster to inspect. */
  readonly inspector?: ComponentChildren;
}

export function DebuggerPage({ page, inspector }: DebuggerPageProps) {
  const hash = useHash();
  const isTraceTab = inspector === undefined || hash === TRACE_HASH || parseReplayLink(hash) !== null;
  const debug = useDebugger();
  const [pendingNavigation, setPendingNavigation] = useState<PendingNavigation | null>(null);
  // Switching tabs keeps the open trace, so only a link to a historical trace needs confirmation.
  const confirmReplay = useCallback((navigation: PendingNavigation) => {
    if (parseReplayLink(location.hash) !== null) setPendingNavigation(navigation);
  }, []);
  const past = useHistoricalTrace(page, debug, confirmReplay);
  const isLive = debug.source === 'live';
  // Watching the cluster or opening a file ends the replay of a historical trace.
  const isPast = past !== null && (debug.source === 'past' || debug.source === null);
  // Re-renders all timestamps when the user selects another time zone.
  useDisplayZone();
  useFileDrop(debug, setPendingNavigation);
  useLeaveWarning(debug, setPendingNavigation);
  // Resets the URL fragment, so that a reload does not reopen the historical trace.
  useEffect(() => {
    if (past !== null && !isPast) history.replaceState(null, '', TRACE_HASH);
  }, [past, isPast]);
  useEffect(() => {
    if (!isLive) return;
    const events = { received: debug.appendLive.bind(debug), onError: debug.setConnectionError.bind(debug) };
    return watchTraces(
      page.client,
      events,
      () => document.hidden,
      () => ({ heartbeats: debug.showsHeartbeats }),
    ).stop;
  }, [isLive, debug, page]);
  useEffect(() => {
    if (!debug.isPlaying) return;
    const timer = setInterval(() => debug.tick(), 1_000 / debug.speed);
    return () => clearInterval(timer);
  }, [debug.isPlaying, debug.speed, debug]);
  return (
    <PageLayout page={page} section="debugger">
      <div class="debugger">
        <div class="debugger-head">
          <h1>Debugger</h1>
          {inspector === undefined ? null : <DebuggerTabs hash={hash} isTraceTab={isTraceTab} />}
        </div>
        {isTraceTab ? (
          <>
            <Toolbar debug={debug} confirmLeave={setPendingNavigation} />
            <TraceAlerts debug={debug} />
          </>
        ) : null}
        {!isTraceTab ? (
          inspector
        ) : isPast ? (
          <ReplayView debug={debug} past={past}>
            {debug.trace === null ? null : <TraceView debug={debug} trace={debug.trace} />}
          </ReplayView>
        ) : debug.trace === null ? (
          <EmptyDebugger debug={debug} />
        ) : (
          <TraceView debug={debug} trace={debug.trace} />
        )}
        {pendingNavigation === null ? null : (
          <LeaveDialog
            debug={debug}
            pendingNavigation={pendingNavigation}
            onClose={() => setPendingNavigation(null)}
            save={() => save(debug)}
          />
        )}
      </div>
    </PageLayout>
  );
}

/** Each tab links to the fragment that it showed last. */
function DebuggerTabs({ hash, isTraceTab }: { readonly hash: string; readonly isTraceTab: boolean }) {
  const hashes = useRef({ inspector: '#', trace: TRACE_HASH }).current;
  hashes[isTraceTab ? 'trace' : 'inspector'] = hash || '#';
  return (
    <nav class="list-tabs" aria-label="Views">
      <a href={hashes.inspector} aria-current={isTraceTab ? undefined : 'page'}>
        Inspector
      </a>
      <a href={hashes.trace} aria-current={isTraceTab ? 'page' : undefined}>
        Trace
      </a>
    </nav>
  );
}

/**
 * Renders the open trace inside an error boundary, so that a corrupt file shows a message instead of breaking the page.
 */
export function TraceView({
  debug,
  trace,
}: {
  readonly debug: Debugger;
  readonly trace: NonNullable<Debugger['trace']>;
}) {
  const [renderError, resetError] = useErrorBoundary();
  const failedTrace = useRef<typeof trace | null>(null);
  failedTrace.current = renderError === undefined ? null : (failedTrace.current ?? trace);
  const isOtherTrace = failedTrace.current !== null && failedTrace.current !== trace;
  useEffect(() => {
    if (isOtherTrace) resetError();
  }, [isOtherTrace, resetError]);
  if (renderError !== undefined && !isOtherTrace) {
    const goToStart = (): void => {
      debug.goTo(trace.first);
      resetError();
    };
    return (
      <Alert kind="bad" title="This part of the trace cannot be shown">
        The file is corrupt here. <Button onClick={goToStart}>Go to the beginning</Button>
      </Alert>
    );
  }
  return (
    <>
      <NodeLanes debug={debug} trace={trace} />
      <Scrubber debug={debug} />
      <div class="panes">
        <StatechartPanel debug={debug} />
        <EventList debug={debug} trace={trace} />
        <div class="details">
          <TraceRecordDetail debug={debug} trace={trace} />
          <ProjectionPanel debug={debug} />
        </div>
      </div>
    </>
  );
}

/** Playback controls for stepping through the state machine transitions, manually or automatically. */
function Scrubber({ debug }: { readonly debug: Debugger }) {
  const { steps } = debug;
  const at = debug.stepIndex;
  const last = steps.length - 1;
  const stepLabel = steps[at]?.label ?? 'before the first step';
  return (
    <section class="card scrubber" aria-label="Steps">
      <div class="buttons">
        <Button label="Previous machine step" disabled={at <= 0} onClick={() => debug.goToStep(at - 1)}>
          ‹
        </Button>
        {debug.isPlaying ? (
          <Button onClick={() => debug.pause()}>Stop</Button>
        ) : (
          <Button disabled={last < 0} onClick={() => debug.play()}>
            Play
          </Button>
        )}
        <Button label="Next machine step" disabled={at >= last} onClick={() => debug.goToStep(at + 1)}>
          ›
        </Button>
        {debug.source !== 'live' ? null : debug.isFollowing ? (
          <Button kind="main" onClick={() => debug.pause()}>
            Pause
          </Button>
        ) : (
          <Button onClick={() => debug.follow()}>Follow</Button>
        )}
      </div>
      <label class="scrub">
        <span class="unseen">Step</span>
        <input
          type="range"
          min={0}
          max={Math.max(0, last)}
          value={Math.max(0, at)}
          disabled={last < 0}
          aria-valuetext={stepLabel}
          onInput={(event) => debug.goToStep(event.currentTarget.valueAsNumber)}
        />
      </label>
      <div class="scrub-said">
        <strong>{stepLabel}</strong>
        {last < 0 ? null : (
          <span class="quiet small">
            {' '}
            {at + 1} of {pluralize(steps.length, 'step', 'steps')}
          </span>
        )}
      </div>
      <FormField label="Steps per second">
        {(control) => (
          <select
            {...control}
            value={debug.speed}
            onChange={(event) => debug.set({ speed: Number(event.currentTarget.value) })}
          >
            {PLAYBACK_SPEEDS.map((speed) => (
              <option key={speed}>{speed}</option>
            ))}
          </select>
        )}
      </FormField>
    </section>
  );
}

interface ToolbarProps {
  readonly debug: Debugger;
  readonly confirmLeave: (pendingNavigation: PendingNavigation) => void;
}

function Toolbar({ debug, confirmLeave }: ToolbarProps) {
  const { trace } = debug;
  return (
    <div class="title-row">
      <p class="quiet">
        {trace === null
          ? 'Follow consensus step by step'
          : debug.source === 'live'
            ? `Live: cluster ${trace.header.clusterId || '…'}`
            : `${debug.name}: ${trace.header.clusterId}, ${trace.header.made}`}
      </p>
      <div class="buttons">
        {debug.source === 'live' || isStandaloneFile ? null : (
          <Button kind="main" onClick={() => watch(debug, confirmLeave)}>
            Watch the cluster
          </Button>
        )}
        <OpenFile debug={debug} confirmLeave={confirmLeave} />
        {trace === null ? null : <Button onClick={() => save(debug)}>Save</Button>}
      </div>
    </div>
  );
}

function watch(debug: Debugger, confirmLeave: ToolbarProps['confirmLeave']): void {
  const proceed = (): void => debug.watch();
  if (describeUnsavedWork(debug) === null) proceed();
  else confirmLeave({ confirmLabel: 'Watch the cluster', proceed });
}

function OpenFile({ debug, confirmLeave }: ToolbarProps) {
  const input = useRef<HTMLInputElement>(null);
  return (
    <>
      <input
        ref={input}
        class="unseen"
        type="file"
        multiple
        tabIndex={-1}
        aria-label="Trace file"
        onChange={(event) => {
          void openFiles(debug, confirmLeave, event.currentTarget.files);
          event.currentTarget.value = '';
        }}
      />
      <Button onClick={() => input.current?.click()}>Open a file</Button>
    </>
  );
}

async function openFiles(
  debug: Debugger,
  confirmLeave: ToolbarProps['confirmLeave'],
  files: FileList | null | undefined,
): Promise<void> {
  if (files === null || files === undefined || files.length === 0) return;
  const textOf = async (file: File): Promise<string | null> => (file.size > TRACE_FILE_BYTES_MAX ? null : file.text());
  const read = await Promise.all([...files].map(async (file) => ({ name: file.name, text: await textOf(file) })));
  const proceed = (): void => debug.openFiles(read);
  // Replacing one file by another needs no confirmation.
  if (debug.unsavedLines === 0) proceed();
  else confirmLeave({ confirmLabel: 'Open the file', proceed });
}

interface LeaveDialogProps {
  readonly debug: Debugger;
  readonly pendingNavigation: PendingNavigation;
  readonly onClose: () => void;
  readonly save: () => void;
}

function LeaveDialog({ debug, pendingNavigation: { confirmLabel, proceed }, onClose, save }: LeaveDialogProps) {
  const warning = describeUnsavedWork(debug);
  return (
    <Dialog title={warning?.title ?? 'The trace is saved'} onClose={onClose}>
      {warning === null ? null : <p>{warning.message}</p>}
      <div class="buttons">
        <Button onClick={onClose}>Back</Button>
        {debug.unsavedLines === 0 ? null : <Button onClick={save}>Save first</Button>}
        <Button
          kind="main"
          onClick={() => {
            onClose();
            proceed();
          }}
        >
          {confirmLabel}
        </Button>
      </div>
    </Dialog>
  );
}

/**
 * Accepts files dropped anywhere in the window. Otherwise the browser would navigate to a file dropped outside the drop
 * area.
 */
function useFileDrop(debug: Debugger, confirmLeave: ToolbarProps['confirmLeave']): void {
  useEffect(() => {
    const onDragOver = (event: DragEvent): void => event.preventDefault();
    const onDrop = (event: DragEvent): void => {
      event.preventDefault();
      if (event.dataTransfer?.files.length && parseReplayLink(location.hash) === null) location.hash = TRACE_HASH;
      void openFiles(debug, confirmLeave, event.dataTransfer?.files);
    };
    document.addEventListener('dragover', onDragOver);
    document.addEventListener('drop', onDrop);
    return () => {
      document.removeEventListener('dragover', onDragOver);
      document.removeEventListener('drop', onDrop);
    };
  }, [debug, confirmLeave]);
}

function save(debug: Debugger): void {
  const saved = debug.exportFile();
  if (saved === null) return;
  const url = URL.createObjectURL(new Blob([saved.text], { type: 'application/jsonl' }));
  const link = document.createElement('a');
  link.href = url;
  link.download = saved.name;
  link.click();
  URL.revokeObjectURL(url);
}

/** Shows errors, and warns about gaps in the trace. */
function TraceAlerts({ debug }: { readonly debug: Debugger }) {
  const { trace, connectionError, problem } = debug;
  const skippedLines = trace?.skipped ?? 0;
  const lines = trace?.unseen.lines ?? 0;
  const nodes = [...(trace?.unseen.nodes ?? [])].sort();
  return (
    <>
      {problem === null ? null : (
        <Alert kind="warn" title={problem.title}>
          {problem.detail}
        </Alert>
      )}
      {connectionError === null ? null : (
        <Alert kind="bad" title={connectionError.title}>
          {connectionError.detail}
        </Alert>
      )}
      {nodes.length === 0 ? null : (
        <Alert kind="quiet" title={`Parts of the trace of ${nodes.join(', ')} are missing`}>
          {nodes.length === 1 ? 'This node' : 'These nodes'} could not be reached for a while.
          {lines === 0 ? '' : ` At least ${pluralize(lines, 'line was', 'lines were')} lost.`} The timelines of the
          nodes show when.
        </Alert>
      )}
      {skippedLines === 0 ? null : (
        <Alert kind="quiet" title={`Sampled trace: ${pluralize(skippedLines, 'line was', 'lines were')} omitted`}>
          {debug.source === 'live'
            ? 'The nodes produced more lines than this page can show. '
            : 'There were too many lines to record. '}
          Roles, terms and indices come from the lines that are shown. The trace says “omitted” where lines are missing.
        </Alert>
      )}
      {trace === null || trace.dropped === 0 ? null : (
        <p class="quiet small">The oldest {pluralize(trace.dropped, 'line was', 'lines were')} dropped.</p>
      )}
    </>
  );
}

function EmptyDebugger({ debug }: { readonly debug: Debugger }) {
  return (
    <div class="card">
      <EmptyState title={debug.problem === null ? 'No trace is open' : 'That file could not be opened'}>
        <p>
          {isStandaloneFile
            ? 'Open a trace that was saved in the debugger of a node, '
            : 'Watch this cluster live: its nodes record the inputs and outputs of consensus while a client is watching. Or open a trace that was saved here, '}
          printed by <code>xcron cluster read-trace</code>, or written by the simulator:
        </p>
        <pre>npm run sim -- --seed 42 --trace seed-42.jsonl</pre>
        <p>You can drop a file anywhere on this page. It stays in this browser.</p>
        {isStandaloneFile ? null : (
          <p>
            To see an election, stop a node in the <a href="./sandbox">sandbox</a>.
          </p>
        )}
      </EmptyState>
    </div>
  );
}
