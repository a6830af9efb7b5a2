import { Briefcase, CalendarDays, CalendarOff, ChevronLeft, ChevronRight } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { CalendarListResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert } from '../components/alert.tsx';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { KeyFigures } from '../components/key-figures.tsx';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { formatCount, pluralize } from '../components/numbers.ts';
import { PageHeader } from '../components/page-header.tsx';
import { Panel } from '../components/panel.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { formatDateTime } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { useTitle } from '../components/title.ts';
import type { PageContext } from '../page.ts';
import { calendarUrl } from '../route.ts';
import { countDays, type DayRange, describeExpiry, findNextDay, formatDay, parseDayRange } from './calendar-days.ts';
import { FetchStatus, Missing } from './resource-parts.tsx';
import { ResourceTasks } from './resource-tasks.tsx';

const REFRESH_INTERVAL_MS = 30_000;

type Calendar = CalendarListResponse['items'][number];

const getToday = (): string => formatDateTime(Date.now()).slice(0, 10);
const yearOf = (day: string): number => Number(day.slice(0, 4));
const qualify = ({ namespace, name }: Calendar): string => (namespace === null ? name : `${namespace}/${name}`);
const rangesOf = ({ days }: Calendar): readonly DayRange[] => days.map(parseDayRange);
const nextDayOf = (calendar: Calendar): string | null => findNextDay(rangesOf(calendar), getToday());
const totalDaysOf = (calendar: Calendar): number => rangesOf(calendar).reduce((sum, one) => sum + countDays(one), 0);

function useCalendars({ client }: PageContext) {
  const path = scopePath(useSelectedNamespace(), 'v1/calendars');
  return useFetch<CalendarListResponse>(client, path, { usage: 'true' }, REFRESH_INTERVAL_MS);
}

function ExpiryBadge({ calendar }: { readonly calendar: Calendar }) {
  const { label, tone } = describeExpiry(calendar.last_day, getToday());
  return <Badge tone={tone}>{label}</Badge>;
}

const COLUMNS: readonly Column<Calendar>[] = [
  {
    title: 'Calendar',
    sortBy: qualify,
    cell: (calendar) => (
      <a class="resource-name" href={calendarUrl(qualify(calendar))}>
        {qualify(calendar)}
      </a>
    ),
  },
  { title: 'State', cell: (calendar) => <ExpiryBadge calendar={calendar} /> },
  {
    title: 'Next excluded day',
    sortBy: nextDayOf,
    cell(calendar) {
      const day = nextDayOf(calendar);
      return day === null ? <Missing /> : formatDay(day);
    },
  },
  { title: 'Last day', sortBy: ({ last_day }) => last_day, cell: ({ last_day }) => formatDay(last_day) },
  { title: 'Days', isNumeric: true, sortBy: totalDaysOf, cell: (calendar) => formatCount(totalDaysOf(calendar)) },
  { title: 'Tasks', isNumeric: true, sortBy: ({ tasks = 0 }) => tasks, cell: ({ tasks = 0 }) => formatCount(tasks) },
];

export function CalendarList({ page }: { readonly page: PageContext }) {
  const state = useCalendars(page);
  const calendars = state.value?.items;
  return (
    <>
      <PageHeader
        title="Calendars"
        description="Days on which tasks do not run. A calendar expires after its last day."
      />
      <FetchStatus state={state} />
      {calendars === undefined ? null : (
        <div class="card">
          {calendars.length === 0 ? (
            <EmptyState title="No calendars">
              <p>A calendar lists holidays or other days that tasks exclude.</p>
            </EmptyState>
          ) : (
            <Table label="Calendars" columns={COLUMNS} rows={calendars} keyOf={qualify} />
          )}
        </div>
      )}
      <p class="small quiet">
        Create or replace a calendar from an .ics file with <code>xcron calendar set holidays holidays.ics</code>
      </p>
    </>
  );
}

/** `name` may have a namespace. Like a task, the page falls back to the global calendar of that name. */
export function CalendarPage({ page, name }: { readonly page: PageContext; readonly name: string }) {
  const state = useCalendars(page);
  const namespace = useSelectedNamespace();
  const all = state.value?.items ?? [];
  const find = (wanted: string) => all.find((one) => qualify(one) === wanted);
  const isOtherNamespace = namespace !== '' && name.includes('/') && !name.startsWith(`${namespace}/`);
  const calendar = find(name) ?? (isOtherNamespace ? undefined : find(name.slice(name.indexOf('/') + 1)));
  const title = calendar === undefined ? name : qualify(calendar);
  useTitle(title);
  return (
    <>
      <PageHeader
        title={title}
        breadcrumbs={[{ label: 'Calendars', href: '#/calendars' }]}
        status={calendar && <ExpiryBadge calendar={calendar} />}
      />
      <FetchStatus state={state} />
      {state.value !== null && calendar === undefined ? (
        <div class="card">
          <EmptyState title="Calendar not found">
            <p>No calendar has this name{namespace === '' ? '' : ` in the namespace ${namespace}`}.</p>
          </EmptyState>
        </div>
      ) : null}
      {calendar && (
        <>
          <CalendarDetails calendar={calendar} />
          <ResourceTasks
            page={page}
            namespace={calendar.namespace ?? namespace}
            filter={{ calendar: calendar.name }}
            isUser={(task) => (find(`${task.namespace ?? ''}/${calendar.name}`) ?? calendar) === calendar}
          />
        </>
      )}
    </>
  );
}

