import { useEffect, useMemo, useRef } from 'preact/hooks';
import type { StepRecord, TransitionRecord } from '../../../trace/format.ts';
import type { RequestProblem } from '../../api/problem.ts';
import type { Execution, Override, ResponseOf, Target, Task, TraceResponse } from '../../api/responses.ts';
import { type FetchState, useFetch } from '../../api/use-fetch.ts';
import { ProblemAlert } from '../../components/alert.tsx';
import { describeUnreadyNode, useLastKnownStatus } from '../../components/last-known-status.ts';
import { EmptyState, SkeletonLines } from '../../components/placeholders.tsx';
import { TaskName } from '../../components/task-name.tsx';
import { useReloadOnEvent } from '../../live/live-events.ts';
import type { PageContext } from '../../page.ts';
import { runUrl, targetUrl } from '../../route.ts';
import { describeOpenAttempt, type Sender, useSender } from '../../runs/open-attempt.ts';
import { useHash } from '../use-hash.ts';
import type { ActorLink, ActorRef } from './actor-link.ts';
import { ActorPanel } from './actor-panel.tsx';
import type { ActorEvent } from './actor-view.ts';
import { findOpenRun } from './explanations.ts';
import { buildNodeHistory, buildNodeViews } from './node-views.ts';
import type { MemberActors, MemberActorsResponse } from './responses.ts';
import {
  addLinkedEvent,
  buildTargetView,
  deriveOutageEvents,
  findTarget,
  findTargetState,
  type TargetStates,
  toObservedEvent,
} from './target-view.ts';
import { buildAttemptView, buildExecutionView, buildTaskView, findAttemptTarget } from './task-views.ts';

/** One component per kind of actor. Each loads the actor's state and keeps it current. */

/** Stored actors reload on their events. Polling covers a broken event stream, and a run's wait reason. */
const FALLBACK_INTERVAL_MS = 3_000;
const RELOAD_THROTTLE_MS = 250;
const NODE_HISTORY_INTERVAL_MS = 15_000;
const LISTED_RUNS_MAX = 10;
const EVENTS_MAX = 50;

interface ActorProps<Actor = ActorRef> {
  readonly page: PageContext;
  readonly actor: Actor;
  readonly link: ActorLink;
}

/** Events that come from several responses are listed together, or a late one would move the row under the pointer. */
const isLoading = ({ current, problem }: FetchState<unknown>): boolean => !current && problem === null;

/** Takes the place of the statechart while an actor is loading, or if it cannot be loaded. */
export function ActorPlaceholder({
  problem,
  missing,
}: {
  readonly problem?: RequestProblem | null;
  readonly missing?: string;
}) {
  return (
    <div class="card actor-placeholder">
      {missing !== undefined ? (
        <EmptyState title={missing}>
          <p>Select an actor in the list.</p>
        </EmptyState>
      ) : problem == null ? (
        <SkeletonLines lines={8} />
      ) : (
        <div class="card-body">
          <ProblemAlert problem={problem} />
        </div>
      )}
    </div>
  );
}

export function NodeActor({
  page,
  actor,
  link,
  members,
}: ActorProps & { readonly members: FetchState<MemberActorsResponse> }) {
  const member = members.value?.items.find(({ node_id }) => node_id === actor.id);
  const lastSeen = useRef<MemberActors | null>(null);
  if (member?.status === 'ok') lastSeen.current = member;
  const { history, note, isLoaded } = useNodeHistory(page, actor.id, lastSeen.current, link.machine);
  if (members.value === null) return <ActorPlaceholder problem={members.problem} />;
  if (member === undefined) return <ActorPlaceholder missing="The cluster has no member with this ID" />;
  const views = buildNodeViews(member, lastSeen.current, history).map((view) =>
    member.status === 'ok' ? { ...view, events: isLoaded ? view.events : [], eventsNote: note } : view,
  );
  return <ActorPanel actor={actor} title={`Node ${actor.id}`} views={views} />;
}

/** The trace of one machine has only its steps and transitions. */
type MachineTrace = Override<TraceResponse, { items: readonly (StepRecord | TransitionRecord)[] }>;

/** Reads a node's events from the trace history, again whenever one of its actors changes. */
function useNodeHistory({ client }: PageContext, nodeId: string, member: MemberActors | null, selected: string | null) {
  // A reason can contain a counter, which changes without an event.
  const version = JSON.stringify(member?.actors, (name, value) => (name === 'reason' ? undefined : value));
  const useRecords = (machine: string | null) => {
    const path = member === null || machine === null ? null : 'v1/debug/trace';
    const query = { from: new Date(0).toISOString(), machine: machine ?? '' };
    const request = useFetch<MachineTrace>(client, path, query, NODE_HISTORY_INTERVAL_MS);
    useEffect(request.reload, [version]);
    return request;
  };
  // The first two machines explain the others.
  const other = selected === 'raft-role' || selected === 'node' ? null : selected;
  const requests = [useRecords('node'), useRecords('raft-role'), useRecords(other)];
  const pages = requests.map(({ value }) => value?.items);
  const history = useMemo(
    () =>
      buildNodeHistory(
        pages.flatMap((items) => items ?? []).sort((one, next) => one.line - next.line),
        nodeId,
      ),
    [...pages, nodeId],
  );
  const problem = requests.find((request) => request.problem !== null)?.problem;
  const isLoaded = !(other === null ? requests.slice(0, -1) : requests).some(isLoading);
  const note = isLoaded ? 'A node retains its newest events across restarts.' : 'The history is loading.';
  return { history, isLoaded, note: problem == null ? note : `The events cannot be loaded. ${problem.detail}` };
}

