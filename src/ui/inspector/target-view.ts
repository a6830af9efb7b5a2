import { findTargetEvent } from '../../tasks/lifecycle.ts';
import type { Target as ListedTarget, TargetStatsResponse } from '../api/responses.ts';
import { formatActorLink } from './actor-link.ts';
import { type ActorEvent, type ActorView, inState } from './actor-view.ts';

type Target = Pick<ListedTarget, 'target' | 'state'> & Partial<ListedTarget>;

/** The response of `/v1/targets`, or its equivalent for a token that belongs to a namespace. */
export interface TargetStates {
  readonly items: readonly Target[];
  readonly more: boolean;
  /** The list has only the origins of one namespace, with their outages. */
  readonly isScoped?: true;
}

export const toScopedTargetStates = ({ items }: Pick<TargetStatsResponse, 'items'>): TargetStates => ({
  items: items.flatMap(({ target, state, outages }): readonly Target[] =>
    state === null || outages.some((outage) => outage.target === target) ? outages : [{ target, state }, ...outages],
  ),
  more: false,
  isScoped: true,
});

/** Returns the state of a target. The list has all targets that are not up, unless it is truncated among them. */
export function findTargetState(name: string, { items, more, isScoped }: TargetStates): Target['state'] | null {
  const listed = items.find(({ target }) => target === name);
  if (listed !== undefined) return listed.state;
  if (isScoped) return items.some(({ target }) => name.startsWith(`${target}/`)) ? 'up' : null;
  return more && items.every(({ state }) => state !== 'up') ? null : 'up';
}

/** Returns the transitions that the current outage proves. */
export function deriveOutageEvents(target: Target | undefined): readonly ActorEvent[] {
  if (target === undefined || target.state === 'up') return [];
  // The previous state is not reported: the target may have been up or returning.
  const fall = { at: target.since ?? null, event: 'FALL', from: null, to: 'down', detail: target.reason ?? '' };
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

export function buildTargetView(name: string, list: TargetStates, events: readonly ActorEvent[]): ActorView {
  const state = findTargetState(name, list);
  const target = list.items.find((one) => one.target === name);
  // An origin and each of its routes have separate actors.
  const related = list.items.filter(
    (other) => other.state !== 'up' && (name.startsWith(`${other.target}/`) || other.target.startsWith(`${name}/`)),
  );
  const explanation = list.isScoped
    ? 'The leader has reported no state of this target for your namespace.'
    : 'More targets are down than the API lists, and this one is not among those listed.';
  return {
    machine: 'target',
    status: state === null ? { kind: 'no data', explanation } : inState(state),
    events,
    eventsNote: 'The current outage, and the changes since this target was selected.',
    context: [
      ['target', name],
      ...(['since', 'reason', 'waiting', 'queued', 'concurrency'] as const).flatMap((key) =>
        target?.[key] === undefined ? [] : [[key, target[key]] as const],
      ),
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
