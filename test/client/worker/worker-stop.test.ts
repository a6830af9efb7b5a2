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

test('only a handler that throws an ordinary error after the stop of its worker is interrupted', async () => {
  const stop = new WorkerStoppingError();
  const failed = { status: 500, interrupted: false, deferred: false };
  const throwing = (error: Error) => afterAbort(() => Promise.reject(error));
  const cases: readonly [Handler | RequestListener, string | WorkerStoppingError, object][] = [
    [rethrow, stop, { interrupted: true }],
    [throwing(new Error('the query was cancelled')), stop, { interrupted: true }],
    [rethrow, 'the run was cancelled', {}],
    [throwing(new NonRetryableError('no')), stop, { status: 422 }],
    [throwing(new SnoozeError('1m')), stop, { status: 503, deferred: true }],
    [afterAbort(() => {}), stop, { status: 204 }],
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
