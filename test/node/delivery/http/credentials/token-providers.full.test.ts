import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRandom } from '../../../../../src/sim/random.ts';
import type { TaskDraft } from '../../../../../src/tasks/decide/command.ts';
import { classifyEndedRun, classifyReplacedRun } from '../../../../../src/tasks/runs/superseded-runs.ts';
import { randomizedTest, seedsOfSuite } from '../../../../support/randomized.ts';
import { LONG_TICK_MS, SchedulerSimulator } from '../../../../support/scheduler-simulator.ts';
import { START_MS } from '../../../../tasks/scenario.ts';
import { callbackTo, HOUR_MS, MINUTE_MS, outagesOf } from '../../../scheduler/breaker/outage-fixture.ts';
import { type Provider, ProviderSimulation } from './provider-simulation.ts';

const TARGET = callbackTo('app.test/x');
const withAttempts = (attempts: number) => ({ retry: { attempts, backoffMs: 1_000, backoffMaxMs: MINUTE_MS } });
const POLICIES: readonly Partial<TaskDraft>[] = [{}, withAttempts(2), withAttempts(3), { delivery: 'at_most_once' }];
const DOWN: Provider = {
  lifetimeMs: HOUR_MS,
  delayMs: 5,
  repeats: false,
  round: Math.floor,
  isDown: () => true,
  failure: 503,
};
const onceAt = (ms: number): string => new Date(START_MS + ms).toISOString();

const listEnds = ({ events }: SchedulerSimulator, type: 'ExecutionFailed' | 'ExecutionSucceeded') =>
  events.flatMap(({ event, atMs }) => (event.type === type ? [{ taskId: event.taskId, atMs }] : []));

for (const seed of seedsOfSuite(8, 200))
  randomizedTest(`a provider costs no run that would survive the same outage of its target: seed ${seed}`, async () => {
    const random = createRandom(seed, 'provider');
    const lifetimeMs = random.pick([15_000, 60_000, 300_000]);
    const fromMs = random.below(5 * MINUTE_MS);
    const outageMs = random.pick([0, 1_000, 15_000, 120_000, 590_000, 900_000]);
    const totalMs = fromMs + outageMs + 6 * MINUTE_MS;
    const isDown = (atMs: number): boolean => atMs >= fromMs && atMs < fromMs + outageMs;
    const repeats = random.chance(0.6);
    const simulation = new ProviderSimulation(seed, {
      lifetimeMs,
      isDown,
      repeats,
      delayMs: random.pick([2, 300, 3_000, 10_000]),
      round: random.pick([Math.floor, Math.ceil]),
      failure: random.pick([429, 500, 503, 'connect_refused', 'headers_timeout'] as const),
    });
    const { world } = simulation;
    const control = new SchedulerSimulator({
      seed,
      nodes: 2,
      tickMs: LONG_TICK_MS,
      respond: ({ atMs }) => (isDown(atMs) ? 'refused' : 200),
    });
    const create = (schedule: string) => {
      const draft = { ...TARGET, ...random.pick(POLICIES), schedule };
      control.create(draft);
      return world.create(draft);
    };
    for (const seconds of [lifetimeMs / 1_000, random.pick([7, 20, 45]), 120]) create(`@every ${seconds}s`);
    const oneShots = Array.from({ length: 8 }, () => create(onceAt(fromMs + random.below(outageMs + MINUTE_MS))));
    const electionAtMs = random.below(totalMs);
    for (const one of [world, control]) one.at(electionAtMs, () => one.lead(1));
    control.advance(totalMs);
    while (world.passedMs < totalMs) {
      await simulation.advance(10_000);
      assert.deepEqual(outagesOf(world), []);
    }

    const mayFail = new Set(listEnds(control, 'ExecutionFailed').map(({ taskId }) => taskId));
    const succeeded = new Set(listEnds(world, 'ExecutionSucceeded').map(({ taskId }) => taskId));
    assert.deepEqual(
      listEnds(world, 'ExecutionFailed').filter(({ taskId }) => !mayFail.has(taskId)),
      [],
    );
    for (const taskId of oneShots) assert.ok(succeeded.has(taskId) || mayFail.has(taskId), `${taskId} still waits`);
    const { received, tokenRequests } = simulation;
    assert.ok(
      received.every(({ status }) => status === 200),
      'an expired token was sent',
    );
    assert.equal(new Set(received.map(({ executionId }) => executionId)).size, received.length, 'a run was sent twice');
    // A repeated token is requested again after three quarters of what remains of it.
    const requestsMax = (repeats ? 5 : 1.5) * (totalMs / lifetimeMs + 2) + outageMs / 5_000;
    assert.ok(tokenRequests <= requestsMax, `${tokenRequests} token requests`);
  });

for (const [name, failure, policy, minutes] of [
  ['three attempts and a wrong secret', 401, withAttempts(3), 0],
  ['one attempt', 503, withAttempts(1), 0],
  ['three attempts', 503, withAttempts(3), 20],
  ['give_up_after', 503, { giveUpAfterMs: 5 * MINUTE_MS }, 5],
  ['the default policy', 503, {}, 1_440],
] as const)
  test(`a run with ${name} waits ${minutes} minutes for a token`, async () => {
    const simulation = new ProviderSimulation(1, { ...DOWN, failure });
    const { world } = simulation;
    world.create({ ...TARGET, ...policy, schedule: onceAt(1_000) });
    await simulation.advance((minutes + 1) * MINUTE_MS);
    assert.deepEqual(
      listEnds(world, 'ExecutionFailed').map(({ atMs }) => Math.round(atMs / MINUTE_MS)),
      [minutes],
    );
    assert.ok(world.events.filter(({ event }) => event.type === 'AttemptFailed').length <= 10 + 4 * minutes);
  });

test('a single attempt does not fail for an outage that ended before it', async () => {
  const simulation = new ProviderSimulation(1, { ...DOWN, isDown: (atMs) => atMs < 2_000 });
  simulation.world.create({ ...TARGET, schedule: onceAt(1_000) });
  simulation.world.create({ ...TARGET, ...withAttempts(1), schedule: onceAt(3_000) });
  await simulation.advance(MINUTE_MS);
  assert.deepEqual([simulation.received.length, simulation.tokenRequests], [2, 2]);
});

test('the runs of a schedule supersede each other without a token, and one fails after an hour', async () => {
  const simulation = new ProviderSimulation(1, DOWN);
  const { world } = simulation;
  const taskId = world.create({ ...TARGET, schedule: '@every 5m' });
  await simulation.advance(77 * MINUTE_MS);
  assert.equal(listEnds(world, 'ExecutionFailed').length, 1);
  assert.equal(world.state.task(taskId)?.openRuns.length, 1);
  const run = world.state.execution(taskId, 14) ?? assert.fail('no run');
  assert.deepEqual([run.state, classifyEndedRun(run)], ['skipped', undefined]);
  assert.equal(classifyReplacedRun(run), 'failed', 'the state hash depends on this value');
});
