import { STALL_ALERT_AFTER_MS } from '../limits.ts';
import type { LogDecision } from '../log/entry.ts';
import { mayAlertOnStall } from '../notifications/stalled-runs.ts';
import type { EndedRun } from '../runs/unsent-runs.ts';
import type { TaskSummary } from '../task-summary.ts';
import type { CheckedRun, FactsByKey } from './check-run.ts';
import { describeBlockCause, listBlockers } from './upstream.ts';

/**
 * No chain stops silently (U8): a task that has been blocked for an hour alerts once, until it succeeds. It stays silent
 * if its blocker reports the same incident, so that one broken step does not cause an alert for each later step.
 */

export interface BlockedAlert {
  /** When the alert is due, if nothing changes until then. */
  readonly atMs: number;
  readonly run: EndedRun;
  /** The caller adds the notification. */
  readonly decision: LogDecision;
}

/** `defaultUrl` is the node's failure URL, for tasks without `on_failure`. */
export function findBlockedAlert(
  task: TaskSummary,
  checked: readonly CheckedRun[],
  factsByKey: FactsByKey,
  defaultUrl: string | null,
): BlockedAlert | null {
  const { taskId, version, blocked, updatedAtMs, lastSuccessMs = 0, awaitingRuns = [] } = task;
  if (blocked === undefined || !mayAlertOnStall(task)) return null;
  const urlOf = ({ definition: { onFailure } }: TaskSummary) => (onFailure === undefined ? defaultUrl : onFailure.url);
  const isReportedBy = (blocker: TaskSummary | undefined): boolean => {
    if (blocker === undefined || urlOf(blocker) === null) return false;
    const isBlockedItself = blocker.blocked !== undefined && blocker.state === 'scheduled';
    // An update of the blocker, as during its repair, turns `failureTold` into `recoveryOwed`.
    const hasAlerted = (blocker.failureTold ?? blocker.recoveryOwed) === true;
    return isBlockedItself || (hasAlerted && urlOf(blocker) === urlOf(task));
  };

  for (const { run, upstream, missingKey, unknownKey } of checked) {
    // A run whose upstream task or run is missing fails, which alerts by itself.
    if (run.trigger !== 'schedule' || (missingKey ?? unknownKey) !== undefined) continue;
    // A block can start and skip its run at the same moment. The next run then stands for that one.
    const isSuccessor = !awaitingRuns.includes(blocked.run) && blocked.sinceMs >= run.scheduledAtMs;
    const blockers = [...listBlockers(upstream), ...(isSuccessor ? [{ key: blocked.key, cause: blocked.cause }] : [])];
    const blocker = blockers.find(({ key }) => !isReportedBy(factsByKey.get(key)?.task));
    if (blocker === undefined) continue;
    const excerpt = `it runs after ${JSON.stringify(blocker.key)}, which ${describeBlockCause(blocker.cause)}`;
    const cause = { status: null, error: 'upstream', excerpt, upstream: blocker };
    const decision: LogDecision = {
      requires: [
        { type: 'task-version', taskId, version },
        { type: 'runs-await', taskId, runs: [run.run] },
      ],
      events: [{ type: 'RunStalled', taskId, run: run.run, attempt: 0, ...cause }],
      by: 'schedule',
    };
    // As for a failing run, an update, a resume and a success restart the hour.
    return { atMs: Math.max(blocked.sinceMs, updatedAtMs, lastSuccessMs) + STALL_ALERT_AFTER_MS, run, decision };
  }
  return null;
}
