import { setTimeout as delay } from 'node:timers/promises';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, createRequestCopies, sendWithRetries } from '../client/api-client.ts';
import { openClient, printFailure, printUsageError, type ServerOptions } from '../client/server-options.ts';
import { getJsonField, getStringField, readPage } from '../client/task-responses.ts';
import { showProgress, type Terminal } from '../terminal.ts';
import { type JobFilterOptions, toJobFilter } from './filter-options.ts';

export interface TaskFilterOptions extends ServerOptions, JobFilterOptions {
  readonly tag?: string;
  readonly name?: string;
  readonly state?: string;
  readonly health?: string;
  readonly target?: string;
  readonly schedules?: true;
  readonly errorType?: string;
  readonly all?: true;
  readonly dryRun?: true;
  readonly cursor?: string;
  /** Only for `retry`. */
  readonly waiting?: true;
  /** Restricts `retry` or `discard` to the runs of this task. Set internally; there is no flag for it. */
  readonly taskId?: string;
  /** Suppresses the summary if nothing matched. Set internally; there is no flag for it. */
  readonly isQuiet?: boolean;
}

export type BulkAction = 'pause' | 'resume' | 'run' | 'cancel' | 'cancelJobs' | 'retry' | 'discard' | 'hurry';

const BULK_ACTIONS: Readonly<
  Record<BulkAction, { readonly path: string; readonly done: string; readonly noun: string }>
> = {
  pause: { path: '/v1/tasks/bulk/pause', done: 'paused', noun: 'tasks' },
  resume: { path: '/v1/tasks/bulk/resume', done: 'resumed', noun: 'tasks' },
  run: { path: '/v1/tasks/bulk/run', done: 'run manually', noun: 'tasks' },
  cancel: { path: '/v1/tasks/bulk/cancel', done: 'cancelled', noun: 'tasks' },
  cancelJobs: { path: '/v1/tasks/bulk/cancel', done: 'cancelled', noun: 'jobs' },
  retry: { path: '/v1/dead-letters/retry', done: 'retried', noun: 'runs' },
  discard: { path: '/v1/dead-letters/discard', done: 'discarded', noun: 'runs' },
  hurry: { path: '/v1/tasks/bulk/retry', done: 'retried now', noun: 'tasks with waiting runs' },
};

const PRINTED_FAILURES_MAX = 20;
/** How long to wait for an unavailable node in the middle of a bulk action, so that it can restart. */
const UNAVAILABLE_WAIT_MS_MAX = 60_000;
const UNAVAILABLE_RETRY_MS = 500;

function toApiFilter(options: TaskFilterOptions): object {
  const { tag, name, state, health, target, queued, schedules, errorType: error_type, all, taskId: task_id } = options;
  return { tag, name, state, health, target, ...toJobFilter(options), queued, schedules, error_type, all, task_id };
}

export const hasTaskFilter = (options: TaskFilterOptions): boolean =>
  Object.values(toApiFilter(options)).some((given) => given !== undefined);

/**
 * Applies an action to all tasks that match a filter, one page per request. If the node becomes unavailable midway, the
 * command retries for a limited time. Repeating the command continues with the remaining tasks.
 */
