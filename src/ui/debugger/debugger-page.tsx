import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { Alert } from '../components/alert.tsx';
import { Button } from '../components/button.tsx';
import { Dialog } from '../components/dialog.tsx';
import { PageLayout } from '../components/layout.tsx';
import { pluralize } from '../components/numbers.ts';
import { EmptyState } from '../components/placeholders.tsx';
import { useDisplayZone } from '../components/time-zone.ts';
import { useModule } from '../components/use-module.ts';
import { isStandaloneFile, type PageContext } from '../page.ts';
import { Debugger, TRACE_FILE_BYTES_MAX } from './debugger.ts';
import { describeUnsavedWork, type PendingNavigation, useLeaveWarning } from './leave-warning.ts';
import { useHash } from './use-hash.ts';
import { LIVE_HASH, parseTraceSource, useHistoricalTrace, useLiveTrace } from './use-trace-source.ts';

/** The minimum time between renders. Users cannot see faster changes. */
const RENDER_INTERVAL_MS = 100;

/**
 * Returns the page's Debugger. Its change events are batched, because they arrive far more often than the page renders.
 */
export function useDebugger(): Debugger {
  const [, redraw] = useState(0);
  const [debug] = useState(() => {
    let isScheduled = false;
    let renderedAtMs = 0;
    return new Debugger(() => {
      if (isScheduled) return;
      isScheduled = true;
      const waitMs = Math.max(0, renderedAtMs + RENDER_INTERVAL_MS - performance.now());
      setTimeout(() => {
        isScheduled = false;
        renderedAtMs = performance.now();
        redraw((times) => times + 1);
      }, waitMs);
    });
  });
  return debug;
}

const loadOpenTrace = () => import('./open-trace.tsx');

interface DebuggerPageProps {
  readonly page: PageContext;
  /** The actors of the cluster. A standalone file has no cluster to inspect. */
  readonly inspector?: ComponentChildren;
  readonly banner?: ComponentChildren;
}

export function DebuggerPage({ page, inspector, banner }: DebuggerPageProps) {
  const hash = useHash();
  const source = inspector === undefined ? 'file' : parseTraceSource(hash);
  const debug = useDebugger();
  const [pendingNavigation, setPendingNavigation] = useState<PendingNavigation | null>(null);
  const past = useHistoricalTrace(page, debug, setPendingNavigation);
  useLiveTrace(page, debug, source === 'live');
  const module = useModule(loadOpenTrace);
  if (source === (debug.source ?? 'file')) debug.hash = hash;
  // Re-renders all timestamps when the user selects another time zone.
  useDisplayZone();
  useFileDrop(debug, setPendingNavigation);
  useLeaveWarning(debug, setPendingNavigation);
  return (
    <PageLayout page={page} section="debugger">
      {banner}
      <div class="debugger stack">
        <div class="debugger-head">
          <h1>Debugger</h1>
          <Toolbar debug={debug} source={source} confirmLeave={setPendingNavigation} />
        </div>
        {source === null ? null : <TraceAlerts debug={debug} />}
        {source === null ? (
          inspector
        ) : source === 'file' && debug.source !== 'file' ? (
          <EmptyDebugger debug={debug} />
        ) : module === 'failed' ? (
          <p class="quiet">The trace view could not be loaded. Reload the page.</p>
        ) : module !== null && (source === 'past' || source === debug.source) ? (
          <module.OpenTrace client={page.client} debug={debug} past={source === 'past' ? past : null} />
        ) : null}
        {pendingNavigation === null ? null : (
          <LeaveDialog debug={debug} pendingNavigation={pendingNavigation} onClose={() => setPendingNavigation(null)} />
        )}
      </div>
    </PageLayout>
  );
}

interface ToolbarProps {
  readonly debug: Debugger;
  readonly confirmLeave: (pendingNavigation: PendingNavigation) => void;
}

function Toolbar({ debug, source, confirmLeave }: ToolbarProps & { readonly source: Debugger['source'] }) {
  const { trace } = debug;
  const showsTrace = source !== null;
  const name = debug.source === 'live' ? 'Live trace' : debug.name;
  return (
    <>
      {source === debug.source && trace !== null ? (
        <p class="quiet">
          {debug.source === 'past' ? name : `${name}: ${trace.header.clusterId}, ${trace.header.made}`}
        </p>
      ) : null}
      <div class="buttons">
        {showsTrace && !isStandaloneFile ? <a href="#actors">Live actors</a> : null}
        {showsTrace ? null : <a href={debug.hash}>{trace === null ? 'Traces and sandbox' : 'Back to the trace'}</a>}
        {source === 'live' || isStandaloneFile ? null : (
          <Button onClick={() => watch(debug, confirmLeave)}>Watch the cluster</Button>
        )}
        <OpenFile debug={debug} confirmLeave={confirmLeave} />
        {trace === null ? null : <Button onClick={() => save(debug)}>Save</Button>}
      </div>
    </>
  );
}

function watch(debug: Debugger, confirmLeave: ToolbarProps['confirmLeave']): void {
  const proceed = (): void => {
    location.hash = debug.source === 'live' ? debug.hash : LIVE_HASH;
  };
  if (debug.source !== 'file') proceed();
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
  const proceed = (): void => {
    debug.openFiles(read);
    location.hash = debug.hash;
  };
  // Replacing one file by another needs no confirmation.
  if (debug.unsavedLines === 0) proceed();
  else confirmLeave({ confirmLabel: 'Open the file', proceed });
}

interface LeaveDialogProps {
  readonly debug: Debugger;
  readonly pendingNavigation: PendingNavigation;
  readonly onClose: () => void;
}

function LeaveDialog({ debug, pendingNavigation: { confirmLabel, proceed }, onClose }: LeaveDialogProps) {
  const warning = describeUnsavedWork(debug);
  return (
    <Dialog title={warning?.title ?? 'The trace is saved'} onClose={onClose}>
      {warning === null ? null : <p>{warning.message}</p>}
      <div class="buttons">
        <Button onClick={onClose}>Back</Button>
        {debug.unsavedLines === 0 ? null : <Button onClick={() => save(debug)}>Save first</Button>}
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
      {trace === null || trace.first === 0 ? null : (
        <p class="quiet small">The oldest {pluralize(trace.first, 'line was', 'lines were')} dropped.</p>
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
