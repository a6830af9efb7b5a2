import { type Command, Option } from 'commander';
import { ok, type Result, refused } from '../lib/base/result.ts';
import { escapeControlCharacters } from '../lib/text/untrusted-text.ts';
import { NOTIFICATION_FORMATS } from '../tasks/notifications/format-names.ts';
import { findLastEndedAttempt, waitForTestRun } from '../tasks/notifications/wait-for-test.ts';
import { RESPONSE_REJECTED_ERROR } from '../tasks/runs/attempt-errors.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from './action.ts';
import { type ApiClient, type ApiFailure, sendWithRetries } from './client/api-client.ts';
import { resolveTask } from './client/resolve-task.ts';
import { addTaskServerOptions, type OutputOptions, openClient, printFailure } from './client/server-options.ts';
import { buildTaskPath } from './client/task-requests.ts';
import type { ReceivedAttempt, ReceivedRun } from './client/task-responses.ts';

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
    .addOption(
      new Option('--url <URL>', 'notify this URL, which can reference secrets, or mailto:ADDRESS').conflicts([
        'task',
        'on',
      ]),
    )
    .option('--task <TASK>', 'use the notification settings of this task, given as its id, key or exact name')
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
  const resolved = task === undefined ? undefined : await resolveTask(client, task, 'change');
  if (resolved?.ok === false) return printFailure(terminal, resolved.error);
  const body = JSON.stringify({ url, task: resolved?.value, on, format });
  const created = await client.send({
    route: 'testNotification',
    method: 'POST',
    path: '/v1/notifications/test',
    body,
    expectedField: 'id',
  });
  if (!created.ok) return printFailure(terminal, created);
  const { id = '' } = created.json;
  const waited = await waitForRun(reader, buildTaskPath(id));
  if (!waited.ok) return printFailure(terminal, waited.error);
  const run = waited.value;
  const isDelivered = run?.state === 'succeeded';
  const result = `${isDelivered ? 'delivered' : 'not delivered'}: ${formatResponse(findLastEndedAttempt(run?.attempts))}`;
  terminal.out(options.json === true ? JSON.stringify(run ?? null) : `${result}\nDetails: xcron task history ${id}`);
  if (isDelivered && ROBOT_ERROR.test(result))
    terminal.err('xcron: the response looks like a refusal. A chat robot needs its own format, such as --format wecom');
  return isDelivered ? EXIT_CODES.done : EXIT_CODES.refused;
}

/** How DingTalk, WeCom and Feishu refuse a message in another format. */
const ROBOT_ERROR = /"(?:errcode|code)": ?[1-9]\d{3}/;

function waitForRun(client: ApiClient, path: string): Promise<Result<ReceivedRun | undefined, ApiFailure>> {
  return waitForTestRun({
    async readState(wait) {
      const request = { route: 'readTask', method: 'GET', path: `${path}?wait=${wait}` } as const;
      const { response } = await sendWithRetries(client, request);
      return response.ok ? ok(response.json.state) : refused(response);
    },
    async readRun() {
      const request = { route: 'listExecutions', method: 'GET', path: `${path}/executions` } as const;
      const { response } = await sendWithRetries(client, request);
      return response.ok ? ok(response.json.items?.[0]) : refused(response);
    },
    cancel: () => client.send({ route: 'deleteTask', method: 'DELETE', path }),
  });
}

function formatResponse(attempt: ReceivedAttempt | undefined): string {
  if (attempt === undefined) return 'no attempt has ended; the target may be down, see "xcron target list"';
  // The first line describes the format's success rule, which the user did not write. The response follows it.
  const response = attempt.error === RESPONSE_REJECTED_ERROR ? attempt.excerpt?.split('\n').slice(1).join(' ') : '';
  if (response) return escapeControlCharacters(`the service refused the message: ${response}`);
  // The reply of a mail relay begins with its status.
  if (attempt.excerpt?.startsWith(`${attempt.status} `)) return escapeControlCharacters(attempt.excerpt);
  return escapeControlCharacters(`${attempt.status ?? attempt.error} ${attempt.excerpt ?? ''}`.trim());
}
