import { isDeepStrictEqual } from 'node:util';
import type { Execution } from '../../../src/tasks/execution.ts';
import { DEFAULT_RETRY_POLICY } from '../../../src/tasks/limits.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { ExemptionCounter } from '../../sim/exemptions.ts';
import type { SentRequest, SimulatedResponse } from '../../support/scheduler-simulator.ts';
import { START_MS } from '../../tasks/scenario.ts';
import {
  type FailureScenario,
  HOUR_MS,
  MINUTE_MS,
  originOf,
  SECOND_MS,
  type TaskPlan,
} from './partial-failure-scenarios.ts';
import {
  DEAD_LETTER_WITHIN_MS,
  DEFAULT_REQUESTS_MAX,
  type Simulation,
  simulateAll,
  simulateHealthy,
} from './partial-failure-simulation.ts';

/** Checks the invariants that users can observe: the requests that targets receive, and the states of runs. */

const EXAMPLES_MAX = 3;

/** Returns the first few violations of each invariant. */
export function findViolations(scenario: FailureScenario, exemptions = new ExemptionCounter()): string[] {
  const all = simulateAll(scenario);
  const alone = simulateHealthy(scenario);
  const violations = {
    ISOLATION: [...checkIsolation(scenario, all, alone, exemptions)],
    'POLICY (requests)': [...checkRequests(scenario, all)],
    'POLICY (dead letters)': [...checkDeadLetters(all)],
    'POLICY (recurring)': [...checkRecurringFailures(scenario, all)],
    RECOVERY: [...checkRecovery(all)],
    LOAD: [...checkLoad(scenario, all, exemptions)],
  };
  return Object.entries(violations).flatMap(([name, found]) =>
    found.slice(0, EXAMPLES_MAX).map((text, at) => `seed ${scenario.seed}, ${name} ${at + 1}/${found.length}: ${text}`),
  );
}

const formatTime = (ms: number): string => `${(ms / SECOND_MS).toFixed(3)} s`;
const isDefault = ({ retry }: TaskPlan): boolean => isDeepStrictEqual(retry, DEFAULT_RETRY_POLICY);
const isDeadLetter = ({ state }: Execution): boolean => state === 'failed' || state === 'unknown';
const runKeyOf = ({ taskId, run }: SentRequest): string => `${taskId}/${run}`;
const planOf = ({ plans }: Simulation, taskId: TaskId) => plans.get(taskId) as TaskPlan;

function describe(taskId: TaskId, task: TaskPlan): string {
  const details = [
    task.url,
    task.isPoison ? `always ${JSON.stringify(task.response)}` : 'healthy',
    task.recurs === null ? 'one-shot' : `every ${task.recurs.periodMs / SECOND_MS} s`,
    task.namespace && `namespace ${task.namespace}`,
    task.limit && `limit ${task.limit}`,
    task.isAtMostOnce && 'at_most_once',
    !isDefault(task) && `retry ${JSON.stringify(task.retry)}`,
  ];
  return `task ${taskId} (${details.filter(Boolean).join(', ')})`;
}

/**
 * A run that is due this long before an outage or an election may still be queued, and so be affected in only one
 * simulation.
 */
const QUEUED_MS_MAX = 60 * SECOND_MS;
/** After an outage, requests may still hang, and a circuit breaker has to close and finish its slow start. */
const RECOVERING_MS = 90 * SECOND_MS;
const AT_MOST_ONCE_PAUSE_MS_MAX = 5 * MINUTE_MS;
/** Beyond this delay, retries have starved a shared rate limit. */
const RATE_DELAY_MS_MAX = 2 * MINUTE_MS;

function isComparable({ outages, elections }: FailureScenario, task: TaskPlan, dueMs: number): boolean {
  const isNear = (fromMs: number, toMs: number) => dueMs >= fromMs - QUEUED_MS_MAX && dueMs <= toMs;
  return (
    !outages.some(({ prefix, fromMs, toMs }) => task.url.startsWith(prefix) && isNear(fromMs, toMs + RECOVERING_MS)) &&
    !elections.some(({ fromMs, toMs }) => isNear(fromMs, toMs))
  );
}

