import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { EXIT_CODES, type ExitCode } from '../action.ts';
import type { ClientContext } from '../client/client-action.ts';
import { resolveTask } from '../client/resolve-task.ts';
import { type OutputOptions, printFailure } from '../client/server-options.ts';
import { printResponse } from '../client/show-response.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import { printWriteEffects } from '../client/write-effects.ts';
import { worseExitCode } from './task-change.ts';

/** Restores cancelled schedules. It continues past a task that the node refuses. */
export async function restoreTasks(
  ids: readonly string[],
  options: OutputOptions,
  { terminal, client }: ClientContext,
): Promise<ExitCode> {
  let exit: ExitCode = EXIT_CODES.done;
  for (const id of ids) {
    const resolved = await resolveTask(client, id, 'change');
    const response = resolved.ok
      ? await client.send({ route: 'restoreTask', method: 'POST', path: `${buildTaskPath(resolved.value)}/restore` })
      : resolved.error;
    if (!response.ok) {
      exit = worseExitCode(exit, printFailure(terminal, response, ids.length > 1 ? escapeControlCharacters(id) : ''));
      if (response.exit === EXIT_CODES.unavailable) return exit;
      continue;
    }
    printResponse(terminal, response, options, ({ id: newId, state, next_at }) => [
      `task ${id} restored as ${newId}, ${state === 'scheduled' && next_at ? `next at ${next_at}` : state}`,
    ]);
    printWriteEffects(terminal, response.json, client.namespace);
  }
  return exit;
}
