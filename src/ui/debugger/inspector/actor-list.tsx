import { CalendarClock, Globe, type LucideIcon, Play, Server } from 'lucide-preact';
import { originOf } from '../../../tasks/callbacks/destination.ts';
import type { RequestProblem } from '../../api/problem.ts';
import type { Execution, ResponseOf, Task, TaskListWithRuns } from '../../api/responses.ts';
import { type FetchState, useFetch } from '../../api/use-fetch.ts';
import { formatTargetName } from '../../cluster/target-labels.ts';
import { useDebounced } from '../../components/debounced-filter.ts';
import { isLeaderless, useLastKnownStatus } from '../../components/last-known-status.ts';
import { escapeBidiOverrides } from '../../components/names.ts';
import { useNamespacedPath } from '../../components/namespace.tsx';
import { type LiveEvent, useReloadOnEvent } from '../../live/live-events.ts';
import type { PageContext } from '../../page.ts';
import { TASK_ID_PATTERN } from '../../route.ts';
import { parseRunId } from '../../search/results.ts';
import { changeFragment } from '../fragment.ts';
import { useHashField } from '../use-hash.ts';
import { type ActorRef, formatActorLink } from './actor-link.ts';
import {
  type ActorRow,
  LIST_REFRESH_MS,
  mergeRows,
  omitNeedlessDetails,
  ROWS_MAX,
  toRunRow,
  toTaskRow,
  useUrgentRows,
} from './actor-rows.ts';
import { formatStatus } from './actor-view.ts';
import { buildNodeViews } from './node-views.ts';
import type { MemberActorsResponse } from './responses.ts';
import { findTargetState, type TargetStates } from './target-view.ts';

const DEBOUNCE_MS = 200;
/** The API's limit for the `name` filter. */
const SEARCH_CHARS_MAX = 200;
/** A search may scan many tasks, so it is repeated less often than the list of the newest tasks. */
const SEARCH_REFRESH_MS = 30_000;

interface ActorListProps {
  readonly page: PageContext;
  readonly selected: ActorRef | null;
  readonly members: FetchState<MemberActorsResponse>;
  readonly targets: FetchState<TargetStates>;
}

/** The searchable list of actors, problems first. The node searches the tasks, so the page never loads more than a few of them. */
export function ActorList({ page, selected, members, targets }: ActorListProps) {
  const [typed, setTyped] = useHashField('search');
  const text = useDebounced(typed.trim(), DEBOUNCE_MS);
  const found = useTaskSearch(page, text);
  const matches = (name: string): boolean => name.toLowerCase().includes(text.toLowerCase());
  const nodes = (members.value?.items ?? [])
    .filter(({ node_id }) => matches(node_id))
    .map((member) => ({
      id: member.node_id,
      label: member.node_id,
      state: buildNodeViews(member).map(formatStatus)[0] ?? '',
    }));
  const targetNames = new Set([
    ...(targets.value?.items ?? []).map(({ target }) => target).filter(matches),
    ...found.tasks.flatMap((task) => originOf(task) ?? []),
  ]);
  const { value: targetList } = targets;
  const hasTargets = targetList !== null || targets.problem?.code === 'no_leader';
  const targetRows = (hasTargets ? [...targetNames] : []).map((id) => ({
    id,
    label: formatTargetName({ target: id }),
    state: (targetList && findTargetState(id, targetList)) ?? 'no data',
  }));
  const urgent = useUrgentRows(page.client, text === '');
  const tasks = text === '' ? mergeRows(urgent.tasks, found.tasks.map(toTaskRow)) : found.tasks.map(toTaskRow);
  const runs = text === '' ? mergeRows(urgent.runs, found.runs) : found.runs.slice(0, ROWS_MAX);
  const taskRows = [...tasks, ...runs];
  const common = { selected, search: typed };
  return (
    <nav class="card actor-list" aria-label="Actors">
      <input
        class="input"
        type="search"
        aria-label="Search actors"
        placeholder="Name, key, URL or ID"
        autocomplete="off"
        spellcheck={false}
        maxLength={SEARCH_CHARS_MAX}
        value={typed}
        onInput={(event) => setTyped(event.currentTarget.value)}
      />
      <div class="actor-groups">
        <ActorGroup {...common} kind="node" title="Nodes" icon={Server} rows={nodes} request={members} />
        <ActorGroup
          {...common}
          kind="task"
          title="Tasks"
          icon={CalendarClock}
          rows={omitNeedlessDetails(text === '' ? tasks : tasks.slice(0, ROWS_MAX), taskRows)}
          hasMore={found.hasMore || found.tasks.length > ROWS_MAX}
          request={found}
        />
        <ActorGroup
          {...common}
          kind="run"
          title="Runs"
          icon={Play}
          rows={omitNeedlessDetails(runs, taskRows)}
          request={found}
        />
        <ActorGroup
          {...common}
          kind="target"
          title="Targets"
          icon={Globe}
          rows={targetRows.slice(0, ROWS_MAX)}
          hasMore={targetRows.length > ROWS_MAX}
          request={targets}
        />
      </div>
    </nav>
  );
}

