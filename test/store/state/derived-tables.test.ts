import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import Database from 'better-sqlite3';
import { schedulePlanner } from '../../../src/node/due/schedule-planner.ts';
import { foresee } from '../../../src/node/requests/overview.ts';
import type { MissedDueTimes, MissedPlace } from '../../../src/store/state/projection.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { TASK_RECORDS_KEPT } from '../../../src/tasks/limits.ts';
import { applyTo } from '../../contract/projection.ts';
import { allPages, oracle, type Reads } from '../../contract/projection-questions.ts';
import { createMemoryQueries } from '../../sim/memory/memory-projection-reads.ts';
import { answered, Scenario, START_MS } from '../../tasks/scenario.ts';
import { openQuietly, removeDirectory, temporaryDirectory } from '../projection-directory.ts';

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => removeDirectory(directory));

function missing(): Scenario {
  const given = new Scenario().create({ name: 'one', tags: ['"DueTimesSkipped"'] });
  for (let outage = 0; outage < 3; outage += 1) {
    given.after(600_000).claim();
    given.outcome(given.task.runCount, answered(200));
  }
  return given;
}

async function write(given: Scenario): Promise<void> {
  const projection = await openQuietly(directory);
  for (const [at, content] of given.entries.entries())
    if (at + 1 > projection.appliedIndex) await applyTo(projection, at + 1, content);
  await projection.close();
}

async function listed(): Promise<number> {
  const projection = await openQuietly(directory);
  const found = await projection.newestMissed(null, 100);
  await projection.close();
  return found.length;
}

function change(sql: string): void {
  const database = new Database(groupPaths(directory).state);
  database.exec(sql);
  database.close();
}

for (const [what, sql] of [
  ['of an older xcron', "DROP TABLE missed; DELETE FROM meta WHERE name = 'missed_index'"],
  ['that an older xcron wrote to since', "DELETE FROM missed; UPDATE meta SET value = '1' WHERE name = 'missed_index'"],
] as const) {
  test(`a file ${what} is looked through once for what was missed`, async () => {
    const given = missing();
    await write(given);
    change(sql);
    assert.equal(await listed(), 3);
    // The index is in the file now, and must be kept up to date with the following entries.
    given.after(600_000).claim();
    await write(given);
    assert.equal(await listed(), 4);
  });
}

test('a file that is up to date is not looked through', async () => {
  await write(missing());
  change('DELETE FROM missed');
  assert.equal(await listed(), 0);
});

test('a definition that is damaged hinders no start', async () => {
  await write(missing());
  change("DROP TABLE missed; UPDATE definitions SET definition = 'x' || definition");
  change("DELETE FROM meta WHERE name = 'missed_index'");
  assert.equal(await listed(), 0);
});

test('what was missed is listed from the last down, as far as event lists go back, and goes with its task', async () => {
  const given = new Scenario();
  const fireAt = (atMs: number) => {
    given.at(atMs).claim();
    given.outcome(given.task.runCount, answered(200));
  };
  const outage = () => fireAt(given.nowMs + 60_000);
  given.create({ schedule: '* * * * * *' });
  const first = given.taskId;
  outage();
  given.create({ schedule: '* * * * * *' });
  // Two tasks missed runs at the same instant. Then the first one forgets the runs that it had missed earlier.
  for (const taskId of [first, given.taskId]) {
    given.taskId = taskId;
    fireAt(START_MS + 180_000);
  }
  given.taskId = first;
  for (let time = 0; time < TASK_RECORDS_KEPT - 1; time += 1) outage();
  const expected = await paged(oracle(given.state));
  assert.equal(expected.length, TASK_RECORDS_KEPT + 1);
  assert.deepEqual(await filed(given), expected);
  given.when({ type: 'CancelTask', version: null });
  const runs = [...given.state.executions.values()].filter(({ taskId }) => taskId === first).map(({ run }) => run);
  given.apply({ requires: [], events: [{ type: 'TaskRemoved', taskId: first, runs }], by: 'retention' });
  assert.equal((await filed(given)).length, 1);
});

const paged = (reads: Pick<Reads, 'newestMissed'>) =>
  allPages<MissedDueTimes, MissedPlace>(
    (below) => reads.newestMissed(below, 7),
    (missed) => missed,
  );

