import { useLayoutEffect, useRef } from 'preact/hooks';
import { ArrowLayer } from './arrow-layer.tsx';
import type { MessageArrow } from './message-arrows.ts';
import { getNodeStyle } from './node-labels.ts';
import type { NarratedStep } from './sandbox.ts';

type NarratedMoment = Pick<NarratedStep, 'atMs' | 'node' | 'sentence' | 'nodes'>;

interface SequenceDiagramProps {
  readonly moments: readonly NarratedMoment[];
  readonly arrows: readonly MessageArrow[];
  /** A suggestion for what to try next, shown below the last sentence. */
  readonly hint?: string | null;
  readonly clock: (atMs: number) => string;
}

/** Shows the narration as a sequence diagram: time runs downward, and each sentence is placed on its node's lane. */
export function SequenceDiagram({ moments, arrows, hint = null, clock }: SequenceDiagramProps) {
  const list = useRef<HTMLOListElement | null>(null);
  const newest = moments.length;
  const nodes = (moments[0]?.nodes ?? []).map(({ node }) => node);
  useLayoutEffect(() => {
    if (newest > 1) list.current?.querySelector('.moment:last-of-type')?.scrollIntoView({ block: 'nearest' });
  }, [newest]);
  return (
    <div class="story" style={{ '--lanes': nodes.length }}>
      <ol class="moments" ref={list} aria-label="What happens" aria-live="polite">
        {moments.map((moment, at) => (
          <MomentRow key={at} moment={moment} time={clock(moment.atMs)} hint={at === newest - 1 ? hint : null} />
        ))}
      </ol>
      <ArrowLayer list={list} arrows={arrows} nodes={nodes} />
    </div>
  );
}

interface MomentRowProps {
  readonly moment: NarratedMoment;
  readonly time: string;
  readonly hint: string | null;
}

function MomentRow({ moment, time, hint }: MomentRowProps) {
  const { node, sentence, nodes } = moment;
  const laneIndex = nodes.findIndex((one) => one.node === node);
  const status = nodes[laneIndex];
  return (
    <li class={`moment${status === undefined ? ' at-all' : ''}`} style={{ '--own': laneIndex }}>
      {nodes.map((one, nth) => (
        <span
          key={one.node}
          class={`lane-line look-${getNodeStyle(one)}${one.isCutOff ? ' lane-cut' : ''}`}
          style={{ '--nth': nth }}
          aria-hidden="true"
        />
      ))}
      <span class="moment-time small quiet number">{time}</span>
      <div class={`moment-says${status === undefined ? '' : ` look-${getNodeStyle(status)}`}`}>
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
function Sentence({ sentence, node }: Pick<NarratedStep, 'sentence' | 'node'>) {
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
