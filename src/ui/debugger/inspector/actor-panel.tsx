import type { ComponentChildren } from 'preact';
import { Badge } from '../../components/badge.tsx';
import { isLeaderless, useLastKnownStatus } from '../../components/last-known-status.ts';
import { escapeBidiOverrides } from '../../components/names.ts';
import { changeFragment, parseFragment } from '../fragment.ts';
import { describeState, Statechart } from '../statechart/statechart.tsx';
import { updateHash, useHash } from '../use-hash.ts';
import type { ActorRef } from './actor-link.ts';
import { type ActorView, formatStatus, toPath } from './actor-view.ts';
import { EventDetails } from './event-details.tsx';
import { EventList, type EventListProps } from './event-list.tsx';
import './inspector.css';
import { findEventIndex, findStatusAfter, toEventPosition } from './time-travel.ts';

interface ActorPanelProps {
  readonly actor: ActorRef;
  readonly title: ComponentChildren;
  readonly views: readonly ActorView[];
  /** The latest request failed, so the views may be outdated. */
  readonly isOutdated?: boolean;
  /** Links to related pages. */
  readonly children?: ComponentChildren;
}

/** An actor of the cluster. The URL fragment selects one of its machines, and an event with `at` and `offset`. */
export function ActorPanel({ actor, title, views, isOutdated, children }: ActorPanelProps) {
  const hash = useHash();
  const fields = parseFragment(hash);
  const isStale = isLeaderless(useLastKnownStatus()) && actor.kind !== 'node';
  const view = views.find((one) => one.machine === fields.get('machine')) ?? views[0];
  if (view === undefined) return null;
  const hasSelection = fields.has('at') || fields.has('offset');
  const index = hasSelection
    ? findEventIndex(view.events, { at: fields.get('at'), offset: Number(fields.get('offset')) })
    : null;
  const unselected = { actor: `${actor.kind}:${actor.id}`, machine: view.machine, at: null, offset: null, seen: null };
  const select = (next: number | null): void => {
    const event = next === null ? undefined : view.events[next];
    const { at, offset } = toEventPosition(view.events, next ?? 0);
    // No node stores the past transitions of a target, so the link carries the selected one.
    const seen = actor.kind === 'target' ? `${event?.from ?? ''}:${event?.to}` : null;
    updateHash(event === undefined ? unselected : { ...unselected, at, offset: String(offset), seen });
  };
  return (
    <MachinePanels view={view} index={index} select={select}>
      <div class="panel-head">
        <h2>{title}</h2>
        {isOutdated || isStale ? <Badge tone="warn">last known state</Badge> : null}
        {hasSelection && index === null ? <Badge tone="warn">selected event not found</Badge> : null}
        {views.length === 1 ? null : (
          <nav class="actor-machines" aria-label="Machines">
            {views.map((one) => (
              <a
                key={one.machine}
                href={changeFragment(hash, { ...unselected, machine: one.machine, attempt: null })}
                aria-current={one === view}
              >
                {one.machine}{' '}
                <span data-state-name={formatStatus(one)}>
                  {index !== null && one === view ? 'now ' : ''}
                  {formatStatus(one)}
                </span>
              </a>
            ))}
          </nav>
        )}
        <div class="buttons">{children}</div>
      </div>
    </MachinePanels>
  );
}

interface MachinePanelsProps extends EventListProps {
  readonly view: ActorView;
  /** The heading. */
  readonly children: ComponentChildren;
}

/** The statechart of one machine at the selected event, above its events and their details. */
export function MachinePanels({ children, ...props }: MachinePanelsProps) {
  const { view, index } = props;
  const event = index === null ? undefined : view.events[index];
  const status = index === null ? view.status : findStatusAfter(view.events, index);
  const state = status.kind === 'state' ? status.state : null;
  const { why } = event ?? view;
  const description = status.kind === 'state' ? describeState(view.machine, status.state) : status.explanation;
  const path = toPath(event === undefined ? view.events : [event])
    .slice(-1)
    .filter(({ to }) => to === state);
  return (
    <>
      <section class="card actor" aria-label="Actor">
        {children}
        <p class="actor-status" role="status">
          {index === null ? null : <Badge tone="warn">{`after event ${index + 1}`}</Badge>}
          <strong data-status={status.kind} data-state-name={formatStatus({ status })}>
            {formatStatus({ status })}
          </strong>{' '}
          {escapeBidiOverrides(why?.text ?? description)}{' '}
          {index === null && view.liveNote ? <span aria-live="off">{view.liveNote} </span> : null}
          {why?.links.map(({ label, href }) => (
            <a key={href} href={href}>
              {escapeBidiOverrides(label)}
            </a>
          ))}
        </p>
        <div class="actor-diagram" data-status={status.kind}>
          <Statechart
            machine={view.machine}
            current={state}
            path={path}
            animationKey={String(index ?? view.events.at(-1)?.at)}
          />
        </div>
      </section>
      <EventPanels {...props} />
    </>
  );
}

export function EventPanels(props: EventListProps) {
  return (
    <div class="actor-details">
      <EventList {...props} />
      <EventDetails {...props} />
    </div>
  );
}
