import { call } from '../../harness/call.ts';
import type { RestartableNode } from '../../harness/restartable-node.ts';
import { until } from '../../harness/wait.ts';
import type { CreatedTask } from '../scenarios/rounds.ts';

const LOST = 'these tasks are lost';
const CALLBACK_TIMEOUT_MS = 180_000;

/**
 * Waits until each task has been called and is completed, so that no second callback can follow. Tasks that `/readyz`
 * reports as lost are not waited for, and are returned.
 */
export async function waitUntilCalledOrLost(
  { url }: RestartableNode,
  tasks: readonly CreatedTask[],
  isCalled: (task: CreatedTask) => boolean,
): Promise<readonly CreatedTask[]> {
  let lost: readonly CreatedTask[] = [];
  let pending: readonly CreatedTask[] = tasks;
  await until(
    async () => {
      const { warnings = [] } = await read(`${url}/readyz`);
      // While a task is being repaired, a different warning names it, which must not count as lost.
      const warned = (warnings as readonly string[]).filter((warning) => warning.startsWith(LOST)).join();
      const { items } = await read(`${url}/v1/tasks?limit=100`);
      const completed = ((items ?? []) as readonly { readonly id: string; readonly state: string }[])
        .filter(({ state }) => state === 'completed')
        .map(({ id }) => id);
      lost = tasks.filter(({ id }) => warned.includes(id));
      pending = tasks.filter((task) => !lost.includes(task) && (!isCalled(task) || !completed.includes(task.id)));
      return pending.length === 0;
    },
    () =>
      pending.map((task) => `${task.name} was ${isCalled(task) ? 'called, and is not over' : 'not called'}`).join(', '),
    CALLBACK_TIMEOUT_MS,
  );
  return lost;
}

async function read(url: string): Promise<Readonly<Record<string, unknown>>> {
  const response = await call({ method: 'GET', url });
  return response.kind === 'answered' ? response.value : {};
}
