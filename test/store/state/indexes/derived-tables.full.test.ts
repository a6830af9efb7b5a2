import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import Database from 'better-sqlite3';
import { schedulePlanner } from '../../../../src/node/scheduler/schedule-planner.ts';
import { computeForecast } from '../../../../src/node/service/reads/forecast.ts';
import type { MissedDueTimes } from '../../../../src/store/state/projection-protocol.ts';
import { verifyStateFile } from '../../../../src/store/state/projection-verify.ts';
import type { MissedRunsCursor } from '../../../../src/store/state/queries/failures.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { TASK_HISTORY_RECORDS_MAX } from '../../../../src/tasks/limits.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { createReadOracle, type ProjectionReadMethods, readAllPages } from '../../../contract/projection-queries.ts';
import { createMemoryQueries } from '../../../sim/memory/memory-projection-queries.ts';
import { responseOutcome, Scenario, START_MS } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => removeDirectory(directory));

function scenarioWithMisfires(): Scenario {
  const given = new Scenario().create({ name: 'one', tags: ['"DueTimesSkipped"'] });
  for (let outage = 0; outage < 3; outage += 1) {
    given.after(600_000).claim();
    given.outcome(given.task.runCount, responseOutcome(200));
  }
  return given;
}

async function write(given: Scenario): Promise<void> {
  const projection = await openManualFlushProjection(directory);
  for (const [at, content] of given.entries.entries())
    if (at + 1 > projection.appliedIndex) await applyToProjection(projection, at + 1, content);
  await projection.close();
}

async function countMissed(): Promise<number> {
  const projection = await openManualFlushProjection(directory);
  const found = await projection.newestMissed(null, 100);
  await projection.close();
  return found.length;
}

function execSql(sql: string): void {
  const database = new Database(groupPaths(directory).state);
  database.exec(sql);
  database.close();
}

for (const [what, sql] of [
  ['written by an older xcron', "DROP TABLE missed; DELETE FROM meta WHERE name = 'missed_runs_index'"],
  [
    'later modified by an older xcron',
    "DELETE FROM missed; UPDATE meta SET value = '1' WHERE name = 'missed_runs_index'",
  ],
] as const) {
  test(`the table of missed due times is rebuilt for a state file ${what}`, async () => {
    const given = scenarioWithMisfires();
    await write(given);
    execSql(sql);
    assert.equal(await countMissed(), 3);
    // The table now exists, and later entries must update it.
    given.after(600_000).claim();
    await write(given);
    assert.equal(await countMissed(), 4);
  });
}

test('a rebuild finds the same overdue runs of paused tasks as the writes do', async () => {
  const given = new Scenario();
  for (const [schedule, afterMs] of [
    ['* * * * *', 600_000],
    ['* * * * *', 1_000],
    [new Date(START_MS + 700_000).toISOString(), 600_000],
  ] as const) {
    given.create({ schedule });
    for (const type of ['PauseTask', 'ResumeTask'] as const) assert.equal(given.when({ type, version: null }), null);
    assert.equal(given.after(afterMs).when({ type: 'PauseTask', version: null }), null);
  }
  await write(given);
  for (const sql of [
    '',
    "DELETE FROM missed; UPDATE meta SET name = 'missed_index' WHERE name = 'missed_runs_index'",
  ]) {
    execSql(sql);
    const projection = await openManualFlushProjection(directory);
    const found = await projection.newestMissed(null, 100);
    await projection.close();
    const spans = found.map(({ fromMs, throughMs }) => [fromMs - START_MS, throughMs - START_MS]);
    assert.deepEqual(spans, [[60_000, 589_999]]);
  }
});

for (const name of [null, 'named'])
  test(`the verification expects the overdue runs of a paused task with the name ${name}`, async () => {
    const given = new Scenario().create({ name });
    assert.equal(given.after(600_000).when({ type: 'PauseTask', version: null }), null);
    await write(given);
    const countCorrupt = (): number => verifyStateFile(groupPaths(directory).state).corruptRows;
    assert.equal(countCorrupt(), 0);
    execSql('DELETE FROM missed');
    assert.equal(countCorrupt(), 1);
  });

test('the table of missed due times is not rebuilt when it is up to date', async () => {
  await write(scenarioWithMisfires());
  execSql('DELETE FROM missed');
  assert.equal(await countMissed(), 0);
});

test('a corrupt task definition does not prevent the table of missed due times from being rebuilt', async () => {
  await write(scenarioWithMisfires());
  execSql("DROP TABLE missed; UPDATE definitions SET definition = 'x' || definition");
  execSql("DELETE FROM meta WHERE name = 'missed_runs_index'");
  assert.equal(await countMissed(), 0);
});

