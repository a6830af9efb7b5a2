import { resolveWithin } from '../../../lib/base/clock.ts';
import { ok } from '../../../lib/base/result.ts';
import { addToCount } from '../../../lib/collections/count-map.ts';
import type { RunRef } from '../../../store/state/positions.ts';
import type { Projection } from '../../../store/state/projection.ts';
import type { DeadLetter } from '../../../store/state/queries/failures.ts';
import { isInScope } from '../../../tasks/access/access-scope.ts';
import { jobTypeUrlOf } from '../../../tasks/callbacks/destination.ts';
import { formatReceiverUrl, parseWorkerTarget, splitReceiverName } from '../../../tasks/callbacks/receiver.ts';
import { isJobPaused } from '../../../tasks/cluster/settings.ts';
import type { WorkerProcess, WorkerScope, WorkerStatus } from '../../rpc/worker-status.ts';
import { isReceiverInScope } from '../worker-queries.ts';
import { type CallerScope, defineRead, type ReadContext, type ReadSources, type RunCounts } from './definition.ts';
import { ResultCache } from './result-cache.ts';
import { namespaceField, narrowToNamespace } from './scope-rules.ts';

const JOB_TYPES_LISTED_MAX = 1_000;
/** From this many running jobs or dead letters, the counts are `partial`. They are never a snapshot. */
const RUNS_COUNTED_MAX = 50_000;
const RUN_PAGE_SIZE = 1_000;
/**
 * A count of dead letters is reused for this long per run, which is about 20 times what it costs. The largest count can
 * therefore be ten seconds old.
 */
const COUNT_TTL_MS_PER_RUN = 0.2;
/** A read waits this long for the node's first scan of all tasks, and then returns partial counts. */
const FIRST_SCAN_WAIT_MS = 500;

/** Both reads need the leader, and return its outcome: see `WorkerQueries.query`. */
export const JOB_READS = {
  jobTypes: defineRead({
    async query(scope: WorkerScope, context: ReadContext) {
      const status = await context.workers.query('types', scope);
      return status?.ok ? ok(await listJobTypes(scope, status.value, context)) : status;
    },
    scope: narrowToNamespace,
  }),
  workers: defineRead({
    query: (scope: WorkerScope, { workers }: ReadContext) => workers.query('processes', scope),
    async scope(params, scope, query, { projection }) {
      const status = await query({ ...params, ...namespaceField(scope.namespace) });
      if (scope.within === undefined || !status?.ok) return status;
      // The route has checked the name. In another namespace, the same name belongs to another app.
      const processes = status.value.processes
        .filter(({ receiver }) => splitReceiverName(receiver).namespace === (scope.namespace ?? null))
        .map((worker) => keepLeasesInScope(worker, scope, projection));
      return ok({ ...status.value, processes: await Promise.all(processes) });
    },
  }),
};

/** The leases that are not listed may be out of scope too, so they are not counted. */
async function keepLeasesInScope(worker: WorkerProcess, scope: CallerScope, projection: Projection) {
  const tasks = await Promise.all(worker.leases.map(({ attempt }) => projection.readTaskSummary(attempt.taskId)));
  const leases = worker.leases.filter((_, at) => tasks[at] !== undefined && isInScope(tasks[at], scope));
  return { ...worker, leases, running: leases.length };
}

