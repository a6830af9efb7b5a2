import type { RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { MessageArrow } from './message-arrows.ts';

/** The positions of the moments and lanes, in pixels from the top left corner of the list. */
interface DiagramLayout {
  readonly width: number;
  readonly height: number;
  /** The top and bottom edges of each moment's text. */
  readonly texts: readonly (readonly [top: number, bottom: number])[];
  readonly lanes: readonly number[];
}

/** The arrow of a lost or in-flight message ends at this fraction of the distance. */
const UNDELIVERED_FRACTION = 0.65;
/** The vertical extent of the arrow of a message that has not arrived. */
const UNDELIVERED_DROP_PX = 14;

/** Draws the narrated messages as arrows between the lanes, behind the text. */
export function ArrowLayer({
  list,
  arrows,
  nodes,
}: {
  readonly list: RefObject<HTMLElement | null>;
  readonly arrows: readonly MessageArrow[];
  /** The node IDs, in lane order. */
  readonly nodes: readonly string[];
}) {
  const [layout, setLayout] = useState<DiagramLayout | null>(null);
  useLayoutEffect(() => {
    const element = list.current;
    if (element === null) return;
    const observer = new ResizeObserver(() => setLayout(measureLayout(element)));
    observer.observe(element);
    return () => observer.disconnect();
  }, [list]);
  if (layout === null) return null;
  return (
    <svg class="arrows" width={layout.width} height={layout.height} aria-hidden="true">
      <defs>
        {['vote', 'task', 'lost'].map((about) => (
          <marker
            key={about}
            id={`arrow-${about}`}
            viewBox="0 0 10 10"
            refX="8"
            refY="5"
            markerWidth="7"
            markerHeight="7"
            orient="auto"
          >
            {about === 'lost' ? <path d="M1 1 9 9M9 1 1 9" /> : <path d="M0 0 10 5 0 10z" />}
          </marker>
        ))}
      </defs>
      {arrows.map((arrow, at) => (
        <Line key={at} arrow={arrow} layout={layout} nodes={nodes} />
      ))}
    </svg>
  );
}

interface LineProps {
  readonly arrow: MessageArrow;
  readonly layout: DiagramLayout;
  readonly nodes: readonly string[];
}

function Line({ arrow, layout, nodes }: LineProps) {
  const { from, to, category, sentAt, arrivedAt, isLost, hasNoData = false } = arrow;
  const fromX = layout.lanes[nodes.indexOf(from)];
  const toX = layout.lanes[nodes.indexOf(to)];
  const fromY = layout.texts[sentAt]?.[1];
  if (fromX === undefined || toX === undefined || fromY === undefined) return null;
  const kind = isLost ? 'lost' : hasNoData ? 'no-data' : category;
  const hasArrived = arrivedAt !== null;
  const x = hasArrived ? toX : fromX + (toX - fromX) * UNDELIVERED_FRACTION;
  const y = hasArrived ? (layout.texts[arrivedAt]?.[0] ?? layout.height) : fromY + UNDELIVERED_DROP_PX;
  const head = hasArrived || isLost ? `url(#arrow-${kind})` : undefined;
  return (
    <>
      <path class={`arrow arrow-${kind}`} d={`M${fromX} ${fromY}L${x} ${y}`} marker-end={head} />
      {hasNoData ? (
        <text class="arrow-label" x={x} y={y} dx={toX < fromX ? -4 : 4} text-anchor={toX < fromX ? 'end' : 'start'}>
          no data
        </text>
      ) : null}
    </>
  );
}

function measureLayout(list: HTMLElement): DiagramLayout {
  const { left, top, width, height } = list.getBoundingClientRect();
  const texts = [...list.querySelectorAll('.moment-says')].map((text) => {
    const box = text.getBoundingClientRect();
    return [box.top - top, box.bottom - top] as const;
  });
  const lanes = [...(list.querySelector('.moment')?.querySelectorAll('.lane-line') ?? [])].map((lane) => {
    const box = lane.getBoundingClientRect();
    return box.left + box.width / 2 - left;
  });
  return { width, height, texts, lanes };
}
