import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { escapeBidiOverrides } from '../components/names.ts';
import { Panel } from '../components/panel.tsx';
import { formatDateTime, formatDateTimeWithZone } from '../components/relative-time.ts';
import { useNow } from '../components/timestamp.tsx';
import { describeState, Statechart } from '../statechart/statechart.tsx';
import { type ActorRef, formatActorLink } from './actor-link.ts';
import { type ActorEvent, type ActorView, type ContextEntry, formatStatus, toPath } from './actor-view.ts';

interface ActorPanelProps {
  readonly actor: ActorRef;
  readonly title: ComponentChildren;
  readonly views: readonly ActorView[];
  /** The machine that the URL selects. */
  readonly machine: string | null;
  /** The latest request failed, so the views may be outdated. */
  readonly isOutdated?: boolean;
  /** Links to related pages. */
  readonly children?: ComponentChildren;
}

/** The statechart of one machine of an actor, with its context and events beside it. */
export function ActorPanel({ actor, title, views, machine, isOutdated, children }: ActorPanelProps) {
  const [isFullSize, setFullSize] = useState(false);
  const view = views.find((one) => one.machine === machine) ?? views[0];
  if (view === undefined) return null;
  const { status, events } = view;
  const state = status.kind === 'state' ? status.state : null;
  return (
    <>
      <section class="card actor" aria-label="Actor">
        <div class="panel-head">
          <h2>{title}</h2>
          {isOutdated ? <Badge tone="warn">last known state</Badge> : null}
          <div class="buttons">
            {children}
            <Button kind="plain" pressed={isFullSize} onClick={() => setFullSize(!isFullSize)}>
              Full size
            </Button>
          </div>
        </div>
        {views.length === 1 ? null : (
          <nav class="actor-machines" aria-label="Machines">
            {views.map((one) => (
              <a key={one.machine} href={formatActorLink(actor, one.machine)} aria-current={one === view}>
                {one.machine} <span data-status={one.status.kind}>{formatStatus(one)}</span>
              </a>
            ))}
          </nav>
        )}
        <p class="actor-status" role="status">
          <strong data-status={status.kind}>{formatStatus(view)}</strong>{' '}
          <span class="quiet">
            {status.kind === 'state' ? describeState(view.machine, status.state) : status.explanation}
          </span>
        </p>
        <div class="actor-diagram" data-status={status.kind}>
          <Statechart
            machine={view.machine}
            current={state}
            path={status.kind !== 'state' && ['raft-role', 'node'].includes(view.machine) ? [] : toPath(events)}
            animationKey={`${events.length} ${events.at(-1)?.at}`}
            isFullSize={isFullSize}
          />
        </div>
      </section>
      <div class="actor-details">
        <Panel title="Context">
          <ContextList entries={view.context} />
        </Panel>
        <Panel title="Events" note="newest first">
          <EventList view={view} />
        </Panel>
      </div>
    </>
  );
}

const INSTANT_PATTERN = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/;

function ContextList({ entries }: { readonly entries: readonly ContextEntry[] }) {
  if (entries.length === 0) return <p class="actor-note">No context.</p>;
  return (
    <dl class="actor-context">
      {entries.map(([name, value, href]) => {
        const isInstant = /(?:_at|since)$/.test(name) && INSTANT_PATTERN.test(String(value));
        const text = isInstant ? formatDateTime(Date.parse(String(value))) : escapeBidiOverrides(String(value));
        return (
          <div key={`${name} ${href}`}>
            <dt>{name}</dt>
            <dd class={value === null ? 'quiet' : undefined}>
              <bdi>{href === undefined ? text : <a href={href}>{text}</a>}</bdi>
            </dd>
          </div>
        );
      })}
    </dl>
  );
}

function EventList({ view: { events, eventsNote } }: { readonly view: ActorView }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be keyboard accessible
    <section class="actor-events" tabIndex={0} aria-label="Event list">
      <ol>{events.map((event, index) => <EventRow key={`${index} ${event.at}`} event={event} />).reverse()}</ol>
      {events.length === 0 && eventsNote === undefined ? <p class="actor-note">No events.</p> : null}
      {eventsNote === undefined ? null : <p class="actor-note">{eventsNote}</p>}
    </section>
  );
}

function EventRow({ event: { at, event, from, to, detail = '', href } }: { readonly event: ActorEvent }) {
  return (
    <li>
      <code>{event === '' ? '(not recorded)' : event}</code>
      {at === null ? <span /> : <EventTime at={at} />}
      <span class="quiet">
        {to === null ? '' : from === to ? to : `${from ?? ''} → ${to}`.trim()}
        {to === null || detail === '' ? '' : ' · '}
        <span>{href === undefined ? detail : <a href={href}>{detail}</a>}</span>
      </span>
    </li>
  );
}

/** Shows the time with milliseconds for an event of today, and with its date otherwise. */
function EventTime({ at }: { readonly at: string }) {
  const atMs = Date.parse(at);
  const text = formatDateTime(atMs);
  const isToday = text.slice(0, 10) === formatDateTime(useNow()).slice(0, 10);
  return (
    <time dateTime={at} title={formatDateTimeWithZone(atMs)}>
      {isToday ? `${text.slice(11)}.${String(atMs % 1_000).padStart(3, '0')}` : text}
    </time>
  );
}
