import type { PathLatencyReport, PathSeries } from '../observability/path-latency.ts';
import { RequestHistogram, type RequestSummary } from '../observability/request-histogram.ts';
import { SLOW_RESPONSE_THRESHOLD_MS } from '../observability/slow-responses.ts';
import type { StatisticsWindow } from '../observability/statistics.ts';
import type { ReadOutcome } from '../rpc/outcomes.ts';
import type { QueueStats, TargetStatus, TargetStatusList, UsageScope } from '../rpc/target-status.ts';
import { DEFAULT_TARGET_CONCURRENCY } from '../scheduler/limits.ts';
import { resolveTaskTarget } from '../scheduler/queues/queue-key.ts';
import { isReceiverUrl } from '../tasks/callbacks/receiver.ts';
import { getTargetOrigin, getWorkerNamespace, targetMatchesUrl } from '../tasks/callbacks/target-filter.ts';
import type { NamedLimit } from '../tasks/cluster/operation.ts';
import type { StateMeta } from '../tasks/entities.ts';
import type { OverviewService } from './overview.ts';
import type { ExecutionWithTask } from './queries.ts';
import { QUEUES_LISTED_MAX } from './target-queries.ts';
import type { TaskInventory } from './task-inventory.ts';

/**
 * Statistics of targets and named limits. They combine the tasks and open runs in this node's state, the latencies
 * from the log, and the leader's queues and circuit breakers.
 */

/** Statistics of targets and named limits. Whatever only the leader knows is null without a leader. */
export interface ResourceStatsService {
  targets(scope: UsageScope, window: StatisticsWindow, signal?: AbortSignal): Promise<ReadOutcome<TargetStatsList>>;
  limits(scope: UsageScope, signal?: AbortSignal): Promise<ReadOutcome<LimitStatsList>>;
}

export interface ResourceBacklog {
  readonly queued: number;
  readonly oldestDueAtMs: number | null;
  /** The largest queues, largest first. */
  readonly queues: readonly QueueStats[];
}

export interface PathStats extends RequestSummary {
  readonly path: string | null;
}

export interface TargetStats {
  readonly target: string;
  readonly state: TargetStatus['state'] | null;
  /** The origin itself and those of its paths that are not up. */
  readonly outages: readonly TargetStatus[];
  readonly tasks: number;
  readonly backlog: ResourceBacklog | null;
  readonly inFlight: number | null;
  readonly concurrency: number | null;
  readonly connectedSinceMs: number | null;
  readonly total: RequestSummary;
  /** Slowest first. */
  readonly paths: readonly PathStats[];
}

export interface TargetStatsList {
  readonly targets: readonly TargetStats[];
  readonly slowPaths: readonly (PathStats & { readonly target: string })[];
  readonly sinceMs: number;
  readonly isComplete: boolean;
}

export interface LimitStats {
  readonly name: string;
  readonly limit: NamedLimit;
  readonly tasks: number;
  /** The open runs of all namespaces, because they share the limit. */
  readonly inUse: number;
  readonly backlog: ResourceBacklog | null;
  readonly holders: readonly ExecutionWithTask[];
}

export interface LimitStatsList {
  readonly limits: readonly LimitStats[];
  readonly isComplete: boolean;
}

export const TARGET_STATS_MAX = 200;
export const PATHS_LISTED_MAX = 50;
export const SLOW_PATHS_MAX = 10;
export const HOLDERS_LISTED_MAX = 50;
/** A list of all limits or targets has only this many holders or paths for each. */
export const DETAILS_IN_LIST_MAX = 3;

/** The data from which the statistics are computed. `inventory` and the leader's queues are limited to the scope. */
export interface ResourceSnapshot {
  readonly meta: Pick<StateMeta, 'targets' | 'limits'>;
  readonly inventory: TaskInventory;
  /** The open runs of all namespaces, longest-running first. */
  readonly running: { readonly runs: readonly ExecutionWithTask[]; readonly isTruncated: boolean };
  /** Null if no leader responded. */
  readonly leader: TargetStatusList | null;
}

