import { describeNoteKind } from '../../trace/describe.ts';
import { findDowntimeAt, findNodeDowntimes } from '../../trace/node-downtime.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import { Badge } from '../components/badge.tsx';
import { escapeBidiOverrides } from '../components/names.ts';

/** A narrower period has no room for its label. */
const LABELED_PERCENT_MIN = 13;
/** About half a pixel. This bounds the number of rendered periods. */
const VISIBLE_PERCENT_MIN = 0.05;

interface LanesProps {
  readonly trace: TraceIndex;
  readonly lineIndex: number;
  /** The description of the selected line. */
  readonly detail: string;
  readonly selectLine: (lineIndex: number) => void;
}

/** One lane per node: its roles over the whole trace, and its state and messages at the selected line. */
export function NodeLanes(props: LanesProps) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be keyboard accessible
    <section class="lanes" tabIndex={0} aria-label="Lanes">
      {props.trace.nodes.length === 0 ? <p class="quiet">Waiting for data …</p> : null}
      {props.trace.nodes.map((node) => (
        <Lane key={node} {...props} node={node} />
      ))}
    </section>
  );
}

function Lane({ trace, lineIndex, detail, selectLine, node }: LanesProps & { readonly node: string }) {
  const line = trace.line(lineIndex);
  const step = trace.stepAt(node, lineIndex);
  const downtime = findDowntimeAt(trace, node, lineIndex);
  const durationMs = Math.max(1, trace.lastMs - trace.firstMs);
  const toPercent = (atMs: number): number => Math.max(0, (100 * (atMs - trace.firstMs)) / durationMs);
  const selectTime = (event: MouseEvent & { readonly currentTarget: HTMLElement }): void => {
    const { left, width } = event.currentTarget.getBoundingClientRect();
    selectLine(trace.lineIndexAt(trace.firstMs + ((event.clientX - left) / width) * durationMs));
  };
  const peers = Object.entries(downtime === undefined ? (step?.peers ?? {}) : {});
  return (
    <div class="lane" data-node={node}>
      <p>
        <strong>{node}</strong>
        {downtime === undefined ? (
          <Badge tone={step?.role === 'leader' ? 'accent' : 'idle'}>{step?.role ?? 'no data'}</Badge>
        ) : (
          <Badge tone="bad">{describeNoteKind(downtime.kind)}</Badge>
        )}
        {line?.node === node && downtime === undefined ? <span>{escapeBidiOverrides(detail)}</span> : null}
      </p>
      {/* biome-ignore lint/a11y: the event list selects the same lines with the keyboard */}
      <div class="lane-track" onClick={selectTime}>
        {listPeriods(trace, node).map(({ kind, label, fromMs, toMs }, index) => {
          const left = toPercent(fromMs);
          const width = toPercent(toMs) - toPercent(fromMs);
          return width < VISIBLE_PERCENT_MIN ? null : (
            <span
              key={index}
              class={`span span-${kind}`}
              style={{ left: `${left}%`, width: `${width}%` }}
              title={label}
            >
              {width > LABELED_PERCENT_MIN ? label : ''}
            </span>
          );
        })}
        <span class="lane-now" style={{ left: `${toPercent(line?.atMs ?? trace.lastMs)}%` }} />
      </div>
      <p class="peers quiet small">
        {peers.map(([name, { state, match, next, inFlight }]) => (
          <span key={name}>
            {name}: {state} · match {match} · next {next} · {inFlight} in flight
          </span>
        ))}
      </p>
    </div>
  );
}

/** The periods of a lane, in the order in which they are painted. */
function listPeriods(trace: TraceIndex, node: string) {
  const downtimes = findNodeDowntimes(trace, node);
  const roles = trace.spansOf(node).map(({ role, term, from, fromMs, lastMs }, index, all) => {
    const nextMs = all[index + 1]?.fromMs ?? trace.lastMs;
    // The last role of a node that went down is stale, even after the node is back.
    const downMs = downtimes.find((downtime) => downtime.from > from)?.fromMs;
    const isStale = downMs !== undefined && lastMs <= downMs && downMs <= nextMs;
    return { kind: role, label: `${role} · term ${term}`, fromMs, toMs: isStale ? lastMs : nextMs };
  });
  const gaps = [trace.firstMs, ...roles.map(({ toMs }) => toMs)].map((fromMs, index) => ({
    kind: 'no-data',
    label: 'no data',
    fromMs,
    toMs: roles[index]?.fromMs ?? trace.lastMs,
  }));
  const outages = downtimes.map(({ kind, fromMs, toMs }) => ({
    kind: 'gone',
    label: describeNoteKind(kind),
    fromMs,
    toMs: toMs ?? trace.lastMs,
  }));
  return [...gaps, ...roles, ...outages];
}
