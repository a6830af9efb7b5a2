import { useEffect, useRef, useState } from 'preact/hooks';
import { describeTraceRecord, EMPTY_TRACE_FILTER, type TraceFilter } from '../../trace/describe.ts';
import type { TraceRecord } from '../../trace/format.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import { Button } from '../components/button.tsx';
import { FormField } from '../components/field.tsx';
import { pluralize } from '../components/numbers.ts';
import type { Debugger } from './debugger.ts';
import { formatTraceTime } from './timestamps.ts';

/**
 * The fixed row height of the virtualized trace list. Only visible rows are rendered, because a trace can have a
 * million lines.
 */

const ROW_PX = 26;
const OVERSCAN_ROWS = 6;
/**
 * The maximum number of rows in the list, because browsers cannot scroll further. A longer list shows only its last
 * rows; the user reaches earlier ones with a filter.
 */
const ROWS_MAX = 600_000;

const KINDS: readonly (readonly [value: string, title: string])[] = [
  ['role', 'role changes'],
  ['refused', 'events rejected by a guard'],
  ['entry', 'entries written'],
  ['attempt', 'attempt transitions'],
  ['node', 'node lifecycle'],
  ['note', 'external events'],
  ['append', 'append'],
  ['appended', 'appended'],
  ['append-refused', 'append-refused'],
  ['heartbeat', 'heartbeat'],
  ['heartbeat-answer', 'heartbeat-answer'],
  ['pre-vote', 'pre-vote'],
  ['pre-vote-answer', 'pre-vote-answer'],
  ['vote', 'vote'],
  ['vote-answer', 'vote-answer'],
  ['timeout-now', 'timeout-now'],
  ['read-index', 'read-index'],
  ['read-index-answer', 'read-index-answer'],
  ['snapshot-chunk', 'snapshot-chunk'],
  ['snapshot-received', 'snapshot-received'],
];

export function EventList({ debug, trace }: { readonly debug: Debugger; readonly trace: TraceIndex }) {
  const matches = debug.matches;
  const shown = matches.slice(-ROWS_MAX);
  return (
    <section class="card trace" aria-label="Trace">
      <div class="trace-head">
        <h2>Trace</h2>
        <span class="quiet small">
          {matches.length === trace.end - trace.first
            ? pluralize(matches.length, 'line', 'lines')
            : `${formatCount(matches.length)} of ${pluralize(trace.end - trace.first, 'line', 'lines')}`}
          {matches.length > shown.length ? `, only the last ${formatCount(ROWS_MAX)} are listed` : ''}
        </span>
      </div>
      <Filters debug={debug} trace={trace} />
      <Rows debug={debug} trace={trace} lineIndexes={shown} />
    </section>
  );
}

const formatCount = (number: number): string => number.toLocaleString('en');

function Filters({ debug, trace }: { readonly debug: Debugger; readonly trace: TraceIndex }) {
  const { filter } = debug;
  const change = (part: Partial<TraceFilter>): void => {
    const next = { ...debug.filter, ...part };
    debug.set({ filter: JSON.stringify(next) === JSON.stringify(EMPTY_TRACE_FILTER) ? EMPTY_TRACE_FILTER : next });
  };
  return (
    <form class="trace-filters" aria-label="Filter" onSubmit={(event) => event.preventDefault()}>
      <FormField label="Node">
        {(control) => (
          <select
            {...control}
            value={filter.node ?? ''}
            onChange={(event) => change({ node: event.currentTarget.value || null })}
          >
            <option value="">all</option>
            {trace.nodes.map((node) => (
              <option key={node}>{node}</option>
            ))}
          </select>
        )}
      </FormField>
      <FormField label="Kind">
        {(control) => (
          <select
            {...control}
            value={filter.kind ?? ''}
            onChange={({ currentTarget: { value } }) => {
              change({ kind: value || null });
              if (value.startsWith('heartbeat')) debug.set({ showsHeartbeats: true });
            }}
          >
            <option value="">all</option>
            {KINDS.map(([value, title]) => (
              <option key={value} value={value}>
                {title}
              </option>
            ))}
          </select>
        )}
      </FormField>
      <FormField label="Term">
        {(control) => (
          <input
            {...control}
            inputMode="numeric"
            value={filter.term ?? ''}
            onInput={(event) =>
              change({ term: /^\d+$/.test(event.currentTarget.value) ? Number(event.currentTarget.value) : null })
            }
          />
        )}
      </FormField>
      <FormField label="Task">
        {(control) => (
          <input
            {...control}
            placeholder="task id"
            value={filter.task}
            onInput={(event) => change({ task: event.currentTarget.value.trim() })}
          />
        )}
      </FormField>
      {debug.isRunOnly ? null : (
        <label class="check">
          <input
            type="checkbox"
            checked={debug.showsHeartbeats}
            onChange={(event) => debug.set({ showsHeartbeats: event.currentTarget.checked })}
          />
          Show heartbeats
        </label>
      )}
      {filter === EMPTY_TRACE_FILTER ? null : (
        <Button kind="plain" onClick={() => debug.set({ filter: EMPTY_TRACE_FILTER })}>
          Show all
        </Button>
      )}
    </form>
  );
}

