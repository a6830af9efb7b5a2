import assert from 'node:assert/strict';
import { test } from 'node:test';

import type { TaskDraft } from '../../../src/tasks/command.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { START_MS } from '../../tasks/scenario.ts';
import { type Request, TargetWorld, type TargetWorldOptions } from './target-world.ts';

/** A backlog delays no other target. The real scheduler runs in virtual time, with small pages and few slots. */

const SECOND_MS = 1_000;
const BACKLOG_AT_MS = 30 * SECOND_MS;
const queueLimits = { pageSize: 100, queuesMax: 200 };

const calling = (url: string) =>
  ({ callback: { url: `http://${url}`, method: 'POST', headers: {}, body: null } }) as const;
const at = (ms: number) => ({ schedule: new Date(START_MS + ms).toISOString() });
const isHealthy = ({ url }: Request): boolean => url.includes('healthy');
const lateMs = ({ atMs, scheduledAtMs }: Request): number => atMs - (scheduledAtMs - START_MS);

function withBacklog(
  count: number,
  draftOf: (index: number) => Partial<TaskDraft>,
  options: Partial<TargetWorldOptions> = {},
) {
  const tookMs = (request: Request) => (isHealthy(request) ? 10 : 4 * SECOND_MS);
  const world = new TargetWorld({ answer: () => 200, tookMs, queueLimits, nodes: 2, ...options });
  world.setLimit('mail', { rate: { count: 10, perMs: SECOND_MS } });
  const backlog = Array.from({ length: count }, (_, index) =>
    world.create({ ...at(BACKLOG_AT_MS), ...draftOf(index) }),
  );
  return { world, backlog };
}

/** Returns the worst lateness of a recurring task and of reminders, each for a target that was never called. */
function worstLateness(world: TargetWorld, more: Partial<TaskDraft> = {}): number {
  world.create({ schedule: '* * * * * *', ...calling('healthy.test/'), ...more });
  for (let second = 1; second <= 20; second += 1)
    for (let copy = 0; copy < 10; copy += 1)
      world.create({ ...at(BACKLOG_AT_MS + second * SECOND_MS), ...calling(`healthy-${second}.test/`), ...more });
  world.pass(BACKLOG_AT_MS + 25.5 * SECOND_MS);
  const healthy = world.sent.filter(isHealthy);
  assert.equal(healthy.length, 55 + 200);
  return Math.max(...healthy.map(lateMs));
}

const BACKLOGS: Record<string, (index: number) => Partial<TaskDraft>> = {
  'one slow target': () => calling('slow.test/'),
  'a rate limit': (index) => ({ ...calling(`slow-${index % 50}.test/`), limit: 'mail' }),
  'many slow targets': (index) => calling(`slow-${index % 80}.test/`),
  'more targets than queues': (index) => calling(`slow-${index}.test/`),
  'at_most_once runs': () => ({ ...calling('slow.test/'), delivery: 'at_most_once' }),
};

for (const [name, draftOf] of Object.entries(BACKLOGS))
  for (const hasFailover of [false, true])
    test(`a backlog of ${name} delays no other target${hasFailover ? ', across a failover' : ''}`, () => {
      const { world, backlog } = withBacklog(4_000, draftOf);
      if (hasFailover) world.at(BACKLOG_AT_MS + 10.5 * SECOND_MS, () => world.lead(1));
      const worstMs = worstLateness(world);
      assert.ok(worstMs < 200, `${worstMs} ms late`);
      assert.ok((world.leading?.scheduler.parked ?? 0) > 500, 'the backlog still waits');
      world.pass(600 * SECOND_MS);
      const sent = world.sent.filter((request) => !isHealthy(request)).map(({ taskId }) => taskId);
      assert.deepEqual(sent.sort(), backlog, 'each run of the backlog is sent once');
    });

test('hanging origins of one namespace leave slots to another namespace', () => {
  const { world } = withBacklog(600, (index) => ({ ...calling(`hangs-${index}.test/`), namespace: 'noisy' }), {
    answer: (request) => (isHealthy(request) ? 200 : 'hangs'),
  });
  assert.ok(worstLateness(world, { namespace: 'quiet' }) < 100);
});