/** `at_most_once` runs pause after such a run of their namespace and route got a gateway error. */
function mayBePaused({ tasks, outages }: FailureScenario, task: TaskPlan, dueMs: number): boolean {
  const pausesTask = ({ isAtMostOnce, response, route, namespace }: TaskPlan) =>
    isAtMostOnce &&
    typeof response === 'number' &&
    response >= 502 &&
    route === task.route &&
    namespace === task.namespace;
  const followsOutage = outages.some(
    ({ prefix, toMs }) =>
      task.url.startsWith(prefix) && dueMs > toMs && dueMs <= toMs + RECOVERING_MS + AT_MOST_ONCE_PAUSE_MS_MAX,
  );
  return task.isAtMostOnce && (tasks.some(pausesTask) || followsOutage);
}

function* checkIsolation(
  scenario: FailureScenario,
  all: Simulation,
  alone: Simulation,
  exemptions: ExemptionCounter,
): Iterable<string> {
  const deliveriesOf = (simulation: Simulation) =>
    Map.groupBy(
      simulation.world.sent.filter(({ response }) => response === 200),
      ({ taskId }) => planOf(simulation, taskId),
    );
  const actual = deliveriesOf(all);
  const expected = deliveriesOf(alone);
  for (const [taskId, task] of all.plans) {
    if (task.isPoison) continue;
    const byDueTime = (sent: readonly SentRequest[] = []) =>
      Map.groupBy(sent, ({ scheduledAtMs }) => scheduledAtMs - START_MS);
    const got = byDueTime(actual.get(task));
    const wanted = byDueTime(expected.get(task));
    for (const dueMs of new Set([...wanted.keys(), ...got.keys()])) {
      if (!isComparable(scenario, task, dueMs)) continue;
      const withPoison = got.get(dueMs) ?? [];
      const baseline = wanted.get(dueMs) ?? [];
      const delayMs = (withPoison[0]?.atMs ?? 0) - (baseline[0]?.atMs ?? 0);
      const hasRate = task.limit === 'fast' || task.limit === 'scarce';
      if (withPoison.length === baseline.length && !(hasRate && delayMs > RATE_DELAY_MS_MAX)) continue;
      if (exemptions.excuse('atMostOnceRunsPause', mayBePaused(scenario, task, dueMs))) continue;
      const when = (sent: readonly SentRequest[]) =>
        sent.map(({ atMs }) => `at ${formatTime(atMs)}`).join(' and ') || 'never';
      yield `${describe(taskId, task)}: the run due at ${formatTime(dueMs)} is delivered ${when(withPoison)}, but alone ${when(baseline)}`;
    }
  }
}

const DEFAULT_OTHER_REQUESTS_MAX = 16;
/** Clocks have a resolution of one millisecond. */
const ROUNDING_MS = 2;

/** Whether the status is a gateway's "application unavailable". 524 is a timeout. */
const isUnavailable = (response: SimulatedResponse | null): boolean =>
  typeof response === 'number' &&
  (response === 502 || response === 503 || (response >= 520 && response <= 530 && response !== 524));

function* checkRequests({ jitterMin }: FailureScenario, all: Simulation): Iterable<string> {
  const counted = all.world.sent.filter(({ response }) => response !== 'refused' && response !== null);
  for (const requests of Map.groupBy(counted, runKeyOf).values()) {
    const { taskId, run, atMs } = requests[0] as SentRequest;
    const task = planOf(all, taskId);
    const subject = () => `${describe(taskId, task)}: run ${run}`;
    const span = `from ${formatTime(atMs)} to ${formatTime(requests.at(-1)?.atMs ?? 0)}`;
    const attemptsMax = isDefault(task) ? DEFAULT_REQUESTS_MAX : task.retry.attempts;
    const allowed = task.isAtMostOnce ? 1 : attemptsMax;
    if (requests.length > allowed)
      yield `${subject()} gets ${requests.length} requests ${span}; ${allowed} are allowed`;
    else if (isDefault(task)) {
      const others = requests.filter(({ response }) => !isUnavailable(response)).length;
      if (others > DEFAULT_OTHER_REQUESTS_MAX)
        yield `${subject()} gets ${others} requests that do not end in "unavailable" ${span}`;
    }
    if (isDefault(task)) continue;
    for (const [failures, next] of requests.slice(1).entries()) {
      const { endedAtMs } = requests[failures] as SentRequest;
      const minMs = jitterMin * Math.min(task.retry.backoffMaxMs, task.retry.backoffMs * 2 ** failures);
      if (next.atMs - endedAtMs >= minMs - ROUNDING_MS) continue;
      yield `${subject()} fails at ${formatTime(endedAtMs)} and is retried at ${formatTime(next.atMs)}, before its backoff of at least ${formatTime(minMs)}`;
      break;
    }
  }
}

