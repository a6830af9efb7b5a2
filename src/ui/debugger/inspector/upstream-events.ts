import type { Execution } from '../../api/responses.ts';
import { hasUpstream, isTrialRun } from '../../runs/upstream-wait.ts';
import type { ActorEvent, ContextEntry } from './actor-view.ts';
import { explain, linkToUpstreamRuns } from './explanations.ts';

export const toUpstreamEntries = ({ upstream = [] }: Execution): readonly ContextEntry[] =>
  upstream.map(({ key, state }) => [`upstream ${key}`, state]);

/** Adds the wait for upstream tasks to the events of a run. It starts with REQUEST, and its end is no transition. */
export function addUpstreamWait(run: Execution, events: readonly ActorEvent[]): readonly ActorEvent[] {
  const [request, ...others] = events;
  if (!hasUpstream(run) || request?.event !== 'REQUEST') return events;
  const links = linkToUpstreamRuns(run);
  const origin = isTrialRun(run) ? 'A trial of the chain requested the run, which' : 'The run became due, and';
  const opened: ActorEvent = {
    ...request,
    detail: 'waits for upstream tasks',
    why: explain(`${origin} waited for its upstream tasks.`, links),
  };
  const { released_at: at } = run;
  // If a user ended the wait, REVIVE shows that.
  if (at == null || at === run.manual_retry?.at) return [opened, ...others];
  const released: ActorEvent = {
    at,
    event: 'UpstreamChecked',
    from: null,
    to: null,
    detail: 'released',
    payload: toUpstreamEntries(run),
    why: explain('The wait for upstream tasks ended, and an attempt became due.', links),
  };
  const next = others.findIndex((event) => event.at !== null && event.at >= at);
  return [opened, ...others.toSpliced(next < 0 ? others.length : next, 0, released)];
}
