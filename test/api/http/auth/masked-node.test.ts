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

test("a viewer sees no masked value in a run's stack, log, progress or result, and sees the rest unchanged", async () => {
  const url = 'https://shop.example/jobs?region=europe-west&token=hush-hush';
  const { task } = new Scenario().create({ callback: { url, method: 'POST', headers: {}, body: null } });
  const build = (token: string) => {
    const text = `${token} in europe-west`;
    const attempts = [
      { version: task.version, excerpt: text, errorStack: text, word: { message: text } },
      { version: task.version, excerpt: null, log: text },
    ];
    return { executionId: 'e', taskId: task.taskId, attempts, output: `{"id":12345678901234567890,"got":"${text}"}` };
  };
  const run = build('hush-hush');
  const read = async (name: string) => ok(name === 'taskSummary' ? task : [{ outcome: 'succeeded', execution: run }]);
  const real = { read, view: async () => [run] } as unknown as SchedulerNode;
  const node = createMaskedNode(real, 'credentials') as OpaqueReader;
  assert.deepEqual(await node.read('jobOutcomes', {}), ok([{ outcome: 'succeeded', execution: build('*') }]));
  assert.deepEqual(await node.view('withProgress', []), [build('*')]);
  assert.deepEqual(run, build('hush-hush'));
});

test("a viewer does not read a short topic in the response to a task's notification", async () => {
  const callback = { url: 'https://ntfy.example/pager', method: 'POST', headers: {}, body: null } as const;
  const { task } = new Scenario().create({ tags: ['xcron:notice', 'shop'], callback });
  const build = (topic: string) => {
    const attempts = [{ version: task.version, excerpt: `no topic ${topic} here` }];
    return { executionId: 'e', taskId: task.taskId, attempts };
  };
  const read = async (name: string) => ok(name === 'taskSummary' ? task : build('pager'));
  const node = createMaskedNode({ read } as unknown as SchedulerNode, 'credentials') as OpaqueReader;
  assert.deepEqual(await node.read('execution', {}), ok(build('*')));
});
