import { charts as generatedCharts } from 'virtual:statecharts';
import { ZoomIn, ZoomOut } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { Button } from '../../components/button.tsx';
import { useHashFlag } from '../use-hash.ts';
import { type ChartLayout, findArrows, getStateBounds, type LabelLayout, type MachineLayouts } from './chart-layout.ts';
import './statechart.css';
import type { Transition } from './transition.ts';
import { useZoom } from './use-zoom.ts';

const charts = generatedCharts as readonly MachineLayouts[];

/** The states that are a success, a failure or in doubt, in every machine that has them. */
const STATE_TONES: Readonly<Record<string, 'good' | 'bad' | 'warn'>> = {
  succeeded: 'good',
  completed: 'good',
  complete: 'good',
  repaired: 'good',
  up: 'good',
  serving: 'good',
  failed: 'bad',
  down: 'bad',
  storageFailed: 'bad',
  halted: 'bad',
  unknown: 'warn',
  returning: 'warn',
};

export interface StatechartProps {
  /** A name in machines/all.ts. */
  readonly machine: string;
  /** Null if there is no actor, or no data about it. */
  readonly current: string | null;
  /** The transitions to highlight, oldest first. The last one is animated. */
  readonly path?: readonly Transition[];
  /** A change replays the animation of the last transition. */
  readonly animationKey?: string;
}

/**
 * The diagram of a state machine, with the current state and the path to it. Actions and guards are hidden until the
 * user asks for them.
 */
export function Statechart(props: StatechartProps) {
  const [isDetailed, setDetailed] = useHashFlag('guards');
  const layouts = charts.find(({ name }) => name === props.machine);
  if (layouts === undefined) return null;
  return (
    <ZoomableDiagram {...props} chart={isDetailed ? layouts.detailed : layouts.compact}>
      <label class="statechart-toggle">
        <input type="checkbox" checked={isDetailed} onChange={() => setDetailed(!isDetailed)} />
        Actions and guards
      </label>
    </ZoomableDiagram>
  );
}

interface DiagramProps extends StatechartProps {
  readonly chart: ChartLayout;
}

/** The children join the zoom buttons. A diagram that is zoomed in follows the current state. */
function ZoomableDiagram({ children, ...props }: DiagramProps & { readonly children: ComponentChildren }) {
  const { machine, chart, current } = props;
  const viewport = useRef<HTMLElement>(null);
  const panHandlers = useDragToPan();
  const zoom = useZoom(viewport, chart);
  const legend = [
    ...(chart.groups.length > 0 ? ['An arrow from a dashed box around states applies to each of them.'] : []),
    ...(chart.states.some(({ id }) => id === '') ? ['An arrow from “any state” applies to every state.'] : []),
  ].join(' ');
  useLayoutEffect(() => {
    if (viewport.current !== null) scrollToState(viewport.current, chart, current);
  }, [chart, current]);
  return (
    <div class="statechart-frame">
      <section
        ref={viewport}
        class="statechart"
        style={{ aspectRatio: `${chart.width} / ${chart.height}` }}
        data-fitted={zoom.isFitted}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be keyboard accessible
        tabIndex={0}
        aria-label={`Diagram of ${machine}`}
        {...panHandlers}
        {...zoom.handlers}
      >
        <Diagram {...props} width={zoom.width} />
      </section>
      {legend === '' ? null : <p class="statechart-legend quiet small">{legend}</p>}
      <div class="statechart-controls quiet small">
        {children}
        <Button kind="plain" label="Zoom out" onClick={zoom.zoomOut}>
          <ZoomOut size={16} aria-hidden="true" />
        </Button>
        <Button kind="plain" label="Zoom in" onClick={zoom.zoomIn}>
          <ZoomIn size={16} aria-hidden="true" />
        </Button>
        <Button kind="plain" onClick={zoom.fit}>
          Fit
        </Button>
      </div>
    </div>
  );
}

