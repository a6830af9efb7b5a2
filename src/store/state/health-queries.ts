import type Database from 'better-sqlite3';
import { NOTIFICATION_TAG } from '../../tasks/notifications/notification.ts';
import type { TaskId } from '../../tasks/task.ts';
import type { WorkerRequest, WorkerResponse } from './projection-protocol.ts';
import { encodeNamespaceAsTag } from './row-columns.ts';

type HealthQueryName = 'failing-of' | 'missed-deadlines' | 'task-totals' | 'unfinished-tasks';

/** The worker's queries for task health and task counts. None of them decodes a task. */
export function createHealthQueries(database: Database.Database): {
  readonly [Name in HealthQueryName]: (request: WorkerRequest<Name>) => WorkerResponse<Name>;
} {
  const failingOf = database.prepare<[string], WorkerResponse<'failing-of'>[number]>(
    `SELECT CAST(failing.id AS TEXT) AS taskId, since AS sinceMs, run
     FROM json_each(?) AS ids JOIN failing ON failing.id = ids.value`,
  );
  const missedDeadlines = database
    .prepare<[number], TaskId>(
      `SELECT CAST(id AS TEXT) FROM missed_deadlines CROSS JOIN tasks USING (id)
       WHERE state <> 'cancelled' AND at > coalesce(iif(json_valid(status), status ->> 'lastSuccessMs', 0), 0)
       ORDER BY at DESC LIMIT ?`,
    )
    .pluck();

  const hasTag = (tag: string): string => `EXISTS (SELECT 1 FROM tags WHERE tag = ${tag} AND task_id = walk.id)`;
  const inNamespace = `(@namespace IS NULL OR ${hasTag('@namespace')})`;
  const inScope = `${inNamespace} AND (@within IS NULL OR EXISTS (
    SELECT 1 FROM json_each(@within) AS one JOIN tags ON tag = one.value AND task_id = walk.id))`;
  type Scope = { readonly namespace: string | null; readonly within: string | null; readonly notification: string };
  const count = (source: string, condition = 'true') =>
    database.prepare<[Scope], number>(`SELECT count(*) FROM (${source}) AS walk WHERE ${condition}`).pluck();
  const tagged = (tag: string): string => `SELECT task_id AS id FROM tags WHERE tag = ${tag}`;
  const countNamespace = count(tagged('@namespace'));
  const countWithin = count(
    'SELECT DISTINCT task_id AS id FROM json_each(@within) AS one JOIN tags ON tag = one.value',
    inNamespace,
  );
  const countNotifications = count(tagged('@notification'), inScope);
  const countPaused = count(
    `SELECT id FROM tasks INDEXED BY tasks_by_state WHERE state = 'paused'`,
    `${inScope} AND NOT ${hasTag('@notification')}`,
  );

  const namespaceTasks = database
    .prepare<[string, bigint, number], [taskId: TaskId, isUnfinished: number]>(
      `SELECT CAST(id AS TEXT), finished_at IS NULL FROM tags CROSS JOIN tasks ON id = task_id
       WHERE tag = ? AND task_id > ? ORDER BY task_id LIMIT ?`,
    )
    .raw();

  return {
    'failing-of': (taskIds) => failingOf.all(`[${taskIds.join()}]`),
    'missed-deadlines': ({ limit }) => missedDeadlines.all(limit),
    'unfinished-tasks'({ namespace, after, limit }) {
      const examined = namespaceTasks.all(encodeNamespaceAsTag(namespace), BigInt(after ?? 0), limit);
      return {
        rows: examined.flatMap(([taskId, isUnfinished]) => (isUnfinished === 1 ? [taskId] : [])),
        through: examined[limit - 1]?.[0] ?? null,
      };
    },
    'task-totals'({ namespace, within }) {
      const scope = {
        namespace: namespace === undefined ? null : encodeNamespaceAsTag(namespace),
        within: within === undefined ? null : JSON.stringify(within),
        notification: NOTIFICATION_TAG,
      };
      const countAll = within !== undefined ? countWithin : namespace !== undefined ? countNamespace : null;
      return {
        all: countAll?.get(scope) ?? null,
        notifications: countNotifications.get(scope) ?? 0,
        paused: countPaused.get(scope) ?? 0,
      };
    },
  };
}
