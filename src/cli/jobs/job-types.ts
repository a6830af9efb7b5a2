import { formatTable } from '../../text/table.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import type { ApiClient } from '../client/api-client.ts';
import { type OutputOptions, openClient, printFailure, printJson, printUsageError } from '../client/server-options.ts';
import { toQueryString } from '../client/task-requests.ts';
import { getJsonField, getStringField, readPage } from '../client/task-responses.ts';
import { runBulkAction, type TaskFilterOptions } from '../tasks/bulk-change.ts';
import { toJobFilter } from '../tasks/filter-options.ts';

const COUNTS = ['queued', 'running', 'scheduled', 'failed'];
const HEADERS = ['JOB', 'STATE', ...COUNTS.map((name) => name.toUpperCase()), 'WORKERS', 'OLDEST QUEUED'];

const fetchJobTypes = (client: ApiClient, app: string | undefined) =>
  client.send({ method: 'GET', path: `/v1/job-types${toQueryString({ app })}`, expectedField: 'items' });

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
  const rows = readPage(response.json).items.map((type) => {
    const read = (field: string): string => getStringField(type, field);
    const prefix = read('namespace') === '' || client.namespace !== null ? '' : `${read('namespace')}/`;
    return [
      `${prefix}${read('app')}:${read('job')}`,
      read('paused') === 'true' ? 'paused' : 'active',
      ...COUNTS.map((name) => getStringField(getJsonField(type, 'counts'), name)),
      read('workers'),
      read('oldest_queued_at') || '-',
    ].map(escapeControlCharacters);
  });
  if (rows.length === 0) terminal.err('no job types');
  else for (const line of formatTable(HEADERS, rows, terminal.width, ['OLDEST QUEUED'])) terminal.out(line);
  if (getJsonField(response.json, 'truncated') === true)
    terminal.err('the list is incomplete: give APP or --namespace');
  if (getJsonField(response.json, 'partial') === true)
    terminal.err('the counts may be too low: the node is still counting, or has hit a limit');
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
  const types = response.ok ? readPage(response.json).items : [];
  const isForeign = (type: unknown) => getStringField(type, 'job') === job && getStringField(type, 'namespace') !== '';
  const mayBeForeign = types.some(isForeign) || (response.ok && getJsonField(response.json, 'truncated') === true);
  if (client.namespace !== null || !mayBeForeign) return runBulkAction('retry', options, context);
  const problem = 'a namespace may have this job type: give --namespace, or use "xcron task retry --job" for all';
  return printUsageError(context.terminal, problem);
}
