import { Type } from 'typebox';
import type { Clock } from '../../../lib/base/clock.ts';
import { DURATION_CHARS_MAX, parseDuration } from '../../../lib/text/duration.ts';
import { DURATION_PATTERN } from '../../../lib/text/duration-pattern.ts';
import type { Consistency } from '../../../node/service/reads/dispatcher.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { closedObject } from '../../admin/schema-builders.ts';
import { type ApiError, apiError, invalidField } from '../responses/api-error.ts';
import type { ApiContext, ApiRequest } from '../route.ts';
import { CONSISTENCY_PARAMETER, parseConsistency } from './shared-parameters.ts';

/** The `wait` query parameter, which turns a read into a long poll. */

/** At most 25 seconds, which is below the idle timeout of common proxies and load balancers. */
const WAIT_MS_MAX = 25_000;

export const buildWaitParameter = (until: string) =>
  Type.Optional(
    Type.String({
      pattern: DURATION_PATTERN,
      maxLength: DURATION_CHARS_MAX,
      description: `a duration of at most 25s, such as 10s or 500ms. The response is delayed until ${until}.`,
    }),
  );

export const waitQuerySchema = closedObject({
  ...CONSISTENCY_PARAMETER,
  wait: buildWaitParameter('the task or run has finished or the time is over, and has the state at that time'),
});

export function parseWaitMs({ wait = '' }: ApiRequest['query']): number | ApiError {
  const waitMs = parseDuration(wait) ?? 0;
  return waitMs > WAIT_MS_MAX ? invalidField('/wait', 'must be a duration of at most 25s') : waitMs;
}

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
  const waitMs = parseWaitMs(query);
  if (typeof waitMs !== 'number') return waitMs;
  if (waitMs === 0 || runWaiting === undefined || isFinished(current)) return current;
  const wasAdmitted = await runWaiting((signal) =>
    waitUntil(clock, waitMs, signal, {
      subscribe: (wake) => [node.watchTask(current.taskId, wake)],
      isMet: () => read('stale').then((value) => 'failed' in value || isFinished(value)),
    }),
  );
  return wasAdmitted
    ? read(parseConsistency(query))
    : apiError('too_many_connections', 'too many requests are waiting on this node: try again, or use another node');
}

interface Condition {
  /** Calls `wake` whenever the condition may have changed. Returns the functions that end these calls. */
  readonly subscribe: (wake: () => void) => readonly (() => void)[];
  readonly isMet: () => Promise<boolean>;
}

export async function waitUntil(clock: Clock, waitMs: number, signal: AbortSignal, { subscribe, isMet }: Condition) {
  let isOver = false;
  let changed = Promise.withResolvers<void>();
  const end = (): void => {
    isOver = true;
    changed.resolve();
  };
  const timer = clock.setTimer(waitMs, end);
  signal.addEventListener('abort', end);
  const subscriptions = subscribe(() => changed.resolve());
  try {
    while (!isOver) {
      // The promise is replaced before the check, so that a change during the check is not missed.
      changed = Promise.withResolvers();
      if (await isMet()) return;
      await changed.promise;
    }
  } finally {
    timer.cancel();
    for (const unsubscribe of subscriptions) unsubscribe();
  }
}
