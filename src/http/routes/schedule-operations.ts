import { type Static, Type } from 'typebox';
import { invariant } from '../../invariant.ts';
import { ok, type Result } from '../../result.ts';
import { describeSchedule } from '../../schedule/describe.ts';
import { dependsOnTaskId, describeFire, describeRestrictions, jitterNote } from '../../schedule/preview.ts';
import type { Schedule } from '../../schedule/types.ts';
import type { Refusal, TaskDraft } from '../../tasks/command.ts';
import {
  type DecisionContext,
  decideChange,
  decideCreate,
  decideUpdate,
  SCHEDULE_FIELDS,
  scheduleZoneOf,
} from '../../tasks/decide.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import { ENTRY_VERSION } from '../../tasks/entry-version.ts';
import { createTask } from '../../tasks/new-task.ts';
import { previewRuns, type UpcomingRun } from '../../tasks/preview.ts';
import { planPut } from '../../tasks/put.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { previewSchema } from '../answers/answer-schema.ts';
import { type ApiError, apiError, fieldError } from '../answers/api-error.ts';
import { PREVIEW_COUNT_DEFAULT, PREVIEW_COUNT_MAX } from '../limits.ts';
import type { Answer, ApiContext, ApiRequest, Operation } from '../operation.ts';
import { countText } from '../requests/page.ts';
import { type AskedTiming, draftTiming, previewBody, previewQuery, timingIn } from '../requests/preview-draft.ts';
import { INSTANT_IN_WORDS, readInstant } from '../requests/task-draft.ts';
import { asSeen, findTask } from '../requests/task-name.ts';
import { instant } from '../requests/task-schema.ts';

/** Previews: what a schedule would do if a task were created with it, and what a task does next. */

/** The task does not exist yet, so it has no id. `H` shows an example, and jitter is only told as a range. */
const NO_TASK = '1' as TaskId;
const COUNT = countText(PREVIEW_COUNT_MAX, `how many times to show; the default is ${PREVIEW_COUNT_DEFAULT}`);
const countOf = ({ count }: ApiRequest['query']): number => Number(count ?? PREVIEW_COUNT_DEFAULT);
const FROM = Type.Optional(instant('As if the task were created at this instant (RFC 3339); by default now.'));
const CHANGED = Type.Optional(
  Type.String({
    description:
      'Another schedule, as in a task. The answer says what the task would do with it and with the fields below, each of which has its default if it is left out.',
  }),
);
const SUCCESS = { status: 200, description: 'The next times.', schema: previewSchema } as const;

const previewSchedule: Operation = {
  id: 'previewSchedule',
  method: 'GET',
  path: '/v1/schedule/preview',
  summary: 'Show when a schedule would fire, and describe it in words',
  query: Type.Object({ ...previewQuery, from: FROM, count: COUNT }, { additionalProperties: false }),
  success: SUCCESS,
  errors: ['schedule_refused', 'timezone_refused'],
  handle: ({ query }, context) => aboutFormat(previewOfNew(timingIn(query), query, context)),
};

/** In a query, the schedule has another name. */
function aboutFormat(answer: Answer | ApiError): Answer | ApiError {
  if (!('failed' in answer)) return answer;
  const errors = answer.errors.map((error) => ({ ...error, path: error.path.replace(/^\/schedule$/, '/format') }));
  return { ...answer, errors };
}

const previewNewTask: Operation = {
  id: 'previewNewTask',
  method: 'POST',
  role: 'viewer',
  path: '/v1/schedule/preview',
  summary: 'Show when a new task would fire; takes the same body as its creation',
  query: Type.Object({ from: FROM, count: COUNT }, { additionalProperties: false }),
  body: previewBody,
  success: SUCCESS,
  errors: ['schedule_refused', 'timezone_refused'],
  handle({ query, json }, context) {
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    return previewOfNew(json.value as Static<typeof previewBody>, query, context);
  },
};

