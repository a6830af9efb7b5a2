import type { ActorEvent, ActorView, ContextEntry } from './actor-view.ts';

/** Identifies an event by its time, because its index changes when older events are dropped. */
export interface EventPosition {
  readonly at: string | null;
  /** The number of earlier events with the same time. */
  readonly offset: number;
}

export function toEventPosition(events: readonly ActorEvent[], index: number): EventPosition {
  const at = events[index]?.at ?? null;
  return { at, offset: events.slice(0, index).filter((event) => event.at === at).length };
}

/** Returns null if the event is not listed. */
export const findEventIndex = (events: readonly ActorEvent[], { at, offset }: EventPosition): number | null =>
  events.flatMap((event, index) => (event.at === at ? [index] : []))[offset] ?? null;

/** The actor's status after an event. An event that is no transition has the state that its neighbors recorded. */
export function findStatusAfter(events: readonly ActorEvent[], index: number): ActorView['status'] {
  const state =
    events[index]?.to ??
    events.slice(index + 1).find(({ from, to }) => from !== null || to !== null)?.from ??
    events.slice(0, index + 1).findLast(({ from, to }) => from !== null || to !== null)?.to ??
    null;
  return state === null
    ? { kind: 'no data', explanation: 'The state after this event was not recorded.' }
    : { kind: 'state', state };
}

export type FieldDiff =
  | { readonly kind: 'unchanged' | 'added'; readonly entry: ContextEntry }
  | { readonly kind: 'changed'; readonly entry: ContextEntry; readonly previous: ContextEntry[1] };

export const toUnchanged = (entry: ContextEntry): FieldDiff => ({ kind: 'unchanged', entry });

/** Compares the context after an event with the last one before it, changes first. Null if it was not recorded. */
export function diffContext(events: readonly ActorEvent[], index: number): readonly FieldDiff[] | null {
  const after = events[index]?.context;
  if (after === undefined) return null;
  const before = events.slice(0, index).findLast(({ context }) => context !== undefined)?.context ?? after;
  const remaining = Map.groupBy(before, ([name]) => name);
  const fields = after.map((entry): FieldDiff => {
    const previous = remaining.get(entry[0])?.shift();
    if (previous === undefined) return { kind: 'added', entry };
    return previous[1] === entry[1] ? toUnchanged(entry) : { kind: 'changed', entry, previous: previous[1] };
  });
  return [...fields.filter(({ kind }) => kind !== 'unchanged'), ...fields.filter(({ kind }) => kind === 'unchanged')];
}
