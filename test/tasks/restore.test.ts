import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planRestore } from '../../src/tasks/decide/restore.ts';
import { Scenario } from './scenario.ts';

for (const schedule of ['0 9 * * *', '@every 24h'])
  test(`a restored "${schedule}" keeps the run that its jitter delays, and repeats none`, () => {
    for (const offsetMs of [-1, 1]) {
      const given = new Scenario().create({ schedule, jitterMs: 3_600_000 });
      const { nextAtMs } = given.task;
      given.at(nextAtMs + offsetMs).when({ type: 'CancelTask', version: null });
      given.create(planRestore(given.task, false).value.draft);
      assert.equal(Math.sign(given.task.nextAtMs - nextAtMs), offsetMs < 0 ? 0 : 1);
    }
  });
