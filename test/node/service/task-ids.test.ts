import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTaskIdGenerator } from '../../../src/node/delivery/outcome-deciders.ts';
import { RPC_BATCH_TASKS_MAX } from '../../../src/node/service/limits.ts';
import type { CommandId } from '../../../src/tasks/decide/command.ts';
import { Scenario, START_MS } from '../../tasks/scenario.ts';

test('a new leader never reuses task ids reserved for a bulk request, even if a clock was ahead', () => {
  const scenario = new Scenario().at(START_MS + 3_600_000).create({ schedule: '0 0 1 1 *' });
  const reserved = new Set<string>();
  for (const commandId of ['1/1', '2/1', '3/1'] as CommandId[]) {
    const taskIdAt = createTaskIdGenerator({ meta: () => scenario.state.meta(), group: 0 });
    const [first, ...others] = Array.from({ length: 1 + RPC_BATCH_TASKS_MAX }, () => taskIdAt(START_MS));
    assert.ok(first !== undefined);
    for (const id of [first, ...others]) assert.ok(!reserved.has(id), `${id} was promised before`);
    for (const id of others) reserved.add(id);
    // The leader fails before the tasks themselves reach the log.
    scenario.apply({ requires: [], events: [{ type: 'CommandDone', commandId, taskId: first }], by: 'test' });
  }
});

test('task ids start at 1 when the clock shows a time before xcron existed', () => {
  const scenario = new Scenario().at(0).create({ schedule: '* * * * *' });
  const first = scenario.taskId;
  scenario.create({ schedule: '* * * * *' });
  assert.deepEqual([first, scenario.taskId], ['1', '2']);
  assert.equal(scenario.state.tasks.size, 2);
});
