import { charts as drawn } from 'virtual:statecharts';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Button } from '../components/button.tsx';
import {
  type ArrowLayout,
  type ChartLayout,
  getStateBounds,
  type LabelLayout,
  type StateLayout,
} from './chart-layout.ts';
import type { Debugger } from './debugger.ts';
import { computeHighlight, explainNoHighlight, isNodeMachine, type StatechartHighlight } from './highlight.ts';

/** The diagram layouts of all state machines. */
const charts = drawn as readonly ChartLayout[];

/** Shows the diagram of one state machine, highlighting its current state and last transition. */
export function StatechartPanel({ debug }: { readonly debug: Debugger }) {
  const [name, setName] = useState('raft-role');
  // On a phone, a diagram scaled to fit would be too small to read.
  const [isFitted, setFitted] = useState(innerWidth > 700);
  const panHandlers = useDragToPan();
  const box = useRef<HTMLElement>(null);
  const highlight = computeHighlight(name, debug);
  const chart = charts.find((one) => one.name === name);
  // Scrolls an oversized diagram to the current state, or to the machine's start point if the state is unknown.
  useLayoutEffect(() => {
    if (isFitted || chart === undefined || box.current === null) return;
    const { clientWidth, clientHeight } = box.current;
    const { x, y, width, height } = getStateBounds(chart, highlight.state);
    box.current.scrollLeft = x + (width - clientWidth) / 2;
    box.current.scrollTop = y + (height - clientHeight) / 2;
  }, [chart, highlight.state, isFitted]);
  if (chart === undefined) return null;
  const explanation =
    highlight.state === null && debug.trace !== null ? explainNoHighlight(name, debug.trace.header, debug) : null;
  const subject = isNodeMachine(name) ? debug.node : debug.task;
  return (
    <section class="card machines" aria-label="Machines">
      <div class="tabs" role="tablist" aria-label="Machines">
        {charts.map((one) => (
          <button
            key={one.name}
            type="button"
            role="tab"
            id={`tab-${one.name}`}
            aria-selected={one.name === name}
            aria-controls="machine"
            tabIndex={one.name === name ? 0 : -1}
            onClick={() => setName(one.name)}
            onKeyDown={(event) => {
              const by = event.key === 'ArrowRight' ? 1 : event.key === 'ArrowLeft' ? -1 : 0;
              const to = charts[(charts.indexOf(one) + by + charts.length) % charts.length];
              if (by === 0 || to === undefined) return;
              setName(to.name);
              document.getElementById(`tab-${to.name}`)?.focus();
            }}
          >
            {one.name}
          </button>
        ))}
      </div>
      <div class="machine" id="machine" role="tabpanel" aria-labelledby={`tab-${name}`}>
        <div class="machine-said">
          <span>
            {subject === null ? '' : `${subject}: `}
            <strong>{highlight.state ?? 'unknown'}</strong>
            {highlight.move === null
              ? ''
              : ` after ${highlight.move.event}${highlight.refused ? ', which was rejected' : ''}`}
          </span>
          <Button kind="plain" pressed={isFitted} onClick={() => setFitted(!isFitted)}>
            Fit
          </Button>
        </div>
        {explanation === null ? null : <p class="quiet small">{explanation}</p>}
        <section
          ref={box}
          class={isFitted ? 'chart-fit' : 'chart-free'}
          // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be keyboard accessible
          tabIndex={0}
          aria-label="Diagram"
          {...panHandlers}
        >
          <Chart chart={chart} highlight={highlight} />
        </section>
      </div>
    </section>
  );
}

