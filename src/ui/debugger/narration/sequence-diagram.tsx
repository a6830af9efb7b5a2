import { useLayoutEffect, useRef } from 'preact/hooks';
import { ArrowLayer } from './arrow-layer.tsx';
import { type MessageArrow, TARGET_LANE } from './message-arrows.ts';
import type { NarratedMoment } from './moment.ts';
import { getNodeStyle, type NodeStyle } from './node-labels.ts';

interface SequenceDiagramProps {
  readonly moments: readonly NarratedMoment[];
  readonly arrows: readonly MessageArrow[];
  /** A suggestion for what to try next, shown below the last sentence. */
  readonly hint?: string | null;
  readonly clock: (atMs: number) => string;
  /** Whether the diagram has a lane for the target, after those of the nodes. */
  readonly hasTarget?: boolean;
}

/** Shows the narration as a sequence diagram: time runs downward, and each sentence is placed on its node's lane. */
export function SequenceDiagram({ moments, arrows, hint = null, clock, hasTarget = false }: SequenceDiagramProps) {
  const list = useRef<HTMLOListElement | null>(null);
  const newest = moments.length;
  const lanes = listLanes(moments[0]?.nodes ?? [], hasTarget).map(({ name }) => name);
  useLayoutEffect(() => {
    if (newest > 1) list.current?.querySelector('.moment:last-of-type')?.scrollIntoView({ block: 'nearest' });
  }, [newest]);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the diagram scrolls, which must work with a keyboard
    <div class="story" style={{ '--lanes': lanes.length }} tabIndex={0}>
      <ol class="moments" ref={list} aria-label="What happens" aria-live="polite">
        {moments.map((moment, at) => (
          <MomentRow
            key={at}
            moment={moment}
            time={clock(moment.atMs)}
            hint={at === newest - 1 ? hint : null}
            hasTarget={hasTarget}
          />
        ))}
      </ol>
      <div class="lanes-tail">
        <LaneLines lanes={listLanes(moments.at(-1)?.nodes ?? [], hasTarget)} />
      </div>
      <ArrowLayer list={list} arrows={arrows} nodes={lanes} />
    </div>
  );
}

interface Lane {
  readonly name: string;
  readonly style: NodeStyle | 'target';
  readonly isCutOff: boolean;
}

const listLanes = (nodes: NarratedMoment['nodes'], hasTarget: boolean): readonly Lane[] => [
  ...nodes.map((one) => ({ name: one.node, style: getNodeStyle(one), isCutOff: one.isCutOff })),
  ...(hasTarget ? [{ name: TARGET_LANE, style: 'target', isCutOff: false } as const] : []),
];

function LaneLines({ lanes }: { readonly lanes: readonly Lane[] }) {
  return lanes.map(({ name, style, isCutOff }, nth) => (
    <span
      key={name}
      class={`lane-line look-${style}${isCutOff ? ' lane-cut' : ''}`}
      style={{ '--nth': nth }}
      aria-hidden="true"
    />
  ));
}

interface MomentRowProps {
  readonly moment: NarratedMoment;
  readonly time: string;
  readonly hint: string | null;
  readonly hasTarget: boolean;
}

function MomentRow({ moment, time, hint, hasTarget }: MomentRowProps) {
  const { node, sentence, nodes } = moment;
  const lanes = listLanes(nodes, hasTarget);
  const laneIndex = lanes.findIndex(({ name }) => name === node);
  const ownLane = lanes[laneIndex];
  return (
    <li class={`moment${ownLane === undefined ? ' at-all' : ''}`} style={{ '--own': laneIndex }}>
      <LaneLines lanes={lanes} />
      <span class="moment-time small quiet number">{time}</span>
      <div class={`moment-says${ownLane === undefined ? '' : ` look-${ownLane.style}`}`}>
        <p>
          <Sentence sentence={sentence} node={node} />
        </p>
        {hint === null ? null : (
          <p>
            <strong>Try this:</strong> {hint}
          </p>
        )}
      </div>
    </li>
  );
}

/** Renders a sentence with the node's name in bold, because on a phone all sentences share one column. */
function Sentence({ sentence, node }: Pick<NarratedMoment, 'sentence' | 'node'>) {
  // A non-breaking space keeps a task's name on one line.
  const text = sentence.replace(/\b(task) (?=\d)/gi, '$1\u00a0');
  if (node === null || !text.startsWith(`${node} `)) return <>{text}</>;
  return (
    <>
      <strong>{node}</strong>
      {text.slice(node.length)}
    </>
  );
}
