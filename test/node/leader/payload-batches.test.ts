import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { SuccessMonitor } from '../../../src/node/leader/alerts/success-monitor.ts';
import { reclaimLostClaims } from '../../../src/node/leader/failover.ts';
import { Replanner } from '../../../src/node/leader/replanner.ts';
import { createRetention } from '../../../src/node/leader/retention/retention.ts';
import type { ProposalCallback } from '../../../src/node/replication/proposal-queue.ts';
import type { Replica } from '../../../src/node/replication/replica.ts';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { collectEntityRefs, type LogDecision } from '../../../src/tasks/log/entry.ts';
import { decideOutcome } from '../../../src/tasks/runs/outcome.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { openMemoryProjection } from '../../sim/memory/memory-projection.ts';
import { draft, responseOutcome, Scenario } from '../../tasks/scenario.ts';

const TASKS = 14;
const DAY_MS = 86_400_000;
/** Six of the large bodies fill a batch. */
const CASES = [
  { size: 'large', body: `"€${'x'.repeat(740_000)}"`, tasksPerEntry: [6, 6, 2] },
  { size: 'small', body: '{}', tasksPerEntry: [TASKS] },
];
const { signal } = new AbortController();

/** Creates a leader's state. As in a real node, the decisions of one turn share an entry. */
async function createLeaderState(body: string, changes: Partial<TaskDraft>, prepare: (given: Scenario) => void) {
  const given = new Scenario();
  for (let count = 0; count < TASKS; count += 1)
    prepare(given.create({ ...changes, callback: { ...draft().callback, body } }));
  const projection = openMemoryProjection();
  for (const [at, content] of given.entries.entries()) await applyToProjection(projection, at + 1, content);
  const tasksPerEntry: number[] = [];
  const pending: { readonly decision: LogDecision; readonly settle: ProposalCallback }[] = [];
  async function commit(): Promise<void> {
    const proposals = pending.splice(0);
    assert.ok(given.apply(...proposals.map(({ decision }) => decision)).every(({ applied }) => applied));
    const content = given.entries.at(-1) ?? assert.fail();
    const taskIds = new Set(collectEntityRefs(content).flatMap((ref) => (ref.kind === 'task' ? ref.taskId : [])));
    if (taskIds.size > 0) tasksPerEntry.push(taskIds.size);
    await applyToProjection(projection, given.entries.length, content);
    for (const { settle } of proposals) settle({ kind: 'applied', index: given.entries.length });
  }
  const replica = {
    propose(decision: LogDecision, settle: ProposalCallback) {
      if (pending.push({ decision, settle }) === 1) setImmediate(commit);
    },
  } as unknown as Replica;
  const clock = { ...systemClock, nowMs: () => given.nowMs };
  return { given, tasksPerEntry, options: { projection, replica, clock, planner: schedulePlanner } };
}

type LeaderState = Awaited<ReturnType<typeof createLeaderState>>;

async function runRetention({ given, options }: LeaderState, name: string): Promise<void> {
  const { services } = createRetention({
    ...options,
    firstDelayMs: 0,
    stopSignal: signal,
    isClockReliable: () => true,
    checkedTimeMs: () => given.nowMs,
  });
  await services.find((service) => service.name === name)?.run(signal);
}

function claim(given: Scenario): void {
  given.at(given.task.nextAtMs ?? 0).claim();
}

const endRun = (status: number) => (given: Scenario) => {
  claim(given);
  given.outcome(1, responseOutcome(status));
};

for (const { size, body, tasksPerEntry } of CASES) {
  test(`retention deletes ${size} tasks in entries that are bounded in bytes (I10)`, async () => {
    const state = await createLeaderState(body, {}, (given) => given.when({ type: 'CancelTask', version: null }));
    state.given.after(8 * DAY_MS);
    await runRetention(state, 'retention');
    assert.deepEqual(state.tasksPerEntry, tasksPerEntry);
    assert.equal(state.given.state.tasks.size, 0);
  });

  test(`retention deletes the old dead letters of ${size} tasks in entries that are bounded in bytes (I10)`, async () => {
    const state = await createLeaderState(body, {}, endRun(404));
    state.given.after(31 * DAY_MS);
    await runRetention(state, 'retention');
    assert.deepEqual(state.tasksPerEntry, tasksPerEntry);
  });

  test(`retention deletes the old runs of ${size} tasks in entries that are bounded in bytes (I10)`, async () => {
    const state = await createLeaderState(body, { history: { ageMs: DAY_MS } }, endRun(200));
    state.given.after(2 * DAY_MS);
    await runRetention(state, 'retention');
    assert.deepEqual(state.tasksPerEntry, tasksPerEntry);
  });

  test(`the lost claims of ${size} tasks are reclaimed in entries that are bounded in bytes (I10)`, async () => {
    const state = await createLeaderState(body, {}, claim);
    const reclaimed = await reclaimLostClaims({
      ...state.options,
      decideResult: (task, execution) =>
        decideOutcome(task, execution, { kind: 'lost' }, { nowMs: state.given.nowMs, random: 0.5 }),
      isLost: () => true,
      onAttemptLost() {},
    });
    assert.equal(reclaimed, TASKS);
    assert.deepEqual(state.tasksPerEntry, tasksPerEntry);
  });

  test(`${size} tasks are replanned in entries that are bounded in bytes (I10)`, async () => {
    const state = await createLeaderState(body, { schedule: '0 9 * * *', timezone: 'Europe/Berlin' }, () => {});
    const nextFireMs: typeof schedulePlanner.nextFireMs = (...args) =>
      (schedulePlanner.nextFireMs(...args) ?? 0) + 3_600_000;
    const planner = { ...schedulePlanner, tzdata: 'newer', nextFireMs };
    const counts: number[] = [];
    await new Replanner({ ...state.options, planner, replanned: ({ tasks }) => counts.push(tasks) }).run(signal);
    assert.deepEqual(counts, [TASKS]);
    assert.deepEqual(state.tasksPerEntry, tasksPerEntry);
  });

  test(`the success deadlines of ${size} tasks are checked in entries that are bounded in bytes (I10)`, async () => {
    const state = await createLeaderState(body, { schedule: '0 9 * * *', expect: { withinMs: 60_000 } }, () => {});
    state.given.after(DAY_MS / 2);
    await new SuccessMonitor({ ...state.options, appendNotifications: (decision) => decision }).run(signal);
    assert.deepEqual(state.tasksPerEntry, tasksPerEntry);
  });
}
