import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import type { Task } from '../api/responses.ts';
import { formatTaskLabel } from '../components/names.ts';
import { TASK_ID_PATTERN } from '../route.ts';
import type { TraceActors } from './trace-actors.ts';

/** A busy trace has thousands of tasks, so only one at a time is looked up, with this pause. */
const LOOKUP_PAUSE_MS = 100;

/** Looks up the names of the tasks that are older than the trace. The newest come first, because they are listed. */
export function useTaskNames(client: ApiClient | undefined, { byKind, taskNames }: TraceActors): void {
  const [, redraw] = useState(0);
  useEffect(() => {
    if (client === undefined) return;
    let isBusy = false;
    const lookUp = async (): Promise<void> => {
      if (isBusy) return;
      const id = [...byKind.run.keys(), ...byKind.task.keys()]
        .map((actorId) => actorId.split('/', 1)[0] ?? '')
        .findLast((taskId) => !taskNames.has(taskId) && TASK_ID_PATTERN.test(taskId));
      if (id === undefined) return;
      isBusy = true;
      const task = await client.get<Task>(`v1/tasks/${id}`, {});
      isBusy = false;
      taskNames.set(id, task.ok ? formatTaskLabel(task.value) : id);
      redraw((times) => times + 1);
    };
    const timer = setInterval(lookUp, LOOKUP_PAUSE_MS);
    return () => clearInterval(timer);
  }, [client, byKind, taskNames]);
}
