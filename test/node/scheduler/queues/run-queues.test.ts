import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type QueuedRef,
  type QueueKey,
  type QueuePosition,
  SHARED_QUEUE_KEY,
} from '../../../../src/node/scheduler/queues/queue-key.ts';
import { type QueuePolicy, RunQueues } from '../../../../src/node/scheduler/queues/run-queues.ts';
import { createRandom } from '../../../../src/sim/random.ts';
import { compareDuePositions } from '../../../../src/store/state/positions.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';

const key = (target: string, more: Partial<QueueKey> = {}): QueueKey => ({
  ...SHARED_QUEUE_KEY,
  kind: 'first_attempt',
  target,
  ...more,
});
const due = (task: number, dueAtMs = 0): QueuePosition => ({ dueAtMs, taskId: String(task) as TaskId, run: null });

function createQueues(gates: Partial<QueuePolicy> = {}, queuesMax = 100) {
  const open: QueuePolicy = {
    blockerOf: () => null,
    priorityOf: () => 'backlog',
    admits: () => true,
    reservedPerSecond: () => 1,
    hasPreclaimSlot: () => true,
    isLoaded: () => true,
    load: () => assert.fail('all rows are loaded'),
    causeOf: (_, reason) => ({ reason: reason === 'target_down' ? 'circuit_breaker' : reason, name: null }),
    waits: { onQueued() {}, onDequeued() {} },
  };
  return new RunQueues({ ...open, ...gates }, queuesMax);
}

/** Runs one turn, and returns the tasks in the order in which they are served. */
function drain(queues: RunQueues, nowMs = 0, onTaken = () => {}): readonly number[] {
  queues.advance(nowMs);
  const taken: number[] = [];
  for (let run = queues.take(); run !== null; run = queues.take()) {
    taken.push(Number(run.position.taskId));
    onTaken();
  }
  return taken;
}

test('after any puts, moves and removals, a queue behaves like a sorted list (Q2)', () => {
  const random = createRandom(1, 'queues');
  const queues = createQueues();
  const model = new Map<string, QueuePosition>();
  // Both halves of a 63-bit id matter, and so does the top bit of the low one.
  const taskIds = Array.from({ length: 3_000 }, (_, at) =>
    String((BigInt(at % 50) << 56n) + BigInt(at) * 0x7654321n + 1n),
  );
  for (let step = 0; step < 40_000; step += 1) {
    const position = {
      dueAtMs: random.below(100),
      taskId: random.pick(taskIds) as TaskId,
      run: random.below(2) || null,
    };
    const id = `${position.taskId}/${position.run}`;
    assert.deepEqual(queues.find(position.taskId, position.run)?.position, model.get(id));
    if (random.chance(0.7)) {
      queues.put(key('http://a'), position);
      model.set(id, position);
    } else {
      queues.remove(position.taskId, position.run);
      model.delete(id);
    }
  }
  const sorted = [...model.values()].sort(compareDuePositions);
  assert.equal([...queues.list(49)][0]?.depth, sorted.filter(({ dueAtMs }) => dueAtMs <= 49).length);
  queues.advance(100);
  assert.deepEqual(
    sorted.map(() => queues.take()?.position),
    sorted,
  );
  assert.deepEqual([queues.size, queues.queueCount], [0, 0]);
});

test('a queued run is not served before it is due, even after a backward clock step', () => {
  const queues = createQueues();
  queues.put(key('http://a'), due(1, 500));
  queues.advance(600);
  assert.deepEqual([drain(queues, 499), queues.nextDueAtMs, drain(queues, 500)], [[], 500, [1]]);
});

test('namespaces are served round robin, and so are the queues within a namespace', () => {
  const queues = createQueues();
  for (const task of [11, 12]) queues.put(key('http://a'), due(task));
  for (const task of [21, 22]) queues.put(key('http://b'), due(task));
  for (const task of [31, 32]) queues.put(key('http://c', { namespace: 'shop' }), due(task));
  assert.deepEqual(drain(queues), [11, 31, 21, 32, 12, 22]);
});

