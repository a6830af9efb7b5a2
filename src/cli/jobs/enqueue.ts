import { setTimeout as delay } from 'node:timers/promises';
import { extractRawJson, extractRawJsonItems } from '../../text/json-span.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, sendWithRetries } from '../client/api-client.ts';
import { type OutputOptions, openClient, printFailure, printJson, printUsageError } from '../client/server-options.ts';
import { getJsonField, getStringField, readExecution, readPage } from '../client/task-responses.ts';
import { getCountField } from '../tasks/bulk-change.ts';
import { toJobFilter } from '../tasks/filter-options.ts';
import { readBodyOption } from '../tasks/task-request.ts';

export interface EnqueueOptions
  extends OutputOptions,
    Readonly<Partial<Record<'data' | 'key' | 'group' | 'delay' | 'url', string>>> {
  readonly wait?: true;
}

/** Enough for a node to restart, and for its proxy to notice that. */
const GATEWAY_OUTAGE_MS_MAX = 60_000;

export async function enqueueJob(job: string, options: EnqueueOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const data = options.data === undefined ? null : await readBodyOption(options.data, '--data');
  if (data?.ok === false) return printUsageError(terminal, data.error);
  const { key, group, url } = options;
  const item = JSON.stringify({ ...toJobFilter({ job }), key, group, url, delay: options.delay });
  // The payload is inserted verbatim, because parsing would lose digits of long numbers.
  const body = `{"jobs":[${data === null ? item : `${item.slice(0, -1)},"data":${data.value}}`}]}`;
  const response = await client.send({ method: 'POST', path: '/v1/jobs', body, expectedField: 'items' });
  if (!response.ok) return printFailure(terminal, response);
  const [receipt] = readPage(response.json).items;
  const id = getStringField(receipt, 'id');
  if (id === '') {
    terminal.err(`xcron: ${escapeControlCharacters(getStringField(getJsonField(receipt, 'error'), 'detail'))}`);
    return EXIT_CODES.refused;
  }
  const summary = `job ${escapeControlCharacters(id)} enqueued`;
  if (options.wait === true) {
    terminal.err(`${summary}; waiting for its result`);
    return printResult(client, { id, run: getCountField(receipt, 'run') }, options, context);
  }
  if (options.json === true) return printJson(terminal, response);
  terminal.out(summary);
  return EXIT_CODES.done;
}

async function printResult(
  client: ApiClient,
  job: { readonly id: string; readonly run: number },
  { json }: OutputOptions,
  { terminal }: CommandContext,
): Promise<ExitCode> {
  const path = '/v1/jobs/results?wait=10s';
  const body = JSON.stringify({ jobs: [job] });
  for (let respondedAtMs = performance.now(); ; ) {
    const { response } = await sendWithRetries(client, { method: 'POST', path, body, expectedField: 'items' });
    if (!response.ok && response.isGatewayError && performance.now() - respondedAtMs < GATEWAY_OUTAGE_MS_MAX) continue;
    respondedAtMs = performance.now();
    // The job exists, so the exit code must not imply that nothing was executed.
    if (!response.ok) return printFailure(terminal, { ...response, exit: EXIT_CODES.unknown }, 'no result yet');
    const [item] = readPage(response.json).items;
    if (item === undefined) {
      await delay(getCountField(response.json, 'retry_after_ms'));
      continue;
    }
    const outcome = getStringField(item, 'outcome');
    const result = extractRawJson(extractRawJsonItems(response.text, ['items'])[0] ?? '{}', ['result']);
    if (json === true) printJson(terminal, response);
    else if (result !== null) terminal.out(result);
    if (outcome === 'succeeded') return EXIT_CODES.done;
    const { state, attempts } = readExecution(getJsonField(item, 'execution'));
    const hasFailed = state === 'failed' || getStringField(item, 'state') === 'failed';
    const cause = hasFailed ? `failed: ${attempts.at(-1)?.response ?? 'no attempt'}` : 'was cancelled or skipped';
    terminal.err(`xcron: the job ${outcome === 'not_found' ? 'is no longer stored' : escapeControlCharacters(cause)}`);
    return outcome === 'not_found' ? EXIT_CODES.unknown : EXIT_CODES.checkFailed;
  }
}