function Diagram(props: DiagramProps & { readonly width: string }) {
  const { machine, chart, current, path = [], animationKey, width } = props;
  const markerId = useId();
  const last = path.at(-1);
  const arrows = chart.arrows.map((arrow) => ({
    arrow,
    along: path.filter((one) => findArrows(chart, one).includes(arrow)),
  }));
  const visited = new Set(path.flatMap(({ from, to }) => [from, to]));
  return (
    <svg
      viewBox={`0 0 ${chart.width} ${chart.height}`}
      style={{ width }}
      role="img"
      aria-label={`Statechart of ${machine}: ${chart.states.map(({ title }) => title).join(', ')}. ${current === null ? 'No state is highlighted.' : `Current state: ${current}.`}`}
    >
      <defs>
        <ArrowHead id={markerId} size={8} class="statechart-head" />
        <ArrowHead id={`${markerId}-taken`} size={5} class="statechart-head-taken" />
      </defs>
      {chart.groups.map(({ states, ...box }) => (
        <rect key={states.join()} class="statechart-group" rx={12} {...box}>
          <title>{`An arrow from this box applies to ${states.join(', ')}.`}</title>
        </rect>
      ))}
      <circle cx={chart.start.x} cy={chart.start.y} r={5} class="statechart-head" />
      {arrows.map(({ arrow, along }) => {
        const isLast = last !== undefined && along.includes(last);
        return (
          <g key={`${arrow.from}→${arrow.to}`} class="statechart-arrow" data-taken={along.length > 0}>
            <path d={arrow.path} marker-end={`url(#${markerId})`} />
            {along.length === 0 ? null : (
              <path
                key={isLast ? (animationKey ?? path.length) : 'earlier'}
                d={arrow.path}
                class={isLast ? 'statechart-taken statechart-last' : 'statechart-taken'}
                pathLength={1}
                marker-end={`url(#${markerId}-taken)`}
              />
            )}
          </g>
        );
      })}
      {/* Labels come after all arrows, so that no arrow is drawn over one. */}
      {arrows.map(({ arrow, along }) => (
        <g key={`${arrow.from}→${arrow.to}`} class="statechart-label">
          {arrow.labelBox === undefined ? null : <rect {...arrow.labelBox} />}
          <Labels lines={arrow.lines} taken={along} />
        </g>
      ))}
      {chart.states.map((state) => {
        const isSelfTransition = ({ from, to }: Transition): boolean => from === state.id && to === state.id;
        const kind = state.id === '' ? ' statechart-any' : state.isFinal ? ' statechart-final' : '';
        return (
          <g
            key={state.id}
            class={`statechart-state${kind}`}
            data-state={state.id}
            data-outcome={STATE_TONES[state.id]}
            data-highlighted={state.id === current}
            data-visited={visited.has(state.id)}
          >
            <title>{state.description}</title>
            <rect x={state.x} y={state.y} width={state.width} height={state.height} rx={state.isFinal ? 14 : 7} />
            <text x={state.x + 10} y={state.y + (state.id === '' ? 17 : 19)} class="statechart-title">
              {state.title}
            </text>
            <Labels lines={state.lines} taken={path.filter(isSelfTransition)} />
          </g>
        );
      })}
    </svg>
  );
}

/** Returns the description of a state in its machine's definition. */
export const describeState = (machine: string, state: string): string =>
  charts.find(({ name }) => name === machine)?.compact.states.find(({ id }) => id === state)?.description ?? '';

function scrollToState(viewport: HTMLElement, chart: ChartLayout, state: string | null): void {
  const { x, y, width, height } = getStateBounds(chart, state);
  viewport.scrollLeft = ((x + width / 2) / chart.width) * viewport.scrollWidth - viewport.clientWidth / 2;
  viewport.scrollTop = ((y + height / 2) / chart.height) * viewport.scrollHeight - viewport.clientHeight / 2;
}

function ArrowHead(props: { readonly id: string; readonly size: number; readonly class: string }) {
  const { id, size } = props;
  return (
    <marker id={id} viewBox="0 0 10 10" refX="9" refY="5" markerWidth={size} markerHeight={size} orient="auto">
      <path d="M0 0 10 5 0 10z" class={props.class} />
    </marker>
  );
}

interface LabelsProps {
  readonly lines: readonly LabelLayout[];
  readonly taken: readonly Transition[];
}

function Labels({ lines, taken }: LabelsProps) {
  const classOf = (event: string | null): string | undefined =>
    taken.some((transition) => transition.event === event) ? 'statechart-label-taken' : undefined;
  return lines.map(({ event, text, x, y }) => (
    <text key={`${event} ${text}`} x={x} y={y} class={classOf(event)}>
      {text}
    </text>
  ));
}

/** Lets the user pan a large diagram by dragging it. */
function useDragToPan() {
  const dragStart = useRef<{ x: number; y: number; left: number; top: number } | null>(null);
  const endDrag = (): void => {
    dragStart.current = null;
  };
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
    onPointerUp: endDrag,
    onPointerLeave: endDrag,
  };
}
