import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import Database from 'better-sqlite3';
import type { Clock } from '../../../../src/lib/base/clock.ts';
import { schedulePlanner } from '../../../../src/node/scheduler/schedule-planner.ts';
import { TaskHealthReader } from '../../../../src/node/service/reads/task-health.ts';
import { TaskInventoryCache } from '../../../../src/node/service/reads/task-inventory.ts';
import type { Projection } from '../../../../src/store/state/projection.ts';
import { verifyStateFile } from '../../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { toPrefetchRef } from '../../../../src/tasks/log/entry.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const SMALL = { url: 'https://a.example/x', method: 'POST', headers: {}, body: null } as const;
const LARGE = { ...SMALL, headers: { authorization: 'Bearer 1' }, body: 'é"'.repeat(5_000) };

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => removeDirectory(directory));

/** Opens the projection with an empty cache, and applies and flushes the new entries. */
async function read<T>(given: Scenario, query: (projection: Projection) => Promise<T>): Promise<T> {
  const projection = await openManualFlushProjection(directory);
  try {
    for (const entry of given.entries.slice(projection.appliedIndex))
      await applyToProjection(projection, projection.appliedIndex + 1, entry);
    await projection.flush();
    return await query(projection);
  } finally {
    await projection.close();
  }
}
const write = (given: Scenario) => read(given, async () => {});

function withFile<T>(use: (database: Database.Database) => T): T {
  const database = new Database(groupPaths(directory).state);
  try {
    return use(database);
  } finally {
    database.close();
  }
}
const countSummaries = () => withFile((file) => file.prepare('SELECT count(*) FROM task_summaries').pluck().get());

const clockOf = (given: Scenario) => ({ nowMs: () => given.nowMs, monotonicMs: () => 0 }) as Clock;
const createHealthReader = (given: Scenario, projection: Projection) =>
  new TaskHealthReader({
    projection,
    planner: schedulePlanner,
    clock: clockOf(given),
    queues: { statusOf: async () => [], findSilent: async () => new Map(), sample: async () => [] },
    hasLeader: () => true,
    readOutages: async () => [],
  });

test('the cache of unhealthy tasks keeps no short body either (I10)', async () => {
  const given = new Scenario().create({ callback: { ...LARGE, body: 'x'.repeat(3_999) } }).after(600_000);
  const { incidents } = await read(given, (projection) => createHealthReader(given, projection).summarize({}));
  const { body: _body, ...callback } = SMALL;
  assert.deepEqual(incidents[0]?.tasks[0]?.definition.callback, { ...callback, bodyChars: 3_999, preview: null });
});

for (const isUpgraded of [false, true]) {
  test(`health, the inventory and the due scan read no large payload${isUpgraded ? ' of an older xcron' : ''}`, async () => {
    const given = new Scenario().create({ callback: LARGE, namespace: 'shop' }).after(600_000);
    await write(given);
    if (isUpgraded) {
      withFile((file) => file.exec("DROP TABLE task_summaries; DELETE FROM meta WHERE name LIKE '%summaries%'"));
      await write(given);
    }
    // Any read of the definition now fails, or finds nothing.
    withFile((file) => file.exec("UPDATE definitions SET definition = 'x'"));
    await read(given, async (projection) => {
      const health = createHealthReader(given, projection);
      assert.equal((await health.summarize({})).counts.blocked, 1);
      assert.equal((await new TaskInventoryCache(projection, clockOf(given)).read({})).namespaces.get('shop'), 1);
      assert.equal((await projection.scanDue(null, given.nowMs, 1))[0]?.routing?.namespace, 'shop');
      const { rows } = await projection.dueSchedules(null, given.nowMs, 1);
      assert.equal(rows[0]?.schedule.format, given.task.definition.schedule.format);
      const [counted] = await projection.countRunsByTarget([{ taskId: given.taskId, run: 1 }]);
      assert.equal(counted?.target.callback.url, LARGE.url);
    });
  });
}

test('a summary is the task without its payload, follows its changes, and is removed with it', async () => {
  const given = new Scenario().create({ callback: SMALL }).create({ callback: LARGE });
  const { taskId } = given;
  await write(given);
  given.when({ type: 'PauseTask', version: null });
  await write(given);
  await read(given, async (projection) => {
    const fromFile = await projection.readTaskSummary(taskId);
    const task = (await projection.readTask(taskId)) ?? assert.fail();
    const callback = {
      url: LARGE.url,
      method: 'POST',
      headers: LARGE.headers,
      bodyChars: LARGE.body.length,
      preview: null,
    };
    assert.deepEqual(fromFile, { ...task, definition: { ...task.definition, callback } });
    assert.deepEqual(await projection.readTaskSummary(taskId), fromFile, 'from the cache');
  });
  assert.equal(countSummaries(), 1);
  given.when({ type: 'CancelTask', version: null });
  given.apply({ requires: [], events: [{ type: 'TaskRemoved', taskId, runs: [] }], by: 'retention' });
  assert.equal(await read(given, (projection) => projection.readTaskSummary(taskId)), undefined);
  assert.equal(countSummaries(), 0);
});

test('verification finds a summary that differs from its definition', async () => {
  await write(new Scenario().create({ callback: LARGE }));
  assert.deepEqual(verifyStateFile(groupPaths(directory).state).examples, []);
  withFile((file) => file.exec("UPDATE task_summaries SET summary = replace(summary, 'a.example', 'b.example')"));
  assert.match(verifyStateFile(groupPaths(directory).state).examples.join(), /task_summaries/);
});

