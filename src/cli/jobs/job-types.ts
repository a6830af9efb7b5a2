import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import type { ApiClient } from '../client/api-client.ts';
import { type OutputOptions, openClient, printFailure, printJson, printUsageError } from '../client/server-options.ts';
import { formatCells, printLines } from '../client/show-response.ts';
import { toQueryString } from '../client/task-requests.ts';
import { qualifyName } from '../client/task-responses.ts';
import { runBulkAction, type TaskFilterOptions } from '../tasks/bulk-change.ts';
import { toJobFilter } from '../tasks/filter-options.ts';

const COUNTS = ['queued', 'running', 'scheduled', 'failed'] as const;
const HEADERS = ['JOB', 'STATE', ...COUNTS.map((name) => name.toUpperCase()), 'WORKERS', 'OLDEST QUEUED'];

const fetchJobTypes = (client: ApiClient, app: string | undefined) =>
  client.send({
    route: 'listJobTypes',
    method: 'GET',
    path: `/v1/job-types${toQueryString({ app })}`,
    expectedField: 'items',
  });

export async function listJobTypes(
  app: string | undefined,
  options: OutputOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const response = await fetchJobTypes(client, app);
  if (!response.ok) return printFailure(terminal, response);
  if (options.json === true) return printJson(terminal, response);
  const { items = [], truncated, partial } = response.json;
  const rows = items.map(({ app = '', job = '', namespace, paused, counts, workers, oldest_queued_at }) => [
    qualifyName(`${app}:${job}`, namespace, client.namespace),
    paused ? 'paused' : 'active',
    ...COUNTS.map((name) => counts?.[name]),
    workers,
    oldest_queued_at ?? '-',
  ]);
  if (rows.length === 0) terminal.err('no job types');
  else printLines(terminal, formatCells(HEADERS, rows, terminal.width, ['OLDEST QUEUED']));
  if (truncated) terminal.err('the list is incomplete: give APP or --namespace');
  if (partial) terminal.err('the counts may be too low: the node is still counting, or has hit a limit');
  return EXIT_CODES.done;
}

/** Without a namespace, the filter of dead letters covers all namespaces, so an ambiguous type is refused. */
export async function retryJobType(options: TaskFilterOptions, context: CommandContext): Promise<ExitCode> {
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const { app, job } = toJobFilter(options);
  const response = await fetchJobTypes(client, app);
  // A token that is scoped to tags cannot list the types, and retries only its own jobs.
  if (!response.ok && response.code !== 'forbidden') return printFailure(context.terminal, response);
  const { items = [], truncated } = response.ok ? response.json : {};
  const mayBeForeign = truncated || items.some((type) => type.job === job && type.namespace);
  if (client.namespace !== null || !mayBeForeign) return runBulkAction('retry', options, context);
  const problem = 'a namespace may have this job type: give --namespace, or use "xcron task retry --job" for all';
  return printUsageError(context.terminal, problem);
}
