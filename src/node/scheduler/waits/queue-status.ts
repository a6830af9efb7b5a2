import type { RunRef } from '../../../store/state/positions.ts';
import { LONG_REQUEST_CAUSES, type LongRequestCause } from '../../../tasks/health/long-requests.ts';
import { DEFAULT_ATTEMPT_TIMEOUT_MS } from '../../../tasks/limits.ts';
import { hasAutomaticTimeout } from '../../../tasks/runs/attempt-timeout.ts';
import type { WaitReason } from '../../../tasks/runs/queue-kinds.ts';
import type { QueuedStatus } from '../../../tasks/runs/waits.ts';
import type { TaskDefinition, TaskId } from '../../../tasks/task.ts';
import { SENDER_LIMITS } from '../../delivery/http/limits.ts';
import type { BacklogWindowStatus } from '../../flow-control/backlog-window.ts';
import { SLOW_REQUEST_THRESHOLD_MS } from '../../flow-control/path-speeds.ts';
import type { ConnectedWorkers } from '../../rpc/messages.ts';
import { mergeQueueStats, type QueueStats } from '../../rpc/target-status.ts';
import type { OpenClaim } from '../limiters/concurrency-limiter.ts';
import type { Slot } from '../limiters/slot-usage.ts';
import { PRECLAIM_RATE_WINDOW_MS } from '../limits.ts';
import type { SchedulerParts } from '../parts.ts';
import type { QueueView } from '../queues/queue.ts';
import { type QueueKey, toQueuedRef } from '../queues/queue-key.ts';
import { earlier } from '../turn-planner.ts';
import { toWaitCause } from './wait-causes.ts';

/** A lane's window for counting responses (`LaneUsage`) gets this old only if none of its requests ends. */
const STALLED_AFTER_MS = PRECLAIM_RATE_WINDOW_MS + SLOW_REQUEST_THRESHOLD_MS;

interface DueClaim {
  readonly slot: Slot;
  readonly isInFlight: boolean;
  /** Undefined if the task is not in memory. */
  readonly definition: TaskDefinition | undefined;
}

type RunLocation =
  | { readonly state: 'not_due'; readonly queue: QueueKey }
  | { readonly state: 'queued'; readonly queue: QueueKey; readonly blockedBy: WaitReason | null };

/** What the API, the metrics and the log show of the leader's queues. */
export class QueueStatus {
  readonly #parts: SchedulerParts;

  constructor(parts: SchedulerParts) {
    this.#parts = parts;
  }