interface RowsProps {
  readonly debug: Debugger;
  readonly trace: TraceIndex;
  readonly lineIndexes: readonly number[];
}

function Rows({ debug, trace, lineIndexes }: RowsProps) {
  const box = useRef<HTMLDivElement>(null);
  const [top, setTop] = useState(0);
  const [height, setHeight] = useState(400);
  const selectedRow = findRow(lineIndexes, debug.lineIndex);
  useEffect(() => {
    const element = box.current;
    if (element === null) return;
    const observer = new ResizeObserver(() => setHeight(element.clientHeight));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  // Keeps the selected line in view, regardless of how it was selected.
  useEffect(() => {
    const element = box.current;
    if (element === null || selectedRow < 0) return;
    const at = selectedRow * ROW_PX;
    if (debug.isFollowing) element.scrollTop = lineIndexes.length * ROW_PX;
    else if (at < element.scrollTop || at + ROW_PX > element.scrollTop + element.clientHeight)
      element.scrollTop = Math.max(0, at - element.clientHeight / 2);
  }, [debug.lineIndex, debug.isFollowing, lineIndexes.length, selectedRow]);
  // A new filter may shorten the list to less than the current scroll offset.
  const above = Math.min(Math.floor(top / ROW_PX), lineIndexes.length - Math.floor(height / ROW_PX));
  const first = Math.max(0, above - OVERSCAN_ROWS);
  const last = Math.min(lineIndexes.length, Math.max(0, above) + Math.ceil(height / ROW_PX) + 1 + OVERSCAN_ROWS);
  const moveSelection = (rows: number): void => {
    const to = lineIndexes[Math.min(lineIndexes.length - 1, Math.max(0, selectedRow + rows))];
    if (to !== undefined) debug.goToLine(to);
  };
  const active = lineIndexes[selectedRow];
  // A newly selected row is rendered only after the list has scrolled to it.
  const isRendered = selectedRow >= first && selectedRow < last;
  return (
    <div
      class="rows"
      ref={box}
      role="listbox"
      aria-label="Trace lines"
      aria-activedescendant={isRendered && active === debug.lineIndex ? `line-${active}` : undefined}
      tabIndex={0}
      onClick={(event) => {
        const row = event.target instanceof Element ? event.target.closest<HTMLElement>('[data-place]') : null;
        if (row !== null) debug.goToLine(Number(row.dataset.place));
      }}
      onScroll={(event) => setTop(event.currentTarget.scrollTop)}
      onKeyDown={(event) => {
        const by = ROWS_BY_KEY[event.key];
        if (by === undefined) return;
        event.preventDefault();
        moveSelection(by);
      }}
    >
      <div style={{ height: `${first * ROW_PX}px` }} />
      {lineIndexes.slice(first, last).map((lineIndex) => {
        const line = trace.line(lineIndex);
        return line === undefined ? null : (
          <Row key={lineIndex} {...{ trace, line, lineIndex }} chosen={lineIndex === debug.lineIndex} />
        );
      })}
      <div style={{ height: `${(lineIndexes.length - last) * ROW_PX}px` }} />
    </div>
  );
}

const ROWS_BY_KEY: Readonly<Record<string, number>> = {
  ArrowDown: 1,
  ArrowUp: -1,
  PageDown: 15,
  PageUp: -15,
  Home: Number.NEGATIVE_INFINITY,
  End: Number.POSITIVE_INFINITY,
};

interface RowProps {
  readonly trace: TraceIndex;
  readonly line: TraceRecord;
  readonly lineIndex: number;
  readonly chosen: boolean;
}

function Row({ trace, line, lineIndex, chosen }: RowProps) {
  const isStep = line.what === 'step';
  return (
    <div
      id={`line-${lineIndex}`}
      class={`row row-${line.what}`}
      role="option"
      aria-selected={chosen}
      tabIndex={-1}
      data-place={lineIndex}
    >
      <span class="row-time">{formatTraceTime(trace, line.atMs)}</span>
      <span class="row-node">{line.node ?? 'world'}</span>
      <span class={`row-role${isStep ? ` role-${line.role}` : ''}`}>
        {isStep ? `${ROLE_ABBREVIATIONS[line.role]} ${line.term}` : ''}
      </span>
      <span class="row-words">{describeTraceRecord(line)}</span>
    </div>
  );
}

const ROLE_ABBREVIATIONS: Readonly<Record<string, string>> = {
  recovering: 'recov',
  learner: 'learn',
  follower: 'follow',
  preCandidate: 'precand',
  candidate: 'cand',
  leader: 'leader',
  removed: 'removed',
};

/** Returns the row of a line, or the row of the closest earlier line that passes the filter. */
function findRow(lineIndexes: readonly number[], lineIndex: number): number {
  let low = 0;
  let high = lineIndexes.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((lineIndexes[middle] ?? 0) <= lineIndex) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
