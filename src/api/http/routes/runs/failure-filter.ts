import { Type } from 'typebox';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import type { SchedulerNode } from '../../../../node/api.ts';
import type { DeadLetter, RunFailure } from '../../../../store/state/queries/failures.ts';
import { destinationOf } from '../../../../tasks/callbacks/destination.ts';
import { MAIL_SCHEME, MAIL_TARGET } from '../../../../tasks/callbacks/mail-url.ts';
import { matchesTarget } from '../../../../tasks/callbacks/target-filter.ts';
import { DELIVERY_GUARANTEES } from '../../../../tasks/fields/choices.ts';
import { matchesNameFilter, type NameFilter } from '../../../../tasks/jobs/name-filter.ts';
import { matchesTagFilter } from '../../../../tasks/notifications/notification-tag.ts';
import { matchesFailureReason } from '../../../../tasks/runs/failure-reason.ts';
import type { TaskId } from '../../../../tasks/task.ts';
import type { DefinitionSummary, TaskSummary } from '../../../../tasks/task-summary.ts';
import { optionalEnum, optionalText } from '../../../admin/schema-builders.ts';
import { FAILURES_BATCH_SIZE, FAILURES_GROUPED_MAX, TAG_CHARS_MAX } from '../../limits.ts';
import { decodeDeadLetterCursor, EXECUTION_PAGE_LIMITS, parsePageQuery } from '../../requests/pagination.ts';
import {
  NAME_FILTER_PARAMETERS,
  parseTargetParameter,
  REASON_PARAMETERS,
  TARGET_PARAMETER,
} from '../../requests/run-filter-parameters.ts';
import { parseConsistency } from '../../requests/shared-parameters.ts';
import { INVALID_INSTANT_MESSAGE, parseRfc3339 } from '../../requests/task-draft.ts';
import { instantSchema } from '../../requests/task-schema.ts';
import { type ApiError, refuseField, unavailableError } from '../../responses/api-error.ts';
import type { ApiRequest } from '../../route.ts';

/** The filter for dead letters (permanently failed runs), shared by the list routes and the bulk retry. */

export const FAILURE_FILTER_PARAMETERS = {
  task_id: Type.Optional(Type.String({ maxLength: 19, description: 'Runs of this task.' })),
  tag: optionalText(TAG_CHARS_MAX, 'Runs of tasks with this tag.'),
  ...NAME_FILTER_PARAMETERS,
  target: TARGET_PARAMETER,
  ...REASON_PARAMETERS,
  origin: optionalText(
    300,
    'Runs of exactly this target, in the format of the `target` field in lists: scheme, host and port.',
  ),
  delivery: optionalEnum(
    DELIVERY_GUARANTEES,
    'Runs of tasks with this `delivery`. `at_least_once` excludes the runs that must not be sent twice.',
  ),
  from: Type.Optional(instantSchema('Runs that failed at or after this time.')),
  to: Type.Optional(instantSchema('Runs that failed before this time.')),
};

export type FailureFilter = { readonly [Field in keyof typeof FAILURE_FILTER_PARAMETERS]?: string };

export function matchesFailureFilter(
  task: TaskSummary,
  { task_id, tag, target, origin, delivery, ...names }: Omit<FailureFilter, keyof NameFilter> & NameFilter,
): boolean {
  const { taskId, definition } = task;
  return (
    (task_id === undefined || taskId === task_id) &&
    (tag === undefined || matchesTagFilter(tag, definition.tags)) &&
    matchesNameFilter(definition, names) &&
    (target === undefined || callsTarget(definition, target)) &&
    (delivery === undefined || definition.delivery === delivery) &&
    (origin === undefined || destinationOf(definition).target === origin)
  );
}

/** The URL is already masked for the caller, so the path of a notification and a query count too. */
function callsTarget(definition: DefinitionSummary, target: string): boolean {
  const { namespace, callback } = definition;
  const [location = '', query] = target.split(/(?=\?)/, 2);
  if (query !== undefined && !`${URL.parse(callback.url)?.search}&`.startsWith(`${target.slice(location.length)}&`))
    return false;
  return matchesTarget(location, definition) || matchesTarget(location, { namespace, callback });
}

/** Normalizes `target` as the list of runs does. Its query stays, because a retry without it would select more runs. */
export function parseFailureFilter(filter: FailureFilter): Result<FailureFilter, ApiError> {
  const { target } = filter;
  if (target === undefined) return ok(filter);
  // All mail has one target, so a discard for one address would delete the dead letters of the others.
  if (target.startsWith(MAIL_SCHEME))
    return refuseField('/target', `cannot be an address: ${MAIL_TARGET} selects all mail`);
  const location = parseTargetParameter(target);
  return location.ok ? ok({ ...filter, target: `${location.value}${URL.parse(target)?.search}` }) : location;
}

interface FailureRange {
  readonly fromMs: number;
  /** The exclusive upper bound, or null if the range has no end. */
  readonly below: DeadLetter | null;
}

export function parseFailureRange({ from, to }: FailureFilter): Result<FailureRange, ApiError> {
  const [fromMs, toMs] = [from, to].map((text) => (text === undefined ? undefined : parseRfc3339(text)));
  if (fromMs === null) return refuseField('/from', INVALID_INSTANT_MESSAGE);
  if (toMs === null) return refuseField('/to', INVALID_INSTANT_MESSAGE);
  const below = toMs === undefined ? null : { endedAtMs: toMs, taskId: '1' as TaskId, run: 0 };
  return ok({ fromMs: fromMs ?? 0, below });
}

/**
 * Called for each matching run, newest first. Returns false if the page is full with `limit` items; the next page then
 * starts with this run.
 */
type FailureVisitor = (failure: RunFailure, task: TaskSummary, limit: number) => boolean;

/**
 * Scans up to `FAILURES_GROUPED_MAX` dead letters. Resolves to the position of the next page, or to null after the last
 * run.
 */
export async function scanFailures(
  node: SchedulerNode,
  { query, signal }: Pick<ApiRequest, 'query' | 'signal'>,
  visit: FailureVisitor,
): Promise<Result<DeadLetter | null, ApiError>> {
  const page = parsePageQuery(query, EXECUTION_PAGE_LIMITS, decodeDeadLetterCursor);
  if (!page.ok) return page;
  const range = parseFailureRange(query);
  if (!range.ok) return range;
  const filter = parseFailureFilter(query);
  if (!filter.ok) return filter;
  const { limit, after } = page.value;
  const consistency = parseConsistency(query);
  let below = after ?? range.value.below;
  for (let scanned = 0; scanned < FAILURES_GROUPED_MAX; scanned += FAILURES_BATCH_SIZE) {
    const read = await node.read('failures', { after: below, limit: FAILURES_BATCH_SIZE }, { consistency, signal });
    if (!read.ok) return refused(unavailableError(read.reason, read.retryAfterMs));
    const { rows, through } = read.value;
    for (const { row: failure, task } of rows) {
      if (failure.endedAtMs < range.value.fromMs) return ok(null);
      if (
        matchesFailureReason(query, failure) &&
        matchesFailureFilter(task, filter.value) &&
        !visit(failure, task, limit)
      )
        return ok(below);
      below = failure;
    }
    if (through === null || through.endedAtMs < range.value.fromMs) return ok(null);
    below = through;
  }
  return ok(below);
}
