import assert from 'node:assert/strict';
import { copyFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { recomputeStateHash } from '../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createAgedDirectory, NODE_FLAGS, RUNS_PER_TASK } from '../../bench/aging/fixture.ts';
import { createSingleNode } from '../../faults/scenarios/single-node.ts';
import { until } from '../../harness/wait.ts';
import {
  CONVERSION_TIMEOUT_MS,
  killDuringConversion,
  readTaskIds,
  waitForBatch,
  waitForConversion,
} from './conversion-progress.ts';
import { assertListsRuns, countRowForms, readRuns } from './stored-runs.ts';

/** The default takes twelve batches. */
const AGED_TASKS = Number(process.env.AGED_TASKS ?? 2_400);
const [, NODE_ID = ''] = NODE_FLAGS;
const KILL_AT_FRACTIONS = [0.15, 0.4, 0.65];

/**
 * Opens a released directory of aged tasks with the current version, and kills the node three times while it converts
 * the runs. Every run must keep its content. `AGED_TASKS` in the environment sets the size.
 */
export async function checkKilledConversion(t: TestContext, directory: string, releaseRoot: string): Promise<void> {
  assert.ok(Number.isInteger(AGED_TASKS) && AGED_TASKS > 0, 'AGED_TASKS must be a positive integer');
  // An online repair would otherwise hide a failed start check.
  const problems: string[] = [];
  const onLogLine = (_: string, line: string): void => {
    if (/"level":"(?:error|fatal)"|corrupt/.test(line)) problems.push(line);
  };
  const { node, start } = await createSingleNode({ directory }, NODE_ID, { onLogLine }, 'true');
  t.after(() => node.stop('SIGKILL'));
  await createAgedDirectory(releaseRoot, node.dataDirectory, AGED_TASKS);
  const { state, snapshot } = groupPaths(node.dataDirectory);
  const original = join(directory, 'original.db');
  copyFileSync(state, original);
  const taskIds = readTaskIds(original);

  for (const fraction of KILL_AT_FRACTIONS) {
    await start();
    await waitForBatch(node, taskIds, fraction);
    const converted = await killDuringConversion(node, taskIds);
    assert.equal(countRowForms(node).compactRuns, converted * RUNS_PER_TASK, 'the rows must match the watermark');
    t.diagnostic(`killed with the runs of ${converted} of ${taskIds.length} tasks converted`);
  }

  const readSnapshotTime = () => statSync(snapshot, { throwIfNoEntry: false })?.mtimeMs;
  const previousSnapshotTime = readSnapshotTime();
  await start();
  await waitForConversion(node);
  await assertListsRuns(
    node,
    readRuns(original).map(({ executionId }) => executionId),
  );
  // The start check replaces the snapshot only if the state is intact.
  await until(
    () => readSnapshotTime() !== previousSnapshotTime,
    () => `the start check does not pass: ${problems.join('\n')}`,
    CONVERSION_TIMEOUT_MS,
  );
  const { status, logTail } = await node.stop('SIGTERM');
  assert.equal(status, 0, logTail);
  assert.deepEqual(problems, []);

  // The start check may have copied the state before the last batch.
  assert.deepEqual((await recomputeStateHash(state)).examples, []);
  const expected = AGED_TASKS * RUNS_PER_TASK;
  const { runs, compactRuns } = countRowForms(node);
  assert.deepEqual({ runs, compactRuns }, { runs: expected, compactRuns: expected });
  const originalRuns = readRuns(original);
  for (const run of readRuns(state)) assert.deepEqual(run, originalRuns.next().value);
  assert.ok(originalRuns.next().done);
  t.diagnostic(`${runs} runs are compact, unchanged and listed, and the start check passed`);
}