/** File and memory together must give the same answers as the file alone. */
async function filed(given: Scenario): Promise<readonly MissedDueTimes[]> {
  const projection = await openQuietly(directory);
  for (const [at, content] of given.entries.entries()) {
    if (at + 1 <= projection.appliedIndex) continue;
    await applyTo(projection, at + 1, content);
    if (at === Math.floor(given.entries.length / 2)) await projection.flush();
  }
  const half = await paged(projection);
  await projection.flush();
  const inFile = await paged(projection);
  assert.deepEqual(half, inFile);
  await projection.close();
  return inFile;
}

const ONCE = { attempts: 1, backoffMs: 1_000, backoffMaxMs: 1_000 };

/** Six tasks, three of which are failing at the end. */
function failing(): Scenario {
  const given = new Scenario();
  const run = (...statuses: number[]) => {
    for (const status of statuses) {
      given.after(60_000).claim();
      given.outcome(given.task.runCount, { ...answered(status), endedAtMs: given.nowMs } as ReturnType<
        typeof answered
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
  given.create({ name: 'retried by hand', retry: ONCE });
  run(500);
  given.when({ type: 'RetryRun', run: 1, version: null });
  given.claimAttempt(1);
  given.outcome(1, answered(200));
  // The first run ends after the second one, which had succeeded.
  given.create({ name: 'late answer', retry: ONCE }).after(60_000).claim();
  given.after(60_000).claim();
  given.outcome(2, answered(200));
  given.outcome(1, answered(500));
  given.create({ name: 'failed later', retry: ONCE });
  run(500);
  return given;
}

async function failingAfter(given: Scenario, flushed: boolean) {
  const projection = await openQuietly(directory);
  for (const [at, content] of given.entries.entries()) {
    if (at + 1 <= projection.appliedIndex) continue;
    await applyTo(projection, at + 1, content);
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
  test(`tasks are failing until a later run succeeds, ${flushed ? 'with a flush for each entry' : 'all in one flush'}`, async () => {
    const given = failing();
    const expected = createMemoryQueries(given.state).newestFailing(null, 100);
    const names = expected.map(({ taskId }) => given.state.task(taskId)?.definition.name);
    assert.deepEqual(names, ['failed later', 'tried again', 'failed']);
    const { found, below } = await failingAfter(given, flushed);
    assert.deepEqual(found, expected);
    assert.deepEqual(below, expected.slice(1));
  });
}

test('a file of an older xcron is looked through once for what failed for good', async () => {
  const given = failing();
  const { found } = await failingAfter(given, false);
  const database = new Database(groupPaths(directory).state);
  database.exec("DROP TABLE failing; DELETE FROM meta WHERE name = 'failing_index'");
  database.close();
  const tried = found[1]?.taskId;
  assert.deepEqual(
    (await failingAfter(given, false)).found,
    found.filter(({ taskId }) => taskId !== tried),
  );
});

test('a task and its runs take their place among the failing ones with them', async () => {
  const given = failing();
  const { length } = (await failingAfter(given, false)).found;
  given.when({ type: 'CancelTask', version: null });
  given.apply({ requires: [], events: [{ type: 'TaskRemoved', taskId: given.taskId, runs: [1] }], by: 'retention' });
  assert.equal((await failingAfter(given, false)).found.length, length - 1);
});

test('a forecast follows schedules through the day, whatever the number of tasks', async () => {
  const given = new Scenario().at(START_MS + 1);
  given.create({ schedule: '* * * * *' }).create({ schedule: '*/10 * * * * *' }).create({ schedule: '@every 20s' });
  for (let task = 0; task < 5; task += 1) given.create({ schedule: '30 3 * * *' });
  given.create({ schedule: '0 0 1 6 *' }).create({ schedule: '0 4 * * *' });
  given.when({ type: 'PauseTask', version: null });
  const projection = await openQuietly(directory);
  for (const [at, content] of given.entries.entries()) await applyTo(projection, at + 1, content);
  await projection.flush();
  const { fromMs, minutes, isComplete } = await foresee(projection, START_MS + 1, schedulePlanner);
  assert.equal(fromMs, START_MS);
  assert.ok(isComplete);
  assert.equal(minutes.length, 1_440);
  assert.equal(minutes[61], 1 + 6 + 3);
  assert.equal(minutes[210], 1 + 6 + 3 + 5);
  assert.equal(minutes[240], 1 + 6 + 3);
  // There are more tasks than the index can hold, but the next run of each still counts.
  const many = await foresee(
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
