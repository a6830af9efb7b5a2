import type { Schedule } from '../../../../schedule/types.ts';
import type { TaskDraft } from '../../../../tasks/decide/command.ts';
import type { TaskId } from '../../../../tasks/task.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import {
  describeRemovedLinks,
  findDependentsWarning,
  findTimeZoneWarning,
  findUpstreamWarning,
  type UpstreamAction,
} from '../../../../tasks/upstream/link-warnings.ts';
import type { ApiContext } from '../../route.ts';

/** Reads the other end of a task's links, for the warnings of a write. A caller is told only of tasks that it can read. */

/** A task as a write has left it. `schedule` is null if it is inherited. */
interface WrittenTask extends Pick<TaskDraft, 'namespace' | 'key' | 'after'> {
  readonly schedule: Schedule | null;
  /** The time zone in the request, or else the node's. */
  readonly timezone?: string | undefined;
}

/** `before` is the task before the write, if it existed. */
export async function findLinkWarnings(
  { namespace, key, after, schedule, timezone }: WrittenTask,
  before: TaskSummary | undefined,
  context: ApiContext,
): Promise<readonly string[]> {
  const { node, clock, defaults } = context;
  const readByKey = (key: string) => node.read('taskSummary', { key, ...(namespace !== undefined && { namespace }) });
  const warnings = await Promise.all(
    (after ?? []).map(async (upstreamKey, at) => {
      const read = await readByKey(upstreamKey);
      if (!read.ok || read.value === undefined) return null;
      // No run will fail if this task has finished too.
      const own = read.value.finishedAtMs === null || key == null ? null : await readByKey(key);
      if (own?.ok === true && own.value?.finishedAtMs !== null) return null;
      const warning = findUpstreamWarning(read.value, schedule, { nowMs: clock.nowMs(), planner: node.planner });
      const isZoneIgnored = schedule === null && at === 0 && timezone !== undefined && timezone !== defaults.timezone;
      return warning ?? (isZoneIgnored ? findTimeZoneWarning(read.value, timezone) : null);
    }),
  );
  if (before?.finishedAtMs === null) {
    if (before.definition.after !== undefined && after == null) warnings.push(describeRemovedLinks(before));
    if (before.definition.key !== key || schedule?.kind === 'once')
      warnings.push(...(await findDependentsWarnings(before, 'loss', context)));
  }
  return warnings.filter((warning) => warning !== null);
}

const DEPENDENTS_READ_MAX = 100;

/** Warns of the tasks that run after `task`. The action also applies to the tasks in `alongside`, which need no warning. */
export async function findDependentsWarnings(
  { definition: { namespace, key, schedule } }: TaskSummary,
  action: UpstreamAction,
  { node }: ApiContext,
  alongside: ReadonlySet<TaskId> = new Set(),
): Promise<readonly string[]> {
  if (key === undefined || schedule.kind === 'once') return [];
  const filter = { upstream: key, excludesOtherNamespaces: true, ...(namespace !== undefined && { namespace }) };
  const read = await node.read('dependentTasks', { filter, limit: DEPENDENTS_READ_MAX }, { consistency: 'stale' });
  const dependents = read.ok ? read.value.filter(({ taskId }) => !alongside.has(taskId)) : [];
  const warning = findDependentsWarning(key, action, dependents);
  return warning === null ? [] : [warning];
}
