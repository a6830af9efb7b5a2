import { useMemo, useState } from 'preact/hooks';
import { Alert } from '../components/alert.tsx';
import { pluralize } from '../components/numbers.ts';
import { formatDateTime } from '../components/relative-time.ts';
import type { HistoricalTrace } from './historical-trace.ts';
import { NodeHeader } from './narration/node-header.tsx';
import { getNodeStyle } from './narration/node-labels.ts';
import { PlaybackControls } from './narration/playback-controls.tsx';
import { SequenceDiagram } from './narration/sequence-diagram.tsx';
import { findLateStartMs } from './replay-link.ts';
import { narrateReplay } from './replay-narration.ts';
import { formatTimeRange } from './time-range.ts';
import { useHashField } from './use-hash.ts';

const formatClock = (atMs: number): string =>
  `${formatDateTime(atMs).slice(11)}.${new Date(atMs).toISOString().slice(20, 23)}`;

interface ReplayProps {
  readonly past: HistoricalTrace;
  /** Receives the index of the trace line that the current step describes. */
  readonly onSelect?: (lineIndex: number) => void;
}

/** Narrates the elections in a historical trace, and says which parts of the trace are missing. */
export function Replay(props: ReplayProps) {
  const { unreachableNodes, skipped, lines, fromMs, toMs } = props.past;
  const lateStartMs = findLateStartMs(lines, fromMs);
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
      {lateStartMs === null ? null : (
        <Alert kind="quiet" title={`No trace is retained for ${formatTimeRange({ fromMs, toMs: lateStartMs })}`}>
          The nodes recorded nothing then, or no longer have that part. The replay starts after it.
        </Alert>
      )}
      {lines.length > 0 ? (
        <NarratedReplay key={`${fromMs} ${toMs}`} {...props} />
      ) : (
        <Alert kind="quiet" title={`No trace is retained for ${formatTimeRange(props.past)}`}>
          Nodes retain elections and lifecycle events for up to a week, and other traces for a few minutes.
        </Alert>
      )}
    </>
  );
}

function NarratedReplay({ past, onSelect }: ReplayProps) {
  const { header, lines, coverage, fromMs } = past;
  const { moments, arrows } = useMemo(
    () => narrateReplay(header.nodes, lines, coverage, fromMs),
    [header, lines, coverage, fromMs],
  );
  const [step, setStep] = useHashField('step');
  const shown = Math.max(1, Math.min(Number.parseInt(step, 10) || 1, moments.length));
  const [isPlaying, setPlaying] = useState(false);
  const last = moments[shown - 1];
  const show = (count: number): void => {
    setStep(String(count));
    onSelect?.(moments[count - 1]?.line ?? 0);
  };
  if (last === undefined) return <p class="quiet">The trace has no election in this time range.</p>;
  return (
    <>
      <div class="card world world-past" style={{ '--lanes': last.nodes.length }}>
        <div class="nodes">
          {last.nodes.map((seen) => (
            <section key={seen.node} class={`node look-${getNodeStyle(seen)}`} aria-labelledby={`node-${seen.node}`}>
              <NodeHeader status={seen} />
            </section>
          ))}
        </div>
        <SequenceDiagram moments={moments.slice(0, shown)} arrows={arrows} clock={formatClock} />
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
      {arrows.some(({ hasNoData, isLost, sentAt }) => (hasNoData === true || isLost) && sentAt < shown) ? (
        <p class="quiet small">
          A grey dotted line means no data: the receiver’s trace is missing, so the message may have arrived. A cross
          marks a lost message: the receiver’s trace is complete and does not contain it.
        </p>
      ) : null}
    </>
  );
}
