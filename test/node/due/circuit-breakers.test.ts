import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TargetHealth } from '../../../src/node/due/target-health.ts';
import { BREAKERS_MAX, IDLE_TARGET_KEPT_MS, PROBE_INTERVAL_MAX_MS } from '../../../src/node/limits.ts';
import type { TaskDraft } from '../../../src/tasks/command.ts';
import { OUTAGES_LEVEL } from '../../../src/tasks/entry-version.ts';
import { DEFAULT_RETRY } from '../../../src/tasks/limits.ts';
import { NOTIFICATION_TAG } from '../../../src/tasks/notice.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { START_MS } from '../../tasks/scenario.ts';
import { type Answer, called, LONG_TICK_MS, type Request, type Sent, TargetWorld } from './target-world.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
/** Every outage begins at this time of its world. */
const FROM_MS = MINUTE_MS;
const COUNT = 300;
const TIMEOUT_MS = 30 * SECOND_MS;
/** A refused connection opens the circuit breaker of the origin. After a gateway error, each run paces its retries. */
const FAILURES = [502, 'refused'] as const;

const calling = (url: string): Pick<TaskDraft, 'callback'> => ({
  callback: { url: `http://${url}`, method: 'POST', headers: {}, body: null },
});

/** One-shots that become due one after the other during this time. */
function oneShots(
  world: TargetWorld,
  duringMs: number,
  changes: (at: number) => Partial<TaskDraft> = () => ({}),
  count = COUNT,
): readonly TaskId[] {
  return Array.from({ length: count }, (_, at) => {
    const dueAtMs = START_MS + FROM_MS + Math.floor(((at + 0.5) * duringMs) / count);
    return world.create({ schedule: new Date(dueAtMs).toISOString(), ...calling('app.test/x'), ...changes(at) });
  });
}

/** An app that is down for this long, and then responds as `after` says. */
const downFor =
  (ms: number, how: Answer = 502, after: (request: Request) => Answer = () => 200) =>
  (request: Request): Answer =>
    request.atMs >= FROM_MS && request.atMs < FROM_MS + ms ? how : after(request);

const outagesOf = ({ leading }: TargetWorld): readonly string[] =>
  (leading?.health.outages ?? []).map(({ name, state }) => `${name} ${state}`);

const succeeded = ({ sent }: TargetWorld): readonly Sent[] => sent.filter(({ answer }) => answer === 200);

