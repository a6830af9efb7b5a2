import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TargetHealthTracker } from '../../../../src/node/scheduler/breaker/target-health.ts';
import { NOTIFICATION_TAG } from '../../../../src/tasks/notifications/notification-tag.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import { SchedulerSimulator, type SimulatedRequest, taskCalling } from '../../../support/scheduler-simulator.ts';
import { START_MS } from '../../../tasks/scenario.ts';
import {
  callbackTo,
  completionTimes,
  createOneShots,
  downFor,
  FAILURES,
  FROM_MS,
  HOUR_MS,
  MINUTE_MS,
  outagesOf,
  SECOND_MS,
  succeeded,
} from './outage-fixture.ts';

test('a node that starts during an outage restores the outage before it reads the waiting runs', () => {
  const health = new TargetHealthTracker();
  const outages = [
    { target: 'http://app.test/x', sinceMs: 0, reason: '502' },
    { target: 'http://other.test', sinceMs: 0, reason: 'connect_refused' },
  ];
  const { state } = new SchedulerSimulator({ respond: () => 200 });
  health.start({ wakeGate: () => {}, wakeRetries: () => {} }, { ...state.meta(), outages }, HOUR_MS);
  health.sweep(HOUR_MS);
  assert.deepEqual(
    health.outages.map(({ name, state }) => [name, state]),
    outages.map(({ target }) => [target, 'down']),
  );
  assert.equal(health.breakerOf(taskCalling('http://app.test/x')), null);
  assert.equal(health.breakerOf(taskCalling('http://other.test/x'))?.state, 'down');
});

test('a successful notification request to another path of an origin does not close the circuit breakers of its failing routes', () => {
  const world = new SchedulerSimulator({
    respond: (request) => (request.url.endsWith('/chat') ? 200 : downFor(8 * MINUTE_MS)(request)),
  });
  createOneShots(world, MINUTE_MS, (at) => callbackTo(`app.test/${'ab'[at % 2]}`));
  world.advance(FROM_MS + MINUTE_MS);
  const schedule = new Date(START_MS + world.passedMs).toISOString();
  const notification = world.create({ schedule, tags: [NOTIFICATION_TAG], ...callbackTo('app.test/chat') });
  world.advance(SECOND_MS);
  assert.equal(world.state.execution(notification, 1)?.state, 'succeeded');
  assert.deepEqual(outagesOf(world).toSorted(), ['http://app.test/a down', 'http://app.test/b down']);
});

for (const failure of FAILURES)
  test(`a run that waits for its target survives a failover, even with misfire skip (${failure})`, () => {
    const world = new SchedulerSimulator({ nodes: 2, respond: downFor(8 * MINUTE_MS, failure) });
    const taskIds = createOneShots(world, MINUTE_MS, () => ({ misfire: 'skip' }));
    world.at(FROM_MS + 5 * MINUTE_MS, () => world.lead(1));
    world.advance(FROM_MS + 10 * MINUTE_MS);
    completionTimes(world, taskIds, 0);
  });

for (const failure of FAILURES)
  test(`a run that waits for its target survives a pause of its task (${failure})`, () => {
    const world = new SchedulerSimulator({ respond: downFor(8 * MINUTE_MS, failure) });
    const taskIds = createOneShots(world, MINUTE_MS);
    world.advance(FROM_MS + 2 * MINUTE_MS);
    for (const taskId of taskIds) assert.ok(world.change({ type: 'PauseTask', taskId, version: null }));
    world.advance(10 * MINUTE_MS);
    const before = succeeded(world).length;
    for (const taskId of taskIds) assert.ok(world.change({ type: 'ResumeTask', taskId, version: null }));
    world.advance(MINUTE_MS);
    assert.equal(before, 0);
    completionTimes(world, taskIds, 0);
  });

for (const failure of FAILURES)
  test(`the scheduler proposes no log entries for the waiting runs of a paused task (${failure})`, () => {
    const world = new SchedulerSimulator({ respond: downFor(HOUR_MS, failure) });
    const taskId = world.create({ schedule: '* * * * *', ...callbackTo('app.test/x') });
    createOneShots(world, SECOND_MS, undefined, 20);
    // By then, one run of the task has been attempted.
    world.advance(FROM_MS + 30 * SECOND_MS);
    assert.ok(world.change({ type: 'PauseTask', taskId, version: null }));
    const before = world.rejectedCount;
    world.advance(5 * MINUTE_MS);
    assert.equal(world.rejectedCount, before);
  });

