import type { ChaosCluster } from '../harness/chaos-cluster.ts';
import { sleep } from '../harness/wait.ts';
import { type CheckResult, checkGuarantees, type Evidence } from './checker.ts';
import { type Ledger, taskIdOf } from './ledger.ts';
import type { Sink } from './sink.ts';
import type { SkipTracker } from './skips.ts';
import { fetchTaskList } from './task-lists.ts';

/**
 * Far longer than any node needs to send a callback, so that a late callback on a CPU-starved machine does not count as
 * lost.
 */
const DELIVERY_TIMEOUT_MS = 90_000;
const POLL_INTERVAL_MS = 3_000;

/**
 * Runs the final check of a chaos test. For each missing callback, it queries the task on the healed cluster for the
 * reason. A callback that awaits a retry may still arrive; one that was skipped or ended as unknown never will.
 */
export async function runFinalCheck(
  cluster: ChaosCluster,
  { tasks }: Ledger,
  sink: Sink,
  skips: SkipTracker,
  untilMs: number,
): Promise<CheckResult> {
  const deadlineMs = performance.now() + DELIVERY_TIMEOUT_MS;
  const unsent = new Map<string, readonly string[]>();
  const withdrawn = new Map<string, ReadonlySet<number>>();
  for (;;) {
    const evidence: Evidence = { tasks, callbacks: sink.callbacks, untilMs, skips: skips.known, unsent, withdrawn };
    const result = checkGuarantees(evidence);
    const missing = result.findings.filter(({ fault }) => fault === 'missing');
    if (missing.length === 0 || performance.now() > deadlineMs) return result;
    await sleep(POLL_INTERVAL_MS);
    await skips.refresh(untilMs);
    const missingTaskIds = new Set(missing.flatMap(({ taskId }) => (taskId === undefined ? [] : [taskId])));
    for (const entry of tasks) {
      const taskId = taskIdOf(entry);
      if (taskId === null || !missingTaskIds.has(taskId)) continue;
      const runs = await fetchTaskList(cluster, `${taskId}/executions?limit=100`);
      if (entry.kind !== 'cron')
        unsent.set(
          taskId,
          runs.map(({ state }) => String(state)),
        );
      const cancelled = runs.filter(({ state }) => state === 'cancelled');
      withdrawn.set(taskId, new Set(cancelled.map((run) => Date.parse(String(run.scheduled_at)))));
    }
  }
}
