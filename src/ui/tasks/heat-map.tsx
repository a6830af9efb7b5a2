import { CalendarDays } from 'lucide-preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { ResponseOf, Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { Panel } from '../components/panel.tsx';
import { formatDateTime, parseDateTimeInput } from '../components/relative-time.ts';
import { useDisplayZone } from '../components/time-zone.ts';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { runsUrl } from '../route.ts';
import { buildHeatMapDays, type DayKind, describeCounts, type HeatMapDay, hasWeeksToShow } from './heat-map-days.ts';

const POLL_INTERVAL_MS = 60_000;
const RELOAD_THROTTLE_MS = 15_000;

const LEGEND: Readonly<Record<DayKind, string>> = {
  succeeded: 'Succeeded',
  'some-failed': 'Some failed',
  failed: 'Failed',
  missed: 'Missed',
  skipped: 'Skipped',
  pending: 'Pending',
  idle: 'Nothing due',
  'no-data': 'No data',
};

/** Shows the outcomes of a task's due times for each day of the last year. */
export function HeatMapPanel({ page, task }: { readonly page: PageContext; readonly task: Task }) {
  const timezone = useDisplayZone() === 'utc' ? 'UTC' : Intl.DateTimeFormat().resolvedOptions().timeZone;
  // One day more than the map shows, so that its first day is complete.
  const query = { task_id: task.id, since: '366d', timezone };
  const fetched = useFetch<ResponseOf<'readReport'>>(page.client, 'v1/report', query, POLL_INTERVAL_MS);
  const { problem } = fetched;
  useReloadOnEvent(page.events, (event) => event.task_id === task.id, fetched.reload, RELOAD_THROTTLE_MS);
  const report = fetched.current ? fetched.value?.items[0] : undefined;
  const days = useMemo(
    () =>
      report &&
      buildHeatMapDays({
        report,
        createdAtMs: Date.parse(task.created_at),
        today: formatDateTime(Date.parse(report.to) - 1).slice(0, 10),
        startOfDayMs: (date) => parseDateTimeInput(`${date}T00:00`),
      }),
    [report, task.created_at],
  );
  // The page already shows an alert if the node is unreachable.
  if (report === undefined || days === undefined)
    return problem?.kind === 'unreachable' || problem?.kind === 'proxy_login' ? null : (
      <ProblemAlert problem={problem} />
    );
  if (!hasWeeksToShow(days)) return null;
  return (
    <Panel title="Scheduled runs in the last year" icon={CalendarDays} note={describeCounts(report.total)}>
      <HeatMap taskId={task.id} days={days} timezone={timezone} />
    </Panel>
  );
}

const WEEKDAY_LABELS = ['Mon', '', 'Wed', '', 'Fri'];
const DAYS_BY_KEY: Readonly<Record<string, number>> = {
  ArrowUp: -1,
  ArrowDown: 1,
  ArrowLeft: -7,
  ArrowRight: 7,
  Home: Number.NEGATIVE_INFINITY,
  End: Number.POSITIVE_INFINITY,
};
const monthFormat = new Intl.DateTimeFormat('en', { month: 'short', timeZone: 'UTC' });
const dateFormat = new Intl.DateTimeFormat('en', { dateStyle: 'full', timeZone: 'UTC' });

interface HeatMapProps {
  readonly taskId: string;
  readonly days: readonly HeatMapDay[];
  readonly timezone: string;
}

/** The map is one tab stop, and the arrow keys move the focus between its days. */
function HeatMap({ taskId, days, timezone }: HeatMapProps) {
  const root = useRef<HTMLDivElement>(null);
  const scroller = useRef<HTMLFieldSetElement>(null);
  const [tabStop, setTabStop] = useState(days.length - 1);
  const [tooltip, setTooltip] = useState<{ readonly index: number; readonly left: number; readonly top: number }>();
  // A narrow screen starts at the most recent weeks.
  useLayoutEffect(() => scroller.current?.scrollTo({ left: scroller.current.scrollWidth }), []);

  function showTooltip(index: number, cell: Element): void {
    const box = cell.getBoundingClientRect();
    const origin = root.current?.getBoundingClientRect();
    if (origin !== undefined) setTooltip({ index, left: box.x + box.width / 2 - origin.x, top: box.y - origin.y });
  }
  const hideTooltip = (): void => setTooltip(undefined);

  function onKeyDown(index: number, event: KeyboardEvent): void {
    if (event.key === 'Escape') hideTooltip();
    const step = DAYS_BY_KEY[event.key];
    if (step === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    scroller.current?.querySelectorAll('a')[Math.min(days.length - 1, Math.max(0, index + step))]?.focus();
  }

  const cells = useMemo(
    () =>
      days.map(({ date, fromMs, toMs, week, weekday, kind, summary }, index) => (
        <a
          key={date}
          class={`heat-map-day heat-map-${kind}`}
          style={{ gridRow: String(weekday + 2), gridColumn: String(week + 2) }}
          href={runsUrl({ task: taskId, from: new Date(fromMs).toISOString(), to: new Date(toMs).toISOString() })}
          tabIndex={index === tabStop ? 0 : -1}
          onFocus={(event) => {
            setTabStop(index);
            showTooltip(index, event.currentTarget);
          }}
          onBlur={hideTooltip}
          onMouseEnter={(event) => showTooltip(index, event.currentTarget)}
          onMouseLeave={hideTooltip}
          onKeyDown={(event) => onKeyDown(index, event)}
        >
          <span class="unseen">{`${date}: ${summary}`}</span>
        </a>
      )),
    [days, tabStop, taskId],
  );
  // The label of a month that has just begun would extend beyond the last column.
  const monthStarts = days.slice(0, -7).filter(({ date }) => date.endsWith('-01'));
  const shown = tooltip && days[tooltip.index];
  return (
    <div ref={root} class="heat-map stack-small">
      <fieldset ref={scroller} class="heat-map-scroller" aria-label="Days. Use the arrow keys to move between them.">
        <div class="heat-map-grid">
          {monthStarts.map(({ date, week }) => (
            <span key={date} class="heat-map-month" style={{ gridColumn: String(week + 2) }} aria-hidden="true">
              {monthFormat.format(new Date(date))}
            </span>
          ))}
          {WEEKDAY_LABELS.map((label, weekday) => (
            <span key={weekday} class="heat-map-weekday" style={{ gridRow: String(weekday + 2) }} aria-hidden="true">
              {label}
            </span>
          ))}
          {cells}
        </div>
      </fieldset>
      {tooltip === undefined || shown === undefined ? null : (
        <div
          class="tooltip heat-map-tooltip"
          role="tooltip"
          style={{ '--left': `${tooltip.left}px`, top: `${tooltip.top}px` }}
        >
          <strong>{dateFormat.format(new Date(shown.date))}</strong>
          {shown.summary}
        </div>
      )}
      <ul class="heat-map-legend" aria-label="Legend">
        {Object.entries(LEGEND).map(([kind, label]) => (
          <li key={kind}>
            <span class={`heat-map-day heat-map-${kind}`} />
            {label}
          </li>
        ))}
        <li>Days in {timezone}</li>
      </ul>
    </div>
  );
}
