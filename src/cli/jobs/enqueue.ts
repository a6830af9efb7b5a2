import { setTimeout as delay } from 'node:timers/promises';
import { extractRawJson, extractRawJsonItems } from '../../lib/text/json-span.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { GROUP_CONCURRENCY_MAX } from '../../tasks/limits.ts';
import { EXIT_CODES, type ExitCode, printError } from '../action.ts';
import { sendWithRetries } from '../client/api-client.ts';
import type { ClientContext } from '../client/client-action.ts';
import { type OutputOptions, printFailure, printJson, printUsageError } from '../client/server-options.ts';
import { toJobFilter } from '../tasks/filter-options.ts';
import { readBodyOption } from '../tasks/task-request.ts';
import { describeOutcome } from '../tasks/terminal-views.ts';

interface EnqueueOptions
  extends OutputOptions,
    Readonly<Partial<Record<'data' | 'key' | 'group' | 'groupConcurrency' | 'delay' | 'url', string>>> {
  readonly wait?: true;
}

/** How long `--wait` retries after gateway errors: enough for a node to restart, and for its proxy to notice. */
const GATEWAY_OUTAGE_MS_MAX = 60_000;

export async function enqueueJob(job: string, options: EnqueueOptions, context: ClientContext): Promise<ExitCode> {
  const { terminal, client } = context;
  const data = options.data === undefined ? null : await readBodyOption(options.data, '--data');
  if (data?.ok === false) return printUsageError(terminal, data.error);
  const { key, group, groupConcurrency, url } = options;
  if (groupConcurrency !== undefined && !/^\d{1,9}$/.test(groupConcurrency))
    return printUsageError(terminal, `--group-concurrency must be a whole number from 1 to ${GROUP_CONCURRENCY_MAX}`);
  const settings = groupConcurrency === undefined ? undefined : { group_concurrency: Number(groupConcurrency) };
  const item = JSON.stringify({ ...toJobFilter({ job }), key, group, url, delay: options.delay, options: settings });
  // The payload is inserted verbatim, because parsing would lose digits of long numbers.
  const body = `{"jobs":[${data === null ? item : `${item.slice(0, -1)},"data":${data.value}}`}]}`;
  const response = await client.send({
    route: 'enqueueJobs',
    method: 'POST',
    path: '/v1/jobs',
    body,
    expectedField: 'items',
  });
  if (!response.ok) return printFailure(terminal, response);
  const { id, run = 0, error } = response.json.items?.[0] ?? {};
  if (id === undefined) return printError(terminal, EXIT_CODES.refused, escapeControlCharacters(error?.detail ?? ''));
  if (url !== undefined)
    terminal.err(
      'xcron: with --url, the job gets the default settings. To use its definition, give that the schedule @manual, and use "xcron task run"',
    );
  const summary = `job ${escapeControlCharacters(id)} enqueued`;
  if (options.wait === true) {
    terminal.err(`${summary}; waiting for its result`);
    return printResult({ id, run }, options, context);
  }
  if (options.json === true) return printJson(terminal, response);
  terminal.out(summary);
  return EXIT_CODES.done;
}

async function printResult(
  job: { readonly id: string; readonly run: number },
  { json }: OutputOptions,
  { terminal, client }: ClientContext,
): Promise<ExitCode> {
  const path = '/v1/jobs/results?wait=10s';
  const body = JSON.stringify({ jobs: [job] });
  const request = { route: 'awaitJobs', method: 'POST', path, body, expectedField: 'items' } as const;
  for (let respondedAtMs = performance.now(); ;) {
    const { response } = await sendWithRetries(client, request);
    if (!response.ok && response.isGatewayError && performance.now() - respondedAtMs < GATEWAY_OUTAGE_MS_MAX) continue;
    respondedAtMs = performance.now();
    // The job exists, so the exit code must not imply that nothing was executed.
    if (!response.ok) return printFailure(terminal, { ...response, exit: EXIT_CODES.unknown }, 'no result yet');
    const item = response.json.items?.[0];
    if (item === undefined) {
      await delay(response.json.retry_after_ms ?? 0);
      continue;
    }
    const { outcome, state, execution } = item;
    const result = extractRawJson(extractRawJsonItems(response.text, ['items'])[0] ?? '{}', ['result']);
    if (json === true) printJson(terminal, response);
    else if (result !== null) terminal.out(result);
    if (item.result_error) terminal.err(`xcron: the job succeeded, but ${escapeControlCharacters(item.result_error)}`);
    if (outcome === 'succeeded') return EXIT_CODES.done;
    const attempt = execution?.attempts?.at(-1);
    const isPiped = terminal.width === undefined;
    const failure = attempt === undefined ? 'no attempt' : describeOutcome(attempt, isPiped, true).details;
    const cause =
      execution?.state === 'failed' || state === 'failed' ? `failed: ${failure}` : 'was cancelled or skipped';
    terminal.err(`xcron: the job ${outcome === 'not_found' ? 'is no longer stored' : escapeControlCharacters(cause)}`);
    return outcome === 'not_found' ? EXIT_CODES.unknown : EXIT_CODES.checkFailed;
  }
}
