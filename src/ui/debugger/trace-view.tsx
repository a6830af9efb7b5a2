import type { ComponentChildren } from 'preact';
import { useErrorBoundary, useMemo, useState } from 'preact/hooks';
import { findDowntimeAt } from '../../trace/node-downtime.ts';
import { isHeartbeatStep } from '../../trace/step-kinds.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import { Alert } from '../components/alert.tsx';
import { useDebounced } from '../components/debounced-filter.ts';
import type { Debugger } from './debugger.ts';
import { EventPanels, MachinePanels } from './inspector/actor-panel.tsx';
import type { ActorView } from './inspector/actor-view.ts';
import { findStatusAfter } from './inspector/time-travel.ts';
import { NodeLanes } from './lanes.tsx';
import { formatActorName, TraceActorList, type TraceSubject } from './trace-actor-list.tsx';
import { TraceActors, type TracedActor } from './trace-actors.ts';
import type { TracedEvent } from './trace-events.ts';

const FILTER_DEBOUNCE_MS = 200;
const FILTER_CHARS_MAX = 200;

interface TraceViewProps {
  readonly debug: Debugger;
  readonly trace: TraceIndex;
  /** Renders the narration of a historical trace. */
  readonly renderReplay?: ((selectLine: (lineIndex: number) => void) => ComponentChildren) | undefined;
}

/** The inspector with a trace as its source. Key it by `debug.openCount`, so that another trace resets it. */
export function TraceView(props: TraceViewProps) {
  const [error] = useErrorBoundary();
  if (error === undefined) return <TraceInspector {...props} />;
  return (
    <Alert kind="bad" title="This trace cannot be shown">
      It is corrupt.
    </Alert>
  );
}

interface TracePosition {
  readonly trace: TraceIndex;
  readonly event: TracedEvent | undefined;
}

/** All actors share one position in the trace, so selecting another actor shows it at the same moment. */
function TraceInspector({ debug, trace, renderReplay }: TraceViewProps) {
  const actors = useMemo(() => new TraceActors(trace), [trace]);
  actors.update();
  const [subject, setSubject] = useState<TraceSubject>(renderReplay === undefined ? 'Messages' : 'Replay');
  const [selected, setSelected] = useState<TracePosition>({
    trace,
    event: subject === 'Replay' ? actors.lines[0] : undefined,
  });
  const cursor = selected.trace === trace ? selected.event : undefined;
  const moveTo = (event: TracedEvent | undefined): void => setSelected({ trace, event });
  const selectLine = (index: number): void => moveTo(actors.lines[index - trace.first]);
  const props = {
    debug,
    trace,
    actors,
    cursor,
    moveTo,
    selectLine,
    lineIndex: Math.max(trace.first, cursor?.lineIndex ?? trace.end - 1),
  };
  return (
    <div class="inspector">
      <TraceActorList {...props} hasReplay={renderReplay !== undefined} subject={subject} onSelect={setSubject} />
      {/* The replay stays mounted, so that it keeps its step while the user looks at an actor. */}
      <div class="replay" hidden={subject !== 'Replay'}>
        {renderReplay?.(selectLine)}
      </div>
      {subject === 'Messages' ? <Messages {...props} /> : null}
      {typeof subject === 'object' ? <TracedActorPanel {...props} actor={subject} /> : null}
    </div>
  );
}

interface PanelProps extends TraceViewProps {
  readonly actors: TraceActors;
  /** The selected event, of any actor. Without one, the view follows the end of the trace. */
  readonly cursor: TracedEvent | undefined;
  readonly lineIndex: number;
  readonly moveTo: (event: TracedEvent | undefined) => void;
  readonly selectLine: (lineIndex: number) => void;
}

/** Selects the cursor's own event, or else the last one before it, or else the first. */
function toSelection({ trace, cursor, moveTo }: PanelProps, events: readonly TracedEvent[]) {
  const findIndex = (event: TracedEvent): number =>
    events.includes(event)
      ? events.indexOf(event)
      : events.findLastIndex(({ lineIndex }) => lineIndex <= event.lineIndex);
  return {
    index: cursor === undefined || events.length === 0 ? null : Math.max(0, findIndex(cursor)),
    select: (index: number | null) => moveTo(index === null ? undefined : events[index]),
    isSimulated: trace.header.source === 'sim',
  };
}

function TracedActorPanel(props: PanelProps & { readonly actor: TracedActor }) {
  const { trace, actors, actor } = props;
  const [chosen, setChosen] = useState('');
  const machines = [...actor.machines.keys()];
  const machine = actor.machines.has(chosen) ? chosen : (machines[0] ?? '');
  const events = actor.machines.get(machine) ?? [];
  const status: ActorView['status'] =
    actor.kind === 'node' && findDowntimeAt(trace, actor.id, trace.end) !== undefined
      ? { kind: 'unreachable', explanation: 'The node is down or unreachable at the end of the trace.' }
      : findStatusAfter(events, events.length - 1);
  const context = events.findLast((event) => event.context !== undefined)?.context ?? [];
  return (
    <MachinePanels view={{ machine, status, events, context }} {...toSelection(props, events)}>
      <div class="panel-head">
        <h2>{formatActorName(actors, actor)}</h2>
        <nav class="actor-machines" aria-label="Machines">
          {machines.map((name) => (
            <button key={name} type="button" aria-current={name === machine} onClick={() => setChosen(name)}>
              {name}
            </button>
          ))}
        </nav>
      </div>
    </MachinePanels>
  );
}

/** The lines of all nodes, below one lane per node. */
function Messages(props: PanelProps) {
  const { debug, trace, actors, lineIndex, selectLine } = props;
  const { showsHeartbeats } = debug;
  const [typed, setTyped] = useState('');
  const text = useDebounced(typed.trim().toLowerCase(), FILTER_DEBOUNCE_MS);
  const events = useMemo(
    () =>
      actors.lines
        .filter(({ line }) => showsHeartbeats || !isHeartbeatStep(line))
        // Gaps pass the filter, because the missing lines might have matched it.
        .filter(
          (one) => text === '' || one.line.what === 'gap' || `${one.event} ${one.detail}`.toLowerCase().includes(text),
        ),
    [actors, trace.end, text, showsHeartbeats],
  );
  const view = { machine: 'messages', events, context: actors.lines.at(-1)?.context ?? [] };
  return (
    <>
      <section class="card actor" aria-label="Messages">
        <div class="panel-head">
          <h2>Messages</h2>
          <div class="buttons">
            <label>
              <input type="checkbox" checked={showsHeartbeats} onChange={() => debug.toggleHeartbeats()} /> Show
              heartbeats
            </label>
            <input
              class="input"
              type="search"
              aria-label="Filter events"
              placeholder="Filter, such as vote"
              maxLength={FILTER_CHARS_MAX}
              value={typed}
              onInput={(event) => setTyped(event.currentTarget.value)}
            />
          </div>
        </div>
        <NodeLanes trace={trace} lineIndex={lineIndex} selectLine={selectLine} />
      </section>
      <EventPanels view={view} {...toSelection(props, events)} />
    </>
  );
}