function* checkDeadLetters({ world, plans, isComplete }: Simulation): Iterable<string> {
  for (const [taskId, task] of plans) {
    if (!task.isPoison || task.recurs !== null) continue;
    const execution = world.state.execution(taskId, 1);
    const subject = `${describe(taskId, task)}: the run due at ${formatTime(task.fromMs)}`;
    if (execution === undefined || !isDeadLetter(execution)) {
      if (isComplete) yield `${subject} is ${execution?.state ?? 'not started'} at ${formatTime(world.passedMs)}`;
      continue;
    }
    const endedMs = (execution.endedAtMs ?? 0) - START_MS;
    if (isDefault(task) && endedMs > task.fromMs + DEAD_LETTER_WITHIN_MS)
      yield `${subject} becomes a dead letter only at ${formatTime(endedMs)}`;
  }
}

const RECURRING_FAILS_WITHIN_MS = HOUR_MS + 10 * MINUTE_MS;

function* checkRecurringFailures({ outages }: FailureScenario, { world, plans }: Simulation): Iterable<string> {
  const failed = Map.groupBy([...world.state.executions.values()].filter(isDeadLetter), ({ taskId }) => taskId);
  for (const [taskId, task] of plans) {
    if (!task.isPoison || task.recurs === null) continue;
    // The hour starts with the first run, and is only checked at a run, hence the two periods.
    let deadlineMs = task.fromMs + 2 * task.recurs.periodMs + RECURRING_FAILS_WITHIN_MS;
    // Application errors use the ordinary backoff, whose 16 attempts take up to two hours.
    if (task.response === 500 || typeof task.response === 'object') deadlineMs += HOUR_MS;
    // An outage may restart the hour.
    if (outages.some(({ prefix, fromMs }) => task.url.startsWith(prefix) && fromMs < deadlineMs)) deadlineMs += HOUR_MS;
    if (deadlineMs > task.recurs.untilMs) continue;
    if (!failed.get(taskId)?.some(({ endedAtMs }) => (endedAtMs ?? 0) - START_MS <= deadlineMs))
      yield `${describe(taskId, task)}: no run has failed from ${formatTime(task.fromMs)} to ${formatTime(deadlineMs)}`;
  }
}

/** All outages of a scenario end within its first day. */
function* checkRecovery({ world, plans, isComplete }: Simulation): Iterable<string> {
  for (const [taskId, task] of plans) {
    if (task.isPoison || task.recurs !== null || task.isAtMostOnce || !isDefault(task)) continue;
    const execution = world.state.execution(taskId, 1);
    if (execution?.state === 'succeeded' || (!isComplete && execution?.endedAtMs == null)) continue;
    const atMs = execution?.endedAtMs == null ? world.passedMs : execution.endedAtMs - START_MS;
    yield `${describe(taskId, task)}: the run due at ${formatTime(task.fromMs)} is ${execution?.state ?? 'not started'} at ${formatTime(atMs)}`;
  }
}

const RETRIES_PER_SECOND_MAX = 10;
/** One second, minus the variation in the commit latency of claims. */
const LOAD_WINDOW_MS = 980;
/** For this long after a success or the end of an outage, a retry may have been woken instead of driven by its timer. */
const WAKING_MS = 2 * MINUTE_MS;