function Chart({ chart, highlight }: { readonly chart: ChartLayout; readonly highlight: StatechartHighlight }) {
  const { move } = highlight;
  const isTaken = (arrow: ArrowLayout): boolean =>
    move !== null &&
    !highlight.refused &&
    arrow.to === move.to &&
    (arrow.from === move.from || (arrow.from === '' && !hasOwnArrow(chart, move.from, move.to))) &&
    move.from !== move.to;
  const stateLabel = highlight.state === null ? 'unknown' : highlight.state;
  return (
    <figure class="chart">
      <svg
        viewBox={`0 0 ${chart.width} ${chart.height}`}
        width={chart.width}
        height={chart.height}
        role="img"
        aria-label={`Statechart of ${chart.name}: ${chart.states.map(({ title }) => title).join(', ')}. Current state: ${stateLabel}.`}
      >
        <defs>
          <marker id="head" viewBox="0 0 10 10" refX="9" refY="5" markerWidth="8" markerHeight="8" orient="auto">
            <path d="M0 0 10 5 0 10z" class="chart-head" />
          </marker>
          <marker
            id="head-highlighted"
            viewBox="0 0 10 10"
            refX="9"
            refY="5"
            markerWidth="6"
            markerHeight="6"
            orient="auto"
          >
            <path d="M0 0 10 5 0 10z" class="chart-head-highlighted" />
          </marker>
        </defs>
        <circle cx={chart.start.x} cy={chart.start.y} r={5} class="chart-start" />
        {chart.arrows.map((arrow) => (
          <Arrow key={`${arrow.from}→${arrow.to}`} arrow={arrow} taken={isTaken(arrow)} highlight={highlight} />
        ))}
        {chart.states.map((state) => (
          <State key={state.id} state={state} highlight={highlight} />
        ))}
      </svg>
    </figure>
  );
}

const hasOwnArrow = (chart: ChartLayout, from: string, to: string): boolean =>
  chart.arrows.some((arrow) => arrow.from === from && arrow.to === to);

function Arrow({
  arrow,
  taken,
  highlight,
}: {
  readonly arrow: ArrowLayout;
  readonly taken: boolean;
  readonly highlight: StatechartHighlight;
}) {
  return (
    <g class={taken ? 'chart-arrow chart-arrow-highlighted' : 'chart-arrow'}>
      <path d={arrow.path} marker-end="url(#head)" />
      {taken ? (
        <path key={highlight.key} d={arrow.path} class="chart-run" pathLength={1} marker-end="url(#head-highlighted)" />
      ) : null}
      <Lines lines={arrow.lines} event={taken ? (highlight.move?.event ?? null) : null} />
    </g>
  );
}

function State({ state, highlight }: { readonly state: StateLayout; readonly highlight: StatechartHighlight }) {
  const isHighlighted = state.id !== '' && state.id === highlight.state;
  const stays = highlight.move !== null && highlight.move.from === highlight.move.to && highlight.move.to === state.id;
  const kind = state.id === '' ? ' chart-any' : state.isFinal ? ' chart-final' : '';
  return (
    <g
      class={`chart-state${kind}${isHighlighted ? ' chart-state-highlighted' : ''}`}
      data-state={state.id}
      data-highlighted={isHighlighted}
    >
      <title>{state.description}</title>
      <rect x={state.x} y={state.y} width={state.width} height={state.height} rx={state.isFinal ? 14 : 7} />
      <text x={state.x + 10} y={state.y + (state.id === '' ? 17 : 18)} class="chart-title">
        {state.title}
      </text>
      <Lines lines={state.lines} event={stays ? (highlight.move?.event ?? null) : null} refused={highlight.refused} />
    </g>
  );
}

interface LinesProps {
  readonly lines: readonly LabelLayout[];
  /** The event whose line is highlighted. */
  readonly event: string | null;
  readonly refused?: boolean;
}

function Lines({ lines, event, refused = false }: LinesProps) {
  return (
    <>
      {lines.map((line) => (
        <text
          key={`${line.event} ${line.text}`}
          x={line.x}
          y={line.y}
          class={
            line.event !== null && line.event === event
              ? refused
                ? 'chart-line-no'
                : 'chart-line-highlighted'
              : undefined
          }
        >
          {line.text}
        </text>
      ))}
    </>
  );
}

/** Lets the user pan a large diagram by dragging it. */
function useDragToPan() {
  const dragStart = useRef<{ x: number; y: number; left: number; top: number } | null>(null);
  return {
    onPointerDown(event: PointerEvent & { readonly currentTarget: HTMLElement }) {
      if (event.pointerType !== 'mouse') return;
      const { scrollLeft, scrollTop } = event.currentTarget;
      dragStart.current = { x: event.clientX, y: event.clientY, left: scrollLeft, top: scrollTop };
    },
    onPointerMove(event: PointerEvent & { readonly currentTarget: HTMLElement }) {
      if (dragStart.current === null) return;
      event.currentTarget.scrollLeft = dragStart.current.left - event.clientX + dragStart.current.x;
      event.currentTarget.scrollTop = dragStart.current.top - event.clientY + dragStart.current.y;
    },
    onPointerUp() {
      dragStart.current = null;
    },
    onPointerLeave() {
      dragStart.current = null;
    },
  };
}
