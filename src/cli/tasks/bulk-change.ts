import { setTimeout as delay } from 'node:timers/promises';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { type ApiClient, createRequestCopies, sendWithRetries } from '../client/api-client.ts';
import type { ReceivedFrom } from '../client/received.ts';
import {
  formatNamespaceFlag,
  openClient,
  printFailure,
  printUsageError,
  type ServerOptions,
} from '../client/server-options.ts';
import { printWriteEffects } from '../client/write-effects.ts';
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

export const BULK_ACTIONS = {
  pause: { route: 'pauseTasks', path: '/v1/tasks/bulk/pause', done: 'paused', noun: 'tasks' },
  resume: { route: 'resumeTasks', path: '/v1/tasks/bulk/resume', done: 'resumed', noun: 'tasks' },
  run: { route: 'runTasks', path: '/v1/tasks/bulk/run', done: 'run manually', noun: 'tasks' },
  cancel: { route: 'cancelTasks', path: '/v1/tasks/bulk/cancel', done: 'cancelled', noun: 'tasks' },
  cancelJobs: { route: 'cancelTasks', path: '/v1/tasks/bulk/cancel', done: 'cancelled', noun: 'jobs' },
  retry: { route: 'retryDeadLetters', path: '/v1/dead-letters/retry', done: 'retried', noun: 'runs' },
  discard: { route: 'discardDeadLetters', path: '/v1/dead-letters/discard', done: 'discarded', noun: 'runs' },
  hurry: { route: 'retryTasks', path: '/v1/tasks/bulk/retry', done: 'retried now', noun: 'tasks with waiting runs' },
} as const;

export type BulkAction = keyof typeof BULK_ACTIONS;

/** Only actions on tasks report `failed`, and only actions on dead letters report `skipped`. */
type BulkPage = ReceivedFrom<'pauseTasks'> & Pick<ReceivedFrom<'retryDeadLetters'>, 'skipped'>;

function buildBulkRequest(action: BulkAction, filter: object, cursor: string | null, isDryRun: boolean) {
  const { route, path } = BULK_ACTIONS[action];
  const body = JSON.stringify({ filter, cursor, dry_run: isDryRun });
  return { route, method: 'POST', path, body, expectedField: 'matched' } as const;
}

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
 * The command continues past a task that it cannot change. It then exits with `refused`, or with `unknown` if a change
 * may have taken effect.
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
  const { done: pastTense, noun } = BULK_ACTIONS[action];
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
  using _progress = showProgress(terminal, () => ({ done: matched, total, label }));
  // Count the total only for an interactive progress bar, because counting puts load on the node.
  if (terminal.redraw !== undefined && !dryRun)
    countMatching(client, action, filter).then(
      (matchCount) => {
        total = matchCount;
      },
      () => {},
    );
  let copies = createRequestCopies();
  do {
    const request = buildBulkRequest(action, filter, cursor, dryRun);
    const { response } = await sendWithRetries(client, request, action !== 'run', copies);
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
    const page: BulkPage = response.json;
    matched += page.matched ?? 0;
    done += page.done ?? 0;
    failed += printFailedItems(page.failed, failed, terminal);
    refused += printFailedItems(page.refused, refused, terminal);
    skipped += printFailedItems(page.skipped, skipped, terminal);
    printWriteEffects(terminal, page, client.namespace);
    cursor = page.next_cursor ?? null;
  } while (cursor !== null);
  if (matched > 0 || options.isQuiet !== true) terminal.out(formatSummary());
  if (action === 'cancel' && done > 0 && terminal.width !== undefined)
    terminal.err(
      `"xcron task restore ID..." restores schedules. For their ids, use "xcron task list --state cancelled${formatNamespaceFlag(client)}".`,
    );
  if (skipped > 0) terminal.err(`xcron: ${formatCount(skipped)} skipped`);
  if (refused > 0) terminal.err(`xcron: ${formatCount(refused)} could not be ${pastTense}`);
  if (failed === 0) return refused === 0 ? EXIT_CODES.done : EXIT_CODES.refused;
  terminal.err(`xcron: ${formatCount(failed)} ${noun} may not have been ${pastTense}`);
  return EXIT_CODES.unknown;
}

/** Counts the tasks that currently match the filter, with a dry run. Returns null if a request fails. */
async function countMatching(client: ApiClient, action: BulkAction, filter: object): Promise<number | null> {
  let matched = 0;
  let cursor: string | null = null;
  do {
    const request = buildBulkRequest(action, filter, cursor, true);
    const response = await client.send(request);
    if (!response.ok) return null;
    matched += response.json.matched ?? 0;
    cursor = response.json.next_cursor ?? null;
  } while (cursor !== null);
  return matched;
}

const formatResumeHint = (action: BulkAction, cursor: string): string =>
  action === 'run' ? `To continue, add --cursor ${cursor}` : 'Repeat the command to continue.';

function printFailedItems(failed: BulkPage['failed'], printedCount: number, terminal: Terminal): number {
  if (failed === undefined) return 0;
  for (const { task_id = '', error } of failed.slice(0, Math.max(0, PRINTED_FAILURES_MAX - printedCount)))
    terminal.err(escapeControlCharacters(`task ${task_id}: ${error?.detail ?? ''}`));
  return failed.length;
}

const formatCount = (number: number): string => number.toLocaleString('en-US');
