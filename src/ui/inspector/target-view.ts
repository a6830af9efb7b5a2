import { findTargetEvent } from '../../tasks/lifecycle.ts';
import type { Target, TargetList } from '../api/responses.ts';
import { formatActorLink } from './actor-link.ts';
import { type ActorEvent, type ActorView, inState } from './actor-view.ts';

/** Returns the state of a target. The list has all targets that are not up, unless it is truncated among them. */
export function findTargetState(name: string, { items, more }: TargetList): Target['state'] | null {
  const listed = items.find(({ target }) => target === name);
  if (listed !== undefined) return listed.state;
  return more && items.every(({ state }) => state !== 'up') ? null : 'up';
}

/** Returns the transitions that the current outage proves. */
export function deriveOutageEvents(target: Target | undefined): readonly ActorEvent[] {
  if (target === undefined || target.state === 'up') return [];
  // The previous state is not reported: the target may have been up or returning.
  const fall = { at: target.since, event: 'FALL', from: null, to: 'down', detail: target.reason ?? '' };
  return target.state === 'down' ? [fall] : [fall, { at: null, event: 'ANSWER', from: 'down', to: 'returning' }];
}

/** Describes a change between two polls. */
export function toObservedEvent(from: Target['state'], to: Target['state'], at: string, target?: Target): ActorEvent {
  const event = findTargetEvent(from, to);
  if (event === null) return { at, event: '', from: null, to, detail: `was ${from}` };
  return to === 'down'
    ? { at: target?.since ?? at, event, from, to, detail: target?.reason ?? '' }
    : { at, event, from, to };
}

export function buildTargetView(name: string, list: TargetList, events: readonly ActorEvent[]): ActorView {
  const state = findTargetState(name, list);
  const target = list.items.find((one) => one.target === name);
  // An origin and each of its routes have separate actors.
  const related = list.items.filter(
    (other) => other.state !== 'up' && (name.startsWith(`${other.target}/`) || other.target.startsWith(`${name}/`)),
  );
  const explanation = 'More targets are down than the API lists, and this one is not among those listed.';
  return {
    machine: 'target',
    status: state === null ? { kind: 'no data', explanation } : inState(state),
    events,
    eventsNote: 'The current outage, and the changes since this target was selected.',
    context: [
      ['target', name],
      ...(target === undefined
        ? []
        : (['since', 'reason', 'waiting', 'queued', 'concurrency'] as const).map(
            (key) => [key, target[key] ?? null] as const,
          )),
      ...related.map(
        (other) =>
          [
            `${other.target.length < name.length ? 'origin' : 'route'} ${other.state}`,
            other.target,
            formatActorLink({ kind: 'target', id: other.target }),
          ] as const,
      ),
    ],
  };
}
