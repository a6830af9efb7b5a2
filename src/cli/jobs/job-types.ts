import { EXIT_CODES, type ExitCode } from '../action.ts';
import type { ClientContext } from '../client/client-action.ts';
import { fetchJobTypes, formatJobTypes } from '../client/job-type-table.ts';
import { type OutputOptions, printFailure, printJson, printUsageError } from '../client/server-options.ts';
import { printLines } from '../client/show-response.ts';
import { runBulkAction, type TaskFilterOptions } from '../tasks/bulk-change.ts';
import { toJobFilter } from '../tasks/filter-options.ts';

export async function listJobTypes(
  app: string | undefined,
  options: OutputOptions,
  { terminal, client }: ClientContext,
): Promise<ExitCode> {
  const response = await fetchJobTypes(client, app);
  if (!response.ok) return printFailure(terminal, response);
  if (options.json === true) return printJson(terminal, response);
  const { items = [], truncated, partial } = response.json;
  if (items.length === 0) terminal.err('no job types');
  else printLines(terminal, formatJobTypes(response.json, client.namespace, terminal.width));
  if (truncated) terminal.err('the list is incomplete: give APP or --namespace');
  if (partial) terminal.err('the counts may be too low: the node is still counting, or has hit a limit');
  return EXIT_CODES.done;
}

/** Without a namespace, the filter of dead letters covers all namespaces, so an ambiguous type is refused. */
export async function retryJobType(type: string, flags: TaskFilterOptions, context: ClientContext): Promise<ExitCode> {
  const { terminal, client } = context;
  const options = { ...flags, job: type };
  const { app, job } = toJobFilter(options);
  const response = await fetchJobTypes(client, app);
  // A token that is scoped to tags cannot list the types, and retries only its own jobs.
  if (!response.ok && response.code !== 'forbidden') return printFailure(terminal, response);
  const { items = [], truncated } = response.ok ? response.json : {};
  const mayBeForeign = truncated || items.some((type) => type.job === job && type.namespace);
  if (client.namespace !== null || !mayBeForeign) return runBulkAction('retry', options, context);
  const problem = 'a namespace may have this job type: give --namespace, or use "xcron task retry --job" for all';
  return printUsageError(terminal, problem);
}
