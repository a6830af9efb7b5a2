import { namespaceField } from '../../../../node/service/reads/scope-rules.ts';
import type { PlannedTasks } from '../../../../node/service/writes/links.ts';
import { isManual } from '../../../../schedule/cron/expressions.ts';
import type { Schedule } from '../../../../schedule/types.ts';
import type { TaskDraft } from '../../../../tasks/decide/command.ts';
import { DEPENDENT_TASKS_MAX } from '../../../../tasks/limits.ts';
import { toNamespacedKey } from '../../../../tasks/namespaced-key.ts';
import type { SchedulePlanner } from '../../../../tasks/occurrences/due-times.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import type { Ancestor } from '../../../../tasks/upstream/check-links.ts';
import {
  describeRemovedLinks,
  findDependentsWarning,
  findTimeZoneWarning,
  findUpstreamWarning,
  type UpstreamAction,
  type UpstreamTask,
} from '../../../../tasks/upstream/link-warnings.ts';
import type { ApiContext } from '../../route.ts';

/** Reads the other end of a task's links, for the warnings of a write. A caller is told only of tasks that it can read. */

/** A task as a write has left it. `schedule` is null if it is inherited. */
interface WrittenTask extends Pick<TaskDraft, 'namespace' | 'key' | 'after'> {
  readonly schedule: Schedule | null;
  /** The time zone in the request, or else the node's. */
  readonly timezone?: string | undefined;
}

/** A dry run adds what it would have written, so that it gets the warnings of a real write. */
export interface WriteContext extends ApiContext {
  readonly planned?: PlannedTasks | undefined;
  /** Also knows the assumed calendars. */
  readonly planner?: SchedulePlanner | undefined;
}

/** `before` is the task before the write, if it existed. */
export async function findLinkWarnings(
  { namespace, key, after, schedule, timezone }: WrittenTask,
  before: TaskSummary | undefined,
  context: WriteContext,
): Promise<readonly string[]> {
  const { node, clock, defaults, planned, planner = node.planner } = context;
  const readByKey = (key: string) => node.read('taskSummary', { key, ...(namespace !== undefined && { namespace }) });
  const warnings = await Promise.all(
    (after ?? []).map(async (upstreamKey, at) => {
      const read = await readByKey(upstreamKey);
      const upstream = read.ok ? applyPlan(read.value, planned?.get(upstreamKey)) : undefined;
      if (upstream === undefined) return null;
      // No run will fail if this task has finished too.
      const own = upstream.finishedAtMs === null || key == null ? null : await readByKey(key);
      if (own?.ok === true && own.value?.finishedAtMs !== null) return null;
      const warning = findUpstreamWarning(upstream, schedule, { nowMs: clock.nowMs(), planner });
      const isZoneIgnored = schedule === null && at === 0 && timezone !== undefined && timezone !== defaults.timezone;
      return warning ?? (isZoneIgnored ? findTimeZoneWarning(upstream, timezone) : null);
    }),
  );
  if (before?.finishedAtMs === null) {
    if (before.definition.after !== undefined && after == null) warnings.push(describeRemovedLinks(before));
    if (before.definition.key !== key || schedule?.kind === 'once')
      warnings.push(...(await findDependentsWarnings([before], 'loss', context)));
    else if (schedule !== null && isManual(schedule) && !isManual(before.definition.schedule))
      warnings.push(...(await findDependentsWarnings([before], 'manual', context)));
  }
  return warnings.filter((warning) => warning !== null);
}

/** A changed task keeps its runs. A cancelled task is replaced by a new one. */
function applyPlan(stored: TaskSummary | undefined, planned: Ancestor | undefined): UpstreamTask | undefined {
  if (planned === undefined || planned === 'assumed') return stored;
  return stored?.state === 'cancelled' ? planned : { ...stored, ...planned };
}

const DEPENDENTS_READ_MAX = 100;

/** Warns of the tasks that run after `tasks`, with one query. A task that is itself among them needs no warning. */
export async function findDependentsWarnings(
  tasks: readonly TaskSummary[],
  action: UpstreamAction,
  { node }: ApiContext,
): Promise<readonly string[]> {
  const upstream = tasks.flatMap(({ definition: { namespace, key, schedule, variables } }) =>
    key === undefined || schedule.kind === 'once' ? [] : { namespace, key, variables },
  );
  const [first, second] = upstream;
  if (first === undefined) return [];
  const query =
    second === undefined
      ? {
          filter: { upstream: first.key, excludesOtherNamespaces: true, ...namespaceField(first.namespace) },
          limit: DEPENDENTS_READ_MAX,
        }
      : { filter: { upstream: '', upstreamIn: new Set(upstream.map(({ key }) => key)) }, limit: DEPENDENT_TASKS_MAX };
  const read = await node.read('dependentTasks', query, { consistency: 'stale' });
  const own = new Set(tasks.map(({ taskId }) => taskId));
  const dependents = new Map<string, TaskSummary[]>();
  for (const task of read.ok ? read.value.filter(({ taskId }) => !own.has(taskId)) : [])
    for (const key of task.definition.after ?? [])
      dependents.getOrInsert(toNamespacedKey(task.definition.namespace, key), []).push(task);
  return upstream.flatMap(({ namespace, key, variables }) => {
    const cause = action === 'run' && variables !== undefined ? 'run_with_variables' : action;
    return findDependentsWarning(key, cause, dependents.get(toNamespacedKey(namespace, key)) ?? []) ?? [];
  });
}