  /** Returns where a run waits, and why. Null if it is in flight, finished, or past the horizon. */
  locate(taskId: TaskId, run: number | null): RunLocation | null {
    const { queues, senders } = this.#parts;
    const queued = queues.find(taskId, run);
    if (queued === null) return null;
    if (queued.position.dueAtMs > this.#parts.clock.nowMs()) return { state: 'not_due', queue: queued.key };
    const blockedBy = senders.eligible.length > 0 ? queues.blockerOf(taskId, run) : 'no_sender';
    return { state: 'queued', queue: queued.key, blockedBy };
  }

  /** Returns what each run of a peer's query waits for now, or null if it is not queued. */
  waitCausesOf(runs: readonly RunRef[]): readonly (Omit<QueuedStatus, 'sinceMs'> | null)[] {
    const { term, limiter, waits, workers, clock } = this.#parts;
    if (term.phase !== 'active' || runs.length === 0) return runs.map(() => null);
    limiter.advance(clock.nowMs(), clock.monotonicMs());
    const findAtSender = limiter.findQueuedAtSenders();
    const explain = this.#explainSlotWaits(findAtSender);
    return runs.map(toQueuedRef).map(({ taskId, run }) => {
      const location = this.locate(taskId, run);
      if (location?.state === 'queued') {
        const { queue, blockedBy } = location;
        if (waits.stall === 'paused' || blockedBy === null) return { reason: waits.stall, name: null };
        const needsSlot = blockedBy === 'target_concurrency' || blockedBy === 'task_concurrency';
        return { ...toWaitCause(queue, blockedBy, workers), ...(needsSlot && explain(queue)) };
      }
      if (waits.isOverlapping({ taskId, run })) return { reason: 'overlap', name: null };
      const target = run === null ? null : findAtSender(taskId, run);
      if (target === null) return null;
      const slot = limiter.claimsOf(taskId).find((claim) => claim.run === run)?.slot;
      return { reason: 'target_concurrency', name: target, ...(slot && explain(slot.key)) };
    });
  }

  /** Returns a lookup of the long requests that a queue waits behind. It lists the claims at most once. */
  #explainSlotWaits(findAtSender: (taskId: TaskId, run: number) => string | null) {
    const { limiter, rows, projection } = this.#parts;
    const toDueClaim = ({ taskId, run, slot }: OpenClaim): readonly DueClaim[] => {
      if (slot === null || slot.state === 'ahead') return [];
      const task = rows.isLoaded({ taskId, run: null }) ? projection.entities.task(taskId) : undefined;
      return [{ slot, isInFlight: findAtSender(taskId, run) === null, definition: task?.definition }];
    };
    let claims: ReadonlyMap<string | null, readonly OpenClaim[]> | undefined;
    const causes = new Map<string, LongRequestCause | undefined>();
    return ({ target, namespace, app }: QueueKey): Pick<QueuedStatus, 'longRequests'> | undefined => {
      if (app !== null) return undefined;
      claims ??= Map.groupBy(limiter.list(), ({ slot }) => slot?.key.target ?? null);
      const id = JSON.stringify([target, namespace]);
      if (!causes.has(id))
        causes.set(id, findLongRequestCause(claims.get(target)?.flatMap(toDueClaim) ?? [], namespace, this.#parts));
      const longRequests = causes.get(id);
      return longRequests && { longRequests };
    };
  }

  /** Returns the slots of the targets whose default concurrency is lowered. */
  loweredTargets(): ReadonlyMap<string, number> {
    const { targets } = this.#parts.projection.entities.meta();
    const lowered = this.#parts.adaptive.listLowered();
    return new Map(lowered.filter(([target]) => targets?.[target] === undefined));
  }

  backlogWindows(): readonly BacklogWindowStatus[] {
    const nowMs = this.#parts.clock.nowMs();
    return [...this.#parts.health.namespaceRoutes()]
      .filter((routeState) => routeState.isWindowInUse(nowMs))
      .map(({ route, namespace, window: { size }, windowGate }) => ({
        origin: route.origin,
        route: route.name,
        namespace,
        size,
        held: windowGate.waiting,
      }));
  }

  /** Counts the due runs in the leader's queues, of one namespace or, if it is null, of all. */
  queueDepth(namespace: string | null): number | null {
    if (this.#parts.term.phase !== 'active') return null;
    return this.#countDue(({ key }) => namespace === null || key.namespace === namespace);
  }

  /** The number of due runs that wait for a slot or a rate token. */
  get waitingForSlot(): number {
    return this.#countDue(({ key }) => key.kind === 'first_attempt' || key.kind === 'retry');
  }

  #countDue(matches: (queue: QueueView) => boolean): number {
    let count = 0;
    for (const queue of this.#parts.queues.list(this.#parts.clock.nowMs())) if (matches(queue)) count += queue.depth;
    return count;
  }

  sampleQueues(limit: number): readonly TaskId[] {
    return this.#parts.queues.sample(limit);
  }

  queueStats(): readonly QueueStats[] {
    const { term, queues, limiter, senders } = this.#parts;
    if (term.phase !== 'active') return [];
    const all = [...queues.list(this.#parts.clock.nowMs()), ...limiter.listQueuedAtSenders()];
    return collectQueueStats(all, senders.eligible.length > 0);
  }

  /** Lists the claimed runs that wait in the local queue of a sender, one entry per run. */
  queuedAtSenders(): readonly QueueView[] {
    return this.#parts.term.phase === 'active' ? this.#parts.limiter.listQueuedAtSenders() : [];
  }

  /** The earliest due time of a queued run. It may be in the future. */
  get oldestQueuedAtMs(): number | null {
    const atSenders = this.#parts.limiter.listQueuedAtSenders().map(({ oldestDueAtMs }) => oldestDueAtMs);
    return atSenders.reduce(earlier, this.#parts.queues.oldestAtMs);
  }
  get dueInMemory(): number {
    return this.#parts.queues.size;
  }
  get groupOverflows(): number {
    return this.#parts.queues.groupOverflows;
  }
  get openClaims(): number {
    return this.#parts.usage.holders.open;
  }
  /** The workers that are connected to eligible nodes. */
  get connectedWorkers(): ConnectedWorkers {
    return this.#parts.workers.connected;
  }
}

/** Merges the queues that differ only in internal parts of their keys. */
function collectQueueStats(queues: Iterable<QueueView>, hasSender: boolean): readonly QueueStats[] {
  return mergeQueueStats(
    Array.from(
      queues,
      ({ key: { namespace, target, jobType, endpointApp: app, limit, kind, lane, gate }, blockedBy, ...counts }) => ({
        namespace,
        target,
        ...(jobType === null ? {} : { jobType }),
        ...(app === undefined ? {} : { app }),
        ...(gate?.hold === undefined || blockedBy === null ? {} : { hold: gate.hold }),
        ...(gate?.parkedApp === undefined ? {} : { isGroupFull: true as const }),
        limit,
        kind: kind === 'backoff' || kind === 'early_retry' || kind === 'windowed' ? 'retry' : kind,
        isSlowPath: lane === 'slow paths',
        ...counts,
        blockedBy: hasSender ? blockedBy : 'no_sender',
      }),
    ),
  );
}

/**
 * Explains a wait for a slot: returns the most common cause if at least half of the target's requests are long ones of
 * this namespace. Those of other namespaces are never described, because a tenant may read the result.
 */
function findLongRequestCause(
  claims: readonly DueClaim[],
  namespace: string | null,
  { usage, speeds }: Pick<SchedulerParts, 'usage' | 'speeds'>,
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
    const lane = definition && speeds.laneOf(slot.key.target, definition.callback.url, nowMs);
    return isTimingOut && lane === 'slow paths';
  }

  function causeOf({ slot, definition }: DueClaim): LongRequestCause {
    const hasLongExplicitTimeout =
      definition !== undefined &&
      (definition.timeoutMs ?? 0) > DEFAULT_ATTEMPT_TIMEOUT_MS &&
      !hasAutomaticTimeout(definition);
    if (hasLongExplicitTimeout) return 'explicit_timeout';
    return usage.capacity.targets?.[slot.key.target] === undefined ? 'slow_tasks' : 'explicit_concurrency';
  }

  const holders = claims.filter(({ slot, isInFlight }) => isInFlight && slot.state === 'due');
  const causes = holders.filter((holder) => holder.slot.key.namespace === namespace && isLong(holder)).map(causeOf);
  if (causes.length === 0 || 2 * causes.length < holders.length) return undefined;
  const count = (cause: LongRequestCause): number => causes.filter((one) => one === cause).length;
  return LONG_REQUEST_CAUSES.toSorted((a, b) => count(b) - count(a))[0];
}
