import type { ApiClient } from '../../api/client.ts';
import type { Task } from '../../api/responses.ts';
import { useFetch } from '../../api/use-fetch.ts';
import { formatTaskLabel } from '../../components/names.ts';

export type StepIdentity = Pick<Task, 'id' | 'key'>;

/** Links name a step by its key. A last step may have none, and gets the name that its own page has. */
export function useStepName(client: ApiClient, { id, key }: StepIdentity): string {
  const { value, problem } = useFetch<Task>(client, key === null ? `v1/tasks/${id}` : null, {}, 0);
  return key ?? (value ? formatTaskLabel(value) : problem ? `task ${id}` : '…');
}
