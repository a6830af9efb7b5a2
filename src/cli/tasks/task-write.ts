import { BY_HAND, runsByHand } from '../../lib/text/by-hand.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import type { ClientContext } from '../client/client-action.ts';
import { resolveTask } from '../client/resolve-task.ts';
import {
  formatNamespaceFlag,
  type OutputOptions,
  openClient,
  printFailure,
  printUsageError,
} from '../client/server-options.ts';
import { printResponse } from '../client/show-response.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import { printWriteEffects } from '../client/write-effects.ts';
import { buildTaskRequestBody, type TaskFieldOptions } from './task-request.ts';

interface CreateOptions extends OutputOptions, TaskFieldOptions {
  readonly idempotencyKey?: string;
  readonly after?: readonly string[];
}

export async function createTask(options: CreateOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  if (options.schedule === undefined && !options.after?.some((keys) => keys !== ''))
    return printUsageError(terminal, 'give --schedule WHEN, or --after KEY to use the schedule of another task');
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const request = await buildTaskRequestBody(options);
  if (!request.ok) return printUsageError(terminal, request.error);
  const key = options.idempotencyKey;
  const response = await client.send({
    route: 'createTask',
    method: 'POST',
    path: '/v1/tasks',
    body: request.value,
    expectedField: 'id',
    ...(key === undefined ? {} : { headers: { 'idempotency-key': key } }),
  });
  if (!response.ok) {
    const exit = printFailure(terminal, response);
    if (response.code === 'key_taken')
      terminal.err(
        `Change that task with "xcron task update key:${escapeControlCharacters(options.key ?? '')}${formatNamespaceFlag(client)} …".`,
      );
    return exit;
  }
  printWriteEffects(terminal, response.json, client.namespace);
  const replayNote = response.replayed ? ' (created by an earlier request with this key)' : '';
  return printResponse(terminal, response, options, (task) => {
    const next = task.next_at ? `next at ${task.next_at}` : runsByHand(task) ? `runs ${BY_HAND}` : 'no upcoming run';
    return [`task ${task.id ?? ''}${replayNote} · ${next} · ${task.callback?.url ?? ''}`];
  });
}

type UpdateOptions = OutputOptions & TaskFieldOptions;

/** `xcron task update`: changes only the given fields of a task. */
export async function updateTask(id: string, options: UpdateOptions, context: ClientContext): Promise<ExitCode> {
  const { terminal, client } = context;
  const request = await buildTaskRequestBody(options, true);
  if (!request.ok) return printUsageError(terminal, request.error);
  if (request.value === '{}') return printUsageError(terminal, 'give at least one change, such as --schedule @daily');
  const resolved = await resolveTask(client, id, 'change');
  if (!resolved.ok) return printFailure(terminal, resolved.error);
  const response = await client.send({
    route: 'updateTask',
    method: 'PATCH',
    path: buildTaskPath(resolved.value),
    body: request.value,
    expectedField: 'id',
  });
  if (!response.ok) return printFailure(terminal, response);
  printWriteEffects(terminal, response.json, client.namespace);
  return printResponse(terminal, response, options, ({ next_at }) => [
    `task ${id} changed${next_at ? `, next at ${next_at}` : ''}`,
  ]);
}