for (const overlap of ['skip', 'queue'] as const)
  for (const failure of FAILURES)
    test(`runs with overlap ${overlap} do not overlap when their target recovers (${failure})`, () => {
      const world = new SchedulerSimulator({ respond: downFor(MINUTE_MS, failure), tookMs: () => 2 * SECOND_MS });
      const changes = { schedule: '*/5 * * * * *', overlap, misfire: 'all', ...callbackTo('app.test/x') } as const;
      const taskId = world.create(changes);
      createOneShots(world, SECOND_MS, undefined, 20);
      world.advance(FROM_MS + 3 * MINUTE_MS);
      const own = world.sent.filter((one) => one.taskId === taskId);
      assert.ok(own.some(({ response }) => response === failure));
      for (const [at, { atMs }] of own.entries()) assert.ok((own[at - 1]?.endedAtMs ?? 0) <= atMs, `at ${atMs}`);
    });

test('the scheduler does not busy-loop on a backfill whose queued runs expire', () => {
  const world = new SchedulerSimulator({ respond: downFor(HOUR_MS, 'hangs') });
  const changes = { schedule: '* * * * *', overlap: 'queue', giveUpAfterMs: 5 * SECOND_MS } as const;
  const taskId = world.create({ ...changes, ...callbackTo('app.test/x') });
  createOneShots(world, SECOND_MS, undefined, 20);
  // When the first backfill run expires, a scheduled run is due and goes first.
  world.advance(FROM_MS + 2 * MINUTE_MS - 3 * SECOND_MS);
  const spans = [{ fromMs: START_MS, throughMs: START_MS + 2 * MINUTE_MS }];
  const order = { taskId, version: null, sinceMs: START_MS, spans, replannedAtMs: null, again: true } as const;
  assert.ok(world.change({ type: 'BackfillTask', ...order }));
  // The fixture fails the test if a node spins.
  world.advance(5 * MINUTE_MS);
});

test('a manual retry of an at_most_once run waits behind an open circuit breaker', () => {
  const down = downFor(HOUR_MS, 'refused');
  const world = new SchedulerSimulator({ respond: (request) => (request.atMs < FROM_MS ? 500 : down(request)) });
  const schedule = new Date(START_MS + SECOND_MS).toISOString();
  const taskId = world.create({ schedule, delivery: 'at_most_once', ...callbackTo('app.test/x') });
  createOneShots(world, SECOND_MS, undefined, 20);
  world.advance(FROM_MS + MINUTE_MS);
  assert.equal(world.state.execution(taskId, 1)?.state, 'failed');
  assert.ok(world.change({ type: 'RetryRun', taskId, version: null, run: 1 }));
  world.advance(HOUR_MS + MINUTE_MS);
  assert.deepEqual(
    world.sent.filter((one) => one.taskId === taskId).map(({ response }) => response),
    [500, 200],
  );
});

for (const failure of FAILURES)
  test(`a task still completes max_runs successful runs if its target was down when the last runs were due (${failure})`, () => {
    for (const maxRuns of [13, 14, 15, 16]) {
      const world = new SchedulerSimulator({ respond: downFor(MINUTE_MS, failure) });
      const taskId = world.create({ schedule: '*/5 * * * * *', maxRuns, ...callbackTo('app.test/x') });
      world.advance(FROM_MS + 5 * MINUTE_MS);
      assert.equal(succeeded(world).filter((one) => one.taskId === taskId).length, maxRuns);
    }
  });

test('responses and job reports of an app that is shutting down do not close its circuit breaker', () => {
  for (const completion of [null, 'report'] as const) {
    const isSlow = ({ atMs }: SimulatedRequest): boolean => atMs < FROM_MS;
    const world = new SchedulerSimulator({
      respond: downFor(MINUTE_MS, 'refused'),
      tookMs: (request) => (isSlow(request) && completion === null ? 20 * SECOND_MS : 100),
      job: () => ({ tookMs: 20 * SECOND_MS, status: 'succeeded' }),
    });
    const dueAt = (ms: number): string => new Date(START_MS + ms).toISOString();
    const inFlightTask = world.create({
      schedule: dueAt(FROM_MS - SECOND_MS),
      ...callbackTo('app.test/x'),
      completion,
    });
    createOneShots(world, 10 * SECOND_MS);
    world.advance(FROM_MS + 30 * SECOND_MS);
    assert.equal(world.state.execution(inFlightTask, 1)?.state, 'succeeded');
    const [outage] = world.leaderNode?.health.outages ?? [];
    assert.equal(outage?.state, 'down');
    assert.ok(outage.sinceMs < START_MS + FROM_MS + SECOND_MS, 'the outage was not interrupted');
  }
});