for (const [blocker, keyOf] of [
  ['target_concurrency', (namespace: string) => key('http://a', { namespace })],
  ['rate_limit', (namespace: string, task: number) => key(`http://${task}`, { namespace, limit: 'mail' })],
] as const)
  test(`freed slots are assigned round robin among namespaces that are blocked by ${blocker} (Q4)`, () => {
    let free = 0;
    const queues = createQueues({ blockerOf: () => (free > 0 ? null : blocker) });
    for (let task = 100; task < 150; task += 1) queues.put(keyOf('large', task), due(task));
    for (const task of [1, 2, 3]) queues.put(keyOf('small', task), due(task));
    assert.deepEqual([drain(queues), queues.hasReady], [[], false]);
    const served = Array.from({ length: 6 }, () => {
      free = 1;
      queues.wake('http://a');
      assert.equal(queues.hasReady, true);
      return drain(queues, 0, () => (free -= 1));
    });
    assert.deepEqual(
      served
        .flat()
        .filter((task) => task < 100)
        .sort(),
      [1, 2, 3],
    );
  });

/** Queues whose rows are loaded on `finishLoads`. A prefetch skips the tasks from 100 on, and the cache holds two of them. */
function createLoadingQueues(gates: Partial<QueuePolicy> = {}) {
  const small = new Set<number>();
  const largeReads: number[] = [];
  const requests: number[][] = [];
  const loads: (() => void)[] = [];
  const toTasks = (positions: readonly QueuedRef[]) => positions.map(({ taskId }) => Number(taskId));
  const queues = createQueues({
    ...gates,
    isLoaded: ({ taskId }) => small.has(Number(taskId)) || largeReads.slice(-2).includes(Number(taskId)),
    load(positions, done, needed = []) {
      requests.push(toTasks(positions));
      loads.push(() => {
        for (const task of toTasks(positions)) if (task < 100) small.add(task);
        largeReads.push(...toTasks(needed));
        done();
      });
    },
  });
  function finishLoads(): void {
    queues.loadMissingRows();
    for (const finish of loads.splice(0)) finish();
  }
  /** Runs turns for as long as the queues ask for one. */
  function settle(onTaken?: () => void): readonly number[] {
    const taken: number[] = [];
    for (let turn = 0; turn === 0 || queues.hasReady; turn += 1) {
      assert.ok(turn < 1_000, 'the turns spin (Q6)');
      taken.push(...drain(queues, 0, onTaken));
      finishLoads();
    }
    return taken;
  }
  return { queues, largeReads, requests, finishLoads, settle };
}

const LARGE_TASKS = Array.from({ length: 80 }, (_, at) => 100 + at);

test('a run stays queued until its task is loaded, and a prefetch asks for all heads first (Q3)', () => {
  const { queues, requests, finishLoads } = createLoadingQueues();
  for (const task of [3, 1, 2]) queues.put(key('http://a'), due(task));
  queues.put(key('http://b'), due(4));
  assert.deepEqual(drain(queues), []);
  finishLoads();
  assert.deepEqual(requests, [[1, 4, 2, 3]]);
  assert.deepEqual(drain(queues), [1, 4, 2, 3]);
});

test('large heads that are due at once are each read once, and a small head does not wait for them', () => {
  const { queues, largeReads, finishLoads, settle } = createLoadingQueues();
  for (const task of LARGE_TASKS) queues.put(key(`http://${task}`), due(task));
  assert.deepEqual(drain(queues), []);
  finishLoads();
  queues.put(key('http://small'), due(1));
  const taken = settle();
  assert.ok(taken.indexOf(1) <= 1, `the small head came at ${taken.indexOf(1)}`);
  assert.deepEqual(taken.toSpliced(taken.indexOf(1), 1), LARGE_TASKS);
  assert.deepEqual(largeReads, LARGE_TASKS);
});

