import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GROUPS_PER_TYPE_MAX } from '../../../../src/node/scheduler/limits.ts';
import { type QueueKey, SHARED_QUEUE_KEY } from '../../../../src/node/scheduler/queues/queue-key.ts';
import { type QueuePolicy, RunQueues } from '../../../../src/node/scheduler/queues/run-queues.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';

interface Job extends Partial<QueueKey> {
  readonly group?: string;
}

function setUp(policy: Partial<QueuePolicy> = {}) {
  const queues = new RunQueues(
    {
      blockerOf: () => null,
      priorityOf: () => 'backlog',
      admits: () => true,
      reservedPerSecond: () => 1,
      hasPreclaimSlot: () => false,
      isLoaded: () => true,
      load: () => assert.fail('all rows are loaded'),
      causeOf: () => ({ reason: 'target_concurrency', name: null }),
      waits: { onQueued() {}, onDequeued() {} },
      ...policy,
    },
    100,
  );
  queues.advance(1_000_000);
  const jobs: { name: string; job: Job }[] = [];
  function add(name: string, job: Job, count = 1): void {
    const { group, ...fields } = job;
    const key = {
      ...SHARED_QUEUE_KEY,
      target: 'xcron://shop',
      app: 'shop',
      jobType: 'mail',
      kind: 'first_attempt',
      ...fields,
    };
    for (let left = count; left > 0; left -= 1) {
      const id = jobs.push({ name, job });
      queues.put(key, { dueAtMs: id, taskId: String(id) as TaskId, run: null, group });
    }
  }
  /** Starts jobs. Those whose name is in `slow` keep running, and the others end at once. */
  function start(count: number, slow = ''): string {
    let names = '';
    while (names.length < count) {
      const run = queues.take();
      if (run === null) break;
      const { name, job } = jobs[Number(run.position.taskId) - 1];
      const share = queues.shares.acquire(run.key.app, run.key.jobType, job.group);
      queues.shares.onStarted(share, job.lane === 'failing', job.kind === 'retry');
      names += name;
      if (slow.includes(name)) continue;
      queues.shares.onEnded(share, job.lane === 'failing');
      queues.shares.release(share);
    }
    return names;
  }
  return { queues, add, start };
}

test('Q10: the most urgent priority starts first, across job types and groups', () => {
  const { add, start } = setUp();
  add('c', { priority: 5 }, 2);
  add('b', { jobType: 'export', group: 'x' }, 2);
  add('a', { priority: 1, group: 'y' }, 3);
  assert.equal(start(9, 'abc'), 'aaabbcc');
});

test('Q10: a priority that cannot start holds back no other', () => {
  const { add, start } = setUp({ blockerOf: ({ limit }) => (limit === null ? null : 'limit_concurrency') });
  add('a', { priority: 1, limit: 'full' }, 2);
  add('b', { priority: 5 }, 2);
  assert.equal(start(9), 'bb');
});

test('Q10: a priority does not act across apps', () => {
  const { add, start } = setUp();
  add('a', { priority: 1 }, 3);
  add('b', { priority: 5, target: 'xcron://wiki', app: 'wiki' }, 3);
  assert.equal(start(6), 'ababab');
});

for (const [level, jobOf] of [
  ['job type', (name: string) => ({ jobType: name })],
  ['group', (name: string) => ({ group: name })],
] as const) {
  test(`Q10: the ${level} with the fewest running jobs starts next`, () => {
    const { add, start } = setUp();
    add('s', jobOf('slow'), 3);
    add('q', jobOf('quick'), 4);
    assert.equal(start(7, 's'), 'sqqqqss');
  });

  test(`Q10: ties take turns, and a new ${level} waits at most one round`, () => {
    const { add, start } = setUp();
    for (const name of 'abc') add(name, jobOf(name), 5);
    assert.equal(start(4), 'abca');
    add('d', jobOf('d'));
    assert.equal(start(6), 'bcadbc');
  });
}

test('Q10: a job type gets no more slots for having more groups, and the jobs without a group form one', () => {
  const { add, start } = setUp();
  add('u', {}, 3);
  for (const name of 'ab') add(name, { group: name }, 3);
  add('x', { jobType: 'export' }, 6);
  assert.equal(start(8, 'uabx'), 'uxaxbxux');
});

test('Q10: urgent retries get half of the slots while first attempts wait, and then all of them', () => {
  for (const slow of ['', 'rf']) {
    const { add, start } = setUp();
    add('r', { kind: 'retry', lane: 'failing', priority: 1 }, 5);
    add('f', {}, 2);
    assert.equal(start(7, slow), 'rfrfrrr');
  }
});

test('Q10: a less urgent job does not start while the rows of an urgent one are loading', () => {
  let finishLoad = (): void => {};
  let isLoaded = false;
  const { queues, add, start } = setUp({
    isLoaded: ({ taskId }) => isLoaded || taskId === '1',
    load(_, done) {
      finishLoad = done;
    },
  });
  add('b', {});
  add('a', { priority: 1 });
  assert.equal(start(2), '');
  queues.loadMissingRows();
  assert.equal(queues.hasReady, false);
  isLoaded = true;
  finishLoad();
  queues.advance(1_000_001);
  assert.equal(start(2), 'ab');
});

test('Q10: a queue whose runs never start loses its precedence', () => {
  const { queues, add } = setUp();
  add('a', { priority: 1 }, 1_000);
  add('b', {});
  const priorities = Array.from({ length: 100 }, () => queues.take()?.key.priority);
  assert.ok(priorities.includes(3));
});

test('the groups past the limit share a list and are counted, and empty groups free their place', () => {
  const { queues, add, start } = setUp();
  for (let group = 0; group < GROUPS_PER_TYPE_MAX; group += 1) add('g', { group: String(group) }, 2);
  assert.equal(queues.groupOverflows, 0);
  add('x', { group: 'x' });
  add('y', { group: 'y' });
  assert.deepEqual([queues.groupOverflows, queues.queueCount], [2, 1]);
  assert.equal(start(Infinity), `${'g'.repeat(GROUPS_PER_TYPE_MAX)}x${'g'.repeat(GROUPS_PER_TYPE_MAX)}y`);
  add('z', { group: 'z' });
  assert.equal(queues.groupOverflows, 2);
});
