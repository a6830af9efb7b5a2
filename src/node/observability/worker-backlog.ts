import { parseWorkerTarget, splitReceiverName } from '../../tasks/callbacks/receiver.ts';
import type { ConnectedWorkers } from '../rpc/messages.ts';
import type { QueueStats, WorkerBacklog } from '../rpc/target-status.ts';

export interface WorkerMetrics extends WorkerBacklog {
  readonly name: string;
  /** Empty if the name is in no namespace. */
  readonly namespace: string;
  readonly oldestAgeMs: number;
}

/** Each exported name adds time series, so only this many are selected by depth, and as many by age. */
export const METRICS_WORKER_NAMES_MAX = 100;

const NO_BACKLOG: WorkerBacklog = { depth: 0, oldestDueAtMs: null, pollers: 0, slots: 0 };

/** Sums the queues of each app over its paths, limits and circuit breakers. The keys include the namespace. */
export function sumWorkerBacklogs(
  queues: readonly QueueStats[],
  connected: ConnectedWorkers,
): ReadonlyMap<string, WorkerBacklog> {
  const backlogs = new Map<string, WorkerBacklog>();
  for (const [app, { places: slots, pollers = 0 }] of Object.entries(connected))
    backlogs.set(app, { ...NO_BACKLOG, pollers, slots });
  for (const { target, depth, oldestDueAtMs, hold, isGroupFull } of queues) {
    const app = parseWorkerTarget(target)?.app;
    // More workers cannot start paused or parked jobs, so they must not trigger an alert or an autoscaler.
    if (app === undefined || hold === 'paused' || isGroupFull) continue;
    const known = backlogs.get(app) ?? NO_BACKLOG;
    backlogs.set(app, {
      ...known,
      depth: known.depth + depth,
      ...(hold === 'undeclared' && { undeclared: (known.undeclared ?? 0) + depth }),
      oldestDueAtMs: Math.min(known.oldestDueAtMs ?? oldestDueAtMs, oldestDueAtMs),
    });
  }
  return backlogs;
}

/** Selects the names with the largest and with the oldest backlogs. Idle workers fill the rest of the quota. */
export function selectWorkerMetrics(
  backlogs: ReadonlyMap<string, WorkerBacklog>,
  nowMs: number,
): readonly WorkerMetrics[] {
  const all = [...backlogs].map(([app, backlog]): WorkerMetrics => {
    const { app: name, namespace } = splitReceiverName(app);
    const oldestAgeMs = Math.max(0, nowMs - (backlog.oldestDueAtMs ?? nowMs));
    return { ...backlog, name, namespace: namespace ?? '', oldestAgeMs };
  });
  const topBy = (field: 'depth' | 'oldestAgeMs'): readonly WorkerMetrics[] =>
    all.toSorted((one, other) => other[field] - one[field]).slice(0, METRICS_WORKER_NAMES_MAX);
  return [...new Set([...topBy('depth'), ...topBy('oldestAgeMs')])];
}