test('missed due times are listed newest first, expire with the task’s event history, and are removed with their task', async () => {
  const given = new Scenario();
  const fireAt = (atMs: number) => {
    given.at(atMs).claim();
    given.outcome(given.task.runCount, responseOutcome(200));
  };
  const outage = () => fireAt(given.nowMs + 60_000);
  given.create({ schedule: '* * * * * *' });
  const first = given.taskId;
  outage();
  given.create({ schedule: '* * * * * *' });
  // Two tasks miss runs at the same instant. The first task's earlier misses then drop out of its event list.
  for (const taskId of [first, given.taskId]) {
    given.taskId = taskId;
    fireAt(START_MS + 180_000);
  }
  given.taskId = first;
  for (let time = 0; time < TASK_HISTORY_RECORDS_MAX - 1; time += 1) outage();
  const expected = await listAllMissed(createReadOracle(given.state));
  // The first task also keeps the record of its creation, and the second task has one miss.
  assert.equal(expected.length, TASK_HISTORY_RECORDS_MAX - 1 + 1);
  assert.deepEqual(await listMissedAfterFlush(given), expected);
  given.when({ type: 'CancelTask', version: null });
  const runs = [...given.state.executions.values()].filter(({ taskId }) => taskId === first).map(({ run }) => run);
  given.apply({ requires: [], events: [{ type: 'TaskRemoved', taskId: first, runs }], by: 'retention' });
  assert.equal((await listMissedAfterFlush(given)).length, 1);
});

const listAllMissed = (reads: Pick<ProjectionReadMethods, 'newestMissed'>) =>
  readAllPages<MissedDueTimes, MissedRunsCursor>(
    (below) => reads.newestMissed(below, 7),
    (missed) => missed,
  );

/**
 * Lists all missed due times, and asserts that a partly flushed projection returns the same list as a fully flushed
 * one.
 */
async function listMissedAfterFlush(given: Scenario): Promise<readonly MissedDueTimes[]> {
  const projection = await openManualFlushProjection(directory);
  for (const [at, content] of given.entries.entries()) {
    if (at + 1 <= projection.appliedIndex) continue;
    await applyToProjection(projection, at + 1, content);
    if (at === Math.floor(given.entries.length / 2)) await projection.flush();
  }
  const half = await listAllMissed(projection);
  await projection.flush();
  const inFile = await listAllMissed(projection);
  assert.deepEqual(half, inFile);
  await projection.close();
  return inFile;
}

const ONCE = { attempts: 1, backoffMs: 1_000, backoffMaxMs: 1_000 };

/** A scenario with seven tasks, three of which are failing at the end. */
function scenarioWithFailures(): Scenario {
  const given = new Scenario();
  const run = (...statuses: number[]) => {
    for (const status of statuses) {
      given.after(60_000).claim();
      given.outcome(given.task.runCount, { ...responseOutcome(status), endedAtMs: given.nowMs } as ReturnType<
        typeof responseOutcome
      >);
    }
  };
  given.create({ name: 'well', retry: ONCE });
  run(500, 200);
  given.create({ name: 'failed', retry: ONCE });
  run(200, 500, 500);
  given.create({ name: 'tried again' });
  run(200, 503);
  given.create({ name: 'cancelled', retry: ONCE });
  run(500);
  given.when({ type: 'CancelTask', version: null });
  given.create({ name: 'retried manually', retry: ONCE });
  run(500);
  given.when({ type: 'RetryRun', run: 1, version: null });
  given.claimAttempt(1);
  given.outcome(1, responseOutcome(200));
  // The first run ends after the second one, which had succeeded.
  given.create({ name: 'late response', retry: ONCE }).after(60_000).claim();
  given.after(60_000).claim();
  given.outcome(2, responseOutcome(200));
  given.outcome(1, responseOutcome(500));
  given.create({ name: 'failed later', retry: ONCE });
  run(500);
  return given;
}

async function listFailing(given: Scenario, flushed: boolean) {
  const projection = await openManualFlushProjection(directory);
  for (const [at, content] of given.entries.entries()) {
    if (at + 1 <= projection.appliedIndex) continue;
    await applyToProjection(projection, at + 1, content);
    if (flushed) await projection.flush();
  }
  await projection.flush();
  const found = await projection.newestFailing(null, 100);
  const [first] = found;
  const below = first === undefined ? [] : await projection.newestFailing(first, 100);
  await projection.close();
  return { found, below };
}