async function listJobTypes(scope: WorkerScope, status: WorkerStatus, context: ReadContext) {
  const { projection, clock, signal, throttle } = context;
  const counter = await projection.countJobs();
  const [open, failed] = await Promise.all([
    throttle(() => countRuns<RunRef>(projection, projection.openClaims)),
    context.deadLetterCounts.read(signal),
    counter.scan && resolveWithin(clock, FIRST_SCAN_WAIT_MS, counter.scan),
  ]);
  const namespaces = [...counter.namespaces].flatMap(([name, jobs]) =>
    name === (scope.namespace ?? name) ? jobs : [],
  );
  const stored = new Map(namespaces.flatMap(({ types }) => [...types]));
  const loads = new Map(status.types.map((load) => [load.url, load]));
  const meta = projection.entities.meta();
  const pausedUrls = Object.entries(meta.pausedJobs ?? {}).flatMap(([app, jobs]) =>
    jobs.flatMap((job) => (job === null ? [] : `${formatReceiverUrl(app)}/${job}`)),
  );
  // The scan of the history may not have reached a type that has only failed jobs.
  const failedUrls = counter.through.finished === 'all' ? [] : failed.byUrl.keys();
  const types = [...new Set([...stored.keys(), ...failedUrls, ...loads.keys(), ...pausedUrls])]
    .sort()
    .flatMap((url) => {
      const { app = '', path = '' } = parseWorkerTarget(url) ?? {};
      const job = path.slice(1);
      if (job === '' || !isReceiverInScope(app, scope)) return [];
      const {
        scheduled: active = 0,
        paused = 0,
        completed = 0,
        cancelled = 0,
        withEndpoint = 0,
        oneTime = 0,
      } = stored.get(url) ?? {};
      const { queued = 0, oldestDueAtMs = null, workers = 0, drainMs } = loads.get(url) ?? {};
      const running = open.byUrl.get(url) ?? 0;
      const scheduled = Math.max(0, active - queued - running);
      return {
        url,
        drainMs: queued === 0 ? 0 : drainMs,
        receiver: app,
        job,
        counts: { scheduled, queued, running, paused, completed, cancelled, failed: failed.byUrl.get(url) ?? 0 },
        oldestDueAtMs,
        workers: workers + (loads.get(formatReceiverUrl(app))?.workers ?? 0),
        hasEndpoint: withEndpoint > 0,
        hasOneTimeJobs: oneTime > 0,
        isPaused: isJobPaused(meta, app, job),
        isAppPaused: isJobPaused(meta, app, null),
      };
    });
  return {
    types: types.slice(0, JOB_TYPES_LISTED_MAX).map(({ url, drainMs, ...type }) => {
      const recent = context.jobs.activity.read(url, splitReceiverName(type.receiver).namespace, clock.nowMs());
      if (recent === null || drainMs === undefined) return { ...type, activity: null };
      return { ...type, activity: { ...recent, drainMs: type.isPaused && drainMs !== 0 ? null : drainMs } };
    }),
    isTruncated: types.length > JOB_TYPES_LISTED_MAX || [status, ...namespaces].some((part) => part.isTruncated),
    isPartial: counter.through.finished !== 'all' || Math.max(open.scanned, failed.scanned) >= RUNS_COUNTED_MAX,
  };
}

export const createDeadLetterCounts = ({ projection, clock }: Pick<ReadSources, 'projection' | 'clock'>) =>
  new ResultCache(
    clock,
    () => countRuns<DeadLetter>(projection, projection.newestDeadLetters),
    ({ scanned }) => Math.floor(scanned * COUNT_TTL_MS_PER_RUN),
  );

/** Counts the first RUNS_COUNTED_MAX runs of a list by job type. */
async function countRuns<Row extends RunRef>(
  projection: Projection,
  list: (after: Row | null, limit: number) => Promise<readonly Row[]>,
): Promise<RunCounts> {
  await projection.flush();
  const byUrl = new Map<string, number>();
  for (let after: Row | null = null, scanned = 0; ;) {
    const page = await list(after, RUN_PAGE_SIZE);
    for (const { target, runs } of await projection.countRunsByTarget(page)) {
      const url = jobTypeUrlOf(target);
      if (url !== null) addToCount(byUrl, url, runs);
    }
    scanned += page.length;
    after = page[RUN_PAGE_SIZE - 1] ?? null;
    if (after === null || scanned >= RUNS_COUNTED_MAX) return { byUrl, scanned };
  }
}
