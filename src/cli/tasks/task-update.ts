import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type OutputOptions, openClient, printFailure, printUsageError } from '../client/server-options.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import { readTask } from '../client/task-responses.ts';
import { printWriteEffects } from '../client/write-effects.ts';
import { escapeControlCharacters } from '../terminal.ts';
import { buildTaskRequestBody, type TaskFieldOptions } from './task-request.ts';

export interface UpdateOptions extends OutputOptions, TaskFieldOptions {}

/** `xcron task update`: changes only the given fields of a task. */
export async function updateTask(id: string, options: UpdateOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const request = await buildTaskRequestBody(options, true);
  if (!request.ok) return printUsageError(terminal, request.error);
  if (request.value === '{}') return printUsageError(terminal, 'give at least one change, such as --schedule @daily');
  const response = await client.send({
    method: 'PATCH',
    path: buildTaskPath(id),
    body: request.value,
    expectedField: 'id',
  });
  if (!response.ok) return printFailure(terminal, response);
  printWriteEffects(terminal, response.json, client.namespace);
  const { nextAt } = readTask(response.json);
  if (options.json === true) terminal.out(response.text.trimEnd());
  else
    terminal.out(
      `task ${escapeControlCharacters(id)} changed${nextAt === '' ? '' : `, next at ${escapeControlCharacters(nextAt)}`}`,
    );
  return EXIT_CODES.done;
}
