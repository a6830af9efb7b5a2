import { type CommandContext, EXIT, type ExitCode } from '../action.ts';
import {
  formatNamespaceFlag,
  openClient,
  printFailure,
  printUsageError,
  type ServerOptions,
} from '../client/server-options.ts';
import { getField, readTask } from '../client/task-responses.ts';
import { toPrintable } from '../terminal.ts';
import { buildTaskRequestBody, type TaskFieldOptions } from './task-request.ts';

export interface CreateOptions extends ServerOptions, TaskFieldOptions {
  readonly idempotencyKey?: string;
  readonly json?: true;
}

export async function createTask(options: CreateOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT.usage;
  const request = buildTaskRequestBody(options);
  if (!request.ok) return printUsageError(terminal, request.error);
  const key = options.idempotencyKey;
  const response = await client.send({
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
        `Change that task with "xcron task update key:${toPrintable(options.key ?? '')}${formatNamespaceFlag(client)} …".`,
      );
    return exit;
  }
  if (options.json === true) {
    terminal.out(response.text.trimEnd());
    return EXIT.done;
  }
  const task = readTask(response.json);
  const next = task.nextAt === '' ? 'never again' : task.nextAt;
  const replayNote = response.replayed ? ' (created by an earlier request with this key)' : '';
  if (getField(response.json, 'expect') && !getField(response.json, 'on_failure'))
    terminal.err(
      'xcron: add --on-failure URL: otherwise no notification is sent, unless the nodes have --on-failure-url',
    );
  terminal.out(`task ${toPrintable(task.id)}${replayNote} · next at ${toPrintable(next)} · ${toPrintable(task.url)}`);
  return EXIT.done;
}
