import type { ApiClient, ApiResult } from '../api/client.ts';
import type { Attempt, ResponseOf, Task } from '../api/responses.ts';

export interface AlertTest {
  /** The path of the test route in the task's namespace. */
  readonly path: string;
  readonly url: string;
  readonly format: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signature: string;
}

/** The attempt is null if none ended in time. */
export type AlertTestResult = ApiResult<Attempt | null>;

export async function sendTestAlert(
  client: ApiClient,
  { path, signature, ...to }: AlertTest,
): Promise<AlertTestResult> {
  const body = JSON.stringify({ ...to, signature: signature || undefined });
  const created = await client.send<Task>('POST', path, { body });
  return created.ok ? waitForAttempt(client, `v1/tasks/${created.value.id}`) : created;
}

/** Each poll takes up to a second. Together they outlast the timeout of an attempt. */
const POLLS_MAX = 45;

async function waitForAttempt(client: ApiClient, path: string): Promise<AlertTestResult> {
  for (let polls = 1; ; polls += 1) {
    const task = await client.get<Task>(path, { wait: '1s' });
    if (!task.ok) return task;
    const runs = await client.get<ResponseOf<'listExecutions'>>(`${path}/executions`);
    if (!runs.ok) return runs;
    const [run] = runs.value.items;
    const attempt = run?.attempts.findLast(({ result }) => result === 'succeeded' || result === 'failed') ?? null;
    const isOpen = task.value.finished_at === null && run?.ended_at == null;
    if (isOpen && attempt === null && polls < POLLS_MAX) continue;
    // The run would keep waiting for an unreachable target. If this request fails, the test expires within a minute.
    if (isOpen) await client.send('DELETE', path);
    return { ok: true, value: attempt };
  }
}