export async function runBulkAction(
  action: BulkAction,
  options: TaskFilterOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context;
  const { dryRun = false } = options;
  if (!hasTaskFilter(options))
    return printUsageError(terminal, `specify which ${BULK_ACTIONS[action].noun}: by id, --tag, --name or --all`);
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const { path, done: pastTense, noun } = BULK_ACTIONS[action];
  const filter = toApiFilter(options);
  let matched = 0;
  let done = 0;
  let failed = 0;
  let refused = 0;
  let skipped = 0;
  let cursor: string | null = options.cursor ?? null;
  let unavailableMs = 0;
  const formatSummary = (): string => {
    const affected = dryRun ? matched : done;
    return `${formatCount(affected)} ${affected === 1 ? noun.replace(/^(\w+)s\b/, '$1') : noun} ${dryRun ? 'would be ' : ''}${pastTense}`;
  };
  let total: number | null = null;
  const label = `${noun} ${dryRun ? 'counted' : pastTense}`;
  const stopProgress = showProgress(terminal, () => ({ done: matched, total, label }));
  // Count the total only for an interactive progress bar, because counting puts load on the node.
  if (terminal.redraw !== undefined && !dryRun)
    countMatching(client, path, filter).then(
      (matchCount) => {
        total = matchCount;
      },
      () => {},
    );
  let copies = createRequestCopies();
  try {
    do {
      const body = JSON.stringify({ filter, cursor, dry_run: dryRun });
      const { response } = await sendWithRetries(
        client,
        { method: 'POST', path, body, expectedField: 'matched' },
        action !== 'run',
        copies,
      );
      if (
        !response.ok &&
        response.exit === EXIT_CODES.unavailable &&
        cursor !== null &&
        unavailableMs < UNAVAILABLE_WAIT_MS_MAX
      ) {
        await delay(UNAVAILABLE_RETRY_MS);
        unavailableMs += UNAVAILABLE_RETRY_MS;
        continue;
      }
      unavailableMs = 0;
      copies = createRequestCopies();
      if (!response.ok) {
        const exit = printFailure(terminal, response);
        // If the first request failed, possibly because of the options, there is nothing to resume.
        if (cursor !== null) terminal.err(`${formatSummary()} before the error. ${formatResumeHint(action, cursor)}`);
        return exit;
      }
      matched += getCountField(response.json, 'matched');
      done += getCountField(response.json, 'done');
      failed += printFailedItems(getJsonField(response.json, 'failed'), failed, terminal);
      refused += printFailedItems(getJsonField(response.json, 'refused'), refused, terminal);
      skipped += printFailedItems(getJsonField(response.json, 'skipped'), skipped, terminal);
      cursor = readPage(response.json).nextCursor;
    } while (cursor !== null);
  } finally {
    stopProgress();
  }
  if (matched > 0 || options.isQuiet !== true) terminal.out(formatSummary());
  if (skipped > 0) terminal.err(`xcron: ${formatCount(skipped)} skipped`);
  if (refused > 0) terminal.err(`xcron: ${formatCount(refused)} could not be ${pastTense}`);
  if (failed === 0) return refused === 0 ? EXIT_CODES.done : EXIT_CODES.refused;
  terminal.err(`xcron: ${formatCount(failed)} ${noun} may not have been ${pastTense}`);
  return EXIT_CODES.unknown;
}

/** Counts the tasks that currently match the filter, with a dry run. Returns null if a request fails. */
async function countMatching(client: ApiClient, path: string, filter: object): Promise<number | null> {
  let matched = 0;
  let cursor: string | null = null;
  do {
    const body = JSON.stringify({ filter, cursor, dry_run: true });
    const response = await client.send({ method: 'POST', path, body, expectedField: 'matched' });
    if (!response.ok) return null;
    matched += getCountField(response.json, 'matched');
    cursor = readPage(response.json).nextCursor;
  } while (cursor !== null);
  return matched;
}

const formatResumeHint = (action: BulkAction, cursor: string): string =>
  action === 'run' ? `To continue, add --cursor ${cursor}` : 'Repeat the command to continue.';

function printFailedItems(failed: unknown, printedCount: number, terminal: Terminal): number {
  if (!Array.isArray(failed)) return 0;
  for (const item of failed.slice(0, Math.max(0, PRINTED_FAILURES_MAX - printedCount)))
    terminal.err(
      `task ${escapeControlCharacters(getStringField(item, 'task_id'))}: ${escapeControlCharacters(getStringField(getJsonField(item, 'error'), 'detail'))}`,
    );
  return failed.length;
}

export const getCountField = (json: unknown, key: string): number => {
  const value = getJsonField(json, key);
  return typeof value === 'number' ? value : 0;
};

const formatCount = (number: number): string => number.toLocaleString('en-US');