for (const flushed of [true, false]) {
  test(`a task is listed as failing until a later run succeeds, ${flushed ? 'with a flush for each entry' : 'all in one flush'}`, async () => {
    const given = scenarioWithFailures();
    const expected = createMemoryQueries(given.state).newestFailing(null, 100);
    const names = expected.map(({ taskId }) => given.state.task(taskId)?.definition.name);
    assert.deepEqual(names, ['failed later', 'tried again', 'failed']);
    const { found, below } = await listFailing(given, flushed);
    assert.deepEqual(found, expected);
    assert.deepEqual(below, expected.slice(1));
  });
}

test('the table of failing tasks is rebuilt from dead letters for a state file of an older xcron', async () => {
  const given = scenarioWithFailures();
  const { found } = await listFailing(given, false);
  const database = new Database(groupPaths(directory).state);
  database.exec("DROP TABLE failing; DELETE FROM meta WHERE name = 'failing_index'");
  database.close();
  const retriedTaskId = found[1]?.taskId;
  assert.deepEqual(
    (await listFailing(given, false)).found,
    found.filter(({ taskId }) => taskId !== retriedTaskId),
  );
});

test('deleting a task and its runs also removes the task from the table of failing tasks', async () => {
  const given = scenarioWithFailures();
  const { length } = (await listFailing(given, false)).found;
  given.when({ type: 'CancelTask', version: null });
  given.apply({ requires: [], events: [{ type: 'TaskRemoved', taskId: given.taskId, runs: [1] }], by: 'retention' });
  assert.equal((await listFailing(given, false)).found.length, length - 1);
});

test('the table of missed deadlines is rebuilt for a state file of an older xcron, and omits cancelled tasks', async () => {
  const given = new Scenario().create({ name: '"SuccessMissed"' }).create({});
  const { taskId } = given;
  given.apply({ requires: [], events: [{ type: 'SuccessMissed', taskId, run: 1, attempt: 0 }], by: 'schedule' });
  const listMissedDeadlines = async () => {
    await write(given);
    const projection = await openManualFlushProjection(directory);
    const found = await projection.missedDeadlines(10);
    await projection.close();
    return found;
  };
  assert.deepEqual(await listMissedDeadlines(), [taskId]);
  execSql("DROP TABLE missed_deadlines; DELETE FROM meta WHERE name = 'missed_deadlines_index'");
  assert.deepEqual(await listMissedDeadlines(), [taskId]);
  given.when({ type: 'CancelTask', version: null });
  assert.deepEqual(await listMissedDeadlines(), []);
});

test('the forecast counts every fire time over a day, but only each task’s next run when there are too many tasks', async () => {
  const given = new Scenario().at(START_MS + 1);
  given.create({ schedule: '* * * * *' }).create({ schedule: '*/10 * * * * *' }).create({ schedule: '@every 20s' });
  for (let task = 0; task < 5; task += 1) given.create({ schedule: '30 3 * * *' });
  given.create({ schedule: '0 0 1 6 *' }).create({ schedule: '0 4 * * *' });
  given.when({ type: 'PauseTask', version: null });
  const projection = await openManualFlushProjection(directory);
  for (const [at, content] of given.entries.entries()) await applyToProjection(projection, at + 1, content);
  await projection.flush();
  const { fromMs, minutes, isComplete } = await computeForecast(projection, START_MS + 1, schedulePlanner);
  assert.equal(fromMs, START_MS);
  assert.ok(isComplete);
  assert.equal(minutes.length, 1_440);
  assert.equal(minutes[61], 1 + 6 + 3);
  assert.equal(minutes[210], 1 + 6 + 3 + 5);
  assert.equal(minutes[240], 1 + 6 + 3);
  // There are more tasks than the index can hold, but the next run of each still counts.
  const many = await computeForecast(
    {
      dueSchedules: async () => ({
        rows: [{ schedule: given.task.definition.schedule, dueAtMs: START_MS + 3_600_000, tasks: 20_000 }],
        through: { dueAtMs: START_MS + 3_600_000, taskId: given.taskId, run: 0 },
      }),
      dueMinutes: async (afterMs) => ({
        rows: afterMs < START_MS + 3_600_000 ? [{ atMs: START_MS + 3_600_000, tasks: 50_000 }] : [],
        through: null,
      }),
    },
    START_MS + 1,
    schedulePlanner,
  );
  assert.equal(many.isComplete, false);
  assert.equal(many.minutes[60], 50_000);
  await projection.close();
});