/** Finds tasks by name, key, URL or ID, with their newest runs. A run ID finds that run. */
function useTaskSearch({ client, events }: PageContext, text: string) {
  const path = useNamespacedPath('v1/tasks');
  const query = { order: 'newest', limit: ROWS_MAX, runs: ROWS_MAX };
  const intervalMs = text === '' ? LIST_REFRESH_MS : SEARCH_REFRESH_MS;
  const runId = parseRunId(text);
  const taskId = runId?.taskId ?? (TASK_ID_PATTERN.test(text) ? text : null);
  const byName = useFetch<TaskListWithRuns>(
    client,
    path,
    { ...query, ...(text === '' ? { notifications: 'false' } : { name: text }) },
    intervalMs,
  );
  const byKeyOrUrl = useFetch<TaskListWithRuns>(
    client,
    text === '' ? null : path,
    { ...query, search: text },
    intervalMs,
  );
  const byId = useFetch<Task>(client, taskId === null ? null : `v1/tasks/${taskId}`, {}, intervalMs);
  const byRunId = useFetch<Execution>(client, runId === null ? null : `v1/executions/${runId.id}`, {}, intervalMs);
  const runsPath = useNamespacedPath('v1/executions');
  const newestRuns = useFetch<ResponseOf<'listAllExecutions'>>(
    client,
    text === '' ? runsPath : null,
    { limit: ROWS_MAX, notifications: 'false' },
    intervalMs,
  );
  const currentValue = <T,>({ value, current }: FetchState<T>): readonly T[] =>
    current && value !== null ? [value] : [];
  const pages = [byName, byKeyOrUrl].flatMap(currentValue);
  const listed = [...new Map(pages.flatMap(({ items }) => items).map((task) => [task.id, task])).values()];
  const exact = currentValue(byId).filter(({ id }) => !listed.some((task) => task.id === id));
  const tasks: readonly Task[] = [...exact, ...listed];
  const runs = [
    ...currentValue(byId).flatMap((task) => currentValue(byRunId).map((run) => ({ task, run }))),
    ...currentValue(newestRuns).flatMap(({ items }) => items.map((run) => ({ task: run.task, run }))),
    ...(text === '' ? [] : listed)
      .flatMap((task) => task.recent_runs.map((run) => ({ task, run })))
      .sort((one, other) => other.run.scheduled_at.localeCompare(one.run.scheduled_at)),
  ].map(({ task, run }) => toRunRow(task, run));
  const reload = (): void => {
    for (const request of [byName, byKeyOrUrl, byId, byRunId, newestRuns]) request.reload();
  };
  const isListed = ({ task_id }: LiveEvent): boolean =>
    tasks.some(({ id }) => id === task_id) || runs.some(({ id }) => id.startsWith(`${task_id}/`));
  useReloadOnEvent(events, isListed, reload, text === '' ? 1_000 : LIST_REFRESH_MS);
  const second = text === '' ? newestRuns : byKeyOrUrl;
  const problem = byName.problem ?? second.problem;
  const current = byName.current && second.current;
  return { tasks, runs, problem, current, hasMore: pages.some(({ next_cursor }) => next_cursor !== null) };
}

interface ActorGroupProps {
  readonly kind: ActorRef['kind'];
  readonly title: string;
  readonly icon: LucideIcon;
  readonly rows: readonly ActorRow[];
  readonly hasMore?: boolean;
  readonly request: { readonly current: boolean; readonly problem: RequestProblem | null };
  readonly selected: ActorRef | null;
  /** The typed search, which the links keep. */
  readonly search: string;
}

function ActorGroup(props: ActorGroupProps) {
  const { kind, title, icon: Icon, rows, selected, search } = props;
  const note = describeGroup(props);
  const isStale = isLeaderless(useLastKnownStatus()) && kind !== 'node';
  return (
    <section aria-label={title}>
      <h2>
        <Icon size={14} aria-hidden="true" />
        {title}
      </h2>
      {isStale ? <p class="quiet small">Last known state</p> : null}
      <ul>
        {rows.map(({ id, label, detail, suffix, state }) => (
          <li key={id}>
            <a
              href={changeFragment(formatActorLink({ kind, id }), { search: search || null })}
              title={label}
              aria-current={selected?.kind === kind && selected.id === id}
            >
              <bdi>{escapeBidiOverrides(label)}</bdi>{' '}
              {detail === undefined ? null : <bdi class="small quiet">{escapeBidiOverrides(detail)}</bdi>}{' '}
              {suffix === undefined ? null : <span>{suffix}</span>}{' '}
              <span class="actor-state quiet small" data-state-name={state}>
                {state}
              </span>
            </a>
          </li>
        ))}
      </ul>
      {note === null ? null : <p class="quiet small">{note}</p>}
    </section>
  );
}

function describeGroup({ rows, request, hasMore = false, search }: ActorGroupProps): string | null {
  const isSearch = search.trim() !== '';
  if (request.problem !== null)
    return request.problem.code === 'forbidden' ? 'Your token cannot read these.' : `${request.problem.title}.`;
  if (!request.current) return 'Loading …';
  if (hasMore) return isSearch ? 'Refine the search to see more.' : 'Search to see more.';
  return rows.length > 0 ? null : isSearch ? 'No match.' : 'None.';
}
