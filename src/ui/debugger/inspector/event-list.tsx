import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { Button } from '../../components/button.tsx';
import { escapeBidiOverrides } from '../../components/names.ts';
import { Panel } from '../../components/panel.tsx';
import { formatDateTime, formatDateTimeWithZone } from '../../components/relative-time.ts';
import { useNow } from '../../components/timestamp.tsx';
import type { ActorView } from './actor-view.ts';

/** A trace can have many thousands of events, so only those around the selected one are rendered. */
const ROWS_MAX = 200;
const ROWS_PER_PAGE = 10;

export interface EventListProps {
  readonly view: Omit<ActorView, 'status'>;
  /** Times count from the start of a simulation. */
  readonly isSimulated?: boolean;
  /** An index into the events. Null shows the latest state. */
  readonly index: number | null;
  readonly select: (index: number | null) => void;
}

/** The events of an actor, oldest first, with the controls that step through them. */
export function EventList({ view, index, select, isSimulated = false }: EventListProps) {
  const { events, eventsNote } = view;
  const id = useId();
  const list = useRef<HTMLDivElement>(null);
  const position = index ?? events.length;
  const goTo = (target: number): void => select(target >= events.length ? null : Math.max(target, 0));
  useStepKeys(list, position, events.length, goTo);
  useLayoutEffect(() => revealSelectedRow(list.current), [index, view.machine, index ?? events.at(-1)?.at]);
  const first = Math.max(0, Math.min(position - ROWS_MAX / 2, events.length - ROWS_MAX));
  const count = events.length.toLocaleString('en');
  const controls = (
    <>
      <input
        type="range"
        aria-label="Event"
        min={1}
        max={events.length + 1}
        value={position + 1}
        aria-valuetext={events[position]?.event ?? 'Latest'}
        onInput={(event) => goTo(event.currentTarget.valueAsNumber - 1)}
      />
      <Button label="Previous event" onClick={() => goTo(position - 1)}>
        ←
      </Button>
      <Button label="Next event" onClick={() => goTo(position + 1)}>
        →
      </Button>
      <Button pressed={index === null} onClick={() => select(null)}>
        Latest
      </Button>
    </>
  );
  if (events.length === 0)
    return (
      <Panel title="Events">
        <p class="actor-note quiet small">No events. {eventsNote}</p>
      </Panel>
    );
  return (
    <Panel
      title="Events"
      note={index === null ? count : `${(index + 1).toLocaleString('en')} of ${count}`}
      actions={controls}
    >
      <div
        ref={list}
        class="actor-events"
        role="listbox"
        tabIndex={0}
        aria-label="Event list"
        aria-activedescendant={index === null ? undefined : `${id}-${index}`}
      >
        {events.slice(first, first + ROWS_MAX).map(({ at, event, from, to, detail = '' }, row) => (
          // biome-ignore lint/a11y: the list keeps the focus and handles the keys
          <div
            key={first + row}
            id={`${id}-${first + row}`}
            role="option"
            aria-selected={first + row === index}
            onClick={() => select(first + row)}
          >
            {at === null ? <span /> : <EventTime at={at} isSimulated={isSimulated} />}{' '}
            <code>{event || '(not recorded)'}</code>{' '}
            <span>
              {to === null ? '' : from === to ? to : `${from ?? ''} → ${to}`}
              {to === null || detail === '' ? '' : ' · '}
              <bdi class="quiet">{escapeBidiOverrides(detail)}</bdi>
            </span>
          </div>
        ))}
      </div>
      {eventsNote === undefined ? null : <p class="actor-note quiet small">{eventsNote}</p>}
    </Panel>
  );
}

/** Left and Right step from anywhere, except in controls that need them. The other keys work in the list. */
function useStepKeys(
  list: { readonly current: Element | null },
  position: number,
  count: number,
  goTo: (target: number) => void,
): void {
  useLayoutEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (count === 0 || event.defaultPrevented || event.altKey || event.ctrlKey || event.metaKey || event.shiftKey)
        return;
      if (!(event.target instanceof Element) || usesArrowKeys(event.target)) return;
      const listTargets = {
        ArrowUp: position - 1,
        ArrowDown: position + 1,
        PageUp: position - ROWS_PER_PAGE,
        PageDown: position + ROWS_PER_PAGE,
        Home: 0,
        End: count - 1,
        Escape: count,
      };
      const targets: Readonly<Record<string, number>> = {
        ArrowLeft: position - 1,
        ArrowRight: position + 1,
        ...(event.target === list.current ? listTargets : {}),
      };
      const target = targets[event.key];
      if (target === undefined) return;
      event.preventDefault();
      goTo(target);
    };
    document.addEventListener('keydown', onKeyDown);
    return () => document.removeEventListener('keydown', onKeyDown);
  });
}

const usesArrowKeys = (element: Element): boolean =>
  element.closest('input:not([type="checkbox"]), select, textarea, dialog') !== null ||
  (element.matches('section') && element.scrollWidth > element.clientWidth);

/** Scrolls only the list. `scrollIntoView` would also move the page. */
function revealSelectedRow(list: HTMLElement | null): void {
  const row = list?.querySelector('[aria-selected="true"]') ?? list?.lastElementChild;
  if (list === null || !(row instanceof HTMLElement)) return;
  list.scrollTop = Math.min(
    row.offsetTop,
    Math.max(list.scrollTop, row.offsetTop + row.offsetHeight - list.clientHeight),
  );
}

/** Shows the time with milliseconds, and omits the date of today and the current year. */
function EventTime({ at, isSimulated }: { readonly at: string; readonly isSimulated: boolean }) {
  const atMs = Date.parse(at);
  const text = formatDateTime(atMs);
  const now = formatDateTime(useNow());
  const omitted = [now.slice(0, 11), now.slice(0, 5)].find((prefix) => text.startsWith(prefix)) ?? '';
  if (isSimulated) return <time>{(atMs / 1_000).toFixed(3)} s</time>;
  return (
    <time dateTime={at} title={formatDateTimeWithZone(atMs)}>
      {text.slice(omitted.length)}.{String(atMs % 1_000).padStart(3, '0')}
    </time>
  );
}
