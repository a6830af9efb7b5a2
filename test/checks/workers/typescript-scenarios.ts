import assert from 'node:assert/strict';
import type { Scenario } from './job-scenarios.ts';

const TRACES = 10;

/** The scenarios that concern only the TypeScript client, or no particular language, by title. */
export const TYPESCRIPT_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'a fetch handler gives up with a 422 Response': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    queue.spawn([...command, 'work-fetch', testbed.nginx.url, queue.name, '1']);
    const { attempts } = await queue.expectEnd(await queue.enqueue('/any'), 'failed', 1);
    assert.equal(attempts.at(-1)?.status, 422);
  },

  'a function that returns a 422 Response gives up': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    queue.startWorker();
    const { attempts } = await queue.expectEnd(await queue.enqueue('/return-422'), 'failed', 1);
    assert.equal(attempts.at(-1)?.excerpt, 'the handler returned a response with status 422');
  },

  'tasks that are created in one tick keep their own traces': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const worker = queue.startWorker();
    const client = queue.spawn([...command, 'create', testbed.nginx.url, queue.name, String(TRACES)]);
    assert.equal(await client.waitForExit(), 0, client.describe());
    await worker.waitForEvent('start', TRACES);
    assert.deepEqual(
      worker.starts.map(({ traceparent }) => `/${traceparent?.split('-')[1]}`),
      worker.starts.map(({ path }) => path),
    );
  },

  'a reminder that is moved into the past runs now, and only once': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    queue.startWorker();
    const key = `${queue.name}-reminder`;
    const book = (atMs: number): Promise<string> =>
      queue.enqueue('/succeed', { key, schedule: new Date(atMs).toISOString(), if_past: 'run' });
    const pastMs = Date.now() - 3_600_000;
    const task = await book(Date.now() + 3_600_000);
    assert.equal(await book(pastMs), task);
    await queue.expectEnd(task, 'succeeded');
    assert.equal(await book(pastMs), task);
    await queue.expectSingleStarts([task, await queue.enqueue('/succeed')]);
  },
};
