import type { TaskEvent } from '../../../src/tasks/event.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import { DEFAULT_RETRY, MISFIRE_AFTER_MS } from '../../../src/tasks/limits.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { START_MS } from '../../tasks/scenario.ts';
import { dueTimes, keyOf, LIMITS, type Life } from './random-lives.ts';
import type { Sent, TargetWorld } from './target-world.ts';

/** What the manual promises to the tasks of a life, whatever their targets did. Each line names a task and a fault. */
export function faultsIn(life: Life): readonly string[] {
  const { world, drafts } = life;
  const found: string[] = [];
  const runs = Map.groupBy(world.state.executions.values(), ({ taskId }) => taskId);
  const sent = Map.groupBy(world.sent, ({ taskId }) => taskId);
  const events = Map.groupBy(world.events, ({ event }) => ('taskId' in event ? event.taskId : ('' as TaskId)));
  for (const taskId of drafts.keys()) {
    const lived: Lived = {
      taskId,
      life,
      runs: runs.get(taskId) ?? [],
      sent: sent.get(taskId) ?? [],
      events: events.get(taskId) ?? [],
    };
    for (const rule of RULES) for (const fault of rule(lived)) found.push(`${taskId}: ${fault}`);
  }
  return [...found, ...limitsBroken(life), ...leftOver(life)];
}

interface Lived {
  readonly taskId: TaskId;
  readonly life: Life;
  readonly runs: readonly Execution[];
  readonly sent: readonly Sent[];
  readonly events: readonly { readonly event: TaskEvent; readonly atMs: number; readonly wallMs: number }[];
}
type Rule = (lived: Lived) => Iterable<string>;

const RULES: readonly Rule[] = [
  ends,
  loses,
  sendsTooEarly,
  sendsTwice,
  overlaps,
  costsAttempts,
  exceedsPolicy,
  isStale,
  skipsInstants,
];

/** Once all is well, every run comes to its end. */
function* ends({ taskId, life: { world }, runs }: Lived) {
  for (const { run, state } of runs)
    if (['held', 'attempting', 'running', 'waiting'].includes(state)) yield `run ${run} is ${state} at the end`;
  const { state, nextAtMs } = world.state.task(taskId) ?? {};
  if (state === 'scheduled') yield `it is not completed, and due at ${nextAtMs}`;
}

/** Each due time has a run, or is listed as skipped. */
function* loses({ taskId, life, runs, events }: Lived) {
  const { world, hasWrongClock } = life;
  const task = world.state.task(taskId);
  const isChanged = events.some(({ event }) => event.type === 'TaskUpdated' && event.changed?.includes('schedule'));
  if (task === undefined || hasWrongClock || isChanged) return;
  const scheduled = new Set(runs.filter(({ trigger }) => trigger === 'schedule').map((run) => run.scheduledAtMs));
  const spans = events.flatMap(({ event }) => (event.type === 'DueTimesSkipped' ? [event] : []));
  const pauses = events.filter(({ event }) => event.type === 'TaskPaused' || event.type === 'TaskResumed');
  const [created] = events;
  if (created?.event.type !== 'TaskCreated') return;
  const { maxRuns } = task.definition;
  const hasRunOut = maxRuns !== undefined && (task.scheduledRuns ?? 0) >= maxRuns;
  const throughMs = hasRunOut || task.state === 'cancelled' ? Math.max(0, ...scheduled) : world.wallMs;
  for (const dueAtMs of dueTimes(world, taskId, created.event.nextAtMs, throughMs)) {
    if (scheduled.has(dueAtMs) || spans.some((span) => span.fromMs <= dueAtMs && dueAtMs <= span.throughMs)) continue;
    const isPaused = pauses.findLast(({ wallMs }) => wallMs < dueAtMs)?.event.type === 'TaskPaused';
    // If another run fell due during the pause, that one would have taken its place.
    const pausedMs = pauses.find(({ wallMs, event }) => wallMs > dueAtMs && event.type === 'TaskPaused')?.wallMs;
    const resumedMs = pauses.find(({ wallMs }) => pausedMs !== undefined && wallMs > pausedMs)?.wallMs ?? Infinity;
    const isReplaced = pausedMs !== undefined && dueTimes(world, taskId, pausedMs, resumedMs).length > 0;
    if (!isPaused && !isReplaced) yield `the run of ${at(dueAtMs)} is lost`;
  }
}

/** Nothing is sent before it is due, or before the time that the target has named. */
function* sendsTooEarly({ life: { world, hasWrongClock }, sent, events }: Lived) {
  if (hasWrongClock) return;
  for (const one of sent) {
    const { run, attempt, scheduledAtMs, wallMs, atMs } = one;
    const trigger = world.state.execution(one.taskId, run)?.trigger;
    if (trigger === 'schedule' && wallMs < scheduledAtMs) yield `run ${run} is sent ${scheduledAtMs - wallMs} ms early`;
    const before = sent.find((other) => other.run === run && other.attempt === attempt - 1);
    if (before === undefined || before.answer === null || typeof before.answer !== 'object') continue;
    const isAsked = events.some(
      ({ event, atMs: askedMs }) =>
        event.type === 'ExecutionRevived' && event.run === run && askedMs >= before.endedAtMs && askedMs <= atMs,
    );
    const earlyMs = before.wallMs + before.answer.retryAfterMs - wallMs;
    if (!isAsked && earlyMs > 0) yield `run ${run} is sent ${earlyMs} ms before the time that its target named`;
  }
}

