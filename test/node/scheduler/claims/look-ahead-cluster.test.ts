import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FeedEvent } from '../../../../src/node/observability/events/feed-event.ts';
import { LOOK_AHEAD_MAX_MS } from '../../../../src/node/scheduler/limits.ts';
import type { TaskView } from '../../../../src/node/service/reads/task-views.ts';
import type { Execution } from '../../../../src/tasks/execution.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  transferLeadership,
} from '../../../harness/cluster-actions.ts';
import type { ClusterNode, MemoryCluster } from '../../../harness/memory-cluster.ts';
import { type VirtualTime, withSteppedCluster } from '../../../harness/stepped-cluster.ts';

/** Runs `work` with three nodes that use the maximum look-ahead. */
const withLookAhead = (work: (cluster: MemoryCluster, time: VirtualTime) => Promise<void>): Promise<void> =>
  withSteppedCluster(work, LOOK_AHEAD_MAX_MS);

const inMs = (time: VirtualTime, ms: number): string => new Date(time.nowMs() + ms).toISOString();
const YEARLY = '0 0 1 1 *';

/** Reads an execution from the local state of a node, which need not be the leader. */
const executionOf = ({ state }: ClusterNode, taskId: TaskId, run = 1): Promise<Execution | undefined> =>
  state.readExecution(taskId, run);

async function waitForPreclaim(cluster: MemoryCluster, time: VirtualTime, taskId: TaskId): Promise<Execution> {
  let execution: Execution | undefined;
  await time.until(
    async () => {
      execution = await executionOf(followerOf(cluster), taskId);
      return execution?.state === 'held';
    },
    () => 'it is not claimed ahead of its time',
  );
  assert.ok(execution !== undefined);
  assert.ok((execution.attempts[0]?.claimedAtMs ?? 0) < execution.scheduledAtMs);
  return execution;
}

const waitForState = (
  cluster: MemoryCluster,
  time: VirtualTime,
  taskId: TaskId,
  state: Execution['state'],
  run = 1,
): Promise<void> =>
  time.until(
    async () => (await executionOf(followerOf(cluster), taskId, run))?.state === state,
    async () => JSON.stringify(await executionOf(followerOf(cluster), taskId, run)),
  );

const sentOf = (cluster: MemoryCluster, taskId: TaskId) =>
  cluster.sent.filter(({ request }) => request.taskId === taskId);

test('a run is claimed by the leader before it is due, and is sent once at its due time', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(followerOf(cluster), inMs(time, 2_000)));
    const { attempts, scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    assert.equal(attempts[0]?.nodeId, leaderOf(cluster).nodeId);
    await waitForState(cluster, time, taskId, 'succeeded');
    const [sent] = sentOf(cluster, taskId);
    assert.equal(sent?.nodeId, attempts[0]?.nodeId);
    assert.ok((sent?.atMs ?? 0) >= scheduledAtMs);
    assert.equal(sentOf(cluster, taskId).length, 1);
  }));

test('a preclaimed run that is stopped is never sent, and the next one is', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(followerOf(cluster), '@every 3s'));
    const { scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    committedTaskIdOf(await followerOf(cluster).node.submit({ type: 'CancelRun', taskId, run: 1, version: null }, by));
    await waitForState(cluster, time, taskId, 'succeeded', 2);
    assert.equal((await executionOf(followerOf(cluster), taskId))?.cancelledBy, by.by);
    assert.deepEqual(
      sentOf(cluster, taskId).map(({ request }) => request.scheduledAtMs),
      [scheduledAtMs + 3_000],
    );
  }));

