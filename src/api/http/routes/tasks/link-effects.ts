import type { PlannedTasks } from '../../../../node/service/writes/links.ts';
import { isManual } from '../../../../schedule/cron/expressions.ts';
import type { Schedule } from '../../../../schedule/types.ts';
import type { TaskDraft } from '../../../../tasks/decide/command.ts';
import type { SchedulePlanner } from '../../../../tasks/occurrences/due-times.ts';
import type { TaskId } from '../../../../tasks/task.ts';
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
      warnings.push(...(await findDependentsWarnings(before, 'loss', context)));
    else if (schedule !== null && isManual(schedule) && !isManual(before.definition.schedule))
      warnings.push(...(await findDependentsWarnings(before, 'manual', context)));
  }
  return warnings.filter((warning) => warning !== null);
}

/** A changed task keeps its runs. A cancelled task is replaced by a new one. */
function applyPlan(stored: TaskSummary | undefined, planned: Ancestor | undefined): UpstreamTask | undefined {
  if (planned === undefined || planned === 'assumed') return stored;
  return stored?.state === 'cancelled' ? planned : { ...stored, ...planned };
}

const DEPENDENTS_READ_MAX = 100;

/** Warns of the tasks that run after `task`. The action also applies to the tasks in `alongside`, which need no warning. */
export async function findDependentsWarnings(
  { definition: { namespace, key, schedule, variables } }: TaskSummary,
  action: UpstreamAction,
  { node }: ApiContext,
  alongside: ReadonlySet<TaskId> = new Set(),
): Promise<readonly string[]> {
  if (key === undefined || schedule.kind === 'once') return [];
  const filter = { upstream: key, excludesOtherNamespaces: true, ...(namespace !== undefined && { namespace }) };
  const read = await node.read('dependentTasks', { filter, limit: DEPENDENTS_READ_MAX }, { consistency: 'stale' });
  const dependents = read.ok ? read.value.filter(({ taskId }) => !alongside.has(taskId)) : [];
  const isDatedRun = action === 'run' && variables !== undefined;
  const warning = findDependentsWarning(key, isDatedRun ? 'run_with_variables' : action, dependents);
  return warning === null ? [] : [warning];
}