interface ResourceStatsOptions {
  readonly overview: Pick<OverviewService, 'inventory' | 'running'>;
  readonly meta: () => StateMeta;
  /** Resolves to null if no leader responds. */
  readonly queryLeader: (scope: UsageScope) => Promise<TargetStatusList | null>;
  readonly readLatency: (window: StatisticsWindow) => PathLatencyReport;
}

export function createResourceStatsService({
  overview,
  meta,
  queryLeader,
  readLatency,
}: ResourceStatsOptions): ResourceStatsService {
  async function readSnapshot(scope: UsageScope, signal?: AbortSignal): Promise<ReadOutcome<ResourceSnapshot>> {
    const leader = await queryLeader(scope);
    const { namespace } = scope;
    const filter = namespace === undefined ? {} : { namespace };
    const current = leader === null ? null : await overview.inventory(filter, 'linearizable', signal);
    const inventory = current?.ok === true ? current : await overview.inventory(filter, 'stale', signal);
    if (!inventory.ok) return inventory;
    const running = await overview.running(Number.MAX_SAFE_INTEGER, 'stale', signal);
    if (!running.ok) return running;
    return { ok: true, value: { meta: meta(), inventory: inventory.value, running: running.value, leader } };
  }
  return {
    async targets(scope, window, signal) {
      const read = await readSnapshot(scope, signal);
      return read.ok ? { ok: true, value: buildTargetStats(read.value, readLatency(window), scope) } : read;
    },
    async limits(scope, signal) {
      const read = await readSnapshot(scope, signal);
      return read.ok ? { ok: true, value: buildLimitStats(read.value, scope) } : read;
    },
  };
}

const isInNamespace = ({ namespace }: UsageScope, actual: string | null | undefined): boolean =>
  namespace === undefined || actual === namespace;

const isSnapshotComplete = ({ inventory, running, leader }: ResourceSnapshot): boolean =>
  inventory.isComplete && !running.isTruncated && leader?.isCut !== true && leader?.usage?.isCut !== true;

function toBacklog(queues: readonly QueueStats[] = []): ResourceBacklog {
  return {
    queued: queues.reduce((sum, { depth }) => sum + depth, 0),
    oldestDueAtMs: queues.length === 0 ? null : Math.min(...queues.map(({ oldestDueAtMs }) => oldestDueAtMs)),
    queues: queues.slice(0, QUEUES_LISTED_MAX),
  };
}

function buildLimitStats(snapshot: ResourceSnapshot, scope: UsageScope): LimitStatsList {
  const { meta, inventory, running, leader } = snapshot;
  const runsByLimit = Map.groupBy(running.runs, ({ task }) => task.definition.limit);
  const queuesByLimit = Map.groupBy(leader?.usage?.queues ?? [], ({ limit }) => limit);
  const limits = Object.entries(meta.limits ?? {})
    .filter(([name]) => name === (scope.limit ?? name))
    .map(([name, limit]): LimitStats => {
      const runs = runsByLimit.get(name) ?? [];
      return {
        name,
        limit,
        tasks: inventory.limits.get(name) ?? 0,
        inUse: runs.length,
        backlog: leader?.usage === undefined ? null : toBacklog(queuesByLimit.get(name)),
        holders: runs
          .filter(({ task }) => isInNamespace(scope, task.definition.namespace))
          .slice(0, scope.limit === undefined ? DETAILS_IN_LIST_MAX : HOLDERS_LISTED_MAX),
      };
    });
  return { limits, isComplete: isSnapshotComplete(snapshot) };
}

const summarize = (series: readonly PathSeries[]): RequestSummary =>
  RequestHistogram.summarize(series.map(({ histogram }) => histogram));
const slowestFirst = (one: RequestSummary, other: RequestSummary): number => (other.p99Ms ?? -1) - (one.p99Ms ?? -1);