test('hanging origins leave slots to a responsive target of their own namespace', () => {
  const { world } = withBacklog(
    2_000,
    (index) => ({ ...calling(`hangs-${index}.test/`), ...at(BACKLOG_AT_MS + 5 * index) }),
    {
      answer: (request) => (isHealthy(request) ? 200 : 'hangs'),
      queueLimits: undefined,
    },
  );
  world.create({ schedule: '* * * * * *', ...calling('healthy.test/') });
  world.pass(BACKLOG_AT_MS + 25.5 * SECOND_MS);
  assert.deepEqual(
    world.sent.filter(isHealthy).map((request) => lateMs(request) < 100),
    Array(55).fill(true),
  );
});

for (const [paths, pathOf] of [
  ['one slow path', () => 'api/slow'],
  ['slow paths with ids', (index: number) => `api/slow/${index}`],
] as const)
  test(`a new quick path is on time once ${paths} of its origin are known to be slow`, () => {
    const tookMs = (request: Request) => (isHealthy(request) ? 10 : 6 * SECOND_MS);
    const { world } = withBacklog(5_000, (index) => calling(`app.test/${pathOf(index)}`), { tookMs });
    world.pass(BACKLOG_AT_MS + SECOND_MS);
    world.create({ schedule: '* * * * * *', ...calling('app.test/api/healthy') });
    world.pass(20.5 * SECOND_MS);
    const healthy = world.sent.filter(isHealthy);
    assert.equal(healthy.length, 20);
    assert.ok(healthy.slice(6).every((request) => lateMs(request) < 100));
  });

test('a healthy path is served beside many waiting retries, and all of them are counted', () => {
  const count = 11_000;
  let isDown = true;
  const { world } = withBacklog(count, (index) => calling(`app.test/mail/${'ab'[index % 2]}`), {
    answer: (request) => (isHealthy(request) || !isDown ? 200 : 502),
    tookMs: () => 10,
    queueLimits: undefined,
  });
  world.pass(BACKLOG_AT_MS + 20.5 * SECOND_MS);
  const held = world.leading?.health.outages.reduce((sum, { waiting }) => sum + waiting, 0);
  assert.equal(held, count);
  const healthy = world.create({ ...at(world.passedMs), ...calling('app.test/healthy') });
  world.pass(10 * SECOND_MS);
  assert.equal(world.state.execution(healthy, 1)?.state, 'succeeded');
  isDown = false;
  world.pass(120 * SECOND_MS);
  assert.equal(world.sent.filter(({ answer }) => answer === 200).length, count + 1);
});

test('the scheduler reports where each run waits, and why', () => {
  const { world, backlog } = withBacklog(400, () => calling('slow.test/'));
  const limited = [1, 2].map(() => world.create({ ...at(BACKLOG_AT_MS), ...calling('b.test/'), limit: 'mail' }));
  const later = world.create({ ...at(BACKLOG_AT_MS + SECOND_MS), ...calling('slow.test/') });
  world.pass(BACKLOG_AT_MS + 20);
  const { scheduler } = world.leading ?? assert.fail();
  const why = (taskId: TaskId | undefined) => {
    const location = scheduler.locate(taskId as TaskId, 0);
    return location?.state === 'queued' ? location.blockedBy : location?.state;
  };
  assert.deepEqual([backlog[0], backlog.at(-1), limited[1], later].map(why), [
    undefined,
    'target_concurrency',
    'rate_limit',
    'not_due',
  ]);
  const slow = () => scheduler.queueStats().find(({ target }) => target === 'http://slow.test');
  assert.deepEqual([slow()?.depth, slow()?.oldestDueAtMs], [400 - 64, START_MS + BACKLOG_AT_MS]);
  world.change({ type: 'CancelTask', taskId: backlog.at(-1) as TaskId, version: null });
  world.change({ type: 'PauseTask', taskId: backlog.at(-2) as TaskId, version: null });
  world.change({
    type: 'UpdateTask',
    taskId: backlog.at(-3) as TaskId,
    version: null,
    changes: calling('healthy.test/'),
  });
  world.pass(20);
  assert.deepEqual([slow()?.depth, world.sent.filter(isHealthy).length], [400 - 64 - 3, 1]);
});

