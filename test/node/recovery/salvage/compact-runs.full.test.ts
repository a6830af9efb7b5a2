import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { rescueStore } from '../../../../src/node/recovery/salvage/rescue-command.ts';
import { salvageState } from '../../../../src/node/recovery/salvage/salvage-state.ts';
import { openDataDirectory } from '../../../../src/store/data-directory.ts';
import { openLogStore } from '../../../../src/store/log/sqlite-log-store.ts';
import { openStateFileReadOnly } from '../../../../src/store/state/projection-file.ts';
import { verifyStateFile } from '../../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { LAST_POSSIBLE_TASK_ID } from '../../../../src/tasks/retention/run-conversion.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import { createTemporaryDirectory } from '../../../cli/cli-harness.ts';
import { testNode } from '../../../store/log-directory.ts';
import { readSnapshotEntities } from '../../../store/snapshot-entities.ts';
import { Scenario } from '../../../tasks/scenario.ts';
import { createSourceStore } from './salvage-fixture.ts';

const TASKS = 6;
const RUNS_PER_TASK = 4;

/** Creates a store whose state file is the only copy of its runs. The runs of the first tasks are compact. */
async function createStore(t: TestContext, convertedTasks: number) {
  const given = new Scenario();
  const taskIds: TaskId[] = [];
  for (let number = 0; number < TASKS; number += 1) {
    taskIds.push(given.create({ key: `k${number}`, name: `Task ${number}` }).taskId);
    given.fireUntil(given.nowMs + RUNS_PER_TASK * 60_000);
  }
  const throughTaskId = convertedTasks === TASKS ? LAST_POSSIBLE_TASK_ID : (taskIds[convertedTasks - 1] as TaskId);
  given.apply({ requires: [], events: [{ type: 'RunsConverted', throughTaskId }], by: 'test' });
  // The log is compacted up to its middle, so these empty entries push the history out of it.
  for (let remaining = given.entries.length; remaining > 0; remaining -= 1) given.apply();
  const root = createTemporaryDirectory(t);
  const directory = join(root, 'data');
  await createSourceStore(directory, 'compacted', given.entries);
  const { state, snapshot } = groupPaths(directory);
  rmSync(snapshot);
  return { root, directory, state, expected: readRuns(state) };
}

function readRuns(file: string) {
  const runs = [...readSnapshotEntities(file)].flatMap(({ executions }) => executions);
  const database = openStateFileReadOnly(file);
  try {
    return {
      runs,
      compact: database.prepare(`SELECT count(*) FROM executions WHERE document LIKE '[%'`).pluck().get(),
    };
  } finally {
    database.close();
  }
}

async function rescue(root: string, directory: string): Promise<string> {
  const file = join(root, 'rescued');
  const result = await rescueStore(directory, file, Date.UTC(2027, 0, 2), () => undefined);
  assert.ok(result.ok, JSON.stringify(result));
  return file;
}

async function salvage(root: string, directory: string): Promise<string> {
  const into = join(root, 'salvaged');
  mkdirSync(into);
  const opened = openDataDirectory(directory, testNode);
  const log = openLogStore(opened);
  try {
    await salvageState(into, log, [groupPaths(directory).state]);
  } finally {
    log.close();
    opened.close();
  }
  return groupPaths(into).state;
}

for (const [name, recover] of [
  ['xcron store rescue', rescue],
  ['the salvage of a corrupt state', salvage],
] as const)
  describe(`${name} with compact runs`, () => {
    for (const [when, convertedTasks] of [
      ['during', TASKS / 2],
      ['after', TASKS],
    ] as const) {
      test(`${when} the conversion, every run survives a destroyed first page in its stored form`, async (t) => {
        const { root, directory, state, expected } = await createStore(t, convertedTasks);
        assert.deepEqual(
          [expected.runs.length, expected.compact],
          [TASKS, convertedTasks].map((tasks) => tasks * RUNS_PER_TASK),
        );
        writeFileSync(state, readFileSync(state).fill(0, 0, 4_096));
        const file = await recover(root, directory);
        assert.deepEqual(readRuns(file), expected);
        assert.deepEqual(verifyStateFile(file).examples, []);
      });

      test(`${when} the conversion, a corrupt compact run is the only one that is lost`, async (t) => {
        const { root, directory, state, expected } = await createStore(t, convertedTasks);
        const [lost, ...runs] = expected.runs;
        const intact = `[${lost?.scheduledAtMs},`;
        const corrupt = `[${Number(lost?.scheduledAtMs) + 1},`;
        writeFileSync(state, readFileSync(state, 'latin1').replaceAll(intact, corrupt), 'latin1');
        const file = await recover(root, directory);
        assert.deepEqual(readRuns(file), { runs, compact: convertedTasks * RUNS_PER_TASK - 1 });
        assert.deepEqual(verifyStateFile(file).examples, []);
      });
    }
  });
