import { describeNoteKind } from '../../trace/describe.ts';
import type { NoteRecord, StepRecord, TraceRecord } from '../../trace/format.ts';
import { findNodeDowntimes, isDownAt, type NodeDowntime } from '../../trace/node-downtime.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import type { Debugger } from './debugger.ts';
import { timeAfterKeyPress } from './timeline-keys.ts';
import { formatTraceTime } from './timestamps.ts';

/** One timeline (swimlane) per node, with the node's current state and its roles during the visible period. */

/** The time span that the node timelines show for a live trace. */

const LIVE_WINDOW_MS = 60_000;
const MARKERS_MAX = 60;

export function NodeLanes({ debug, trace }: { readonly debug: Debugger; readonly trace: TraceIndex }) {
  const nowMs = trace.line(debug.lineIndex)?.atMs ?? trace.lastMs;
  const [fromMs, toMs] = getVisibleTimeRange(debug, trace, nowMs);
  return (
    <section class="card lanes" aria-label="Nodes">
      {trace.nodes.length === 0 ? <p class="quiet lanes-none">Waiting for data …</p> : null}
      {trace.nodes.map((node) => (
        <Lane key={node} {...{ debug, trace, node, fromMs, toMs, nowMs }} />
      ))}
      <div class="lane-axis small quiet" aria-hidden="true">
        <span>{formatTraceTime(trace, fromMs)}</span>
        <span>{formatTraceTime(trace, toMs)}</span>
      </div>
    </section>
  );
}

/** Sent callbacks get no marker, because they are not part of the node's lifecycle. */
const hasTimelineMarker = (line: TraceRecord | undefined): line is NoteRecord =>
  line?.what === 'note' && line.kind !== 'sent';

function getVisibleTimeRange(debug: Debugger, trace: TraceIndex, nowMs: number): readonly [number, number] {
  if (debug.source !== 'live' || trace.header.source === 'sim')
    return [trace.firstMs, Math.max(trace.lastMs, trace.firstMs + 1)];
  const toMs = debug.isFollowing
    ? trace.lastMs
    : Math.max(nowMs + LIVE_WINDOW_MS / 4, Math.min(trace.lastMs, nowMs + LIVE_WINDOW_MS));
  return [toMs - LIVE_WINDOW_MS, toMs];
}

interface LaneProps {
  readonly debug: Debugger;
  readonly trace: TraceIndex;
  readonly node: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly nowMs: number;
}

