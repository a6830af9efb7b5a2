import type { TaskId } from '../../../src/tasks/task.ts';
import { LONG_TICK_MS, SchedulerSimulator, type SimulatedRequest } from '../../support/scheduler-simulator.ts';
import {
  type Behavior,
  DAY_MS,
  type FailureScenario,
  HOUR_MS,
  LIMITS,
  MINUTE_MS,
  NODES,
  type TaskPlan,
  toDraft,
} from './partial-failure-scenarios.ts';

/** Runs a scenario of partial failures on the real scheduler, in virtual time. */

export interface Simulation {
  readonly world: SchedulerSimulator;
  readonly plans: ReadonlyMap<TaskId, TaskPlan>;
  /** False if the simulation was stopped early, because a run got more requests than any policy allows. */
  readonly isComplete: boolean;
}

export const DEFAULT_REQUESTS_MAX = 48;
/**
 * The time by which a run must be a dead letter. The last attempts of hundreds of hanging runs extend past their
 * deadline.
 */
export const DEAD_LETTER_WITHIN_MS = DAY_MS + 2 * HOUR_MS;
const STEP_MS = 10 * MINUTE_MS;

/** Runs all tasks until every one-shot has ended, or should have. */
export function simulateAll(scenario: FailureScenario): Simulation {
  const { world, plans, hasRunaway } = start(scenario, scenario.tasks);
  const oneShots = [...plans].filter(([, { recurs }]) => recurs === null).map(([taskId]) => taskId);
  const isPending = () => oneShots.some((taskId) => world.state.task(taskId)?.state === 'scheduled');
  while (world.passedMs < scenario.activeMs + DEAD_LETTER_WITHIN_MS && isPending() && !hasRunaway())
    world.advance(STEP_MS);
  return { world, plans, isComplete: !isPending() || !hasRunaway() };
}

/** Runs the healthy tasks alone, with the same outages and elections. */
export function simulateHealthy(scenario: FailureScenario): Simulation {
  const healthy = scenario.tasks.filter(({ isPoison }) => !isPoison);
  const { world, plans } = start(scenario, healthy);
  return { world, plans, isComplete: true };
}

/** Creates the tasks, and runs them until shortly after the last due time. */
function start(
  { seed, jitterMin, activeMs, outages, elections, checked }: FailureScenario,
  tasks: readonly TaskPlan[],
) {
  const plans = new Map<TaskId, TaskPlan>();
  const counts = new Map<string, number>();
  let hasRunaway = false;
  // A probe belongs to no task, so it fails only in an outage.
  const behaviorOf = ({ url, atMs, taskId }: SimulatedRequest): Behavior =>
    outages.find(({ prefix, fromMs, toMs }) => atMs >= fromMs && atMs < toMs && url.startsWith(prefix)) ??
    plans.get(taskId) ?? { response: 200, tookMs: 20 };
  const world = new SchedulerSimulator({
    seed,
    jitterMin,
    nodes: NODES,
    hasLocalQueues: true,
    tickMs: LONG_TICK_MS,
    respond: (request) => {
      const { response } = behaviorOf(request);
      if (request.attempt === 0 || response === 'refused') return response;
      const key = `${request.taskId}/${request.run}`;
      const count = (counts.get(key) ?? 0) + 1;
      counts.set(key, count);
      hasRunaway ||= count > DEFAULT_REQUESTS_MAX;
      return response;
    },
    tookMs: (request) => behaviorOf(request).tookMs,
  });
  for (const [name, limit] of Object.entries(LIMITS)) world.setLimit(name, limit);
  for (const origin of checked) world.setHealthCheck(origin, `${origin}/health`);
  for (const task of tasks) plans.set(world.create(toDraft(task)), task);
  for (const { fromMs, toMs, node, isRestarted } of elections) {
    world.at(fromMs, () => {
      world.lead(null);
      if (isRestarted) world.restart(node);
    });
    world.at(toMs, () => world.lead(node));
  }
  world.advance(activeMs + STEP_MS);
  return { world, plans, hasRunaway: () => hasRunaway };
}
