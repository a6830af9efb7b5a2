import { type TSchema, Type } from 'typebox';
import type { DeadLetter, DuePosition, FailingTask, MissedCursor } from '../../node/api.ts';
import { ok, type Result, refused } from '../../result.ts';
import { parseTaskId, type TaskId } from '../../tasks/task.ts';
import { type ApiError, apiError } from '../answers/api-error.ts';
import { pageJson } from '../answers/task-json.ts';
import {
  CURSOR_CHARS_MAX,
  EXECUTION_PAGE_ITEMS_DEFAULT,
  EXECUTION_PAGE_ITEMS_MAX,
  PAGE_ITEMS_DEFAULT,
  PAGE_ITEMS_MAX,
} from '../limits.ts';
import type { Answer } from '../operation.ts';
import { CONSISTENCY } from './shared-parameters.ts';

/** Lists are answered in pages: `limit` says how long a page is, and `cursor` where it begins. */

type Query = Readonly<Record<string, string>>;

interface CountBounds {
  readonly standard: number;
  readonly max: number;
}

export const TASK_PAGE: CountBounds = { standard: PAGE_ITEMS_DEFAULT, max: PAGE_ITEMS_MAX };
export const EXECUTION_PAGE: CountBounds = { standard: EXECUTION_PAGE_ITEMS_DEFAULT, max: EXECUTION_PAGE_ITEMS_MAX };

/** A number in a query, where all values are text. `max` is a power of ten, which keeps the pattern short. */
export function countText(max: number, meaning: string) {
  const zeros = String(max).length - 1;
  return Type.Optional(
    Type.String({
      pattern: `^0*([1-9][0-9]{0,${zeros - 1}}|1${'0'.repeat(zeros)})$`,
      description: `a whole number from 1 to ${max}: ${meaning}`,
    }),
  );
}

/** The query of a list. */
export const pageQuery = ({ standard, max }: CountBounds, filters: Record<string, TSchema> = {}): TSchema =>
  Type.Object(
    {
      limit: countText(max, `the most items on a page; the default is ${standard}`),
      cursor: Type.Optional(
        Type.String({ maxLength: CURSOR_CHARS_MAX, description: '`next_cursor` of the previous page.' }),
      ),
      ...CONSISTENCY,
      ...filters,
    },
    { additionalProperties: false },
  );

/** Reads which page is wanted. `after` is null for the first one. */
export function readPage<Place>(
  query: Query,
  bounds: CountBounds,
  readCursor: (cursor: string) => Place | null,
): Result<{ readonly limit: number; readonly after: Place | null }, ApiError> {
  const limit = Number(query.limit ?? bounds.standard);
  if (query.cursor === undefined) return ok({ limit, after: null });
  const after = readCursor(query.cursor);
  if (after !== null) return ok({ limit, after });
  return refused(
    apiError('cursor_refused', 'the cursor does not come from this list', [
      { path: '/cursor', message: 'must be next_cursor of the previous page' },
    ]),
  );
}

/**
 * Answers with one page. The caller reads one item more than `limit`: if it is there, another page follows. `through`
 * says where a list goes on that ended early.
 */
export function pageAnswer<Item>(
  read: readonly Item[],
  limit: number,
  json: (item: Item) => string,
  cursorOf: (item: Item) => string,
  through: string | null = null,
): Answer {
  const shown = read.slice(0, limit);
  const last = shown.at(-1);
  const next = read.length > limit && last !== undefined ? cursorOf(last) : through;
  return { status: 200, body: pageJson(shown.map(json), next) };
}

/**
 * A cursor says where the next page begins. Clients must not look into it, because its content may change. It contains
 * the kind of its list, so that the cursor of another list is refused and not misread.
 */
type ListKind = 'tasks' | 'next' | 'failing' | 'executions' | 'letters' | 'missed';

const print = (kind: ListKind, after: string): string => Buffer.from(`${kind}:${after}`).toString('base64url');

function read(kind: ListKind, cursor: string): string | null {
  if (cursor.length > CURSOR_CHARS_MAX) return null;
  const after = Buffer.from(cursor, 'base64url')
    .toString('latin1')
    .slice(kind.length + 1);
  // Printing it again must give the same text. That checks the kind, and what the decoder of base64url overlooks.
  return print(kind, after) === cursor ? after : null;
}

const readNumber = (text: string): number | null => (/^[1-9][0-9]{0,14}$/.test(text) ? Number(text) : null);

export const taskCursor = (after: TaskId): string => print('tasks', after);
export const readTaskCursor = (cursor: string): TaskId | null => parseTaskId(read('tasks', cursor) ?? '');

export const executionCursor = (beforeRun: number): string => print('executions', String(beforeRun));
export const readExecutionCursor = (cursor: string): number | null => readNumber(read('executions', cursor) ?? '');

export const deadLetterCursor = ({ endedAtMs, taskId, run }: DeadLetter): string =>
  print('letters', `${endedAtMs}-${taskId}-${run}`);

export function readDeadLetterCursor(cursor: string): DeadLetter | null {
  const place = readPlace('letters', cursor);
  return place === null ? null : { endedAtMs: place.atMs, taskId: place.taskId, run: place.number };
}

export const missedCursor = ({ atMs, taskId, fromMs }: MissedCursor): string =>
  print('missed', `${atMs}-${taskId}-${fromMs}`);

export function readMissedCursor(cursor: string): MissedCursor | null {
  const place = readPlace('missed', cursor);
  return place === null ? null : { atMs: place.atMs, taskId: place.taskId, fromMs: place.number };
}

export const nextCursor = ({ dueAtMs, taskId, run }: DuePosition): string =>
  print('next', `${dueAtMs}-${taskId}-${run + 1}`);

export function readNextCursor(cursor: string): DuePosition | null {
  const place = readPlace('next', cursor);
  return place === null ? null : { dueAtMs: place.atMs, taskId: place.taskId, run: place.number - 1 };
}

export const failingCursor = ({ sinceMs, taskId }: FailingTask): string => print('failing', `${sinceMs}-${taskId}-1`);

export function readFailingCursor(cursor: string): FailingTask | null {
  const place = readPlace('failing', cursor);
  return place === null ? null : { sinceMs: place.atMs, taskId: place.taskId };
}

/** A time, a task, and a number that tells apart what happened to this task at that time. */
function readPlace(kind: ListKind, cursor: string): { atMs: number; taskId: TaskId; number: number } | null {
  const [at = '', id = '', count = '', ...more] = read(kind, cursor)?.split('-') ?? [];
  const [atMs, taskId, number] = [readNumber(at), parseTaskId(id), readNumber(count)];
  return atMs === null || taskId === null || number === null || more.length > 0 ? null : { atMs, taskId, number };
}
