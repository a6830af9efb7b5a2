import type { EntityStore, StateMeta } from '../entities.ts';
import type { TaskEvent } from './event.ts';

/** What the events of a decision share: its author, the log time, and the entry version. */
export interface EventContext {
  readonly by: string;
  readonly atMs: number;
  readonly version: number;
}

type Handler<Event> = (state: EntityStore, event: Event, context: EventContext) => void;
export type EventsByType = { [Event in TaskEvent as Event['type']]: Event };
export type Handlers = { readonly [Type in keyof EventsByType]: Handler<EventsByType[Type]> };

/** Creates the handler of an event that changes no task, run or key. */
export function onMeta<Event>(
  change: (meta: StateMeta, event: Event, context: EventContext) => StateMeta,
): Handler<Event> {
  return (state, event, context) => state.putMeta(change(state.meta(), event, context));
}
