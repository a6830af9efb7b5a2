import type { Command } from 'commander';
import type { HealthReport } from '../../client/responses.ts';
import { HEALTH_STATES } from '../../tasks/health/health-states.ts';
import { formatIncident } from '../../tasks/health/incident-title.ts';
import { formatTable } from '../../text/table.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import type { ApiClient } from '../client/api-client.ts';
import {
  addTaskServerOptions,
  type OutputOptions,
  openClient,
  printFailure,
  printJson,
} from '../client/server-options.ts';
import { toQueryString } from '../client/task-requests.ts';
import { getStringField } from '../client/task-responses.ts';
import type { Terminal } from '../terminal.ts';

export function addStatusCommand(program: Command, run: ActionRunner): void {
  addTaskServerOptions(program.command('status'))
    .description('list the cluster problems and the incidents, and exit with code 5 if there are any')
    .option('--json', "print the API's JSON")
    .action((options: OutputOptions) => run((context) => showStatus(options, context)));
}

async function showStatus(options: OutputOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const path = `/v1/health${toQueryString({ namespace: client.namespace ?? undefined })}`;
  const response = await client.send({ method: 'GET', path, expectedField: 'incidents' });
  if (!response.ok) {
    const code = printFailure(terminal, response);
    if (code === EXIT_CODES.unavailable && response.retryAfterMs !== null) await printUnreadyReason(client, terminal);
    return code;
  }
  const report = response.json as HealthReport;
  const { problems = [] } = report;
  if (options.json === true) printJson(terminal, response);
  else for (const line of [...problems.map(formatProblem), ...formatStatus(report, terminal.width)]) terminal.out(line);
  if (report.truncated)
    terminal.err('The cluster has too many unhealthy tasks to read them all, so their counts are lower bounds.');
  if (report.incidents.length + problems.length > 0) return EXIT_CODES.checkFailed;
  return report.truncated ? EXIT_CODES.unknown : EXIT_CODES.done;
}

/** Only the node's own status distinguishes a cluster without a leader from a node that is not a member. */
async function printUnreadyReason(client: ApiClient, terminal: Terminal): Promise<void> {
  const response = await client.send({ method: 'GET', path: '/v1/cluster' });
  if (!response.ok) return;
  const reason = getStringField(response.json, 'reason');
  if (reason === '') return;
  terminal.err(escapeControlCharacters(`${getStringField(response.json, 'node_id')} is not ready: ${reason}`));
}

export const formatProblem = (json: unknown): string =>
  escapeControlCharacters(`problem since ${getStringField(json, 'since')}: ${getStringField(json, 'text')}`);

function formatStatus({ tasks, incidents, truncated }: HealthReport, width?: number): readonly string[] {
  const counts = `Tasks: ${HEALTH_STATES.map((state) => `${tasks[state]} ${state}`).join(' · ')}`;
  if (incidents.length === 0) return truncated ? [counts] : ['No incidents.', counts];
  const rows = incidents.map((one) =>
    [one.health, formatIncident(one), `${one.task_count}`, `${one.queued}`, one.since].map(escapeControlCharacters),
  );
  return [...formatTable(['HEALTH', 'INCIDENT', 'TASKS', 'QUEUED', 'SINCE'], rows, width), '', counts];
}
