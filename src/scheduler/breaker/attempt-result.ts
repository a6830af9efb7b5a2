import type { TaskEvent } from '../../tasks/evolve/event.ts';
import { classifyTargetFailure } from '../../tasks/retries/outage.ts';
import type { AttemptResult } from './target-health.ts';

const SUCCESS: AttemptResult = { kind: 'success', reason: '' };

/**
 * Classifies an event for target health tracking. Returns null if the event ends no request, or the request was never
 * sent.
 */
export function classifyAttemptEvent(event: TaskEvent): AttemptResult | null {
  switch (event.type) {
    case 'ExecutionSucceeded':
      return SUCCESS;
    case 'JobAwaited':
      return event.accepted === undefined ? null : SUCCESS;
    case 'AttemptFailed':
    case 'ExecutionFailed':
    case 'ExecutionDoubted': {
      const failure = { status: null, ...event };
      const kind = classifyTargetFailure(failure) ?? (failure.status === null ? null : 'response');
      return kind === null ? null : { kind, reason: String(failure.status ?? failure.error) };
    }
    default:
      return null;
  }
}
