import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ok, refused } from '../../../src/lib/base/result.ts';
import { findLastEndedAttempt, waitForTestRun } from '../../../src/tasks/notifications/wait-for-test.ts';

/** Each step has the results of the attempts at one read of the run. The last step repeats. */
async function waitThrough(state: string, ...steps: readonly (readonly string[])[]) {
  let reads = 0;
  let isCancelled = false;
  const run = await waitForTestRun({
    readState: async () => ok(state),
    readRun: async () => ok({ attempts: (steps[reads++] ?? steps.at(-1) ?? []).map((result) => ({ result })) }),
    async cancel() {
      isCancelled = true;
    },
  });
  assert.ok(run.ok);
  return { result: findLastEndedAttempt(run.value?.attempts)?.result, reads, isCancelled };
}

test('a finished test notification reports its last attempt, and is not cancelled', async () => {
  const waited = await waitThrough('completed', ['failed', 'succeeded']);
  assert.deepEqual(waited, { result: 'succeeded', reads: 1, isCancelled: false });
});

test('a test notification is cancelled after a failed attempt, but not after a lost one', async () => {
  const waited = await waitThrough('scheduled', ['open'], ['lost'], ['lost', 'failed']);
  assert.deepEqual(waited, { result: 'failed', reads: 4, isCancelled: true });
});

test('a test notification is cancelled if no attempt ends in time', async () => {
  assert.deepEqual(await waitThrough('scheduled', []), { result: undefined, reads: 46, isCancelled: true });
});

test('a failed read ends the wait for a test notification', async () => {
  const requests = { readState: async () => ok('scheduled'), readRun: async () => ok({}), cancel: assert.fail };
  for (const name of ['readState', 'readRun'])
    assert.deepEqual(await waitForTestRun({ ...requests, [name]: async () => refused(name) }), refused(name));
});

test('a failed cancellation does not hide the run of a test notification', async (t) => {
  const run = ok({ attempts: [{ result: 'failed' }] });
  const cancel = t.mock.fn(async () => refused('unavailable'));
  const requests = { readState: async () => ok('scheduled'), readRun: async () => run, cancel };
  assert.deepEqual(await waitForTestRun(requests), run);
  assert.equal(cancel.mock.callCount(), 1);
});
