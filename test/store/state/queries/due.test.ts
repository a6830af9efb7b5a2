import assert from 'node:assert/strict';
import { test } from 'node:test';
import { applyToProjection } from '../../../contract/projection.ts';
import { FAR_FUTURE_MS } from '../../../contract/projection-queries.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

// The scan keeps unflushed tasks and runs in one map, so a run's key must differ from its task's id.
test('a task and the retry of its first run are both due, wherever the flush falls', async (t) => {
  const given = new Scenario().create();
  given.at(given.task.nextAtMs).claim();
  given.outcome(1, responseOutcome(500));

  for (let flushed = 0; flushed <= given.entries.length; flushed += 1) {
    const directory = temporaryDirectory();
    const projection = await openManualFlushProjection(directory);
    t.after(async () => {
      await projection.close({ flush: false });
      removeDirectory(directory);
    });
    for (const [at, content] of given.entries.entries()) {
      await applyToProjection(projection, at + 1, content);
      if (at + 1 === flushed) await projection.flush();
    }
    const due = await projection.dueAfter(null, FAR_FUTURE_MS, 10);
    // Run 0 stands for the task's next due time.
    assert.deepEqual(due.map(({ run }) => run).sort(), [0, 1], `after a flush of ${flushed} entries`);
  }
});
