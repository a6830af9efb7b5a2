import { LONG_REQUEST_CAUSES, type LongRequestCause } from '../../tasks/health/long-requests.ts';
import { DEFAULT_ATTEMPT_TIMEOUT_MS } from '../../tasks/limits.ts';
import { hasAutomaticTimeout } from '../../tasks/runs/attempt-timeout.ts';
import type { TaskDefinition } from '../../tasks/task.ts';
import { SENDER_LIMITS } from '../delivery/http/limits.ts';
import { SLOW_REQUEST_THRESHOLD_MS } from '../delivery/http/slots.ts';
import type { Slot } from './limiters/slot-usage.ts';
import { PRECLAIM_RATE_WINDOW_MS } from './limits.ts';
import type { SchedulerParts } from './parts.ts';

/** A lane's window for counting responses (`LaneUsage`) gets this old only if none of its requests ends. */
const STALLED_AFTER_MS = PRECLAIM_RATE_WINDOW_MS + SLOW_REQUEST_THRESHOLD_MS;

export interface DueClaim {
  readonly slot: Slot;
  readonly isInFlight: boolean;
  /** Undefined if the task is not in memory. */
  readonly definition: TaskDefinition | undefined;
}

/**
 * Explains a wait for a slot: returns the most common cause if at least half of the target's requests are long ones of
 * this namespace. Those of other namespaces are never described, because a tenant may read the result.
 */
export function findLongRequestCause(
  claims: readonly DueClaim[],
  namespace: string | null,
  { usage, router }: Pick<SchedulerParts, 'usage' | 'router'>,
): LongRequestCause | undefined {
  const nowMs = usage.monotonicMs;
  const ageMs = ({ sinceMs }: Slot): number => nowMs - sinceMs;
  // A claim's age includes its wait at the sender, which is bounded.
  const hasRunFor = (slot: Slot, ms: number): boolean => ageMs(slot) > SENDER_LIMITS.waitMsMax + ms;
  const isStalled = ({ lane }: Slot): boolean => nowMs - lane.windowAtMs >= STALLED_AFTER_MS;
  const getsResponses = (slot: Slot): boolean =>
    !isStalled(slot) && slot.lane.completed + slot.lane.completedBefore > 0;
  const isBacklogMoving = claims.some(({ slot }) => ageMs(slot) >= SLOW_REQUEST_THRESHOLD_MS && getsResponses(slot));
  // Timeouts and overtime renew the window too. A slow path alone proves nothing: its claim may only have been queued.
  const isTimingOut = claims.some(({ slot }) => ageMs(slot) >= DEFAULT_ATTEMPT_TIMEOUT_MS - STALLED_AFTER_MS);

  function isLong({ slot, definition }: DueClaim): boolean {
    if (hasRunFor(slot, SLOW_REQUEST_THRESHOLD_MS)) return true;
    if (isBacklogMoving) return false;
    if (isStalled(slot) && ageMs(slot) >= SLOW_REQUEST_THRESHOLD_MS) return true;
    const lane = definition && router.speeds.laneOf(slot.key.target, definition.callback.url, nowMs);
    return isTimingOut && lane === 'slow paths';
  }

  function causeOf({ slot, definition }: DueClaim): LongRequestCause {
    const hasLongExplicitTimeout =
      definition === undefined
        ? slot.overtimeAtMs === Infinity && hasRunFor(slot, DEFAULT_ATTEMPT_TIMEOUT_MS)
        : (definition.timeoutMs ?? 0) > DEFAULT_ATTEMPT_TIMEOUT_MS && !hasAutomaticTimeout(definition);
    if (hasLongExplicitTimeout) return 'explicit_timeout';
    return usage.capacity.targets?.[slot.key.target] === undefined ? 'slow_tasks' : 'explicit_concurrency';
  }

  const holders = claims.filter(({ slot, isInFlight }) => isInFlight && slot.state === 'due');
  const causes = holders.filter((holder) => holder.slot.key.namespace === namespace && isLong(holder)).map(causeOf);
  if (causes.length === 0 || 2 * causes.length < holders.length) return undefined;
  const count = (cause: LongRequestCause): number => causes.filter((one) => one === cause).length;
  return LONG_REQUEST_CAUSES.toSorted((a, b) => count(b) - count(a))[0];
}
