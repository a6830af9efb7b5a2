import { ok, refused } from '../../../lib/base/result.ts';
import { findLastEndedAttempt, waitForTestRun } from '../../../tasks/notifications/wait-for-test.ts';
import type { ApiClient, ApiResult } from '../../api/client.ts';
import type { Attempt, ResponseOf, Task } from '../../api/responses.ts';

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

async function waitForAttempt(client: ApiClient, path: string): Promise<AlertTestResult> {
  const run = await waitForTestRun({
    async readState(wait: string) {
      const task = await client.get<Task>(path, { wait });
      return task.ok ? ok(task.value.state) : refused(task);
    },
    async readRun() {
      const runs = await client.get<ResponseOf<'listExecutions'>>(`${path}/executions`);
      return runs.ok ? ok(runs.value.items[0]) : refused(runs);
    },
    cancel: () => client.send('DELETE', path),
  });
  return run.ok ? ok(findLastEndedAttempt(run.value?.attempts) ?? null) : run.error;
}