function previewOfNew(
  asked: AskedTiming,
  query: ApiRequest['query'],
  { clock, defaults, node: { planner } }: ApiContext,
): Answer | ApiError {
  const { from } = query;
  const nowMs = from === undefined ? clock.nowMs() : readInstant(from);
  if (nowMs === null) return fieldError('validation_failed', '/from', INSTANT_IN_WORDS);
  const draft = draftTiming(asked, defaults);
  if (!draft.ok) return draft.error;
  const context = contextAt(nowMs, planner);
  const created = createdAs(draft.value, context);
  if (!created.ok) return answerRefused(created.error, draft.value);
  const schedule = planner.resolveCalendars(created.value.definition.schedule);
  // Jitter depends on the id, but it does not change which times there are.
  const plain = draft.value.jitterMs == null ? created : createdAs({ ...draft.value, jitterMs: null }, context);
  const shownIn = { count: countOf(query), timezone: draft.value.timezone };
  const next = plain.ok ? timesOf(plain.value, context, shownIn) : [];
  const shown = next.map((time) => ({ ...time, notes: [...time.notes, ...jitterNotes(schedule, time.atMs)] }));
  const example = 'H and ~ stand for values that depend on the id of the task: these times are an example';
  return answerOf(shown, inWords(created.value), dependsOnTaskId(schedule) ? example : null);
}

function answerRefused({ code, message, errors }: Refusal, { schedule }: TaskDraft): Answer | ApiError {
  if (code === 'instant_past') return answerOf([], `Once, at ${schedule}`, message);
  return apiError(code === 'timezone_refused' ? code : 'schedule_refused', message, errors);
}

/** The task as it would be created. The same code decides. */
function createdAs(draft: TaskDraft, context: DecisionContext): Result<Task, Refusal> {
  const decided = decideCreate({ type: 'CreateTask', draft, idempotency: null }, NO_TASK, context);
  if (!decided.ok) return decided;
  const [event] = decided.value.events;
  invariant(event?.type === 'TaskCreated', 'I7', 'a creation begins with another event');
  return ok(createTask(event, 'preview', context.nowMs));
}

const contextAt = (nowMs: number, planner: SchedulePlanner): DecisionContext => ({
  nowMs,
  logTimeMs: nowMs,
  planner,
  by: 'preview',
  level: ENTRY_VERSION,
});

const previewTask: Operation = {
  id: 'previewTask',
  method: 'GET',
  path: '/v1/tasks/{task_id}/preview',
  summary: 'Show when a task fires next, or would fire after a change of its schedule',
  query: Type.Object({ ...previewQuery, format: CHANGED, count: COUNT }, { additionalProperties: false }),
  success: SUCCESS,
  errors: ['task_not_found', 'schedule_refused', 'timezone_refused'],
  async handle(request, { node, clock, defaults }) {
    const { count: _, format, ...rest } = request.query;
    if (format === undefined && Object.keys(rest).length > 0)
      return fieldError('validation_failed', '/format', 'is needed if other fields of the schedule are given');
    const found = await findTask(request, node);
    if ('failed' in found) return found;
    const context = contextAt(clock.nowMs(), node.planner);
    let task = await asSeen(found, node);
    if (format !== undefined) {
      const draft = draftTiming(timingIn(request.query), defaults);
      if (!draft.ok) return aboutFormat(draft.error);
      const changed = changedTo(draft.value, task, context);
      if (!changed.ok) return aboutFormat(answerRefused(changed.error, draft.value));
      task = changed.value;
    }
    const { resumed, note } = goingOn(task, context, node.status().schedulingPaused);
    const timezone = scheduleZoneOf(task.definition.schedule) ?? defaults.timezone;
    return answerOf(timesOf(resumed, context, { count: countOf(request.query), timezone }), inWords(task), note);
  },
};

