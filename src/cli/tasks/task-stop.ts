import { toQueryString } from '../../lib/text/query-string.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { EXIT_CODES, type ExitCode, printError } from '../action.ts';
import type { ClientContext } from '../client/client-action.ts';
import { resolveTask } from '../client/resolve-task.ts';
import { type OutputOptions, printFailure, printUsageError } from '../client/server-options.ts';
import { printResponse } from '../client/show-response.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import type { ReceivedRun } from '../client/task-responses.ts';

const UNFINISHED_STATES = 'waiting,attempting,running';
const LISTED_RUNS_MAX = 20;

/** Cancels one run. Without a number, it takes the only unfinished run of the task. */
export async function stopRun(
  id: string,
  number: number | undefined,
  options: OutputOptions,
  { terminal, client }: ClientContext,
): Promise<ExitCode> {
  const name = escapeControlCharacters(id);
  const resolved = await resolveTask(client, id, 'change');
  if (!resolved.ok) return printFailure(terminal, resolved.error);
  // A key can move to another task between the requests, so the others use the id.
  const task = await client.send({ route: 'readTask', method: 'GET', path: buildTaskPath(resolved.value) });
  if (!task.ok) return printFailure(terminal, task);
  const taskId = task.json.id ?? '';

  const runs: ReceivedRun[] = [];
  let cursor: string | undefined;
  while (number === undefined && runs.length <= LISTED_RUNS_MAX) {
    const path = `/v1/executions${toQueryString({ task_id: taskId, state: UNFINISHED_STATES, cursor })}`;
    const page = await client.send({ route: 'listAllExecutions', method: 'GET', path });
    if (!page.ok) return printFailure(terminal, page);
    runs.push(...(page.json.items ?? []));
    cursor = page.json.next_cursor ?? undefined;
    if (cursor === undefined) break;
  }
  if (runs.length > 1) {
    for (const { run, state, scheduled_at } of runs.slice(0, LISTED_RUNS_MAX))
      terminal.err(escapeControlCharacters(`run ${run}: ${state}, due at ${scheduled_at}`));
    if (runs.length > LISTED_RUNS_MAX) terminal.err('and older runs');
    return printUsageError(terminal, `task ${name} has several unfinished runs: add the number of the run to stop`);
  }
  const run = number ?? runs[0]?.run;
  if (run === undefined) return printError(terminal, EXIT_CODES.refused, `task ${name} has no unfinished run`);

  const path = `${buildTaskPath(taskId)}/executions/${run}/cancel`;
  const response = await client.send({ route: 'cancelExecution', method: 'POST', path });
  return printResponse(terminal, response, options, () => [`run ${run} of task ${id} cancelled`]);
}