test('runs claimed in advance are still sent after the leader is killed, and no due time is missed', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(followerOf(cluster), '* * * * * *'));
    await time.until(
      () => cluster.sent.length >= 1,
      () => 'it does not fire',
    );
    const term = leaderOf(cluster).node.status().term;
    leaderOf(cluster).kill();
    await time.until(
      () => cluster.sent.some(({ request }) => request.term > term),
      () => 'it does not fire under the next leader',
    );
    const seconds = [...new Set(sentOf(cluster, taskId).map(({ request }) => request.scheduledAtMs))].sort(
      (a, b) => a - b,
    );
    for (const [at, second] of seconds.entries()) assert.equal(second, (seconds[0] ?? 0) + at * 1_000);
  }));

test('when a node that claimed a run in advance is killed, another node sends the run with the same id', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), inMs(time, 2_500)));
    const { attempts, executionId } = await waitForPreclaim(cluster, time, taskId);
    cluster
      .nodes()
      .find(({ nodeId }) => nodeId === attempts[0]?.nodeId)
      ?.kill();
    await waitForState(cluster, time, taskId, 'succeeded');
    assert.deepEqual([...new Set(sentOf(cluster, taskId).map(({ request }) => request.executionId))], [executionId]);
  }));

test('after a leadership transfer, the new leader sends a run that was claimed in advance, once and on time', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), inMs(time, 2_500)));
    const { scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    await transferLeadership(cluster);
    await waitForState(cluster, time, taskId, 'succeeded');
    const sent = sentOf(cluster, taskId);
    assert.deepEqual(
      sent.map(({ nodeId, request }) => [nodeId, request.attempt]),
      [[leaderOf(cluster).nodeId, 1]],
    );
    const lateMs = (sent[0]?.atMs ?? 0) - scheduledAtMs;
    assert.ok(lateMs >= 0 && lateMs < 20, `${lateMs} ms late`);
  }));

test('changing the schedule cancels a run that was claimed in advance, which is then not sent', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), inMs(time, 2_000)));
    const { scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    const changes = { schedule: YEARLY };
    committedTaskIdOf(
      await followerOf(cluster).node.submit({ type: 'UpdateTask', taskId, version: null, changes }, by),
    );
    assert.ok(time.nowMs() < scheduledAtMs, 'the run is not due yet');
    await waitForState(cluster, time, taskId, 'cancelled');
    const later = committedTaskIdOf(
      await submitCreateTask(leaderOf(cluster), new Date(scheduledAtMs + 300).toISOString()),
    );
    await waitForState(cluster, time, later, 'succeeded');
    assert.deepEqual(sentOf(cluster, taskId), []);
  }));

test('a pause releases a run that was claimed in advance, and after a resume it is sent on time as the first attempt', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), inMs(time, 2_500)));
    const { scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    committedTaskIdOf(await followerOf(cluster).node.submit({ type: 'PauseTask', taskId, version: null }, by));
    await waitForState(cluster, time, taskId, 'waiting');
    committedTaskIdOf(await followerOf(cluster).node.submit({ type: 'ResumeTask', taskId, version: null }, by));
    assert.ok(time.nowMs() < scheduledAtMs, 'the run is not due yet');
    await waitForState(cluster, time, taskId, 'succeeded');
    const [sent] = sentOf(cluster, taskId);
    assert.ok((sent?.atMs ?? 0) >= scheduledAtMs);
    assert.equal(sent?.request.attempt, 1);
  }));

test('pausing all scheduling also stops runs that were claimed in advance (I6)', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), inMs(time, 2_000)));
    const { scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    const { node } = followerOf(cluster);
    assert.deepEqual(await node.operate({ type: 'pause-scheduling' }, by, null), { outcome: 'done', changed: true });
    const paused = cluster.sent.length;
    await time.until(
      () => time.nowMs() > scheduledAtMs,
      () => 'time stands still',
    );
    assert.equal(cluster.sent.length, paused);
    await node.operate({ type: 'resume-scheduling' }, by, null);
    await waitForState(cluster, time, taskId, 'succeeded');
  }));