/** How long after this time each of these tasks was done. None of them may be lost, or sent again after that. */
function doneAfter(world: TargetWorld, taskIds: readonly TaskId[], fromMs: number): readonly number[] {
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

const last = (times: readonly number[]): number => times.at(-1) ?? Number.NaN;

/** How long the app takes for all of them if it was never down. */
function undisturbedMs(changes: (at: number) => Partial<TaskDraft> = () => ({})): number {
  const world = new TargetWorld({ answer: () => 200 });
  world.setLimit('app', LIMIT);
  const taskIds = oneShots(world, 1, changes);
  world.pass(10 * MINUTE_MS);
  return last(doneAfter(world, taskIds, FROM_MS));
}
const LIMIT = { concurrency: 3, rate: { count: 20, perMs: SECOND_MS } };

for (const how of FAILURES)
  for (const [name, ms] of Object.entries({
    '10 s': 10 * SECOND_MS,
    '1 min': MINUTE_MS,
    '8 min': 8 * MINUTE_MS,
    '1 h': HOUR_MS,
    '3 h': 3 * HOUR_MS,
  }))
    test(`an app is down for ${name} (${how}): it soon gets everything, and nothing twice`, () => {
      const world = new TargetWorld({ answer: downFor(ms, how) });
      const taskIds = oneShots(world, ms);
      world.pass(FROM_MS + ms + 2 * MINUTE_MS);
      const times = doneAfter(world, taskIds, FROM_MS + ms);
      const [first = Number.NaN] = times;
      const firstMaxMs = Math.min(ms / 10, how === 'refused' ? PROBE_INTERVAL_MAX_MS : 30 * SECOND_MS) + SECOND_MS;
      assert.ok(first <= firstMaxMs, `the first one comes after ${first} ms`);
      // After a short outage, retries that are still in their normal backoff are not woken.
      const lastMaxMs = how === 502 && ms <= 8 * MINUTE_MS ? 5 * SECOND_MS : first + 3 * undisturbedMs();
      assert.ok(last(times) <= lastMaxMs, `the last one comes after ${last(times)} ms`);
      assert.deepEqual(outagesOf(world), []);
      world.pass(IDLE_TARGET_KEPT_MS);
      assert.ok(world.leading?.health.isQuiet, 'nothing is left of the outage');
    });

test('an app hangs: what hung is sent again, and late timeouts delay no other run', () => {
  for (const ms of [MINUTE_MS, 8 * MINUTE_MS, HOUR_MS]) {
    const world = new TargetWorld({ answer: downFor(ms, 'hangs') });
    const taskIds = oneShots(world, ms);
    world.pass(FROM_MS + ms + 2 * MINUTE_MS);
    const times = doneAfter(world, taskIds, FROM_MS + ms);
    const half = times[COUNT / 2] ?? Number.NaN;
    assert.ok(half - (times[0] ?? 0) <= 5 * SECOND_MS, `half of them take ${half - (times[0] ?? 0)} ms`);
    assert.ok(last(times) <= TIMEOUT_MS + SECOND_MS, `the last one comes after ${last(times)} ms`);
  }
});

for (const how of FAILURES)
  test(`two short outages in a row (${how})`, () => {
    const second = downFor(100 * SECOND_MS, how);
    const isBetween = (atMs: number) => atMs >= FROM_MS + 30 * SECOND_MS && atMs < FROM_MS + 40 * SECOND_MS;
    const world = new TargetWorld({ answer: (request) => (isBetween(request.atMs) ? 200 : second(request)) });
    const taskIds = oneShots(world, 100 * SECOND_MS);
    world.pass(FROM_MS + 5 * MINUTE_MS);
    assert.ok(last(doneAfter(world, taskIds, FROM_MS + 100 * SECOND_MS)) <= 8 * SECOND_MS);
  });

test('an app that falls over again under what waited gets less at a time, and loses no run', () => {
  const downMs = 8 * MINUTE_MS;
  let crashes = 0;
  let backAtMs = 0;
  const world = new TargetWorld({
    answer: downFor(downMs, 502, ({ atMs, atOnce }) => {
      if (atMs < backAtMs) return 502;
      if (atOnce <= 20) return 200;
      crashes += 1;
      backAtMs = atMs + 5 * SECOND_MS;
      return 502;
    }),
  });
  const taskIds = oneShots(world, downMs);
  world.pass(FROM_MS + downMs + 5 * MINUTE_MS);
  const lastMs = last(doneAfter(world, taskIds, FROM_MS + downMs));
  assert.ok(lastMs <= 30 * SECOND_MS, `the last one comes after ${lastMs} ms`);
  assert.ok(crashes > 0 && crashes <= 3, `it falls over ${crashes} times`);
});

test('one of five services behind a host is down: the others are called on time', () => {
  const world = new TargetWorld({
    answer: (request) => (request.url.endsWith('/billing') ? downFor(8 * MINUTE_MS)(request) : 200),
  });
  const paths = ['/billing', '/b', '/c', '/c/d', '/billing/e'];
  const taskIds = oneShots(world, 8 * MINUTE_MS, (at) => calling(`app.test${paths[at % 5]}`), 5 * COUNT);
  world.pass(FROM_MS + 10 * MINUTE_MS);
  doneAfter(world, taskIds, 0);
  for (const { url, atMs, scheduledAtMs } of world.sent)
    if (!url.endsWith('/billing')) assert.ok(atMs - (scheduledAtMs - START_MS) < 100, `${url} at ${atMs}`);
});

test('two of three services are down, and the rarely called third one is called on time', () => {
  const isHealthy = ({ url }: Request): boolean => url.endsWith('/c');
  const world = new TargetWorld({ answer: (request) => (isHealthy(request) ? 200 : downFor(8 * MINUTE_MS)(request)) });
  const taskIds = oneShots(world, 8 * MINUTE_MS, (at) => calling(`app.test/${at % 10 === 0 ? 'c' : 'ab'[at % 2]}`));
  world.pass(FROM_MS + 10 * MINUTE_MS);
  doneAfter(world, taskIds, 0);
  for (const request of world.sent)
    if (isHealthy(request)) assert.ok(request.atMs - (request.scheduledAtMs - START_MS) < 100, `at ${request.atMs}`);
});

test('two services of a host are down, and others are not: as soon as one is back, the other one is tried', () => {
  const isHealthy = ({ url }: Request): boolean => /[cde]$/.test(url);
  const world = new TargetWorld({ answer: (request) => (isHealthy(request) ? 200 : downFor(HOUR_MS)(request)) });
  const taskIds = oneShots(world, HOUR_MS, (at) => calling(`app.test/${'abcde'[at % 5]}`));
  world.pass(FROM_MS + HOUR_MS + MINUTE_MS);
  const ofBoth = taskIds.filter((_, at) => at % 5 < 2);
  const times = doneAfter(world, ofBoth, FROM_MS + HOUR_MS);
  assert.ok(last(times) - (times[0] ?? 0) <= 3 * undisturbedMs(), `${times[0]} to ${last(times)}`);
});

test('a route that returns 502 for a random third of its requests does not count as down', () => {
  const world: TargetWorld = new TargetWorld({ seed: 2, answer: () => (world.random.chance(0.3) ? 502 : 200) });
  const taskIds = oneShots(world, 10 * MINUTE_MS, undefined, 10 * COUNT);
  for (let seconds = 0; seconds < 12 * 60; seconds += 1) {
    world.pass(SECOND_MS);
    assert.deepEqual(outagesOf(world), []);
  }
  world.pass(HOUR_MS);
  doneAfter(world, taskIds, 0);
});

test('two routes of an origin go down and recover independently', () => {
  const downMs = 8 * MINUTE_MS;
  const [good, bad] = [downFor(downMs), downFor(2 * downMs)];
  const world = new TargetWorld({ answer: (request) => (request.url.endsWith('/bad') ? bad : good)(request) });
  const taskIds = oneShots(world, downMs, (at) => calling(`app.test/${at % 2 === 0 ? 'good' : 'bad'}`));
  world.pass(FROM_MS + MINUTE_MS);
  assert.deepEqual(outagesOf(world).toSorted(), ['http://app.test/bad down', 'http://app.test/good down']);
  world.pass(downMs);
  assert.deepEqual(outagesOf(world), ['http://app.test/bad down']);
  world.pass(downMs);
  const [ofGood, ofBad] = [0, 1].map((rest) => taskIds.filter((_, at) => at % 2 === rest)) as [TaskId[], TaskId[]];
  for (const times of [doneAfter(world, ofGood, FROM_MS + downMs), doneAfter(world, ofBad, FROM_MS + 2 * downMs)])
    assert.ok(last(times) - (times[0] ?? 0) <= SECOND_MS, `${times[0]} to ${last(times)}`);
});

test('at_most_once runs wait behind an open circuit breaker, which probes with bare connections', () => {
  const world = new TargetWorld({ answer: downFor(8 * MINUTE_MS, 'refused') });
  const taskIds = oneShots(world, 8 * MINUTE_MS, () => ({ delivery: 'at_most_once' }), 50);
  world.pass(FROM_MS + 10 * MINUTE_MS);
  doneAfter(world, taskIds, 0);
  assert.equal(world.sent.length, taskIds.length + 1, 'only the first run finds the connection refused');
  assert.ok(world.probes.length > 10);
});

test('after a gateway error, at_most_once runs go singly, so most of them survive the outage', () => {
  const world = new TargetWorld({ answer: downFor(8 * MINUTE_MS) });
  const taskIds = oneShots(world, 8 * MINUTE_MS, () => ({ delivery: 'at_most_once' }), 50);
  world.pass(FROM_MS + 14 * MINUTE_MS);
  doneAfter(world, taskIds.slice(10), 0);
  assert.equal(new Set(world.sent.map(({ taskId }) => taskId)).size, world.sent.length, 'each is sent once');
  assert.deepEqual(world.probes, []);
});

for (const how of FAILURES)
  for (const [attempts, isPatient] of [
    [1, false],
    [3, true],
    [DEFAULT_RETRY.attempts, true],
  ] as const)
    test(`a task with ${attempts} ${attempts === 1 ? 'attempt fails' : 'attempts waits'} while its target is down (${how})`, () => {
      const world = new TargetWorld({ answer: downFor(5 * MINUTE_MS, how) });
      const taskIds = oneShots(world, 5 * MINUTE_MS, () => ({ retry: { ...DEFAULT_RETRY, attempts } }));
      // Without a success that wakes it, the last attempt after gateway errors waits for its ten minutes to end.
      world.pass(FROM_MS + (how === 502 ? 16 : 7) * MINUTE_MS);
      const done = new Set(succeeded(world).map(({ taskId }) => taskId));
      // The first runs may use their attempts before the route counts as down.
      assert.deepEqual(
        taskIds.slice(10).filter((taskId) => done.has(taskId)),
        isPatient ? taskIds.slice(10) : [],
      );
    });

for (const how of FAILURES)
  for (const byMs of [HOUR_MS, -HOUR_MS])
    for (const [when, atMs] of [
      ['during an outage', 2.5 * HOUR_MS],
      ['just before a recovery', 3 * HOUR_MS - 5 * SECOND_MS],
    ] as const)
      test(`clocks that are set ${byMs > 0 ? 'forward' : 'back'} by an hour ${when} lose no run (${how})`, () => {
        const world = new TargetWorld({ answer: downFor(3 * HOUR_MS, how), tickMs: LONG_TICK_MS });
        const taskIds = oneShots(world, HOUR_MS);
        world.at(FROM_MS + atMs, () => world.setClocks(byMs));
        // The time of a retry is a time of the wall clock. Only a circuit breaker has timers of its own.
        const delayMs = how === 502 && byMs < 0 ? -byMs : 0;
        world.pass(FROM_MS + 3 * HOUR_MS + 2 * MINUTE_MS + delayMs);
        const lastMs = last(doneAfter(world, taskIds, FROM_MS + 3 * HOUR_MS));
        assert.ok(lastMs <= 32 * SECOND_MS + delayMs, `the last one comes after ${lastMs} ms`);
      });

for (const how of FAILURES)
  for (const part of [0.1, 0.5, 0.99, 1.0005])
    test(`a leader that is elected after ${part * 100} % of an outage continues it (${how})`, () => {
      const downMs = 8 * MINUTE_MS;
      const world = new TargetWorld({ nodes: 2, answer: downFor(downMs, how) });
      const taskIds = oneShots(world, downMs);
      world.at(FROM_MS + part * downMs, () => world.lead(1));
      world.pass(FROM_MS + downMs + 2 * MINUTE_MS);
      const lastMs = last(doneAfter(world, taskIds, FROM_MS + downMs));
      assert.ok(lastMs <= 12 * SECOND_MS, `the last one comes after ${lastMs} ms`);
      // A route that is down gets at most ten retries a second, and an open circuit breaker only trials.
      const extraMax = how === 'refused' ? 100 : (10 * downMs) / SECOND_MS + COUNT;
      assert.ok(world.sent.length < COUNT + extraMax, `${world.sent.length} requests`);
    });

test('a health check that replaces a failing one keeps the runs waiting until it passes', () => {
  const world = new TargetWorld({ answer: downFor(2 * MINUTE_MS) });
  world.setHealthCheck('http://app.test', 'http://app.test/health');
  const dueAt = new Date(START_MS + FROM_MS + 30 * SECOND_MS).toISOString();
  const taskIds = oneShots(world, 0, () => ({ schedule: dueAt, delivery: 'at_most_once' }), 3);
  world.at(FROM_MS + MINUTE_MS, () => world.setHealthCheck('http://app.test', 'http://app.test/ready'));
  world.pass(FROM_MS + 3 * MINUTE_MS);
  doneAfter(world, taskIds, FROM_MS + 2 * MINUTE_MS);
  assert.equal(world.sent.length, 3);
});

test('a large backlog behind a circuit breaker is counted, and sent after the recovery', () => {
  const [downMs, count] = [8 * MINUTE_MS, 10_000];
  const world = new TargetWorld({ answer: downFor(downMs, 'refused'), tickMs: LONG_TICK_MS });
  const taskIds = oneShots(world, downMs - MINUTE_MS, undefined, count);
  world.pass(FROM_MS + downMs - SECOND_MS);
  assert.equal(world.leading?.health.outages[0]?.waiting, count);
  world.pass(MINUTE_MS);
  doneAfter(world, taskIds, FROM_MS + downMs);
});

for (const how of FAILURES)
  test(`a limit holds when its target is back, and the recovery uses most of it (${how})`, () => {
    const changes = () => ({ limit: 'app' });
    const world = new TargetWorld({ answer: downFor(8 * MINUTE_MS, how) });
    world.setLimit('app', LIMIT);
    const taskIds = oneShots(world, 8 * MINUTE_MS, changes);
    world.pass(FROM_MS + 10 * MINUTE_MS);
    const times = doneAfter(world, taskIds, FROM_MS + 8 * MINUTE_MS);
    const [tookMs, usualMs] = [last(times) - (times[0] ?? 0), undisturbedMs(changes)];
    assert.ok(tookMs <= (how === 502 ? 1.3 : 1.2) * usualMs, `it takes ${tookMs} ms instead of ${usualMs}`);
    for (const { atMs } of succeeded(world)) {
      const inSecond = succeeded(world).filter((other) => other.atMs >= atMs && other.atMs < atMs + SECOND_MS);
      assert.ok(inSecond.length <= LIMIT.rate.count + 1, `${inSecond.length} in a second`);
    }
    assert.ok(succeeded(world).every(({ atOnce }) => atOnce <= LIMIT.concurrency));
  });

for (const how of FAILURES)
  test(`an outage is over although its target is always at work (${how})`, () => {
    const world = new TargetWorld({ answer: downFor(MINUTE_MS, how), tookMs: () => 2.5 * SECOND_MS });
    for (const _ of [1, 2]) world.create({ schedule: '* * * * * *', ...calling('app.test/x') });
    world.pass(FROM_MS + 2 * MINUTE_MS);
    assert.deepEqual(outagesOf(world), []);
  });

test('while a member is older, runs only have their retries, as before', () => {
  const world = new TargetWorld({ answer: downFor(MINUTE_MS), featureLevel: OUTAGES_LEVEL - 1 });
  oneShots(world, MINUTE_MS);
  world.pass(FROM_MS + HOUR_MS);
  assert.deepEqual(outagesOf(world), []);
  const failed = world.events.filter(({ event }) => event.type === 'AttemptFailed');
  assert.ok(failed.length > COUNT);
  for (const { event } of failed) assert.ok(!('isAway' in event) && !('isFree' in event), JSON.stringify(event));
});

test('runs at a healthy target cost nothing here', () => {
  const world = new TargetWorld({ answer: () => 200 });
  const { health, scheduler } = world.nodes[0] as (typeof world.nodes)[number];
  let calls = 0;
  const spy = { value: () => (calls += 1) };
  for (const name of ['record', 'track'] as const) Object.defineProperty(health, name, spy);
  for (const name of ['onResult', 'hold', 'wake'] as const) Object.defineProperty(scheduler.retries, name, spy);
  const taskIds = oneShots(world, MINUTE_MS);
  world.pass(FROM_MS + 2 * MINUTE_MS);
  doneAfter(world, taskIds, 0);
  assert.equal(calls, 0);
});

test('an origin past the limit of circuit breakers loses no run', () => {
  const world = new TargetWorld({ answer: downFor(MINUTE_MS, 'refused'), tickMs: LONG_TICK_MS });
  world.pass(FROM_MS);
  for (let at = 0; at < BREAKERS_MAX; at += 1) world.leading?.health.onNoWorker(called(`xcron://w${at}`), world.wallMs);
  const taskIds = oneShots(world, SECOND_MS, undefined, 5);
  world.pass(5 * SECOND_MS);
  assert.equal(world.leading?.health.breakerOf(called('http://app.test/x')), null);
  world.pass(5 * MINUTE_MS);
  doneAfter(world, taskIds, 0);
});

test('any response of the application ends the outage of its route', () => {
  for (const status of [429, 500]) {
    const world = new TargetWorld({ answer: downFor(MINUTE_MS, 502, () => status) });
    oneShots(world, MINUTE_MS, () => ({}), 30);
    world.pass(FROM_MS + MINUTE_MS - SECOND_MS);
    assert.deepEqual(outagesOf(world), ['http://app.test/x down']);
    world.pass(2 * MINUTE_MS);
    assert.deepEqual(outagesOf(world), [], `after ${status}`);
  }
});

test('a target that nothing waits for any more is forgotten after a while', () => {
  const world = new TargetWorld({ answer: () => 'refused' });
  const taskIds = oneShots(world, SECOND_MS, () => ({}), 20);
  world.pass(FROM_MS + MINUTE_MS);
  assert.deepEqual(outagesOf(world), ['http://app.test down']);
  for (const taskId of taskIds) world.change({ type: 'CancelTask', taskId, version: null });
  world.pass(5 * MINUTE_MS);
  assert.equal(world.leading?.health.isQuiet, false);
  world.pass(6 * MINUTE_MS);
  assert.equal(world.leading?.health.isQuiet, true);
});

test('what was missed over a weekend waits for an app that starts later than xcron: nothing fails for its age', () => {
  const world = new TargetWorld({ answer: ({ atMs }) => (atMs < 20 * SECOND_MS ? 'refused' : 200) });
  const schedules = [new Date(START_MS + SECOND_MS).toISOString(), '0 * * * *', '0 2 * * *'];
  const taskIds = Array.from({ length: COUNT }, (_, at) =>
    world.create({ schedule: schedules[at % 3] as string, ...calling('app.test/x') }),
  );
  world.setClocks(60 * HOUR_MS);
  world.pass(MINUTE_MS);
  doneAfter(world, taskIds, 0);
  assert.deepEqual(
    world.events.filter(({ event }) => event.type === 'ExecutionFailed'),
    [],
  );
});

test('runs that always take too long come to an end after an outage, and do not hold up the others', () => {
  const slow = new Set<TaskId>();
  const world: TargetWorld = new TargetWorld({
    answer: downFor(MINUTE_MS, 502, ({ taskId }) => (slow.has(taskId) ? 504 : 200)),
    tookMs: ({ taskId }) => (slow.has(taskId) ? world.random.between(3 * SECOND_MS, 6 * SECOND_MS) : 100),
    tickMs: LONG_TICK_MS,
  });
  const regular = world.create({
    schedule: '*/5 * * * * *',
    endsAtMs: START_MS + 3 * HOUR_MS,
    ...calling('app.test/x'),
  });
  for (const taskId of oneShots(world, MINUTE_MS, undefined, 5)) slow.add(taskId);
  world.pass(FROM_MS + 25 * HOUR_MS);
  for (const taskId of slow) {
    assert.equal(world.state.execution(taskId, 1)?.state, 'failed');
    const own = world.sent.filter((request) => request.taskId === taskId);
    assert.ok(own.length < 30);
    assert.ok(own.filter(({ answer }) => answer === 504).length <= DEFAULT_RETRY.attempts);
  }
  const inTime = succeeded(world).filter(
    ({ taskId, atMs, scheduledAtMs }) => taskId === regular && atMs - (scheduledAtMs - START_MS) < 10 * SECOND_MS,
  );
  assert.ok(
    inTime.length > (3 * HOUR_MS) / (5 * SECOND_MS) - 5 - MINUTE_MS / (5 * SECOND_MS),
    `${inTime.length} regular runs`,
  );
});

test('a node that was started during an outage restores it before it has read the waiting runs', () => {
  const health = new TargetHealth();
  const outages = [
    { target: 'http://app.test/x', sinceMs: 0, reason: '502' },
    { target: 'http://other.test', sinceMs: 0, reason: 'connect_refused' },
  ];
  const { state } = new TargetWorld({ answer: () => 200 });
  health.start({ wakeGate: () => {}, wakeRetries: () => {} }, { ...state.meta(), outages }, HOUR_MS);
  health.sweep(HOUR_MS);
  assert.deepEqual(
    health.outages.map(({ name, state }) => [name, state]),
    outages.map(({ target }) => [target, 'down']),
  );
  assert.equal(health.breakerOf(called('http://app.test/x')), null);
  assert.equal(health.breakerOf(called('http://other.test/x'))?.state, 'down');
});

test('a notification to another path of the origin does not end the outage of its routes', () => {
  const world = new TargetWorld({
    answer: (request) => (request.url.endsWith('/chat') ? 200 : downFor(8 * MINUTE_MS)(request)),
  });
  oneShots(world, MINUTE_MS, (at) => calling(`app.test/${'ab'[at % 2]}`));
  world.pass(FROM_MS + MINUTE_MS);
  const schedule = new Date(START_MS + world.passedMs).toISOString();
  const notification = world.create({ schedule, tags: [NOTIFICATION_TAG], ...calling('app.test/chat') });
  world.pass(SECOND_MS);
  assert.equal(world.state.execution(notification, 1)?.state, 'succeeded');
  assert.deepEqual(outagesOf(world).toSorted(), ['http://app.test/a down', 'http://app.test/b down']);
});

for (const how of FAILURES)
  test(`a waiting run survives an election, whatever its task wants after an outage (${how})`, () => {
    const world = new TargetWorld({ nodes: 2, answer: downFor(8 * MINUTE_MS, how) });
    const taskIds = oneShots(world, MINUTE_MS, () => ({ misfire: 'skip' }));
    world.at(FROM_MS + 5 * MINUTE_MS, () => world.lead(1));
    world.pass(FROM_MS + 10 * MINUTE_MS);
    doneAfter(world, taskIds, 0);
  });

for (const how of FAILURES)
  test(`a waiting run survives a pause of its task (${how})`, () => {
    const world = new TargetWorld({ answer: downFor(8 * MINUTE_MS, how) });
    const taskIds = oneShots(world, MINUTE_MS);
    world.pass(FROM_MS + 2 * MINUTE_MS);
    for (const taskId of taskIds) assert.ok(world.change({ type: 'PauseTask', taskId, version: null }));
    world.pass(10 * MINUTE_MS);
    const before = succeeded(world).length;
    for (const taskId of taskIds) assert.ok(world.change({ type: 'ResumeTask', taskId, version: null }));
    world.pass(MINUTE_MS);
    assert.equal(before, 0);
    doneAfter(world, taskIds, 0);
  });

for (const how of FAILURES)
  test(`while a task is paused, nothing is decided about its waiting runs (${how})`, () => {
    const world = new TargetWorld({ answer: downFor(HOUR_MS, how) });
    const taskId = world.create({ schedule: '* * * * *', ...calling('app.test/x') });
    oneShots(world, SECOND_MS, undefined, 20);
    // One of its runs was tried by now.
    world.pass(FROM_MS + 30 * SECOND_MS);
    assert.ok(world.change({ type: 'PauseTask', taskId, version: null }));
    const before = world.refusals;
    world.pass(5 * MINUTE_MS);
    assert.equal(world.refusals, before);
  });

for (const overlap of ['skip', 'queue'] as const)
  for (const how of FAILURES)
    test(`runs with overlap ${overlap} do not overlap when their target is back (${how})`, () => {
      const world = new TargetWorld({ answer: downFor(MINUTE_MS, how), tookMs: () => 2 * SECOND_MS });
      const changes = { schedule: '*/5 * * * * *', overlap, misfire: 'all', ...calling('app.test/x') } as const;
      const taskId = world.create(changes);
      oneShots(world, SECOND_MS, undefined, 20);
      world.pass(FROM_MS + 3 * MINUTE_MS);
      const own = world.sent.filter((one) => one.taskId === taskId);
      assert.ok(own.some(({ answer }) => answer === how));
      for (const [at, { atMs }] of own.entries()) assert.ok((own[at - 1]?.endedAtMs ?? 0) <= atMs, `at ${atMs}`);
    });

test('a backfill whose runs are given up while they wait for their turn leaves the processor alone', () => {
  const world = new TargetWorld({ answer: downFor(HOUR_MS, 'hangs') });
  const changes = { schedule: '* * * * *', overlap: 'queue', giveUpAfterMs: 5 * SECOND_MS } as const;
  const taskId = world.create({ ...changes, ...calling('app.test/x') });
  oneShots(world, SECOND_MS, undefined, 20);
  // When its first run is given up, the schedule has another one that goes first.
  world.pass(FROM_MS + 2 * MINUTE_MS - 3 * SECOND_MS);
  const spans = [{ fromMs: START_MS, throughMs: START_MS + 2 * MINUTE_MS }];
  const order = { taskId, version: null, sinceMs: START_MS, spans, replannedAtMs: null, again: true } as const;
  assert.ok(world.change({ type: 'BackfillTask', ...order }));
  // The world complains about a node that spins.
  world.pass(5 * MINUTE_MS);
});

test('a manual retry of an at_most_once run waits behind an open circuit breaker', () => {
  const down = downFor(HOUR_MS, 'refused');
  const world = new TargetWorld({ answer: (request) => (request.atMs < FROM_MS ? 500 : down(request)) });
  const schedule = new Date(START_MS + SECOND_MS).toISOString();
  const taskId = world.create({ schedule, delivery: 'at_most_once', ...calling('app.test/x') });
  oneShots(world, SECOND_MS, undefined, 20);
  world.pass(FROM_MS + MINUTE_MS);
  assert.equal(world.state.execution(taskId, 1)?.state, 'failed');
  assert.ok(world.change({ type: 'RetryRun', taskId, version: null, run: 1 }));
  world.pass(HOUR_MS + MINUTE_MS);
  assert.deepEqual(
    world.sent.filter((one) => one.taskId === taskId).map(({ answer }) => answer),
    [500, 200],
  );
});

for (const how of FAILURES)
  test(`a task has all the runs that it may have, although its target was down for the last ones (${how})`, () => {
    for (const maxRuns of [13, 14, 15, 16]) {
      const world = new TargetWorld({ answer: downFor(MINUTE_MS, how) });
      const taskId = world.create({ schedule: '*/5 * * * * *', maxRuns, ...calling('app.test/x') });
      world.pass(FROM_MS + 5 * MINUTE_MS);
      assert.equal(succeeded(world).filter((one) => one.taskId === taskId).length, maxRuns);
    }
  });

test('responses and job reports of an app that is shutting down do not close its circuit breaker', () => {
  for (const completion of [null, 'report'] as const) {
    const isSlow = ({ atMs }: Request): boolean => atMs < FROM_MS;
    const world = new TargetWorld({
      answer: downFor(MINUTE_MS, 'refused'),
      tookMs: (request) => (isSlow(request) && completion === null ? 20 * SECOND_MS : 100),
      job: () => ({ tookMs: 20 * SECOND_MS, status: 'succeeded' }),
    });
    const dueAt = (ms: number): string => new Date(START_MS + ms).toISOString();
    const begun = world.create({ schedule: dueAt(FROM_MS - SECOND_MS), ...calling('app.test/x'), completion });
    oneShots(world, 10 * SECOND_MS);
    world.pass(FROM_MS + 30 * SECOND_MS);
    assert.equal(world.state.execution(begun, 1)?.state, 'succeeded');
    const [outage] = world.leading?.health.outages ?? [];
    assert.equal(outage?.state, 'down');
    assert.ok(outage.sinceMs < START_MS + FROM_MS + SECOND_MS, 'the outage was not interrupted');
  }
});

for (const how of FAILURES)
  test(`a repeating run waits while its task is paused: it is skipped if others became due meanwhile, even the last ones (${how})`, () => {
    const world = new TargetWorld({ answer: downFor(HOUR_MS, how) });
    const endsAtMs = START_MS + FROM_MS + 5 * MINUTE_MS;
    const taskId = world.create({ schedule: '* * * * *', endsAtMs, ...calling('app.test/x') });
    oneShots(world, SECOND_MS, undefined, 20);
    world.pass(FROM_MS + 30 * SECOND_MS);
    assert.ok(world.change({ type: 'PauseTask', taskId, version: null }));
    world.pass(10 * MINUTE_MS);
    assert.ok(world.change({ type: 'ResumeTask', taskId, version: null }));
    world.pass(HOUR_MS);
    assert.equal(world.state.execution(taskId, 1)?.state, 'skipped');
    assert.equal(world.state.task(taskId)?.state, 'completed');
  });

for (const [was, is, misfire, expected] of [
  // The app is down from 00:01 to 00:06, and the schedule is changed at 00:04:30.
  ['2 0 * * *', '9 0 * * *', 'latest', [2, 9]],
  ['2 0 * * *', '3 0 * * *', 'latest', [2]],
  ['2 0 * * *', '3 0 * * *', 'all', [2]],
  ['2 0 * * *', '* * * * *', 'all', [2, 5, 6, 7, 8, 9]],
  ['* * * * *', '9 0 * * *', 'latest', [4, 9]],
  ['@every 2m', '@every 100s', 'latest', [4, 6, 7]],
  // The run of 00:04 waits until the next one by the new schedule is due.
  ['@every 2m', '@every 50s', 'latest', [5, 6, 7, 7, 8]],
] as const)
  test(`a run waits for its target, and its task gets another schedule: ${was} becomes ${is}, ${misfire}`, () => {
    // Behind an open circuit breaker, a due time waits without becoming a run.
    for (const delivery of ['at_least_once', 'at_most_once'] as const) {
      const world = new TargetWorld({ answer: downFor(5 * MINUTE_MS, 'refused') });
      const taskId = world.create({ schedule: was, misfire, delivery, ...calling('app.test/x') });
      oneShots(world, SECOND_MS, undefined, 20);
      world.pass(4.5 * MINUTE_MS);
      assert.ok(world.change({ type: 'UpdateTask', taskId, version: null, changes: { schedule: is } }));
      world.pass(5 * MINUTE_MS);
      const own = succeeded(world).filter((one) => one.taskId === taskId);
      const minutes = own.map(({ scheduledAtMs }) => Math.floor((scheduledAtMs - START_MS) / MINUTE_MS));
      assert.deepEqual(minutes.sort(), expected, delivery);
    }
  });

test('connection attempts that began during an outage do not reopen the circuit breaker after it', () => {
  const world = new TargetWorld({ answer: downFor(MINUTE_MS, 'refused') });
  const [taskId] = oneShots(world, SECOND_MS, undefined, 1) as [TaskId];
  world.pass(FROM_MS + 30 * SECOND_MS);
  const [task, execution] = [world.state.task(taskId), world.state.execution(taskId, 1)];
  assert.ok(task !== undefined && execution !== undefined);
  while (outagesOf(world).includes('http://app.test down')) world.pass(100);
  world.leading?.health.record(task, execution, { kind: 'unreachable', reason: 'connect_timeout' }, world.wallMs);
  assert.deepEqual(outagesOf(world), ['http://app.test returning']);
});

for (const how of FAILURES)
  test(`the last runs that a task may have do not overlap when their target is back, and none of them is lost (${how})`, () => {
    for (const others of [1, 2, 3, 4]) {
      const world = new TargetWorld({ answer: ({ atMs }) => (atMs < 33 * SECOND_MS ? how : 200), tookMs: () => 16 });
      const changes = { schedule: '*/5 * * * * *', maxRuns: 2, overlap: 'skip' } as const;
      const taskId = world.create({ ...changes, ...calling('app.test/x') });
      const schedule = new Date(START_MS + SECOND_MS).toISOString();
      for (let count = others; count > 0; count -= 1) world.create({ schedule, ...calling('app.test/x') });
      world.pass(2 * MINUTE_MS);
      const own = succeeded(world).filter((one) => one.taskId === taskId);
      assert.equal(own.length, 2);
      assert.ok((own[0]?.endedAtMs ?? 0) <= (own[1]?.atMs ?? 0), `they overlap beside ${others} others`);
    }
  });