/** Nothing is sent again that has arrived, or that may have and must not come twice. */
function* sendsTwice({ life: { drafts, hasWrongClock }, taskId, sent, runs, events }: Lived) {
  const isOnce = drafts.get(taskId)?.delivery === 'at_most_once';
  const isJob = drafts.get(taskId)?.completion === 'report';
  const revived = events.flatMap(({ event, atMs }) =>
    event.type === 'ExecutionRevived' ? [{ run: event.run, atMs }] : [],
  );
  for (const [run, requests] of Map.groupBy(sent, (one) => one.run))
    for (const [index, request] of requests.entries()) {
      const before = requests[index - 1];
      if (before === undefined || isJob) continue;
      const isAsked = revived.some((one) => one.run === run && one.atMs >= before.atMs && one.atMs <= request.atMs);
      if (before.endedAtMs > request.atMs) yield `run ${run} is sent while it is under way`;
      else if (before.answer === 200) yield `run ${run} is sent after it has succeeded`;
      else if (!isAsked && (before.answer === 400 || (isOnce && before.answer !== 'refused')))
        yield `run ${run} is sent again after ${JSON.stringify(before.answer)}`;
    }
  const ofSchedule = runs.filter(({ trigger }) => trigger === 'schedule');
  for (const [dueAtMs, same] of Map.groupBy(ofSchedule, ({ scheduledAtMs }) => scheduledAtMs))
    if (same.length > 1 && !hasWrongClock) yield `the due time ${at(dueAtMs)} has ${same.length} runs`;
}

/** If the task does not want its runs to overlap, they do not. Runs by hand do not wait. */
function* overlaps({ life: { drafts, world }, taskId, sent, events }: Lived) {
  const { overlap, completion } = drafts.get(taskId) ?? {};
  if (overlap === 'allow' || completion === 'report') return;
  const isOfSchedule = ({ run }: Sent) =>
    world.state.execution(taskId, run)?.trigger === 'schedule' &&
    !events.some(({ event }) => event.type === 'ExecutionRevived' && event.run === run);
  const own = sent.filter(isOfSchedule);
  for (const [index, request] of own.entries())
    for (const before of own.slice(0, index)) {
      if (before.run === request.run || before.endedAtMs <= request.atMs) continue;
      if (!isCutOff(before, request.atMs, events))
        yield `runs ${before.run} and ${request.run} overlap at ${at(request.wallMs)}`;
    }
}

const isCutOff = ({ run }: Sent, byMs: number, events: Lived['events']): boolean =>
  events.some(({ event, atMs }) => event.type === 'ExecutionsWithdrawn' && event.runs.includes(run) && atMs <= byMs);

/** With the default policy, a failed connection costs no attempt, and no outage of these scenarios costs a one-shot. */
function* costsAttempts({ life: { drafts, world }, taskId, events }: Lived) {
  const { retry, delivery, giveUpAfterMs } = drafts.get(taskId) ?? {};
  if (retry !== DEFAULT_RETRY) return;
  const isOneShot = world.state.task(taskId)?.definition.schedule.kind === 'once';
  const mustSurvive = isOneShot && delivery === 'at_least_once' && giveUpAfterMs == null;
  for (const { event, wallMs } of events) {
    if (event.type === 'AttemptFailed' && event.error === 'connect_refused' && event.isFree !== true)
      yield `run ${event.run} lost attempt ${event.attempt} at ${at(wallMs)}`;
    if (event.type === 'ExecutionFailed' && mustSurvive && (event.isAway === true || event.error === 'target_down'))
      yield `run ${event.run} is lost to an outage at ${at(wallMs)}`;
  }
}

/** A run gets no more requests than its policy allows, unless its owner retries it. */
function* exceedsPolicy({ life: { drafts }, taskId, sent, events }: Lived) {
  const { retry = DEFAULT_RETRY } = drafts.get(taskId) ?? {};
  for (const [run, requests] of Map.groupBy(sent, (one) => one.run)) {
    if (events.some(({ event }) => event.type === 'ExecutionRevived' && event.run === run)) continue;
    const written = requests.filter(({ answer }) => answer !== 'refused');
    const counted = retry === DEFAULT_RETRY ? written.filter(({ answer }) => answer !== 502) : written;
    if (counted.length > retry.attempts || written.length > DEFAULT_REQUESTS_MAX)
      yield `run ${run} got ${written.length} requests, of which ${counted.length} count`;
  }
}

const DEFAULT_REQUESTS_MAX = 48;

/** The target may have fallen since the claim was decided. */
const hasJustFallen = ({ events }: TargetWorld, request: Sent): boolean =>
  events.some(({ event, atMs }) => 'isAway' in event && atMs <= request.atMs && atMs > request.atMs - 10);