for (const failure of FAILURES)
  test(`a run waiting for a down target is skipped if its task was paused over later due times, up to ends_at (${failure})`, () => {
    const world = new SchedulerSimulator({ respond: downFor(HOUR_MS, failure) });
    const endsAtMs = START_MS + FROM_MS + 5 * MINUTE_MS;
    const taskId = world.create({ schedule: '* * * * *', endsAtMs, ...callbackTo('app.test/x') });
    createOneShots(world, SECOND_MS, undefined, 20);
    world.advance(FROM_MS + 30 * SECOND_MS);
    assert.ok(world.change({ type: 'PauseTask', taskId, version: null }));
    world.advance(10 * MINUTE_MS);
    assert.ok(world.change({ type: 'ResumeTask', taskId, version: null }));
    world.advance(HOUR_MS);
    assert.equal(world.state.execution(taskId, 1)?.state, 'skipped');
    assert.equal(world.state.task(taskId)?.state, 'completed');
  });

for (const [oldSchedule, newSchedule, misfire, expected] of [
  // The app is down from 00:01 to 00:06, and the schedule is changed at 00:04:30.
  ['2 0 * * *', '9 0 * * *', 'latest', [2, 9]],
  ['2 0 * * *', '3 0 * * *', 'latest', [2]],
  ['2 0 * * *', '3 0 * * *', 'all', [2]],
  ['2 0 * * *', '* * * * *', 'all', [2, 5, 6, 7, 8, 9]],
  ['* * * * *', '9 0 * * *', 'latest', [4, 9]],
  ['@every 2m', '@every 100s', 'latest', [4, 6, 7]],
  // The run of 00:04 waits until the next run of the new schedule is due.
  ['@every 2m', '@every 50s', 'latest', [5, 6, 7, 7, 8]],
] as const)
  test(`changing the schedule from ${oldSchedule} to ${newSchedule} in an outage sends the due times that misfire ${misfire} selects`, () => {
    // Behind an open circuit breaker, a due time waits without becoming a run.
    for (const delivery of ['at_least_once', 'at_most_once'] as const) {
      const world = new SchedulerSimulator({ respond: downFor(5 * MINUTE_MS, 'refused') });
      const taskId = world.create({ schedule: oldSchedule, misfire, delivery, ...callbackTo('app.test/x') });
      createOneShots(world, SECOND_MS, undefined, 20);
      world.advance(4.5 * MINUTE_MS);
      assert.ok(world.change({ type: 'UpdateTask', taskId, version: null, changes: { schedule: newSchedule } }));
      world.advance(5 * MINUTE_MS);
      const own = succeeded(world).filter((one) => one.taskId === taskId);
      const minutes = own.map(({ scheduledAtMs }) => Math.floor((scheduledAtMs - START_MS) / MINUTE_MS));
      assert.deepEqual(minutes.sort(), expected, delivery);
    }
  });

test('connection attempts that began during an outage do not reopen the circuit breaker after it', () => {
  const world = new SchedulerSimulator({ respond: downFor(MINUTE_MS, 'refused') });
  const [taskId] = createOneShots(world, SECOND_MS, undefined, 1) as [TaskId];
  world.advance(FROM_MS + 30 * SECOND_MS);
  const task = world.state.task(taskId);
  const execution = world.state.execution(taskId, 1);
  assert.ok(task !== undefined && execution !== undefined);
  while (outagesOf(world).includes('http://app.test down')) world.advance(100);
  world.leaderNode?.health.record(task, execution, { kind: 'unreachable', reason: 'connect_timeout' }, world.wallMs);
  assert.deepEqual(outagesOf(world), ['http://app.test returning']);
});

for (const failure of FAILURES)
  test(`the last runs under max_runs neither overlap nor get lost when their target recovers (${failure})`, () => {
    for (const others of [1, 2, 3, 4]) {
      const world = new SchedulerSimulator({
        respond: ({ atMs }) => (atMs < 33 * SECOND_MS ? failure : 200),
        tookMs: () => 16,
      });
      const changes = { schedule: '*/5 * * * * *', maxRuns: 2, overlap: 'skip' } as const;
      const taskId = world.create({ ...changes, ...callbackTo('app.test/x') });
      const schedule = new Date(START_MS + SECOND_MS).toISOString();
      for (let count = others; count > 0; count -= 1) world.create({ schedule, ...callbackTo('app.test/x') });
      world.advance(2 * MINUTE_MS);
      const own = succeeded(world).filter((one) => one.taskId === taskId);
      assert.equal(own.length, 2);
      assert.ok((own[0]?.endedAtMs ?? 0) <= (own[1]?.atMs ?? 0), `they overlap beside ${others} others`);
    }
  });
