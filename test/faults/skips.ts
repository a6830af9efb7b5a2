import type { ChaosCluster } from '../harness/chaos-cluster.ts';
import { sleepUnless } from '../harness/wait.ts';
import type { Skip } from './checker.ts';
import { type Ledger, type LedgerEntry, taskIdOf } from './ledger.ts';
import type { Sink } from './sink.ts';
import { fetchTaskList } from './task-lists.ts';

/**
 * Collects the due times that a misfire policy skipped, from the tasks' events. A task retains only its latest 50
 * records, so on a machine that is CPU-starved for minutes they must be read while the test runs.
 */
export interface SkipTracker {
  readonly known: ReadonlyMap<string, readonly Skip[]>;
  /** Fetches the events of the tasks that are missing a callback up to that time. */
  refresh(untilMs: number): Promise<void>;
  stop(): Promise<void>;
}

const POLL_INTERVAL_MS = 5_000;
/** A callback that became due more recently than this may still be in flight. */
const IN_FLIGHT_MS = 12_000;
const CONCURRENCY = 8;

export function trackSkips(cluster: ChaosCluster, { tasks }: Ledger, sink: Sink): SkipTracker {
  const known = new Map<string, Skip[]>();
  /** For each task, the time up to which every callback was received or is known to be skipped. */
  const completeUntilMs = new Map<LedgerEntry, number>();
  let isStopped = false;

  function isMissingCallback(entry: LedgerEntry, untilMs: number): boolean {
    const taskId = taskIdOf(entry);
    if (taskId === null || entry.kind !== 'cron' || entry.firstDueMs === null) return false;
    for (let dueMs = completeUntilMs.get(entry) ?? entry.firstDueMs; dueMs <= untilMs; dueMs += 1_000) {
      const isAccountedFor =
        sink.firstAtMs(taskId, dueMs) !== undefined ||
        entry.excused.some(({ fromMs, untilMs: lastMs }) => fromMs <= dueMs && dueMs <= lastMs) ||
        known.get(taskId)?.some(({ fromMs, throughMs }) => fromMs <= dueMs && dueMs <= throughMs) === true;
      if (!isAccountedFor) return true;
      completeUntilMs.set(entry, dueMs);
    }
    return false;
  }

  async function refreshTask(entry: LedgerEntry): Promise<void> {
    const taskId = taskIdOf(entry) ?? '';
    const before = known.get(taskId) ?? [];
    const fresh = (await fetchTaskList(cluster, `${taskId}/events`))
      .flatMap(skipIn)
      .filter((skip) => !before.some(({ fromMs }) => fromMs === skip.fromMs));
    known.set(taskId, [...before, ...fresh]);
  }

  async function refresh(untilMs: number): Promise<void> {
    const incomplete = tasks.filter((entry) => isMissingCallback(entry, untilMs));
    const workers = Array.from({ length: CONCURRENCY }, async () => {
      for (let entry = incomplete.pop(); entry !== undefined; entry = incomplete.pop()) await refreshTask(entry);
    });
    await Promise.all(workers);
  }

  const polling = (async () => {
    while (!isStopped) {
      await sleepUnless(() => isStopped, POLL_INTERVAL_MS);
      if (!isStopped) await refresh(Date.now() - IN_FLIGHT_MS);
    }
  })();
  return {
    known,
    refresh,
    async stop() {
      isStopped = true;
      await polling;
    },
  };
}

const skipIn = ({ type, from, through }: Readonly<Record<string, unknown>>): Skip[] =>
  type === 'DueTimesSkipped' ? [{ fromMs: Date.parse(String(from)), throughMs: Date.parse(String(through)) }] : [];