/** The task with another schedule. An interval goes on as before if it is the same, and runs that were made count. */
function changedTo(draft: TaskDraft, task: Task, context: DecisionContext): Result<Task, Refusal> {
  const judged = planPut({ draft: { ...draft, key: '' }, version: null }, task, context);
  if (!judged.ok) return judged;
  if (judged.value.kind !== 'change') return ok(task);
  const ofTimes: readonly string[] = [...SCHEDULE_FIELDS, 'maxRuns'];
  const changes = Object.fromEntries(Object.entries(judged.value.changes).filter(([field]) => ofTimes.includes(field)));
  const decided = decideUpdate({ type: 'UpdateTask', taskId: task.taskId, version: null, changes }, task, [], context);
  if (!decided.ok) return decided;
  const { definition, nextAtMs } = decided.value;
  return ok({ ...task, definition, nextAtMs });
}

/** A paused task shows what it would do if it were resumed now. */
function goingOn(
  task: Task,
  context: DecisionContext,
  isHeld: boolean,
): { readonly resumed: Task; readonly note: string | null } {
  if (task.finishedAtMs !== null) return { resumed: task, note: `the task is ${task.state}` };
  if (task.state !== 'paused')
    return { resumed: task, note: isHeld ? 'all scheduling is paused: nothing is sent until it is resumed' : null };
  const command = { type: 'ResumeTask', taskId: task.taskId, version: null } as const;
  const decided = decideChange(command, { ...task, openRuns: [] }, [], context);
  if (!decided.ok)
    return { resumed: task, note: `the task is paused, and cannot be resumed: ${decided.error.message}` };
  const [event] = decided.value.events;
  const nextAtMs = event?.type === 'TaskResumed' ? event.nextAtMs : null;
  const note = 'the task is paused: these are its times if it is resumed now';
  return { resumed: { ...task, state: 'scheduled', nextAtMs }, note };
}

interface Shown extends UpcomingRun {
  readonly local: string;
}

function timesOf(
  task: Task,
  { nowMs, planner }: DecisionContext,
  { count, timezone }: { readonly count: number; readonly timezone: string },
): readonly Shown[] {
  const { maxRuns } = task.definition;
  const schedule = planner.resolveCalendars(task.definition.schedule);
  const shown: Shown[] = [];
  let beforeMs = Math.min(nowMs, (task.nextAtMs ?? nowMs) - 1);
  for (const { atMs, notes } of previewRuns(task, nowMs, planner)) {
    // One more is computed, to know whether this is the last one.
    if (shown.length === count) return shown;
    const { local, note } = describeFire(schedule, beforeMs, atMs, timezone);
    shown.push({ atMs, local, notes: note === undefined ? notes : [note, ...notes] });
    beforeMs = atMs;
  }
  const last = shown.at(-1);
  const hasEnd = schedule.kind !== 'once' && schedule.within?.endsAtMs !== undefined;
  if (last === undefined || !hasEnd || (maxRuns ?? Number.POSITIVE_INFINITY) <= shown.length) return shown;
  return [...shown.slice(0, -1), { ...last, notes: [...last.notes, 'ends_at: this is the last one'] }];
}

function jitterNotes(schedule: Schedule, atMs: number): readonly string[] {
  const note = jitterNote(schedule, atMs);
  return note === null ? [] : [note];
}

function inWords({ definition: { schedule, maxRuns } }: Task): string {
  const runs =
    maxRuns === undefined || schedule.kind === 'once'
      ? ''
      : `, ${maxRuns === 1 ? 'one run' : `${maxRuns} runs`} in all`;
  return `${describeSchedule(schedule)}${describeRestrictions(schedule)}${runs}`;
}

function answerOf(times: readonly Shown[], text: string, note: string | null): Answer {
  const next = times.map(({ atMs, local, notes }) => ({
    at: new Date(atMs).toISOString(),
    local,
    ...(notes.length === 0 ? {} : { note: notes.join('; ') }),
  }));
  return { status: 200, body: JSON.stringify({ next, text, ...(note === null ? {} : { note }) }) };
}

export const scheduleOperations: readonly Operation[] = [previewSchedule, previewNewTask, previewTask];
