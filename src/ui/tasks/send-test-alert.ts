import { isMailUrl } from '../../tasks/callbacks/mail-url.ts';
import type { ApiClient, ApiResult } from '../api/client.ts';
import type { Attempt, ResponseOf, Task } from '../api/responses.ts';
import { formatHeaderLines } from './header-lines.ts';

export interface AlertTest {
  /** The path of the test route in the task's namespace. */
  readonly path: string;
  /** The task being edited, or null for a new task. */
  readonly taskId: string | null;
  readonly url: string;
  readonly format: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signature: string;
}

export interface AlertTestOutcome {
  /** Null if no attempt ended in time. */
  readonly attempt: Attempt | null;
  /** Whether the test lacked headers or a signature that a real alert would have. */
  readonly isPartial: boolean;
}

/** The API takes headers and a signature only from a saved task, so the test names the task if it matches the form. */
export async function sendTestAlert(client: ApiClient, test: AlertTest): Promise<ApiResult<AlertTestOutcome>> {
  const { path, taskId, url, format, headers, signature } = test;
  const needsTask = !isMailUrl(url) && (Object.keys(headers).length > 0 || signature !== '');
  const saved = needsTask && taskId !== null ? await client.get<Task>(`v1/tasks/${taskId}`) : null;
  if (saved?.ok === false) return saved;
  const usesTask = saved !== null && matchesTask(test, saved.value);
  const body = JSON.stringify(usesTask ? { task: taskId, format } : { url, format });
  const created = await client.send<Task>('POST', path, { body });
  if (!created.ok) return created;
  const attempt = await waitForAttempt(client, `v1/tasks/${created.value.id}`);
  return attempt.ok ? { ok: true, value: { attempt: attempt.value, isPartial: needsTask && !usesTask } } : attempt;
}

const matchesTask = ({ url, headers, signature }: AlertTest, task: Task): boolean =>
  task.on_failure?.url === url &&
  formatHeaderLines(task.on_failure.headers ?? {}) === formatHeaderLines(headers) &&
  (task.signature ?? '') === signature;

/** Each poll takes up to a second. Together they outlast the timeout of an attempt. */
const POLLS_MAX = 45;

async function waitForAttempt(client: ApiClient, path: string): Promise<ApiResult<Attempt | null>> {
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
