import type { Lane, PathSpeeds } from '../../dispatch/target-places.ts';
import type { DuePosition, TaskRouting } from '../../store/state/projection.ts';
import { effectiveCallbackUrl, isReceiverUrl } from '../../tasks/receiver.ts';
import type { TaskId } from '../../tasks/task.ts';
import { ORIGINS_REMEMBERED_MAX } from '../limits.ts';
import type { QueueKind, WaitReason } from './queue-kinds.ts';

/** Identifies a queue. Runs share a queue only if the same things can block them. */
export interface QueueKey {
  readonly namespace: string | null;
  /** An origin, `xcron://NAME`, or the name of a circuit breaker or route. Null for an overflow queue. */
  readonly target: string | null;
  readonly limit: string | null;
  /** `failing`: retries whose time has come, and first attempts of tasks whose last request failed. */
  readonly lane: Lane | 'failing' | null;
  /** `backoff`: retries that wait for their time. `released`: retries that were woken before it. */
  readonly kind: QueueKind | 'backoff' | 'released';
  /** Set for the queues of a circuit breaker or a route. */
  readonly gate: Gate | null;
  /**
   * The runs must not wait in a sender's local queue. If that node is lost, the leader cannot know whether it sent an
   * `at_most_once` run, and would await the report of a job until its deadline.
   */
  readonly needsFreeSlot: boolean;
  /** Set for the runs of a task that holds its share of the target's slots. */
  readonly taskId: TaskId | null;
}

/** Admits the runs of a circuit breaker or a route. */
export interface Gate {
  readonly id: string;
  readonly reason: WaitReason;
  /** When it admits the next run. If that becomes earlier, its owner wakes the gate. */
  opensAtMs(nowMs: number): number;
  take(nowMs: number): void;
  /** The number of runs in its queues, which `RunQueues` maintains. */
  waiting: number;
  /** The earliest due time of the runs that have joined since the gate was last empty, or lost its oldest run. */
  oldestScheduledAtMs: number;
}

let gates = 0;

export function createGate(reason: WaitReason, opensAtMs: Gate['opensAtMs'], take: Gate['take']): Gate {
  gates += 1;
  return { id: `gate ${gates}`, reason, opensAtMs, take, waiting: 0, oldestScheduledAtMs: Number.POSITIVE_INFINITY };
}

/** The key under which a run gets a slot. */
export interface SlotKey extends QueueKey {
  readonly target: string;
}

export type PoolKey = Pick<SlotKey, 'target' | 'limit' | 'lane'>;

/** The queue for runs whose task is not in memory, and the last resort when there are too many queues. */
export const SHARED_KEY: QueueKey = {
  namespace: null,
  target: null,
  limit: null,
  lane: null,
  kind: 'unchecked',
  gate: null,
  needsFreeSlot: false,
  taskId: null,
};

/** Returns a map key. Nothing parses it. */
export const idOfKey = ({ namespace, target, limit, lane, kind, gate, needsFreeSlot, taskId }: QueueKey): string =>
  `${namespace ?? ''}|${gate?.id ?? target}|${limit ?? ''}|${lane}|${kind}|${needsFreeSlot}|${taskId}`;

/**
 * Returns the map key of the slot pool, which all namespaces share. Like a sender, the leader counts each lane and each
 * limit of an origin separately. A worker has one pool.
 */
export const poolOf = ({ target, limit, lane }: PoolKey): string =>
  (limit ?? lane) === null || isReceiverUrl(target) ? target : `${target}|${limit ?? lane}`;

export const hasSlots = (key: QueueKey): key is SlotKey =>
  key.target !== null && (key.kind === 'first_attempt' || key.kind === 'retry');

/** Returns a map key for a run. Run 0, the next due time of a task, needs no new string. */
export const keyOfPosition = ({ taskId, run }: DuePosition): string => (run === 0 ? taskId : `${taskId}/${run}`);

/** Chooses the queues of runs. */
export class QueueRouter {
  readonly #speeds: PathSpeeds;
  readonly #monotonicMs: () => number;

  constructor(speeds: PathSpeeds, monotonicMs: () => number) {
    this.#speeds = speeds;
    this.#monotonicMs = monotonicMs;
  }

  slotKey(routing: TaskRouting, kind: 'first_attempt' | 'retry'): SlotKey {
    const { namespace = null, limit = null, callback, delivery, completion } = routing;
    const target = targetOf(routing);
    const hasLanes = limit === null && !isReceiverUrl(target);
    const lane = hasLanes ? (this.#speeds.laneOf(target, callback.url, this.#monotonicMs()) ?? null) : null;
    const needsFreeSlot = delivery !== 'at_least_once' || completion !== undefined;
    return { namespace, target, limit, lane, kind, gate: null, needsFreeSlot, taskId: null };
  }

  /**
   * Returns the queue of a run that the scheduler has not evaluated yet. Only a plain first attempt may wait for a slot
   * unchecked. Other runs may need a decision that takes no slot, or that frees one: the deadline of a job, an overlap
   * policy, or a worker that is not connected.
   */
  initialKey(routing: TaskRouting | null, run: number): QueueKey {
    if (routing === null) return SHARED_KEY;
    const key = this.slotKey(routing, 'first_attempt');
    const isPlain = run === 0 && routing.overlap === 'allow' && !key.needsFreeSlot && !isReceiverUrl(key.target);
    return isPlain ? key : uncheckedKey(key);
  }
}

export const uncheckedKey = (key: QueueKey): QueueKey => ({ ...key, kind: 'unchecked', needsFreeSlot: false });

/** Origins by the text before the path. Many tasks call few targets, and parsing a URL takes 2 µs. */
const origins = new Map<string, string>();
/** Tasks that are due together often call the same target. */
let latest: { readonly prefix: string; readonly origin: string } | null = null;

/** Returns the origin that a task calls, or `xcron://NAME` for a worker. */
export function targetOf(routing: Pick<TaskRouting, 'namespace' | 'callback'>): string {
  const url = effectiveCallbackUrl(routing);
  if (latest !== null && url.startsWith(latest.prefix)) return latest.origin;
  // An unusual spelling like `http:///host` is parsed as a whole, as it is when the request is sent.
  const [written = url] = /^[^/]*\/\/[^/?#\\]+/.exec(url) ?? [];
  let origin = origins.get(written);
  if (origin === undefined) {
    // Only the schemes of browsers have an origin.
    origin = isReceiverUrl(written) ? written : (URL.parse(written)?.origin ?? written);
    if (origins.size === ORIGINS_REMEMBERED_MAX) origins.clear();
    origins.set(written, origin);
  }
  latest = { prefix: `${written}/`, origin };
  return origin;
}
