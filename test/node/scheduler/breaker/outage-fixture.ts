import assert from 'node:assert/strict';
import type { TaskDraft } from '../../../../src/tasks/decide/command.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import type {
  SchedulerSimulator,
  SentRequest,
  SimulatedRequest,
  SimulatedResponse,
} from '../../../support/scheduler-simulator.ts';
import { START_MS } from '../../../tasks/scenario.ts';

export const SECOND_MS = 1_000;
export const MINUTE_MS = 60 * SECOND_MS;
export const HOUR_MS = 60 * MINUTE_MS;
/** The virtual time at which every outage begins. */
export const FROM_MS = 60 * SECOND_MS;
export const COUNT = 300;
export const TIMEOUT_MS = 30 * SECOND_MS;
/** A refused connection opens the origin's circuit breaker. After a gateway error, each run backs off separately. */
export const FAILURES = [502, 'refused'] as const;

export const callbackTo = (url: string): Pick<TaskDraft, 'callback'> => ({
  callback: { url: `http://${url}`, method: 'POST', headers: {}, body: null },
});

/** Creates one-shot tasks whose due times are spread evenly over `duringMs`. */
export function createOneShots(
  world: SchedulerSimulator,
  duringMs: number,
  changes: (at: number) => Partial<TaskDraft> = () => ({}),
  count = COUNT,
): readonly TaskId[] {
  return Array.from({ length: count }, (_, at) => {
    const dueAtMs = START_MS + FROM_MS + Math.floor(((at + 0.5) * duringMs) / count);
    return world.create({ schedule: new Date(dueAtMs).toISOString(), ...callbackTo('app.test/x'), ...changes(at) });
  });
}

/** Simulates an application that is down for `ms`, and then responds according to `after`. */
export const downFor =
  (ms: number, failure: SimulatedResponse = 502, after: (request: SimulatedRequest) => SimulatedResponse = () => 200) =>
  (request: SimulatedRequest): SimulatedResponse =>
    request.atMs >= FROM_MS && request.atMs < FROM_MS + ms ? failure : after(request);

export const outagesOf = ({ leaderNode }: SchedulerSimulator): readonly string[] =>
  (leaderNode?.health.outages ?? []).map(({ name, state }) => `${name} ${state}`);

export const succeeded = ({ sent }: SchedulerSimulator): readonly SentRequest[] =>
  sent.filter(({ response }) => response === 200);

/**
 * Returns the sorted completion times of the tasks, relative to `fromMs`. Asserts that each task succeeded exactly
 * once.
 */
export function completionTimes(
  world: SchedulerSimulator,
  taskIds: readonly TaskId[],
  fromMs: number,
): readonly number[] {
  const done = Map.groupBy(succeeded(world), ({ taskId }) => taskId);
  return taskIds
    .map((taskId) => {
      const [first, ...more] = done.get(taskId) ?? [];
      assert.ok(first !== undefined, `${taskId} is lost: ${JSON.stringify(world.state.execution(taskId, 1))}`);
      assert.equal(more.length, 0, `${taskId} is sent again`);
      return first.endedAtMs - fromMs;
    })
    .sort((one, other) => one - other);
}

export const last = (times: readonly number[]): number => times.at(-1) ?? Number.NaN;
