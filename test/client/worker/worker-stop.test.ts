import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import { test } from 'node:test';
import { type Handler, NonRetryableError, SnoozeError, WorkerStoppingError } from '../../../src/client/client.ts';
import { createExecutor } from '../../../src/client/worker/receive-handlers.ts';
import { Cancellation } from '../../../src/client/worker/worker-job.ts';

const JOB = { method: 'POST', path: '/', headers: { host: 'shop' }, body: null };

/** Starts the handler, aborts it for the reason, and returns the status and the two flags of its result. */
async function abortHandler(handler: Handler | RequestListener, reason: string | WorkerStoppingError) {
  const cancellation = new Cancellation();
  const result = createExecutor(handler, () => {})(JOB, cancellation);
  cancellation.abort(reason);
  const { status, interrupted = false, deferred = false } = await result;
  return { status, interrupted, deferred };
}

const afterAbort =
  (end: (reason: unknown) => unknown): Handler =>
  ({ signal }) =>
    once(signal, 'abort').then(() => end(signal.reason));
const rethrow = afterAbort((reason) => Promise.reject(reason));

test('a stop interrupts a handler that throws an ordinary error, or returns after it has read its signal', async () => {
  const stop = new WorkerStoppingError();
  const failed = { status: 500, interrupted: false, deferred: false };
  const throwing = (error: Error) => afterAbort(() => Promise.reject(error));
  const cases: readonly [Handler | RequestListener, string | WorkerStoppingError, object][] = [
    [rethrow, stop, { interrupted: true }],
    [throwing(new Error('the query was cancelled')), stop, { interrupted: true }],
    [rethrow, 'the run was cancelled', {}],
    [throwing(new NonRetryableError('no')), stop, { status: 422 }],
    [throwing(new SnoozeError('1m')), stop, { status: 503, deferred: true }],
    [afterAbort(() => {}), stop, { interrupted: true }],
    [afterAbort(() => {}), 'the run was cancelled', { status: 204 }],
    [async () => {}, stop, { status: 204 }],
    [{ fetch: ({ signal }) => once(signal, 'abort').then(() => new Response()) }, stop, { interrupted: true }],
    [{ fetch: async () => new Response() }, stop, { status: 200 }],
    // Like the crontab runner, this handler returns its failure.
    [{ fetch: async () => new Response('', { status: 500 }) }, stop, {}],
    // A listener may still be running.
    [(_request: unknown, _response: unknown) => {}, stop, {}],
  ];
  for (const [handler, reason, expected] of cases)
    assert.deepEqual(await abortHandler(handler, reason), { ...failed, ...expected });
});

test('the reason of a stop is still an AbortError, and does not replace an earlier reason', () => {
  const stopped = new Cancellation();
  const cancelled = new Cancellation();
  cancelled.abort('the run was cancelled');
  for (const cancellation of [stopped, cancelled]) cancellation.abort(new WorkerStoppingError());
  const { reason } = stopped.signal;
  assert.ok(reason instanceof WorkerStoppingError && reason instanceof DOMException);
  assert.deepEqual([reason.name, reason.message], ['AbortError', 'the worker is stopping']);
  assert.ok(!(cancelled.signal.reason instanceof WorkerStoppingError));
});

test('a failed Response that a function returns fails the attempt, and is never a 410', async () => {
  const run = (response: Response) =>
    createExecutor(
      () => response,
      () => {},
    )(JOB, new Cancellation());
  for (const [returned, expected] of [
    [200, 204],
    [500, 500],
    [429, 500],
    [404, 422],
    [410, 422],
    [302, 422],
  ] as const)
    assert.equal((await run(new Response('', { status: returned }))).status, expected, `${returned}`);
  assert.equal((await run(Response.error())).status, 500);
  for (const [seconds, delayMs] of [
    ['7', 7_000],
    ['9999999', 86_400_000],
  ] as const)
    assert.equal(
      (await run(new Response('', { status: 429, headers: { 'retry-after': seconds } }))).retryAfterMs,
      delayMs,
    );
});
