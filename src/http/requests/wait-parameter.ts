import { Type } from 'typebox';
import { closedObject } from '../../admin/schema-builders.ts';
import type { Consistency } from '../../service/reads/dispatcher.ts';
import type { TaskId } from '../../tasks/task.ts';
import { DURATION_CHARS_MAX, DURATION_PATTERN, parseDuration } from '../../text/duration.ts';
import { type ApiError, apiError, fieldError } from '../responses/api-error.ts';
import type { ApiContext, ApiRequest } from '../route.ts';
import { CONSISTENCY_PARAMETER, parseConsistency } from './shared-parameters.ts';

/** The `wait` query parameter, which turns the read of a task or a run into a long poll. */

/** At most 25 seconds, which is below the idle timeout of common proxies and load balancers. */
const WAIT_MS_MAX = 25_000;

export const waitQuerySchema = closedObject({
  ...CONSISTENCY_PARAMETER,
  wait: Type.Optional(
    Type.String({
      pattern: DURATION_PATTERN,
      maxLength: DURATION_CHARS_MAX,
      description:
        'a duration of at most 25s, such as 10s or 500ms. The response is delayed until the task or run has finished or the time is over, and has the state at that time.',
    }),
  ),
});

interface Awaited<T> {
  /** The result of the request's first read. */
  readonly current: T;
  readonly read: (consistency: Consistency) => Promise<T | ApiError>;
  readonly isFinished: (value: T) => boolean;
}

/** Waits as long as the request allows for a task or a run to finish, and returns its state at that time. */
export async function waitUntilFinished<T extends { readonly taskId: TaskId }>(
  { query, runWaiting }: ApiRequest,
  { node, clock }: ApiContext,
  { current, read, isFinished }: Awaited<T>,
): Promise<T | ApiError> {
  const waitMs = parseDuration(query.wait ?? '') ?? 0;
  if (waitMs > WAIT_MS_MAX) return fieldError('validation_failed', '/wait', 'must be a duration of at most 25s');
  if (waitMs === 0 || runWaiting === undefined || isFinished(current)) return current;
  const wasAdmitted = await runWaiting(async (signal) => {
    let isOver = false;
    let changed = Promise.withResolvers<void>();
    const end = (): void => {
      isOver = true;
      changed.resolve();
    };
    const timer = clock.setTimer(waitMs, end);
    signal.addEventListener('abort', end);
    const unwatch = node.watchTask(current.taskId, () => changed.resolve());
    try {
      while (!isOver) {
        // The promise is replaced before the read, so that a change during the read is not missed.
        changed = Promise.withResolvers();
        const value = await read('stale');
        if ('failed' in value || isFinished(value)) return;
        await changed.promise;
      }
    } finally {
      timer.cancel();
      unwatch();
    }
  });
  return wasAdmitted
    ? read(parseConsistency(query))
    : apiError('too_many_connections', 'too many requests are waiting on this node: try again, or use another node');
}
