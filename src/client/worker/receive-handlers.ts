import type { RequestListener } from 'node:http';
import { createListenerExecutor } from './receive-listener.ts';
import { catchHandlerErrors, type Executor, type JobResult, toJobResult, toReceivedRun } from './worker-job.ts';
import type { ErrorHook, Handler, ReceivedRun } from './worker-types.ts';

const SUCCEEDED: JobResult = { status: 204 };

/** Adapts each kind of handler that `receive` accepts to an executor. */
export function createExecutor(handler: Handler | RequestListener, onError: ErrorHook): Executor {
  if (typeof handler === 'object') return catchHandlerErrors(createFetchExecutor(handler), onError);
  // A listener takes (request, response), whereas a run handler takes only the run.
  if (handler.length > 1) {
    const execute = catchHandlerErrors(createListenerExecutor(handler as RequestListener), onError);
    // Nothing shows that a listener has ended: an Express app continues after its connection has closed.
    return async (job, cancellation) => ({ ...(await execute(job, cancellation)), interrupted: undefined });
  }
  return catchHandlerErrors(createRunExecutor(handler as (run: ReceivedRun) => unknown, onError), onError);
}

function createRunExecutor(handler: (run: ReceivedRun) => unknown, onError: ErrorHook): Executor {
  let hasWarned = false;
  return async (job, cancellation) => {
    const returned = await handler(toReceivedRun(job, cancellation));
    if (!hasWarned && isFailedResponse(returned)) {
      hasWarned = true;
      onError(
        `xcron: a handler returned a Response with status ${returned.status}, but the run succeeded, ` +
          'because return values are ignored. Throw an error to fail a run, or pass { fetch: handler } to receive.',
        null,
      );
    }
    return SUCCEEDED;
  };
}

/** The tag is checked instead of the class, because Node loads its whole `fetch` implementation with `Response`. */
const isFailedResponse = (value: unknown): value is Response =>
  Object.prototype.toString.call(value) === '[object Response]' && !(value as Response).ok;

const createFetchExecutor =
  (handler: Extract<Handler, { fetch: unknown }>): Executor =>
  async ({ method, path, headers, body }, { signal }) => {
    const hasBody = method !== 'GET' && method !== 'HEAD';
    const request = new Request(`http://${headers.host}${path}`, {
      method,
      headers,
      // A string would add a content type that the task did not set.
      body: hasBody ? new TextEncoder().encode(body ?? '') : null,
      signal,
    });
    // A request follows its signal only weakly. This listener keeps it alive if the handler holds only `request.signal`.
    signal.addEventListener('abort', () => request);
    const response = await handler.fetch(request);
    return toJobResult(response.status, await response.text(), (name) => response.headers.get(name) ?? undefined);
  };
