import { type TSchema, Type } from 'typebox';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import type { DuePosition } from '../../../store/state/positions.ts';
import type { ExecutionPosition } from '../../../store/state/queries/executions.ts';
import type { DeadLetter, FailingTask, MissedRunsCursor } from '../../../store/state/queries/failures.ts';
import { parseTaskId, type TaskId } from '../../../tasks/task.ts';
import { closedObject, type JsonOf, optionalPattern } from '../../admin/schema-builders.ts';
import {
  CURSOR_CHARS_MAX,
  EXECUTION_PAGE_ITEMS_DEFAULT,
  EXECUTION_PAGE_ITEMS_MAX,
  PAGE_ITEMS_DEFAULT,
  PAGE_ITEMS_MAX,
} from '../limits.ts';
import { type ApiError, apiError } from '../responses/api-error.ts';
import type { BodyOf } from '../responses/checked-json.ts';
import type { PageResponse } from '../route.ts';
import { CONSISTENCY_PARAMETER } from './shared-parameters.ts';

/** Cursor-based pagination: `limit` sets the page size, and `cursor` the start of the page. */

type Query = Readonly<Record<string, string>>;

interface PageLimits {
  readonly defaultSize: number;
  readonly max: number;
}

export const TASK_PAGE_LIMITS: PageLimits = { defaultSize: PAGE_ITEMS_DEFAULT, max: PAGE_ITEMS_MAX };
export const EXECUTION_PAGE_LIMITS: PageLimits = {
  defaultSize: EXECUTION_PAGE_ITEMS_DEFAULT,
  max: EXECUTION_PAGE_ITEMS_MAX,
};

/**
 * The schema of a numeric query parameter, which arrives as a string. `max` must be a power of ten, which keeps the
 * pattern short.
 */
export function buildCountParameterSchema(max: number, meaning: string) {
  const zeros = String(max).length - 1;
  return optionalPattern(
    `^0*([1-9][0-9]{0,${zeros - 1}}|1${'0'.repeat(zeros)})$`,
    `a whole number from 1 to ${max}: ${meaning}`,
  );
}

/** Builds the query schema of a paginated list. */
export const buildPageQuerySchema = (
  { defaultSize, max }: PageLimits,
  filters: Record<string, TSchema> = {},
): TSchema =>
  closedObject({
    limit: buildCountParameterSchema(max, `the maximum number of items per page; the default is ${defaultSize}`),
    cursor: Type.Optional(
      Type.String({ maxLength: CURSOR_CHARS_MAX, description: '`next_cursor` of the previous page.' }),
    ),
    ...CONSISTENCY_PARAMETER,
    ...filters,
  });

/** The parsed `limit` and `cursor`. `after` is null for the first page. */
export type PageQuery<Position> = { readonly limit: number; readonly after: Position | null };

export function parsePageQuery<Position>(
  query: Query,
  limits: PageLimits,
  decode: (cursor: string) => Position | null,
): Result<PageQuery<Position>, ApiError> {
  const limit = Number(query.limit ?? limits.defaultSize);
  if (query.cursor === undefined) return ok({ limit, after: null });
  const after = decode(query.cursor);
  if (after !== null) return ok({ limit, after });
  return refused(
    apiError('cursor_refused', 'the cursor does not belong to this list', [
      { path: '/cursor', message: 'must be next_cursor of the previous page' },
    ]),
  );
}

interface Page<Item> {
  readonly items: readonly Item[];
  readonly next_cursor: string | null;
}

/**
 * Builds the response for one page. The caller fetches one item more than `limit` to detect a next page. `resumeCursor`
 * is the cursor for a scan that ended early.
 */
export function buildPageResponse<Schema extends TSchema, Item>(
  _itemSchema: Schema,
  items: readonly Item[],
  limit: number,
  json: (item: Item) => NoInfer<BodyOf<Schema>>,
  cursorOf: (item: Item) => string,
  resumeCursor: string | null = null,
) {
  const page = items.slice(0, limit);
  const last = page.at(-1);
  const next = items.length > limit && last !== undefined ? cursorOf(last) : resumeCursor;
  return { page: { items: page.map(json) } as object, nextCursor: next } as PageResponse<Page<JsonOf<Schema>>>;
}

/**
 * The list that a cursor belongs to. Cursors are opaque to clients, and their format may change. Each cursor embeds its
 * list kind, so that a cursor from another list is rejected instead of misinterpreted.
 */
type ListKind = 'tasks' | 'next' | 'failing' | 'executions' | 'runs' | 'letters' | 'missed' | 'report';

