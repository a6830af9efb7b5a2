import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { Type } from 'typebox';
import { DAY_MS } from '../../../../lib/base/time-units.ts';
import { createCalendarPlanner, schedulePlanner } from '../../../../node/scheduler/schedule-planner.ts';
import type { Schedule } from '../../../../schedule/types.ts';
import type { SchedulePlanner } from '../../../../tasks/occurrences/due-times.ts';
import { closedObject, countSchema, nullable } from '../../../admin/schema-builders.ts';
import type { BodyOf } from '../../responses/checked-json.ts';
import { taskReferenceSchema } from '../../responses/schemas.ts';
import { toTaskReference, toTimestamp } from '../../responses/task-json.ts';
import type { ApiContext } from '../../route.ts';

/** Predicts how a calendar update changes the future runs of its tasks. */

const MOVED_RUNS_DAYS = 366;
const MOVED_RUNS_LISTED_MAX = 50;
const TASKS_MAX = 1_000;
/** Each distinct schedule takes up to one comparison per day. */
const SCHEDULES_MAX = 50;

export const movedRunsSchema = closedObject(
  {
    count: countSchema('The runs of one task on one day count as one.'),
    items: Type.Array(
      closedObject({
        task: taskReferenceSchema,
        nominal_at: Type.String({ description: 'The nominal time of the first run of that day.' }),
        from: nullable('string', 'The due time before the change. Null if the run was skipped.'),
        to: nullable('string', 'The due time after the change. Null if the run is skipped.'),
      }),
      { description: `The earliest ${MOVED_RUNS_LISTED_MAX} of them.` },
    ),
    incomplete: Type.Optional(Type.Literal(true, { description: 'True if not all tasks could be checked.' })),
  },
  {
    description: `The runs of the next ${MOVED_RUNS_DAYS} days that the change moves, skips or restores. Absent if there are none.`,
  },
);

/** A due time is null if the run is skipped. */
interface Move {
  readonly nominalMs: number;
  readonly fromMs: number | null;
  readonly toMs: number | null;
}

/** Compares the first run of each day, because all runs of a day move together. */
function listMoves(
  schedule: Schedule,
  nowMs: number,
  before: SchedulePlanner,
  after: SchedulePlanner,
): readonly Move[] {
  const moves: Move[] = [];
  const findNext = (planner: SchedulePlanner, cursorMs: number) => {
    const dueMs = planner.firstFireFromNominalMs(schedule, cursorMs);
    return { dueMs, nominalMs: dueMs === null ? Infinity : planner.nominalMs(schedule, dueMs) };
  };
  // A run that waits out a holiday has a nominal time in the past.
  const pendingMs = before.nextFireMs(schedule, nowMs);
  let cursorMs = Math.min(nowMs + 1, pendingMs === null ? Infinity : before.nominalMs(schedule, pendingMs));
  for (;;) {
    const old = findNext(before, cursorMs);
    const updated = findNext(after, cursorMs);
    const nominalMs = Math.min(old.nominalMs, updated.nominalMs);
    if (nominalMs > nowMs + MOVED_RUNS_DAYS * DAY_MS) return moves;
    const fromMs = old.nominalMs === nominalMs ? old.dueMs : null;
    const toMs = updated.nominalMs === nominalMs && (updated.dueMs ?? 0) > nowMs ? updated.dueMs : null;
    const isPending = fromMs === null || fromMs > nowMs;
    if (isPending && fromMs !== toMs) moves.push({ nominalMs, fromMs, toMs });
    cursorMs = before.endOfDayMs(schedule, Math.max(nominalMs, cursorMs)) + 1;
  }
}

/** Returns the `moved_runs` field for a calendar in its stored form, or nothing if no run moves. */
export async function findMovedRuns(
  name: string,
  stored: string,
  { node, clock }: ApiContext,
  signal?: AbortSignal,
): Promise<BodyOf<typeof movedRunsSchema> | undefined> {
  const current = node.view('calendars').days;
  const proposed = { ...current, [name]: stored };
  const before = createCalendarPlanner(schedulePlanner, () => current);
  const after = createCalendarPlanner(schedulePlanner, () => proposed);
  const read = await node.read(
    'taskSummaries',
    { filter: { calendar: name, state: 'scheduled' }, after: null, limit: TASKS_MAX },
    { consistency: 'stale', signal },
  );
  const tasks = read.ok ? read.value : [];
  const bySchedule = new Map<string, readonly Move[]>();
  let isIncomplete = !read.ok || tasks.length === TASKS_MAX;
  let count = 0;
  let earliest: (Move & { readonly task: (typeof tasks)[number] })[] = [];
  for (const task of tasks) {
    const key = JSON.stringify(task.definition.schedule);
    if (!bySchedule.has(key) && bySchedule.size < SCHEDULES_MAX) {
      bySchedule.set(key, listMoves(task.definition.schedule, clock.nowMs(), before, after));
      await yieldToEventLoop();
      signal?.throwIfAborted();
    }
    const moves = bySchedule.get(key) ?? [];
    isIncomplete ||= !bySchedule.has(key);
    count += moves.length;
    earliest = [...earliest, ...moves.slice(0, MOVED_RUNS_LISTED_MAX).map((move) => ({ ...move, task }))]
      .sort((one, other) => one.nominalMs - other.nominalMs)
      .slice(0, MOVED_RUNS_LISTED_MAX);
  }
  if (count === 0 && !isIncomplete) return undefined;
  const items = earliest.map(({ task, nominalMs, fromMs, toMs }) => ({
    task: toTaskReference(task),
    nominal_at: toTimestamp(nominalMs),
    from: toTimestamp(fromMs),
    to: toTimestamp(toMs),
  }));
  return { count, items, incomplete: isIncomplete || undefined };
}