function buildTargetStats(snapshot: ResourceSnapshot, latency: PathLatencyReport, scope: UsageScope): TargetStatsList {
  const { meta, inventory, running, leader } = snapshot;
  const usage = leader?.usage;
  const seriesByTarget = Map.groupBy(
    latency.series.filter(({ namespace }) => isInNamespace(scope, namespace)),
    ({ target }) => target,
  );
  const runsByTarget = Map.groupBy(
    running.runs.filter(({ task }) => isInNamespace(scope, task.definition.namespace)),
    ({ task }) => resolveTaskTarget(task.definition),
  );
  const queuesByTarget = Map.groupBy(usage?.queues ?? [], ({ target }) => getTargetOrigin(target ?? ''));
  const statusesByTarget = Map.groupBy(leader?.targets ?? [], ({ target }) => getTargetOrigin(target));

  // Circuit breakers and settings belong to no namespace, so they alone never reveal a target to a namespace.
  const shared = [...statusesByTarget.keys(), ...Object.keys(meta.targets ?? {})];
  const names = new Set([
    ...inventory.targets.keys(),
    ...seriesByTarget.keys(),
    ...queuesByTarget.keys(),
    ...shared.filter((target) => isInNamespace(scope, getWorkerNamespace(target))),
  ]);
  names.delete('');

  const describe = (target: string): TargetStats => {
    const isWorker = isReceiverUrl(target);
    const series = seriesByTarget.get(target) ?? [];
    const tasks = inventory.targets.get(target);
    const statuses = statusesByTarget.get(target) ?? [];
    const status = statuses.find((one) => one.target === target);
    const isKnown = leader !== null && (status !== undefined || !leader.isCut);
    const isVisible = ({ target: name }: TargetStatus): boolean =>
      scope.namespace === undefined ||
      name === target ||
      [...(tasks?.urlsByRoute.values() ?? [])].some((url) => targetMatchesUrl(name, url)) ||
      series.some(({ path }) => `${target}${path}` === name);
    // An HTTP target that has accepted a job has responded, but a worker keeps its slot until the job ends.
    const claims = (runsByTarget.get(target) ?? []).filter(
      ({ execution }) => isWorker || execution.state !== 'running',
    );
    const workerSlots = isKnown ? (status?.connected?.places ?? 0) : null;
    return {
      target,
      state: isKnown ? (status?.state ?? 'up') : null,
      outages: statuses.filter((one) => one.state !== 'up' && isVisible(one)),
      tasks: tasks?.tasks ?? 0,
      backlog: usage === undefined ? null : toBacklog(queuesByTarget.get(target)),
      inFlight: usage === undefined ? null : Math.max(0, claims.length - (usage.queuedAtSenders[target] ?? 0)),
      concurrency: isWorker ? workerSlots : (meta.targets?.[target]?.concurrency ?? DEFAULT_TARGET_CONCURRENCY),
      connectedSinceMs: status?.connected?.sinceMs ?? null,
      total: summarize(series),
      paths: [...Map.groupBy(series, ({ path }) => path)]
        .map(([path, ofPath]) => ({ path, ...summarize(ofPath) }))
        .sort(slowestFirst),
    };
  };

  const all = [...names].filter((name) => name === (scope.target ?? name)).map(describe);
  const pathsMax = scope.target === undefined ? DETAILS_IN_LIST_MAX : PATHS_LISTED_MAX;
  return {
    targets: all
      .sort(worstFirst)
      .slice(0, TARGET_STATS_MAX)
      .map((target) => ({ ...target, paths: target.paths.slice(0, pathsMax) })),
    slowPaths: all
      .flatMap(({ target, paths }) => paths.map((path) => ({ target, ...path })))
      .filter(({ p99Ms }) => (p99Ms ?? 0) >= SLOW_RESPONSE_THRESHOLD_MS)
      .sort(slowestFirst)
      .slice(0, SLOW_PATHS_MAX),
    sinceMs: latency.sinceMs,
    isComplete: isSnapshotComplete(snapshot) && latency.isComplete && all.length <= TARGET_STATS_MAX,
  };
}

const worstFirst = (one: TargetStats, other: TargetStats): number =>
  Math.sign(other.outages.length) - Math.sign(one.outages.length) ||
  (other.backlog?.queued ?? 0) - (one.backlog?.queued ?? 0) ||
  other.tasks - one.tasks ||
  (one.target < other.target ? -1 : 1);