/** Says why a queued task or run has no leader, or else how long the open attempt has run. */
function useLiveNote(
  task: Task | null,
  run: Execution | null,
  sender: Sender | null,
  queued: Task['queued'] | undefined,
): string | null {
  const status = useLastKnownStatus();
  if (queued?.reason === 'no_leader') return status && describeUnreadyNode(status.cluster);
  return queued == null && task !== null && run !== null ? describeOpenAttempt(run, task, sender, Date.now()) : null;
}

export function TaskActor({ page, actor }: ActorProps) {
  const path = `v1/tasks/${actor.id}`;
  const task = useFetch<Task>(page.client, path, {}, FALLBACK_INTERVAL_MS);
  const records = useFetch<ResponseOf<'listTaskEvents'>>(page.client, `${path}/events`, {}, FALLBACK_INTERVAL_MS);
  const runs = useFetch<ResponseOf<'listExecutions'>>(
    page.client,
    `${path}/executions`,
    { limit: LISTED_RUNS_MAX },
    FALLBACK_INTERVAL_MS,
  );
  useReloadOnTaskEvent(page, actor.id, [task, records, runs]);
  const openRun = findOpenRun(runs.value?.items ?? []) ?? null;
  const sender = useSender(page.client, openRun);
  const note = useLiveNote(task.value, openRun, sender, task.value?.queued ?? openRun?.queued);
  if (task.problem?.status === 404) return <ActorPlaceholder missing="This task does not exist, or has been removed" />;
  if (task.value === null || [records, runs].some(isLoading)) return <ActorPlaceholder problem={task.problem} />;
  const view = buildTaskView(task.value, records.value?.items ?? [], runs.value?.items ?? [], sender);
  return (
    <ActorPanel
      actor={actor}
      title={<TaskName task={task.value} />}
      views={[{ ...view, liveNote: task.value.state === 'scheduled' ? note : null }]}
      isOutdated={task.problem !== null}
    >
      <a href={`./#/tasks/${actor.id}`}>Task page</a>
    </ActorPanel>
  );
}

export function RunActor({ page, actor, link }: ActorProps<Extract<ActorRef, { kind: 'run' }>>) {
  const path = `v1/tasks/${actor.taskId}`;
  const task = useFetch<Task>(page.client, path, {}, 10 * FALLBACK_INTERVAL_MS);
  const run = useFetch<Execution>(page.client, `${path}/executions/${actor.run}`, {}, FALLBACK_INTERVAL_MS);
  // Only the history of the task says why a run ended without a result.
  const isWithdrawn = run.value?.state === 'skipped' || run.value?.state === 'cancelled';
  const records = useFetch<ResponseOf<'listTaskEvents'>>(
    page.client,
    isWithdrawn ? `${path}/events` : null,
    {},
    10 * FALLBACK_INTERVAL_MS,
  );
  useReloadOnTaskEvent(page, actor.taskId, [task, run]);
  const attempts = run.value?.attempts ?? [];
  const attempt = link.attempt === null ? attempts.at(-1) : attempts.find(({ number }) => number === link.attempt);
  const sender = useSender(page.client, run.value);
  const liveNote = useLiveNote(task.value, run.value, sender, run.value?.queued);
  if (run.problem?.status === 404)
    return <ActorPlaceholder missing="This run does not exist, or is no longer retained" />;
  if (run.value === null || task.value === null || (isWithdrawn && isLoading(records)))
    return <ActorPlaceholder problem={run.problem ?? task.problem} />;
  const views = [
    { ...buildExecutionView(run.value, task.value, sender, records.value?.items), liveNote },
    {
      ...buildAttemptView(attempt, sender, findAttemptTarget(task.value, run.value, attempt)),
      liveNote: attempt?.result === 'open' ? liveNote : null,
    },
  ];
  const title = (
    <>
      Run {actor.run} of <TaskName task={task.value} />
    </>
  );
  return (
    <ActorPanel actor={actor} title={title} views={views} isOutdated={run.problem !== null}>
      <a href={`./${runUrl(actor.taskId, actor.run)}`}>Run page</a>
    </ActorPanel>
  );
}

function useReloadOnTaskEvent({ events }: PageContext, taskId: string, requests: readonly FetchState<unknown>[]): void {
  const reload = (): void => {
    for (const request of requests) request.reload();
  };
  useReloadOnEvent(events, ({ task_id }) => task_id === taskId, reload, RELOAD_THROTTLE_MS);
}

export function TargetActor({ actor, targets }: ActorProps & { readonly targets: FetchState<TargetStates> }) {
  const history = useRef<{ readonly state: Target['state']; readonly events: readonly ActorEvent[] } | null>(null);
  const hash = useHash();
  if (targets.value === null) return <ActorPlaceholder problem={targets.problem} />;
  const state = findTargetState(actor.id, targets.value);
  const target = findTarget(actor.id, targets.value);
  const previous = history.current;
  if (state !== null && state !== previous?.state) {
    const events =
      previous === null
        ? deriveOutageEvents(target)
        : [...previous.events, toObservedEvent(previous.state, state, new Date().toISOString(), target)];
    history.current = { state, events: events.slice(-EVENTS_MAX) };
  }
  if (history.current !== null)
    history.current = { ...history.current, events: addLinkedEvent(history.current.events, hash) };
  const view = buildTargetView(actor.id, targets.value, history.current?.events ?? []);
  return (
    <ActorPanel actor={actor} title={actor.id} views={[view]} isOutdated={targets.problem !== null}>
      <a href={`./${targetUrl(target?.target ?? actor.id)}`}>Target page</a>
    </ActorPanel>
  );
}