const DAMAGE = {
  'was changed': "UPDATE task_summaries SET summary = replace(summary, 'Bearer 1', 'Bearer 2')",
  'belongs to another definition': 'UPDATE definitions SET hash = hash + 1',
};
for (const [damage, statement] of Object.entries(DAMAGE)) {
  test(`a summary that ${damage} is reported as corrupt when it is read`, async () => {
    const given = new Scenario().create({ callback: LARGE });
    await write(given);
    withFile((file) => file.exec(statement));
    await read(given, async (projection) => {
      await assert.rejects(projection.readTaskSummary(given.taskId), /summary .* does not match its hash/);
      await assert.rejects(projection.listTaskSummaries({}, null, 1), /summary .* does not match its hash/);
    });
  });
}

test('the summaries are rebuilt after an older xcron has written, also those of finished tasks', async () => {
  const given = new Scenario();
  const corrupt = given.create({ callback: LARGE }).taskId;
  given.create({ callback: LARGE }).when({ type: 'CancelTask', version: null });
  await write(given);
  withFile((file) =>
    file.exec(`UPDATE meta SET value = '1' WHERE name = 'task_summaries_index';
      UPDATE task_summaries SET summary = 'outdated';
      CREATE TABLE definition_summaries (id INTEGER PRIMARY KEY, bytes INTEGER, summary TEXT);
      UPDATE definitions SET definition = replace(definition, 'a.example', 'b.example') WHERE id = ${corrupt}`),
  );
  await read(given, async (projection) => {
    assert.equal((await projection.readTaskSummary(given.taskId))?.state, 'cancelled');
    await assert.rejects(projection.readTaskSummary(corrupt), /definition .* does not match its hash/);
  });
  assert.equal(countSummaries(), 1);
  assert.deepEqual(
    withFile((file) => file.pragma('table_info(definition_summaries)')),
    [],
  );
});

test('the list by due time loads no task', async () => {
  const given = new Scenario().create({ callback: LARGE });
  await write(given);
  await read(given, async (projection) => {
    assert.equal((await projection.dueAfter(null, Number.MAX_SAFE_INTEGER, 10)).length, 1);
    assert.equal(projection.findMissing([{ kind: 'task', taskId: given.taskId }]).length, 1);
  });
});

test('filters read no large payload', async () => {
  const given = new Scenario().create({ callback: LARGE, name: 'invoices', group: 'eu' });
  await write(given);
  withFile((file) => file.exec("UPDATE definitions SET definition = 'x'"));
  await read(given, async (projection) => {
    const filters = [{ search: 'A.example' }, { group: 'eu' }, { target: 'https://a.example' }];
    for (const filter of filters)
      assert.equal((await projection.listTaskSummaries(filter, null, 10)).length, 1, JSON.stringify(filter));
  });
});

test('a sample of the failing tasks has a share of each namespace, target and error', async () => {
  const given = new Scenario();
  const fail = (fields: object, status: number) => {
    given
      .create({ callback: SMALL, ...fields })
      .after(60_000)
      .claim();
    given.outcome(1, responseOutcome(status));
    return given.taskId;
  };
  const otherTarget = { callback: { ...SMALL, url: 'https://b.example/x' } };
  const rare = [fail({ namespace: 'shop' }, 400), fail(otherTarget, 400), fail({}, 404)];
  const common = Array.from({ length: 10 }, (_, at) => fail({ name: `task ${at}` }, 400));
  const sample = await read(given, (projection) => projection.sampleFailing(8));
  assert.deepEqual(sample.toSorted(), [...rare, ...common.slice(-2)].toSorted());
});

test('a prefetch skips large tasks, and a list of whole tasks ends when its bodies are large', async () => {
  const given = new Scenario();
  const small = given.create({ callback: SMALL }).taskId;
  const callback = { ...SMALL, body: 'x'.repeat(700_000) };
  const large = Array.from({ length: 8 }, () => given.create({ callback }).taskId);
  await write(given);
  await read(given, async (projection) => {
    const refs = [...large, small].map((taskId) => ({ kind: 'task', taskId }) as const);
    await projection.load([...refs.slice(0, 1), ...refs.map(toPrefetchRef)], false);
    assert.deepEqual(projection.findMissing(refs), refs.slice(1, -1));
    assert.equal((await projection.listTasks({}, null, 100)).length, 1 + 6);
    assert.equal((await projection.listTaskSummaries({}, null, 100)).length, 1 + 8);
  });
});

test('a prefetch is bounded in bytes, but still loads small tasks and those that are needed', async () => {
  const given = new Scenario();
  const callback = { ...SMALL, body: 'x'.repeat(100_000) };
  const medium = Array.from({ length: 60 }, () => given.create({ callback }).taskId);
  const small = given.create({ callback: SMALL }).taskId;
  const needed = given.create({ callback }).taskId;
  await write(given);
  await read(given, async (projection) => {
    const refs = [...medium, small, needed].map((taskId) => ({ kind: 'task', taskId }) as const);
    await projection.load([...refs.map(toPrefetchRef), ...refs.slice(-1)], false);
    assert.deepEqual(projection.findMissing(refs), refs.slice(42, 60));
  });
});