test('a stopping node immediately releases the runs that it claimed in advance, and another node sends them', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), inMs(time, 2_500)));
    const { attempts, scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    const holder = cluster.nodes().find(({ nodeId }) => nodeId === attempts[0]?.nodeId);
    await holder?.node.stop();
    assert.ok(time.nowMs() < scheduledAtMs, 'the node waited for the due time of its preclaim');
    holder?.kill();
    await waitForState(cluster, time, taskId, 'succeeded');
    assert.deepEqual(
      sentOf(cluster, taskId).map(({ nodeId }) => nodeId === holder?.nodeId),
      [false],
    );
  }));

/** Returns a client's view through a follower: the task, its runs, and the runs in progress. */
async function readClientView(cluster: MemoryCluster, taskId: TaskId) {
  const { node } = followerOf(cluster);
  const task = await node.read('task', taskId);
  assert.ok(task.ok && task.value !== undefined);
  const [tasks, listed, one, running, soonest] = await Promise.all([
    node.read('taskViews', { tasks: [task.value], runs: 5 }),
    node.read('executions', { taskId, after: null, limit: 5 }),
    node.read('execution', { taskId, run: 1 }),
    node.read('running'),
    node.read('soonestTasks', { filter: {}, after: null, limit: 5 }),
  ]);
  assert.ok(tasks.ok && listed.ok && one.ok && running.ok && soonest.ok);
  const [{ task: shown, runs }] = tasks.value as [TaskView];
  return {
    nextAtMs: shown.nextAtMs,
    counts: [shown.runCount, shown.openRuns.length, runs.length, listed.value?.length],
    isFound: one.value !== undefined,
    running: running.value.runs.length,
    next: soonest.value.rows.map(({ task }) => task.taskId),
  };
}

test('a run claimed in advance is invisible to clients until its due time, and shown as in flight afterwards', () =>
  withLookAhead(async (cluster, time) => {
    const received: FeedEvent[] = [];
    const { feed } = followerOf(cluster).node;
    const reader = {
      wants: () => true,
      gap() {},
      ended() {},
      events: (events: readonly FeedEvent[]) => received.push(...events),
    };
    assert.ok(feed.subscribe('now', reader).ok);
    cluster.setTargetStatus(null);
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), inMs(time, 2_500)));
    const { scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    const before = await readClientView(cluster, taskId);
    assert.ok(time.nowMs() < scheduledAtMs, 'the run is not due yet');
    const counts = [0, 0, 0, 0];
    assert.deepEqual(before, { nextAtMs: scheduledAtMs, counts, isFound: false, running: 0, next: [taskId] });
    const kinds = (): string[] => received.filter((event) => event.taskId === taskId).map(({ kind }) => kind);
    assert.deepEqual(kinds(), ['TaskCreated']);
    await time.until(
      () => sentOf(cluster, taskId).length === 1 && kinds().length === 2,
      () => JSON.stringify(kinds()),
    );
    assert.deepEqual(kinds(), ['TaskCreated', 'ExecutionClaimed']);
    assert.equal(JSON.parse(received.at(-1)?.text ?? '').at, new Date(scheduledAtMs).toISOString());
    const after = await readClientView(cluster, taskId);
    assert.deepEqual(after, { nextAtMs: null, counts: [1, 1, 1, 1], isFound: true, running: 1, next: [] });
  }));

test('a task that is cancelled after its next run was claimed in advance shows no run and sends nothing', () =>
  withLookAhead(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), inMs(time, 2_000)));
    const { scheduledAtMs } = await waitForPreclaim(cluster, time, taskId);
    committedTaskIdOf(await followerOf(cluster).node.submit({ type: 'CancelTask', taskId, version: null }, by));
    assert.ok(time.nowMs() < scheduledAtMs, 'the run is not due yet');
    await time.until(
      () => time.nowMs() > scheduledAtMs,
      () => 'time stands still',
    );
    const { counts, isFound } = await readClientView(cluster, taskId);
    assert.deepEqual({ counts, isFound }, { counts: [0, 0, 0, 0], isFound: false });
    assert.deepEqual(sentOf(cluster, taskId), []);
  }));