/** A run is not sent any more if a later one is due. */
function* isStale({ life, taskId, sent, events }: Lived) {
  const { drafts, world, hasWrongClock, seenAs } = life;
  const did = life.did.filter((what) => what.includes(taskId)).join();
  const { misfire, overlap, limit, completion, retry, maxRuns } = drafts.get(taskId) ?? {};
  if (misfire === 'all' || overlap !== 'allow' || limit != null || completion === 'report' || hasWrongClock) return;
  // The last runs of a task are sent in any case, or it would have fewer than it may.
  if (maxRuns != null) return;
  if (retry !== DEFAULT_RETRY || events.some(({ event }) => event.type === 'TaskUpdated')) return;
  for (const request of sent) {
    const { run, attempt, scheduledAtMs, wallMs } = request;
    const execution = world.state.execution(taskId, run);
    if (execution?.trigger !== 'schedule' || execution.revivedAtMs !== undefined) continue;
    if (hasJustFallen(world, request)) continue;
    const { breaker, isRouteDown } = seenAs.get(keyOf(request)) ?? {};
    if ((breaker === undefined && isRouteDown !== true) || wallMs - scheduledAtMs < MISFIRE_AFTER_MS + 1_000) continue;
    const before = execution.attempts.find(({ number }) => number === attempt - 1);
    if (before !== undefined && before.isAway !== true) continue;
    // `latest` sends the latest of those that are too old, and all after it.
    const keptMs = misfire === 'skip' ? 0 : MISFIRE_AFTER_MS;
    const next = dueTimes(world, taskId, scheduledAtMs + 1, wallMs - keptMs - 1_000).find(
      // Nothing takes its place if the owner has skipped the next one.
      (dueMs) => !did.includes(`SkipRun {"dueAtMs":${dueMs}}`),
    );
    if (next !== undefined) yield `run ${run} of ${at(scheduledAtMs)} is sent at ${at(wallMs)}, after ${at(next)}`;
  }
}

/** The run of a task for one instant is skipped only if there was no leader then, and its owner wants that. */
function* skipsInstants({ taskId, life: { world, gaps, did, hasWrongClock }, events }: Lived) {
  const { schedule, misfire, overlap } = world.state.task(taskId)?.definition ?? {};
  const hasDone = (act: string): boolean => did.some((what) => what.includes(`${taskId}: ${act}`));
  if (schedule?.kind !== 'once' || hasWrongClock || hasDone('SkipRun')) return;
  // A run by hand may have been under way.
  if (overlap === 'skip' && hasDone('RunTask')) return;
  for (const { event } of events) {
    if (event.type !== 'DueTimesSkipped') continue;
    const dueMs = event.fromMs - START_MS;
    const isMissed =
      gaps.some(({ fromMs, toMs }) => fromMs <= dueMs && toMs >= dueMs + MISFIRE_AFTER_MS) ||
      gaps.some(({ isNew }) => isNew);
    if (misfire !== 'skip' || !isMissed) yield `its only run, of ${at(event.fromMs)}, is skipped`;
  }
}

/** Limits hold while targets come back. */
function* limitsBroken({ world, drafts }: Life) {
  const ended = new Map<string, number>();
  for (const { event, atMs } of world.events) {
    if (event.type === 'ExecutionsWithdrawn') for (const run of event.runs) ended.set(`${event.taskId}/${run}`, atMs);
    if (event.type === 'TaskCancelled') ended.set(event.taskId, atMs);
  }
  for (const [name, limit] of Object.entries(LIMITS)) {
    const sent = world.sent.filter(({ taskId }) => drafts.get(taskId)?.limit === name);
    const endOf = ({ taskId, run, endedAtMs }: Sent) =>
      Math.min(endedAtMs, ended.get(`${taskId}/${run}`) ?? Infinity, ended.get(taskId) ?? Infinity);
    for (const [index, { atMs }] of sent.entries()) {
      if ('concurrency' in limit) {
        const open = sent.slice(Math.max(0, index - 200), index + 1).filter((other) => endOf(other) > atMs).length;
        if (open > limit.concurrency) yield `limit ${name}: ${open} at once at ${at(atMs + START_MS)}`;
      }
      if ('rate' in limit) {
        const first = sent[index - limit.rate.count - 1];
        if (first !== undefined && atMs - first.atMs < limit.rate.perMs)
          yield `limit ${name}: too many from ${at(first.atMs + START_MS)}`;
      }
    }
  }
}

/** Nothing is left of outages that are over. */
function* leftOver({ world }: Life) {
  // The state can change between a decision and its entry, but not all the time.
  if (world.refusals > REFUSALS_MAX) yield `${world.refusals} decisions were refused`;
  const { leading } = world;
  if (leading === null) return;
  for (const { name, state, waiting } of leading.health.outages)
    yield `${name} is ${state} at the end, ${waiting} wait`;
  if (leading.scheduler.parked > 0) yield `${leading.scheduler.parked} are parked at the end`;
  if (leading.scheduler.openClaims > 0) yield `${leading.scheduler.openClaims} claims are open at the end`;
}

const REFUSALS_MAX = 200;

const at = (ms: number): string => new Date(ms).toISOString().slice(11, 23);
