import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, sendWithRetries } from '../client/api-client.ts';
import {
  type OutputOptions,
  openClient,
  printFailure,
  printJson,
  printUsageError,
  type ServerOptions,
} from '../client/server-options.ts';
import { buildTaskPath } from '../client/task-requests.ts';
import { getJsonField, getStringField } from '../client/task-responses.ts';

export interface SkipOptions extends OutputOptions {
  readonly at?: string;
}

export async function skipRun(id: string, options: SkipOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const { at } = options;
  const request = { method: 'POST', path: `${buildTaskPath(id)}/skip`, body: JSON.stringify({ at }) } as const;
  const { response } = await sendWithRetries(client, request, at !== undefined);
  if (!response.ok) return printFailure(terminal, response);
  if (options.json === true) return printJson(terminal, response);
  const nextAt = getStringField(response.json, 'next_at');
  const next = nextAt === '' ? 'that was its last run' : `next at ${escapeControlCharacters(nextAt)}`;
  terminal.out(
    `the run due at ${escapeControlCharacters(getStringField(response.json, 'skipped_at'))} is skipped; ${next}`,
  );
  return EXIT_CODES.done;
}

export interface BackfillOptions extends ServerOptions {
  readonly from?: string;
  readonly to?: string;
  readonly again?: true;
  readonly dryRun?: true;
  readonly stop?: true;
}

/**
 * `xcron task backfill`: sends requests until the entire range is covered. The runs continue after the command exits.
 */
export async function backfillTask(id: string, options: BackfillOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const { to, again = false, dryRun = false, stop = false } = options;
  if (stop === (options.from !== undefined)) return printUsageError(terminal, 'give either --from or --stop');
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  if (stop) return stopBackfill(id, client, context);
  let runs = 0;
  let ranAlready = 0;
  let unknown = 0;
  const formatSummary = (): string => `${runs} ${runs === 1 ? 'run' : 'runs'} ${dryRun ? 'would be ' : ''}requested`;
  for (let from = options.from ?? ''; from !== ''; ) {
    const body = JSON.stringify({ from, to, again, dry_run: dryRun });
    const request = { method: 'POST', path: `${buildTaskPath(id)}/backfill`, body, expectedField: 'matched' } as const;
    const { response } = await sendWithRetries(client, request, !again);
    if (!response.ok) {
      const exit = printFailure(terminal, response);
      if (runs > 0)
        terminal.err(`${formatSummary()} before the error. To continue, give --from ${escapeControlCharacters(from)}`);
      return exit;
    }
    runs += Number(getStringField(response.json, 'matched'));
    ranAlready += Number(getStringField(response.json, 'ran_already'));
    unknown += Number(getJsonField(response.json, 'unknown') ?? 0);
    const next = getJsonField(response.json, 'next_from');
    from = typeof next === 'string' ? next : '';
  }
  terminal.out(
    `${formatSummary()}${ranAlready === 0 ? '' : `; ${ranAlready} had run already (--again runs them, too)`}`,
  );
  if (unknown > 0)
    terminal.err(
      `${unknown} skipped, because no record shows whether they have run. Check the target, then backfill the missing times with --again`,
    );
  return EXIT_CODES.done;
}

async function stopBackfill(id: string, client: ApiClient, { terminal }: CommandContext): Promise<ExitCode> {
  const { response } = await sendWithRetries(client, { method: 'DELETE', path: `${buildTaskPath(id)}/backfill` });
  if (!response.ok) return printFailure(terminal, response);
  terminal.out('stopped; runs that have already started continue');
  return EXIT_CODES.done;
}
