import type { ComponentChildren } from 'preact';
import { useErrorBoundary, useMemo } from 'preact/hooks';
import { findDowntimeAt } from '../../trace/node-downtime.ts';
import { isHeartbeatStep } from '../../trace/step-kinds.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import type { ApiClient } from '../api/client.ts';
import { Alert } from '../components/alert.tsx';
import { useDebounced } from '../components/debounced-filter.ts';
import { parseFragment } from './fragment.ts';
import { EventPanels, MachinePanels } from './inspector/actor-panel.tsx';
import type { ActorView } from './inspector/actor-view.ts';
import { findStatusAfter } from './inspector/time-travel.ts';
import { NodeLanes } from './lanes.tsx';
import { formatActorName, TraceActorList } from './trace-actor-list.tsx';
import { TraceActors, type TracedActor } from './trace-actors.ts';
import type { TracedEvent } from './trace-events.ts';
import { formatLinePosition, listLinesAt, parseLinePosition } from './trace-position.ts';
import { updateHash, useHash, useHashField, useHashFlag } from './use-hash.ts';
import { useTaskNames } from './use-task-names.ts';

const FILTER_DEBOUNCE_MS = 200;
const FILTER_CHARS_MAX = 200;

interface TraceViewProps {
  readonly trace: TraceIndex;
  /** The client of the cluster that the trace comes from, which knows the names of older tasks. */
  readonly client?: ApiClient | undefined;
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

/** The value of `line` that follows the end of a replay, which opens at its start. */
const LATEST_LINE = 'latest';

/** All actors share one position in the trace, so selecting another actor shows it at the same moment. */
function TraceInspector({ trace, client, renderReplay }: TraceViewProps) {
  const actors = useMemo(() => new TraceActors(trace), [trace]);
  actors.update();
  useTaskNames(client, actors);
  const hasReplay = renderReplay !== undefined;
  const fields = parseFragment(useHash());
  const view = fields.get('view') ?? (hasReplay ? 'replay' : 'messages');
  const line = fields.get('line');
  const position = parseLinePosition(line);
  const found = useMemo(() => position && listLinesAt(trace, position)[position.offset], [trace, trace.end, line]);
  const start = hasReplay && line === null ? trace.first : null;
  const cursor = position === null ? start : (found ?? trace.lineIndexAt(position.atMs));
  const selectLine = (lineIndex: number | null, part: string | null = null): void => {
    const latest = hasReplay ? LATEST_LINE : null;
    updateHash({ line: lineIndex === null ? latest : formatLinePosition(trace, lineIndex), part });
  };
  const lineIndex = Math.max(trace.first, cursor ?? trace.end - 1);
  const props = { trace, actors, cursor, part: fields.get('part'), selectLine, lineIndex };
  const actor = actors.find(view);
  return (
    <>
      {found === undefined && trace.end > 0 ? (
        <Alert kind="quiet" title="The selected event is not in this trace">
          The nearest event is selected instead.
        </Alert>
      ) : null}
      <div class="inspector">
        <TraceActorList
          {...props}
          hasReplay={hasReplay}
          view={view}
          onSelect={(view) => updateHash({ view, part: null })}
        />
        {view === 'messages' ? (
          <Messages {...props} />
        ) : view === 'replay' && hasReplay ? (
          <div class="replay">{renderReplay(selectLine)}</div>
        ) : actor === undefined ? (
          <p class="card card-body quiet">The selected actor has no events in this trace.</p>
        ) : (
          <TracedActorPanel {...props} actor={actor} />
        )}
      </div>
    </>
  );
}

interface PanelProps {
  readonly trace: TraceIndex;
  readonly actors: TraceActors;
  /** The index of the selected line. Without one, the view follows the end of the trace. */
  readonly cursor: number | null;
  /** One line can hold several events of a machine. This counts those that follow the selected one. */
  readonly part: string | null;
  readonly lineIndex: number;
  readonly selectLine: (lineIndex: number | null, part?: string | null) => void;
}

/** Selects the cursor's own event, or else the last one before it, or else the first. */
function toSelection({ trace, cursor, part, selectLine }: PanelProps, events: readonly TracedEvent[]) {
  const findLast = (max: number): number => events.findLastIndex(({ lineIndex }) => lineIndex <= max);
  const select = (index: number | null): void => {
    const event = index === null ? undefined : events[index];
    const later = event === undefined ? 0 : findLast(event.lineIndex) - (index ?? 0);
    selectLine(event ? Math.max(trace.first, event.lineIndex) : null, later === 0 ? null : String(later));
  };
  const later = Math.max(0, Number.parseInt(part ?? '', 10) || 0);
  return {
    index: cursor === null || events.length === 0 ? null : Math.max(0, findLast(cursor) - later),
    select,
    isSimulated: trace.header.source === 'sim',
  };
}

function TracedActorPanel(props: PanelProps & { readonly actor: TracedActor }) {
  const { trace, actors, actor } = props;
  const [chosen] = useHashField('machine');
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
            <button
              key={name}
              type="button"
              aria-current={name === machine}
              onClick={() => updateHash({ machine: name, part: null })}
            >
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
  const { trace, actors, lineIndex, selectLine } = props;
  const [showsHeartbeats, showHeartbeats] = useHashFlag('heartbeats');
  const [typed, setTyped] = useHashField('filter');
  const text = useDebounced(typed.trim().toLowerCase(), FILTER_DEBOUNCE_MS);
  const events = useMemo(
    () =>
      actors.lines
        .filter(({ line }) => showsHeartbeats || !isHeartbeatStep(line))
        // Gaps pass the filter, because the missing lines might have matched it.
        .filter(
          (one) => text === '' || one.line.what === 'gap' || `${one.event} ${one.detail}`.toLowerCase().includes(text),
        ),
    [actors, actors.taskNames.size, trace.end, text, showsHeartbeats],
  );
  const view = { machine: 'messages', events, context: actors.lines.at(-1)?.context ?? [] };
  return (
    <>
      <section class="card actor" aria-label="Messages">
        <div class="panel-head">
          <h2>Messages</h2>
          <div class="buttons">
            <label>
              <input type="checkbox" checked={showsHeartbeats} onChange={() => showHeartbeats(!showsHeartbeats)} /> Show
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
        <NodeLanes
          detail={actors.lines[lineIndex - trace.first]?.detail ?? ''}
          trace={trace}
          lineIndex={lineIndex}
          selectLine={selectLine}
        />
      </section>
      <EventPanels view={view} {...toSelection(props, events)} />
    </>
  );
}
