import { guardHook } from '../worker/worker.ts';
import {
  Cancellation,
  CONNECTION_CLOSED,
  catchHandlerErrors,
  type Executor,
  type JobResult,
  toReceivedRun,
} from '../worker/worker-job.ts';
import type { ErrorHook } from '../worker/worker-types.ts';
import type { JobRunner } from './job-runner.ts';
import { createSignatureVerifier } from './job-signature.ts';

export interface JobHandlerOptions {
  /** The signing secret in base64, or several during a rotation. `handler()` throws if it is undefined. */
  readonly secret: string | readonly string[] | undefined;
  /** Called when a job throws. By default, the message is written to stderr. */
  readonly onError?: ErrorHook | undefined;
}

/** Above the size of any callback body. The body must be read before its signature can be verified. */
const BODY_BYTES_MAX = 1_024 * 1_024;

export const createJobExecutor = (runJob: JobRunner, onError?: ErrorHook): Executor =>
  catchHandlerErrors((job, cancellation) => runJob(toReceivedRun(job, cancellation)), guardHook(onError));

/** Creates a fetch handler that runs the jobs of signed callbacks. */
export function createSignedHandler(
  runJob: JobRunner,
  { secret, onError }: JobHandlerOptions,
): (request: Request) => Promise<Response> {
  const verify = createSignatureVerifier(secret);
  const execute = createJobExecutor(runJob, onError);
  return async (request) => {
    const body = await readBody(request);
    if (body === null) return toResponse({ status: 413, text: `the body exceeds ${BODY_BYTES_MAX} bytes` });
    const rejection = await verify(request.headers, body);
    if (rejection !== null) return toResponse({ status: 401, text: rejection });
    const cancellation = new Cancellation();
    const abort = (): void => cancellation.abort(CONNECTION_CLOSED);
    if (request.signal.aborted) abort();
    request.signal.addEventListener('abort', abort);
    const { pathname, search } = new URL(request.url);
    const job = { method: request.method, path: pathname + search, headers: Object.fromEntries(request.headers), body };
    const result = await execute(job, cancellation);
    request.signal.removeEventListener('abort', abort);
    return toResponse(result);
  };
}

/** Returns null if the body is too large. */
async function readBody({ body }: Request): Promise<string | null> {
  if (body === null) return '';
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let text = '';
  let bytes = 0;
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    bytes += chunk.value.length;
    if (bytes > BODY_BYTES_MAX) {
      await reader.cancel();
      return null;
    }
    text += decoder.decode(chunk.value, { stream: true });
  }
  return text + decoder.decode();
}

function toResponse({ status, text, retryAfterMs, output }: JobResult): Response {
  if (output !== undefined)
    return new Response(output, { status, headers: { 'content-type': 'application/json', 'xcron-result': 'json' } });
  const headers = retryAfterMs === undefined ? {} : { 'retry-after': String(Math.ceil(retryAfterMs / 1_000)) };
  return new Response(text ?? null, { status, headers });
}