function* checkLoad(scenario: FailureScenario, all: Simulation, exemptions: ExemptionCounter): Iterable<string> {
  const { sent, state, events } = all.world;
  // The attempt after a withheld one is the same retry, so it keeps the planned time and the claim time.
  const plannedMs = new Map<string, number>();
  const claimedMs = new Map<string, number>();
  for (const { event, atMs: appliedMs } of events) {
    if (event.type === 'AttemptClaimed') {
      const key = `${event.taskId}/${event.run}/${event.attempt}`;
      claimedMs.set(key, claimedMs.get(key) ?? appliedMs);
    }
    if (event.type !== 'AttemptFailed' && event.type !== 'AttemptWithheld') continue;
    const keyOf = (attempt: number) => `${event.taskId}/${event.run}/${attempt}`;
    const atMs = event.type === 'AttemptFailed' ? event.nextAttemptAtMs : plannedMs.get(keyOf(event.attempt));
    plannedMs.set(keyOf(event.attempt + 1), atMs ?? 0);
    const firstClaimMs = event.type === 'AttemptWithheld' ? claimedMs.get(keyOf(event.attempt)) : undefined;
    if (firstClaimMs !== undefined) claimedMs.set(keyOf(event.attempt + 1), firstClaimMs);
  }
  const isWoken = ({ taskId, run, attempt, wallMs }: SentRequest) =>
    wallMs < (plannedMs.get(`${taskId}/${run}/${attempt}`) ?? 0);
  const runs = [...Map.groupBy(sent, runKeyOf).values()];
  // A run's last attempt is exempt, because the retry budget must never make a run lose it.
  const retries = runs.flatMap((requests) => {
    const { taskId, run } = requests[0] as SentRequest;
    return requests.slice(1, state.execution(taskId, run)?.state === 'failed' ? -1 : undefined);
  });
  // The leader limits the rate of claims. Claims that queue at a sender behind slow requests may start together.
  const atClaim = (retry: SentRequest): SentRequest => ({
    ...retry,
    atMs: claimedMs.get(`${retry.taskId}/${retry.run}/${retry.attempt}`) ?? retry.atMs,
  });
  const listBursts = (measured: readonly SentRequest[], at: (retry: SentRequest) => SentRequest) => [
    ...findBursts(scenario, all, measured.filter((retry) => !isWoken(retry)).map(at), measured),
  ];
  const bursts = listBursts(retries, atClaim);
  const atTarget = listBursts(
    runs.flatMap((requests) => requests.slice(1)),
    (retry) => retry,
  );
  exemptions.record('retriesStartTogether', Math.max(0, atTarget.length - bursts.length));
  yield* bursts;
}

/** Yields one violation for each route that gets too many `timed` retries in a second. */
function* findBursts(
  { outages }: FailureScenario,
  all: Simulation,
  timed: readonly SentRequest[],
  retries: readonly SentRequest[],
): Iterable<string> {
  const routeOf = ({ taskId }: SentRequest) => planOf(all, taskId).route;
  const successes = all.world.sent.filter(({ response }) => response === 200);
  const recoveries = retries.filter(({ response }) => response === 200);
  for (const [route, requests] of Map.groupBy(timed, routeOf)) {
    if (requests.length <= RETRIES_PER_SECOND_MAX) continue;
    const origin = originOf({ url: route });
    const wakeTimes = [
      ...successes.filter((success) => routeOf(success) === route).map(({ atMs }) => atMs),
      ...recoveries.filter(({ url }) => url.startsWith(origin)).map(({ atMs }) => atMs),
      ...outages.filter(({ prefix }) => prefix.startsWith(origin)).map(({ toMs }) => toMs),
    ];
    requests.sort((a, b) => a.atMs - b.atMs);
    for (const [at, last] of requests.entries()) {
      const first = requests[at - RETRIES_PER_SECOND_MAX];
      if (first === undefined || last.atMs - first.atMs >= LOAD_WINDOW_MS) continue;
      if (wakeTimes.some((atMs) => atMs <= last.atMs && atMs > first.atMs - WAKING_MS)) continue;
      yield `${route} gets ${RETRIES_PER_SECOND_MAX + 1} retries from ${formatTime(first.atMs)} to ${formatTime(last.atMs)}, the last for ${describe(last.taskId, planOf(all, last.taskId))}`;
      break;
    }
  }
}