function CalendarDetails({ calendar }: { readonly calendar: Calendar }) {
  const ranges = rangesOf(calendar);
  const nextDay = nextDayOf(calendar);
  const [year, setYear] = useState(yearOf(nextDay ?? calendar.last_day));
  const { tone } = describeExpiry(calendar.last_day, getToday());
  const isInYear = ({ from, through }: DayRange): boolean => yearOf(from) <= year && year <= yearOf(through);
  const inYear = ranges.filter(isInYear);
  const workdays = (calendar.workdays ?? []).map(parseDayRange);
  const workdaysInYear = workdays.filter(isInYear);
  const events = (calendar.events ?? []).map((event) => ({ ...event, ranges: event.days.map(parseDayRange) }));
  const withNames = (kind: string) => (range: DayRange) => {
    const overlaps = ({ from, through }: DayRange): boolean => from <= range.through && range.from <= through;
    const names = events.filter((event) => event.kind === kind && event.ranges.some(overlaps)).map(({ name }) => name);
    return { range, label: names.join(', ') };
  };
  const omitted = events
    .filter(({ kind }) => kind === 'omitted')
    .flatMap(({ name, reason, ranges }) =>
      ranges.filter(isInYear).map((range) => ({ range, label: `${name} (${reason ?? 'omitted'})` })),
    )
    .sort((one, other) => one.range.from.localeCompare(other.range.from));
  const firstYear = Math.min(...[ranges, workdays].map(([first]) => yearOf(first?.from ?? calendar.last_day)));
  const yearButtons = (
    <>
      <Button label="Previous year" disabled={year <= firstYear} onClick={() => setYear(year - 1)}>
        <ChevronLeft size={14} aria-hidden="true" />
      </Button>
      <Button label="Next year" disabled={year >= yearOf(calendar.last_day)} onClick={() => setYear(year + 1)}>
        <ChevronRight size={14} aria-hidden="true" />
      </Button>
    </>
  );
  return (
    <>
      {tone === 'good' ? null : (
        <Alert kind={tone} title={`No day is excluded after ${formatDay(calendar.last_day)}`}>
          After that day, the calendar stops no runs. Add more days with <code>xcron calendar set</code>.
        </Alert>
      )}
      <KeyFigures
        label="Key figures"
        figures={[
          { label: 'Next excluded day', value: nextDay === null ? null : formatDay(nextDay) },
          { label: 'Last day', value: formatDay(calendar.last_day), tone: tone === 'good' ? undefined : tone },
          { label: 'Excluded days', value: formatCount(totalDaysOf(calendar)) },
          { label: 'Tasks', value: formatCount(calendar.tasks ?? 0) },
        ]}
      />
      <Panel title={`Excluded days in ${year}`} icon={CalendarDays} actions={yearButtons}>
        {inYear.length === 0 ? <p class="card-body quiet">None.</p> : null}
        <DayList items={inYear.map(withNames('day_off'))} />
      </Panel>
      {workdaysInYear.length === 0 ? null : (
        <Panel title={`Extra workdays in ${year}`} icon={Briefcase}>
          <DayList items={workdaysInYear.map(withNames('workday'))} />
        </Panel>
      )}
      {omitted.length === 0 ? null : (
        <Panel title={`Omitted events in ${year}`} icon={CalendarOff}>
          <DayList items={omitted} />
        </Panel>
      )}
    </>
  );
}

function DayList({ items }: { readonly items: readonly { readonly range: DayRange; readonly label: string }[] }) {
  const today = getToday();
  return (
    <ul class="day-list">
      {items.map(({ range, label }) => (
        <li key={`${range.from} ${label}`} class={range.through < today ? 'quiet' : undefined}>
          <span>
            {formatDay(range.from)}
            {range.from === range.through ? null : ` – ${formatDay(range.through)}`}{' '}
            {label === '' ? null : <bdi class="day-name">{label}</bdi>}
          </span>{' '}
          <span class="quiet small">{pluralize(countDays(range), 'day', 'days')}</span>
        </li>
      ))}
    </ul>
  );
}