function Lane({ debug, trace, node, fromMs, toMs, nowMs }: LaneProps) {
  const step = trace.stepAt(node, debug.lineIndex);
  const downtimes = findNodeDowntimes(trace, node);
  const downtime = downtimes.find((period) => isDownAt(period, debug.lineIndex)) ?? null;
  const toPercent = (atMs: number): number => (100 * (atMs - fromMs)) / (toMs - fromMs);
  const roles = trace.spansOf(node).map((span, at, all) => {
    const nextMs = all[at + 1]?.fromMs ?? toMs;
    // The last role of a node that went down is stale, even after the node is back.
    const downMs = downtimes.find(({ from }) => from > span.from)?.fromMs;
    const isStale = debug.isRunOnly || (downMs !== undefined && span.lastMs <= downMs && downMs < nextMs);
    return { ...span, toMs: isStale ? span.lastMs : nextMs };
  });
  const toBox = (period: { readonly fromMs: number; readonly toMs: number }) => {
    const left = Math.max(0, toPercent(period.fromMs));
    return { left, width: Math.min(100, toPercent(period.toMs)) - left };
  };
  const spans = roles.map((role) => ({ ...role, ...toBox(role) }));
  const gaps = [fromMs, ...roles.map((role) => role.toMs)]
    .map((gapFromMs, at) => toBox({ fromMs: gapFromMs, toMs: roles[at]?.fromMs ?? toMs }))
    .filter(({ width }) => width > 0);
  const notes = trace.notes
    .filter((lineIndex) => {
      const line = trace.line(lineIndex);
      return hasTimelineMarker(line) && line.node === node && line.atMs >= fromMs && line.atMs <= toMs;
    })
    .slice(-MARKERS_MAX);
  return (
    <div class={`lane${node === debug.node ? ' lane-chosen' : ''}`} data-node={node}>
      <button
        type="button"
        class="lane-name"
        aria-pressed={node === debug.selectedNode}
        onClick={() => debug.set({ selectedNode: node === debug.selectedNode ? null : node })}
      >
        {node}
      </button>
      <div class="lane-state">
        <RoleBadge role={step?.role ?? null} downtime={downtime} />
        {step === null ? <span class="quiet small">no data</span> : <RaftIndexes step={step} />}
      </div>
      <div
        class="lane-track"
        role="slider"
        tabIndex={0}
        aria-label={`Timeline of ${node}`}
        aria-valuemin={0}
        aria-valuemax={100}
        aria-valuenow={Math.round(Math.min(100, Math.max(0, toPercent(nowMs))))}
        aria-valuetext={describeLaneState(step, downtime, formatTraceTime(trace, nowMs))}
        onClick={(event) => debug.goTo(trace.lineIndexAt(timeAtPointer(event, fromMs, toMs)))}
        onKeyDown={(event) => {
          const to = timeAfterKeyPress(event.key, nowMs, fromMs, toMs);
          if (to === null) return;
          event.preventDefault();
          debug.goTo(trace.lineIndexAt(to));
        }}
      >
        {gaps.map(({ left, width }, at) => (
          <span key={at} class="span span-no-data" style={{ left: `${left}%`, width: `${width}%` }} title="no data">
            {width > 7 ? 'no data' : ''}
          </span>
        ))}
        {spans
          .filter(({ width, left }) => width > 0 && left < 100)
          .map(({ from, role, term, left, width }) => (
            <span
              key={from}
              class={`span span-${role}`}
              style={{ left: `${left}%`, width: `${width}%` }}
              title={`${role}, term ${term}`}
            >
              {width > 7 ? `${role} · ${term}` : ''}
            </span>
          ))}
        {downtimes
          .map((period) => ({
            ...period,
            left: Math.max(0, toPercent(period.fromMs)),
            right: Math.min(100, toPercent(period.toMs ?? toMs)),
          }))
          .filter(({ left, right }) => left < 100 && right > left)
          .map(({ from, kind, left, right }) => (
            <span
              key={from}
              class="span span-gone"
              style={{ left: `${left}%`, width: `${right - left}%` }}
              title={`${node} ${describeNoteKind(kind)}, so there is no data`}
            >
              {right - left > 7 ? describeNoteKind(kind) : ''}
            </span>
          ))}
        {notes.map((lineIndex) => {
          const line = trace.line(lineIndex);
          if (!hasTimelineMarker(line)) return null;
          return (
            <span
              key={lineIndex}
              class="lane-note"
              style={{ left: `${toPercent(line.atMs)}%` }}
              title={describeNoteKind(line.kind)}
            />
          );
        })}
        {nowMs >= fromMs ? <span class="lane-now" style={{ left: `${Math.min(100, toPercent(nowMs))}%` }} /> : null}
      </div>
      {step?.peers === undefined || downtime !== null ? null : <Peers peers={step.peers} />}
    </div>
  );
}

/** Describes the node's current state for screen readers. */
function describeLaneState(step: StepRecord | null, downtime: NodeDowntime | null, time: string): string {
  if (downtime !== null) return `${time}, ${describeNoteKind(downtime.kind)}`;
  return step === null ? `${time}, no data` : `${time}, ${step.role}, term ${step.term}`;
}

function timeAtPointer(
  event: MouseEvent & { readonly currentTarget: HTMLElement },
  fromMs: number,
  toMs: number,
): number {
  const { left, width } = event.currentTarget.getBoundingClientRect();
  return fromMs + ((event.clientX - left) / width) * (toMs - fromMs);
}

function RoleBadge({ role, downtime }: { readonly role: string | null; readonly downtime: NodeDowntime | null }) {
  if (downtime !== null) return <span class="badge badge-bad">{describeNoteKind(downtime.kind)}</span>;
  if (role === null) return null;
  const kind = role === 'leader' ? 'accent' : role === 'follower' ? '' : 'warn';
  return <span class={`badge badge-${kind}`}>{role}</span>;
}

function RaftIndexes({ step }: { readonly step: StepRecord }) {
  return (
    <dl class="numbers">
      {(
        [
          ['term', step.term],
          ['commit', step.commit],
          ['applied', step.applied],
          ['last', step.last],
        ] as const
      ).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

function Peers({ peers }: { readonly peers: NonNullable<StepRecord['peers']> }) {
  return (
    <ul class="peers small">
      {Object.entries(peers).map(([name, { state, match, next, inFlight }]) => (
        <li key={name}>
          <strong>{name}</strong> {state} · match {match} · next {next} · {inFlight} in flight
        </li>
      ))}
    </ul>
  );
}
