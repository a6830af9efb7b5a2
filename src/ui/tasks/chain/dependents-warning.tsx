import type { ApiClient } from '../../api/client.ts';
import type { ResponseOf, Task } from '../../api/responses.ts';
import { useFetch } from '../../api/use-fetch.ts';
import { Alert } from '../../components/alert.tsx';
import { formatTaskLabel, isolateBidi } from '../../components/names.ts';
import { scopePath } from '../../components/namespace.tsx';

const DEPENDENTS_MAX = 100;

/** Names the tasks that run after `task`, before it is cancelled or loses its key. */
export function DependentsWarning({ client, task }: { readonly client: ApiClient; readonly task: Task }) {
  const path = task.key === null ? null : scopePath(task.namespace ?? '', 'v1/tasks');
  const { value } = useFetch<ResponseOf<'listTasks'>>(client, path, { upstream: task.key, limit: DEPENDENTS_MAX }, 0);
  const dependents = value?.items.filter((one) => one.namespace === task.namespace && one.finished_at === null) ?? [];
  if (dependents.length === 0) return null;
  const names = dependents.map((one) => isolateBidi(formatTaskLabel(one))).join(', ');
  return (
    <Alert kind="warn" title={`Other tasks run after this one: ${names}${value?.next_cursor ? ', …' : ''}`}>
      Their runs fail until a task has the key <bdi class="mono">{task.key}</bdi> again, or you change their “Runs
      after”.
    </Alert>
  );
}
