import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMaskedNode } from '../../../../src/api/http/auth/masked-node.ts';
import { ok, refused } from '../../../../src/lib/base/result.ts';
import type { SchedulerNode } from '../../../../src/node/api.ts';
import type { OpaqueReader } from '../../../../src/node/service/reads/dispatcher.ts';
import { Scenario } from '../../../tasks/scenario.ts';

test('a response excerpt is hidden if its task cannot be read, because the task may be an alert', async () => {
  const { task } = new Scenario().create();
  const run = { executionId: 'e', taskId: task.taskId, attempts: [{ version: task.version, excerpt: 'Not found' }] };
  for (const [summary, excerpt] of [
    [ok(task), 'Not found'],
    [ok(undefined), '…'],
    [refused('overloaded'), '…'],
  ] as const) {
    const read = async (name: string) => (name === 'taskSummary' ? summary : ok(run));
    const node = createMaskedNode({ read } as unknown as SchedulerNode, 'alerts') as OpaqueReader;
    assert.deepEqual(
      await node.read('execution', {}, { consistency: 'stale' }),
      ok({ ...run, attempts: [{ version: task.version, excerpt }] }),
    );
  }
});
