import type { Transition } from '../statechart/transition.ts';

/** What the inspector shows for one machine of one subject. */
export interface ActorView {
  readonly machine: string;
  /** The state to highlight, or why there is none. */
  readonly status:
    | { readonly kind: 'state'; readonly state: string }
    | { readonly kind: 'no actor' | 'unreachable' | 'no data'; readonly explanation: string };
  /** Why the actor is in its current state, and what it waits for. */
  readonly why?: Explanation;
  /** Continues `why` with text that may change every second, and so is not announced by screen readers. */
  readonly liveNote?: string | null;
  /** Oldest first. */
  readonly events: readonly ActorEvent[];
  /** Describes what `events` omits. */
  readonly eventsNote?: string;
  readonly context: readonly ContextEntry[];
}

export interface ActorEvent {
  /** Null if the time was not recorded. */
  readonly at: string | null;
  readonly event: string;
  /** `from` is null if the actor started with this event, or if its previous state was not recorded. */
  readonly from: string | null;
  /** Null if the event is no transition of the machine, or if its result was not recorded. */
  readonly to: string | null;
  readonly detail?: string;
  readonly href?: string;
  /** The data of the event, without header values. */
  readonly payload?: readonly ContextEntry[];
  /** The context after the event. An entry is omitted if its value at that time is unknown. */
  readonly context?: readonly ContextEntry[];
  /** Why the actor was in the state after this event. */
  readonly why?: Explanation;
}

/** One sentence, with links to the actors that it refers to. */
export interface Explanation {
  readonly text: string;
  readonly links: readonly { readonly label: string; readonly href: string }[];
}

export type ContextEntry = readonly [name: string, value: string | number | boolean | null, href?: string];

export const inState = (state: string): ActorView['status'] => ({ kind: 'state', state });

export const toPath = (events: readonly ActorEvent[]): readonly Transition[] =>
  events.flatMap(({ event, from, to }) => (from === null || to === null ? [] : [{ event, from, to }]));

export const formatStatus = ({ status }: Pick<ActorView, 'status'>): string =>
  status.kind === 'state' ? status.state : status.kind;
