import assert from 'node:assert/strict';
import type { Execution } from '../../../src/client/types.ts';
import type { Scenario } from './job-scenarios.ts';

/** Asserts that an attempt has the lines with which the worker programs end their log. */
export function assertLog({ attempts }: Execution, number = 1): string {
  // A busy worker declines a job that reaches it late, which is no attempt of the handler.
  const { log = '' } = attempts.filter(({ result }) => result !== 'withheld')[number - 1] ?? {};
  const text = log.replaceAll(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z /gm, '> ');
  assert.ok(text.endsWith(`> ${'é'.repeat(1_000)}[truncated]\n> attempt ${number}\n`), JSON.stringify(attempts));
  return text;
}

/** The scenarios of a job's log, by title. Those with a fault of the cluster are in fault-scenarios.ts. */
export const LOG_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'log: the last lines survive a throw': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    queue.startWorker();
    const task = await queue.enqueue('/throw', { retry: { attempts: 2, backoff: '100ms' } });
    const run = await queue.expectEnd(task, 'failed', 2);
    for (const number of [1, 2]) assert.match(assertLog(run, number), /^(> row 9\d\d\n){50,}> row 1000\n/);
  },

  'log: it survives a hang': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const worker = queue.startWorker();
    await worker.waitForEvent('launch');
    assertLog(
      await queue.expectEnd(await queue.enqueue('/hold', { deadline: '8s', retry: { attempts: 1 } }), 'failed', 1),
    );
  },

  'log: it survives a killed worker': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const worker = queue.startWorker();
    const task = await queue.enqueue('/hold', { retry: { attempts: 1 } });
    await queue.waitForRun(task, ({ state }) => state === 'running');
    worker.signal('SIGKILL');
    assertLog(await queue.expectEnd(task, 'failed', 1));
  },
};
