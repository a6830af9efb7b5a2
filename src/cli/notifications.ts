import { type Command, Option } from 'commander';
import { NOTIFICATION_FORMATS } from '../tasks/fields/choices.ts';
import { escapeControlCharacters } from '../text/untrusted-text.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from './action.ts';
import { type ApiClient, type ApiResponse, sendWithRetries } from './client/api-client.ts';
import { addTaskServerOptions, type OutputOptions, openClient, printFailure } from './client/server-options.ts';
import { buildTaskPath } from './client/task-requests.ts';
import { getJsonField, getStringField, readPage } from './client/task-responses.ts';

interface TestOptions extends OutputOptions {
  readonly url?: string;
  readonly task?: string;
  readonly on?: string;
  readonly format?: string;
}

export function addNotificationCommands(program: Command, run: ActionRunner): void {
  const notification = program.command('notification').description('check that notifications arrive');
  addTaskServerOptions(notification.command('test'))
    .description(
      "send a test notification and print the response; the default recipient is the node's --on-failure-url",
    )
    .addOption(new Option('--url <URL>', 'notify this URL, which can reference secrets').conflicts(['task', 'on']))
    .option('--task <TASK>', 'use the notification settings of this task, given as its id or key:NAME')
    .addOption(
      new Option('--on <EVENT>', 'which configured URL to use (default: failure)').choices([
        'failure',
        'success',
        'target',
        'problem',
      ]),
    )
    .addOption(
      new Option('--format <FORMAT>', 'payload format (default: as configured, or json with --url)').choices([
        ...NOTIFICATION_FORMATS,
      ]),
    )
    .option('--json', "print the run as the API's JSON")
    .action((options: TestOptions) => run((context) => sendTestNotification(options, context)));
}

/** Never prints the URL, because the URL of a chat webhook is a credential. */
async function sendTestNotification(options: TestOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  // A notification to the node's URL has no namespace, so the command reads it by its id alone.
  const { namespace: _, ...withoutNamespace } = options;
  const reader = client && openClient(withoutNamespace, context);
  if (client === null || reader === null) return EXIT_CODES.usage;
  const { url, task, on, format } = options;
  const body = JSON.stringify({ url, task, on, format });
  const created = await client.send({ method: 'POST', path: '/v1/notifications/test', body, expectedField: 'id' });
  if (!created.ok) return printFailure(terminal, created);
  const id = getStringField(created.json, 'id');
  const runs = await waitForFirstAttempt(reader, buildTaskPath(id));
  if (!runs.ok) return printFailure(terminal, runs);
  const [execution = null] = readPage(runs.json).items;
  const attempt = findEndedAttempt(execution);
  const isDelivered = getStringField(execution, 'state') === 'succeeded';
  const result = `${isDelivered ? 'delivered' : 'not delivered'}: ${formatResponse(attempt)}`;
  terminal.out(options.json === true ? JSON.stringify(execution) : `${result}\nDetails: xcron task history ${id}`);
  return isDelivered ? EXIT_CODES.done : EXIT_CODES.refused;
}

/** Each poll takes up to a second. Together they outlast the timeout of an attempt. */
const POLLS_MAX = 45;

/**
 * Returns the runs of the task once an attempt has ended. A run would keep waiting for an unreachable target, so the
 * task is cancelled if it has not finished.
 */
async function waitForFirstAttempt(client: ApiClient, taskPath: string): Promise<ApiResponse> {
  const read = async (suffix: string): Promise<ApiResponse> =>
    (await sendWithRetries(client, { method: 'GET', path: `${taskPath}${suffix}` })).response;
  for (let polls = 1; ; polls += 1) {
    const task = await read('?wait=1s');
    if (!task.ok) return task;
    const runs = await read('/executions');
    if (!runs.ok || getStringField(task.json, 'state') !== 'scheduled') return runs;
    if (polls < POLLS_MAX && findEndedAttempt(readPage(runs.json).items[0]) === undefined) continue;
    const cancelled = await client.send({ method: 'DELETE', path: taskPath });
    return cancelled.ok || cancelled.code === 'task_finished' ? read('/executions') : cancelled;
  }
}

function findEndedAttempt(execution: unknown): unknown {
  const attempts = getJsonField(execution, 'attempts');
  if (!Array.isArray(attempts)) return undefined;
  return attempts.find((attempt) => (getJsonField(attempt, 'status') ?? getJsonField(attempt, 'error')) != null);
}

function formatResponse(attempt: unknown): string {
  if (attempt === undefined) return 'no attempt has ended; the target may be down, see "xcron target list"';
  const outcome = getJsonField(attempt, 'status') ?? getJsonField(attempt, 'error');
  return escapeControlCharacters(`${outcome} ${getStringField(attempt, 'excerpt')}`.trim());
}