const encodeCursor = (kind: ListKind, after: string): string => Buffer.from(`${kind}:${after}`).toString('base64url');

function decodeCursor(kind: ListKind, cursor: string): string | null {
  if (cursor.length > CURSOR_CHARS_MAX) return null;
  const after = Buffer.from(cursor, 'base64url')
    .toString('latin1')
    .slice(kind.length + 1);
  // Re-encoding must yield the same cursor. This checks the list kind and catches input that the lenient base64url
  // decoder accepts.
  return encodeCursor(kind, after) === cursor ? after : null;
}

const parsePositiveInteger = (text: string): number | null => (/^[1-9][0-9]{0,14}$/.test(text) ? Number(text) : null);

export const encodeTaskCursor = (after: TaskId): string => encodeCursor('tasks', after);
export const decodeTaskCursor = (cursor: string): TaskId | null => parseTaskId(decodeCursor('tasks', cursor) ?? '');

export const encodeExecutionCursor = (beforeRun: number): string => encodeCursor('executions', String(beforeRun));
export const decodeExecutionCursor = (cursor: string): number | null =>
  parsePositiveInteger(decodeCursor('executions', cursor) ?? '');

export const encodeExecutionListCursor = ({ scheduledAtMs, taskId, run }: ExecutionPosition): string =>
  encodeCursor('runs', `${scheduledAtMs} ${taskId} ${run}`);

export function decodeExecutionListCursor(cursor: string): ExecutionPosition | null {
  // Unlike the times in other cursors, a due time need not be positive.
  const [, at, id = '', number = ''] = /^(-?\d{1,15}) (\d+) (\d+)$/.exec(decodeCursor('runs', cursor) ?? '') ?? [];
  const taskId = parseTaskId(id);
  const run = parsePositiveInteger(number);
  return taskId === null || run === null ? null : { scheduledAtMs: Number(at), taskId, run };
}

export const encodeDeadLetterCursor = ({ endedAtMs, taskId, run }: DeadLetter): string =>
  encodeCursor('letters', `${endedAtMs}-${taskId}-${run}`);

export const decodeDeadLetterCursor = (cursor: string): DeadLetter | null =>
  decodePosition('letters', cursor, (endedAtMs, taskId, run) => ({ endedAtMs, taskId, run }));

export const encodeMissedRunsCursor = ({ atMs, taskId, fromMs }: MissedRunsCursor): string =>
  encodeCursor('missed', `${atMs}-${taskId}-${fromMs}`);

export const decodeMissedRunsCursor = (cursor: string): MissedRunsCursor | null =>
  decodePosition('missed', cursor, (atMs, taskId, fromMs) => ({ atMs, taskId, fromMs }));

export const encodeDueCursor = ({ dueAtMs, taskId, run }: DuePosition): string =>
  encodeCursor('next', `${dueAtMs}-${taskId}-${run + 1}`);

export const decodeDueCursor = (cursor: string): DuePosition | null =>
  decodePosition('next', cursor, (dueAtMs, taskId, number) => ({ dueAtMs, taskId, run: number - 1 }));

export const encodeFailingTaskCursor = ({ sinceMs, taskId }: FailingTask): string =>
  encodeCursor('failing', `${sinceMs}-${taskId}-1`);

export const decodeFailingTaskCursor = (cursor: string): FailingTask | null =>
  decodePosition('failing', cursor, (sinceMs, taskId) => ({ sinceMs, taskId }));

/** The position in a report. `nowMs` is the time of the first page, so that all pages cover the same period. */
interface ReportPosition {
  readonly nowMs: number;
  readonly taskId: TaskId;
}

export const encodeReportCursor = ({ nowMs, taskId }: ReportPosition): string =>
  encodeCursor('report', `${nowMs}-${taskId}-1`);

export const decodeReportCursor = (cursor: string): ReportPosition | null =>
  decodePosition('report', cursor, (nowMs, taskId) => ({ nowMs, taskId }));

/** Decodes a cursor made of a time, a task ID and a number that distinguishes the task's entries at that time. */
function decodePosition<T>(kind: ListKind, cursor: string, build: (atMs: number, taskId: TaskId, number: number) => T) {
  const [at = '', id = '', count = '', ...more] = decodeCursor(kind, cursor)?.split('-') ?? [];
  const atMs = parsePositiveInteger(at);
  const taskId = parseTaskId(id);
  const number = parsePositiveInteger(count);
  return atMs === null || taskId === null || number === null || more.length > 0 ? null : build(atMs, taskId, number);
}
