import type { RequestListener } from 'node:http';
import { createListenerExecutor } from './receive-listener.ts';
import { catchHandlerErrors, type Executor, rejectFailedResponse, toJobResult, toReceivedRun } from './worker-job.ts';
import type { ErrorHook, Handler, ReceivedRun } from './worker-types.ts';

/** Adapts each kind of handler that `receive` accepts to an executor. */
export function createExecutor(handler: Handler | RequestListener, onError: ErrorHook): Executor {
  if (typeof handler === 'object') return catchHandlerErrors(createFetchExecutor(handler), onError);
  // A listener takes (request, response), whereas a run handler takes only the run.
  if (handler.length > 1) {
    const execute = catchHandlerErrors(createListenerExecutor(handler as RequestListener), onError);
    // Nothing shows that a listener has ended: an Express app continues after its connection has closed.
    return async (job, cancellation) => ({ ...(await execute(job, cancellation)), interrupted: undefined });
  }
  return catchHandlerErrors(async (job, cancellation) => {
    rejectFailedResponse(await (handler as (run: ReceivedRun) => unknown)(toReceivedRun(job, cancellation)));
    return { status: 204 };
  }, onError);
}

const createFetchExecutor =
  (handler: Extract<Handler, { fetch: unknown }>): Executor =>
  async ({ method, path, headers, body }, cancellation) => {
    const { signal } = cancellation;
    const hasBody = method !== 'GET' && method !== 'HEAD';
    const request = new Request(`http://${headers.host}${path}`, {
      method,
      headers,
      // A string would add a content type that the task did not set.
      body: hasBody ? new TextEncoder().encode(body ?? '') : null,
      signal,
    });
    Object.defineProperty(request, 'signal', { get: () => cancellation.observe() });
    // A request follows its signal only weakly. This listener keeps it alive if the handler holds only a copy of it.
    signal.addEventListener('abort', () => request);
    const response = await handler.fetch(request);
    return toJobResult(response.status, await response.text(), (name) => response.headers.get(name) ?? undefined);
  };