for (const cause of ['target_concurrency', 'rate_limit', 'node_concurrency'] as const)
  test(`large heads are not read while they are held back by ${cause}, which began after their miss`, () => {
    let free = 1;
    const { queues, largeReads, settle } = createLoadingQueues(
      cause === 'node_concurrency' ? { admits: () => free > 0 } : { blockerOf: () => (free > 0 ? null : cause) },
    );
    for (const task of LARGE_TASKS) queues.put(key(`http://${task}`, { limit: 'mail' }), due(task));
    const taken: number[] = [];
    for (let round = 1; round <= LARGE_TASKS.length; round += 1) {
      taken.push(...settle(() => (free -= 1)));
      assert.equal(taken.length, round);
      assert.deepEqual(largeReads, taken);
      free = 1;
      queues.wakeWhere(() => true);
    }
  });

test("a job that gives way to a large job waits for that one's rows, but not for large callbacks (Q10)", () => {
  const { queues, finishLoads, settle } = createLoadingQueues();
  for (const task of LARGE_TASKS) queues.put(key(`http://${task}`), due(task));
  assert.deepEqual(drain(queues), []);
  finishLoads();
  queues.put(key('xcron://mail', { app: 'mail', jobType: 'small' }), due(1));
  queues.put(key('xcron://mail', { app: 'mail', jobType: 'large', priority: 1 }), due(999));
  const taken = settle();
  assert.ok(taken.indexOf(999) < taken.indexOf(1) && taken.indexOf(1) < 8, taken.join());
});

test('the number of queues is bounded, and a backlog that is loaded in bulk leaves queues for other runs (Q7)', () => {
  const queues = createQueues({}, 10);
  for (let task = 1; task <= 100; task += 1) queues.put(key(`http://${task}`), due(task), 'bulk');
  assert.equal(queues.put(key('http://healthy'), due(101)).target, 'http://healthy');
  for (let task = 200; task < 300; task += 1)
    queues.put(key('http://a', { namespace: `n${task}` }), due(task), 'blocked');
  assert.equal(queues.queueCount, 21);
  assert.equal(new Set(drain(queues)).size, 201);
});

test('claiming runs in advance skips a target without free slots until one is freed', () => {
  let isFull = true;
  const queues = createQueues({ hasPreclaimSlot: ({ target }) => target !== 'http://a' || !isFull });
  queues.put(key('http://a'), due(1, 100));
  queues.put(key('http://b'), due(2, 200));
  assert.deepEqual([queues.takeForPreclaim(300)?.position.taskId, queues.takeForPreclaim(300)], ['2', null]);
  isFull = false;
  queues.wake('http://a');
  queues.advance(0);
  assert.equal(queues.takeForPreclaim(300)?.position.taskId, '1');
});

test('job types leave queues for other targets, worker names and namespaces (Q7)', () => {
  const queues = createQueues();
  const put = (task: number, target: string, namespace: string) =>
    queues.put(key(target, { namespace, app: target.slice('xcron://'.length), jobType: `job${task}` }), due(task))
      .jobType;
  for (let task = 1; task <= 2_000; task += 1) put(task, 'xcron://a.noisy', 'noisy');
  assert.equal(queues.queueCount, 1_001);
  for (let task = 2_001; task <= 25_000; task += 1) put(task, `xcron://b${task % 30}.noisy`, 'noisy');
  assert.equal(queues.queueCount, 10_031);
  assert.equal(put(25_001, 'xcron://a.quiet', 'quiet'), 'job25001');
  assert.equal(queues.put(key('https://a.example'), due(25_002)).target, 'https://a.example');
  assert.equal(drain(queues).length, 25_002);
  assert.equal(put(1, 'xcron://a.noisy', 'noisy'), 'job1');
});

test('when no queue can be opened, the head of the shared queue does not wait for itself (Q7, Q9)', () => {
  const queues = createQueues();
  const from = queues.put(SHARED_QUEUE_KEY, due(3));
  queues.advance(0);
  assert.deepEqual([queues.hasWaitingRuns('billing'), queues.hasWaitingRuns('billing', from)], [true, false]);
});
