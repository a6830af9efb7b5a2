import type { ApiClient, ApiFailure } from '../client/api-client.ts';
import { forEachTaskByKey } from '../client/task-requests.ts';
import type { TaskApplyResult } from './remote-state.ts';

const FITS = { ok: true, refusals: [] } as const;
/** A change of these fields gives a completed task new runs. */
const REVIVING_FIELDS = ['schedule', 'ends_at', 'max_runs'];

/** Refuses changes that add unfinished tasks and end above the task quota. The files may have a `raisedQuota`. */
export async function checkTaskQuota(
  client: ApiClient,
  changes: readonly TaskApplyResult[],
  cancelledCount: number,
  raisedQuota: number | undefined,
): Promise<{ readonly ok: true; readonly refusals: readonly string[] } | ApiFailure> {
  const { namespace } = client;
  if (namespace === null || changes.length === 0) return FITS;
  const path = `/v1/namespaces/${namespace}/quota`;
  const read = await client.send({ route: 'readQuota', method: 'GET', path, expectedField: 'tasks' });
  // A token with tags may not read the quota. With such a token, apply creates the tasks that fit.
  if (!read.ok) return read.code === 'forbidden' ? FITS : read;
  const { quota: stored, used } = read.json.tasks ?? {};
  if (stored == null || used == null) return FITS;
  const quota = raisedQuota ?? stored;
  const kept = used - cancelledCount;
  if (kept + changes.length <= quota) return FITS;

  let added = changes.filter(({ result }) => result === 'created').length;
  const rescheduled = changes.filter(({ changed }) => changed.some((field) => REVIVING_FIELDS.includes(field)));
  const keys = rescheduled.map(({ task }) => task.key);
  const failure = await forEachTaskByKey(client, keys, (_key, task) => {
    if (task?.json.state === 'completed') added += 1;
  });
  if (failure !== null) return failure;
  if (added === 0 || kept + added <= quota) return FITS;
  const refusal = `the namespace ${namespace} would have ${kept + added} unfinished tasks, but its task quota is ${quota}: cancel tasks, for example with --prune, or have an operator raise the quota`;
  return { ok: true, refusals: [refusal] };
}