test('a task that holds its share of a target waits alone, and then gets every run', () => {
  const tookMs = (request: Request) => (isHealthy(request) ? 10 : 40 * SECOND_MS);
  const { world } = withBacklog(0, () => ({}), { tookMs });
  const greedy = world.create({ schedule: '* * * * * *', timeoutMs: 60_000, ...calling('app.test/x') });
  world.create({ schedule: '* * * * * *', ...calling('app.test/healthy') });
  world.pass(39.5 * SECOND_MS);
  const location = world.leading?.scheduler.locate(greedy, 0);
  assert.equal(location?.state === 'queued' && location.blockedBy, 'task_concurrency');
  world.pass(20 * SECOND_MS);
  assert.ok(world.sent.filter(isHealthy).every((request) => lateMs(request) < 100));
  const seconds = world.sent
    .filter(({ taskId }) => taskId === greedy)
    .map((run) => (run.scheduledAtMs - START_MS) / SECOND_MS);
  assert.deepEqual(
    seconds.slice(0, 40),
    Array.from({ length: 40 }, (_, index) => index + 1),
  );
});

test('a job reaches its deadline although its own limit is full, and a run replaces its predecessor (Q5)', () => {
  const world = new TargetWorld({ answer: () => 200, job: () => ({ tookMs: 3_600_000, status: 'succeeded' }) });
  const ofJob = { completion: 'report', ...calling('app.test/x') } as const;
  for (const name of ['one', 'two']) world.setLimit(name, { concurrency: 1 });
  const job = world.create({ ...at(SECOND_MS), ...ofJob, deadlineMs: 5 * SECOND_MS, limit: 'one' });
  const replaced = world.create({ schedule: '*/5 * * * * *', ...ofJob, overlap: 'replace', limit: 'two' });
  world.pass(22 * SECOND_MS);
  const countOf = (taskId: TaskId) => world.sent.filter((request) => request.taskId === taskId).length;
  assert.ok(countOf(job) >= 2);
  assert.equal(countOf(replaced), 4);
});

for (const isRestart of [false, true])
  test(`a task that is late after a ${isRestart ? 'restart' : 'failover'} catches up beside many slow targets`, () => {
    const tookMs = (request: Request) => (isHealthy(request) ? 10 : 20 * SECOND_MS);
    const { world } = withBacklog(4_000, (index) => calling(`slow-${index % 2_000}.test/`), {
      tookMs,
      queueLimits: undefined,
    });
    world.create({ schedule: '* * * * * *', ...calling('healthy.test/') });
    world.pass(BACKLOG_AT_MS + 15.5 * SECOND_MS);
    world.lead(null);
    if (isRestart) world.restart(1);
    world.pass(2 * SECOND_MS);
    world.lead(1);
    const sinceMs = world.wallMs;
    world.pass(30 * SECOND_MS);
    const later = world.sent.filter((request) => isHealthy(request) && request.scheduledAtMs > sinceMs);
    assert.deepEqual(
      later.map((request) => lateMs(request) < 100),
      Array(30).fill(true),
    );
  });

test('a backlog that is spread over time leaves queues to other targets', () => {
  const { world } = withBacklog(4_000, (index) => ({
    ...calling(`slow-${index % 400}.test/`),
    ...at(BACKLOG_AT_MS + index),
  }));
  world.pass(BACKLOG_AT_MS + 10 * SECOND_MS);
  const taskId = world.create({ ...at(world.passedMs), ...calling('healthy.test/') });
  world.pass(200);
  assert.equal(world.state.execution(taskId, 1)?.state, 'succeeded');
});

test('a run that replaces its predecessor takes turns at a rate limit', () => {
  const { world } = withBacklog(2_000, () => ({ ...calling('other.test/'), limit: 'mail' }), {
    tookMs: () => 10,
    job: () => ({ tookMs: 3_600_000, status: 'succeeded' }),
  });
  const replacing = { completion: 'report', overlap: 'replace', limit: 'mail' } as const;
  world.create({ schedule: '*/10 * * * * *', ...calling('app.test/healthy'), ...replacing });
  world.pass(105 * SECOND_MS);
  assert.equal(world.sent.filter(isHealthy).length, 10);
});
