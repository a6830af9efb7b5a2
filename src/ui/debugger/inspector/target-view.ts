import { parseWorkerTarget } from '../../../tasks/callbacks/receiver.ts';
import { findTargetEvent } from '../../../tasks/lifecycle.ts';
import { parseTargetKeys } from '../../../tasks/retries/outage.ts';
import { describeAttemptError } from '../../../tasks/runs/attempt-errors.ts';
import type { Target as ListedTarget, TargetList, TargetStatsResponse } from '../../api/responses.ts';
import { pluralize } from '../../components/numbers.ts';
import { parseFragment } from '../fragment.ts';
import { formatActorLink } from './actor-link.ts';
import { type ActorEvent, type ActorView, type Explanation, inState } from './actor-view.ts';
import { describeBlocker, explain, formatTime, linkTo, linkToBlocker } from './explanations.ts';
import { toEntries } from './past-context.ts';

type Target = Pick<ListedTarget, 'target' | 'state'> & Partial<ListedTarget>;

/** The response of `/v1/targets`, or its equivalent for a token that belongs to a namespace. */
export interface TargetStates extends Pick<TargetList, 'more'> {
  readonly items: readonly Target[];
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

/** Returns the listed target whose outage makes the runs of this URL wait, or else the target with this name. */
export function findTarget(name: string, { items }: Pick<TargetStates, 'items'>): Target | undefined {
  const { origin, path } = URL.canParse(name) ? parseTargetKeys(name) : { origin: name, path: name };
  const found = (name === origin ? [name] : [name, path, origin]).map((key) =>
    items.find(({ target }) => target === key),
  );
  return found.find((one) => one !== undefined && one.state !== 'up') ?? found[0];
}

/** Returns the state of a target. The list has all targets that are not up, unless it is truncated among them. */
export function findTargetState(name: string, { items, more, isScoped }: TargetStates): Target['state'] | null {
  const listed = findTarget(name, { items });
  if (listed !== undefined) return listed.state;
  if (isScoped) return items.some(({ target }) => name.startsWith(`${target}/`)) ? 'up' : null;
  return more && items.every(({ state }) => state !== 'up') ? null : 'up';
}

/** Returns the transitions that the current outage proves. */
export function deriveOutageEvents(target: Target | undefined): readonly ActorEvent[] {
  if (target === undefined || target.state === 'up') return [];
  // The previous state is not reported: the target may have been up or returning.
  const context = toEntries({ target: target.target, since: target.since });
  const fall = {
    at: target.since ?? null,
    event: 'FALL',
    from: null,
    to: 'down',
    detail: target.reason ?? '',
    context,
  };
  return target.state === 'down'
    ? [fall]
    : [fall, { at: null, event: 'ANSWER', from: 'down', to: 'returning', context }];
}

/** Puts the event that a link carries before the events of the current outage, unless it is one of them. */
export function addLinkedEvent(events: readonly ActorEvent[], hash: string): readonly ActorEvent[] {
  const fields = parseFragment(hash);
  const at = fields.get('at');
  const [from, to] = (fields.get('seen') ?? '')
    .split(':')
    .map((name) => (['up', 'down', 'returning'] as const).find((state) => state === name));
  if (to === undefined || Number.isNaN(Date.parse(at ?? '0')) || events.some((one) => one.at === at)) return events;
  const event = findTargetEvent(from ?? 'up', to) ?? '';
  return [{ at, event, from: from ?? null, to, detail: 'from the link' }, ...events];
}

/** Describes a change between two polls. */
export function toObservedEvent(from: Target['state'], to: Target['state'], at: string, target?: Target): ActorEvent {
  const event = findTargetEvent(from, to);
  const observed = target === undefined ? {} : { context: toContext(target), why: explainTarget(target, []) };
  if (event === null) return { ...observed, at, event: '', from: null, to, detail: `was ${from}` };
  return to === 'down'
    ? { ...observed, at: target?.since ?? at, event, from, to, detail: target?.reason ?? '' }
    : { ...observed, at, event, from, to };
}

export function buildTargetView(name: string, list: TargetStates, events: readonly ActorEvent[]): ActorView {
  const state = findTargetState(name, list);
  const target = findTarget(name, list);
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
    ...(state === null ? {} : { why: explainTarget(target ?? { target: name, state }, related) }),
    events,
    eventsNote: 'The current outage, and the changes since this target was selected.',
    context: [
      ...toContext(target ?? { target: name }),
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

const toContext = ({
  target,
  since,
  reason,
  waiting,
  queued,
  concurrency,
  worker,
}: Partial<Target>): ActorView['context'] =>
  toEntries({ target, since, reason, waiting, queued, concurrency, slots: worker?.slots });

/** `outages` are those of the target's origin or routes. */
function explainTarget(
  { target, state, since, reason, queues, worker }: Target,
  outages: readonly Target[],
): Explanation {
  const subject = parseWorkerTarget(target) ? 'The worker' : 'The target';
  const links = outages.flatMap((outage) => linkTo('target', outage.target));
  if (state === 'returning') return explain(`${subject} has recovered, and waits for its backlog to drain.`, links);
  if (state === 'down') {
    const start = since == null ? 'is down' : `has been down since ${formatTime(since)}`;
    const cause = reason == null ? '' : ` (${/^\d+$/.test(reason) ? `HTTP ${reason}` : describeAttemptError(reason)})`;
    const awaited = reason === 'not_connected' ? 'a process to connect' : 'a probe or a run to get a response';
    return explain(`${subject} ${start}${cause}, and waits for ${awaited}.`, links);
  }
  if (outages[0] !== undefined)
    return explain(`${subject} has no outage of its own, but ${outages[0].target} is ${outages[0].state}.`, links);
  if (worker?.slots === 0)
    return explain(`No process is connected, with ${pluralize(worker.depth, 'run', 'runs')} waiting.`);
  for (const { blocked_by, limit, depth } of queues ?? []) {
    if (blocked_by === null || blocked_by === 'target_down') continue;
    const cause = {
      reason: blocked_by,
      name: blocked_by === 'rate_limit' || blocked_by === 'limit_concurrency' ? limit : null,
    };
    const backlog = `${pluralize(depth, 'run', 'runs')} queued ${describeBlocker(cause)}`;
    return explain(`${subject} is up, with ${backlog}.`, linkToBlocker(cause));
  }
  return explain(`${subject} is up because no outage has been detected.`);
}
