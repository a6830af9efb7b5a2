import type { Clock } from '../../clock.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { ApplyResult, EntryContent } from '../../tasks/entry.ts';
import type { ClaimHolder } from '../../tasks/event.ts';
import { rateIntervalMs } from '../../tasks/named-limits.ts';
import type { NamedLimit } from '../../tasks/operation.ts';
import type { TaskId } from '../../tasks/task.ts';
import { LIMIT_PAUSE_MAX_MS, RATE_FAILING_MS, SEND_LEASE_OVER_MS } from '../limits.ts';
import { keyOfHolder } from './claim-holders.ts';

/**
 * The room that each named limit has for further callbacks. If it has a rate, the leader pauses after each claim, and
 * the tasks wait for their turn in its queue. The node that sends the callbacks keeps the rate exactly: see
 * `keeping-rates.ts`.
 */
export class LimitGates {
  readonly #limits: () => StateMeta['limits'];
  readonly #share: number;
  /** When the pause of each limit ends, by the monotonic clock. */
  readonly #pausedUntilMs = new Map<string, number>();
  /** Nodes whose requests for a limit had no answer, and since when. */
  readonly #failing = new Map<string, { readonly nodeId: string; readonly sinceMs: number }>();

  /** With `share`, the gates admit only that part of each limit. */
  constructor(limits: () => StateMeta['limits'], share = 1) {
    this.#limits = limits;
    this.#share = share;
  }

  #limitOf(name: string): { readonly concurrency: number; readonly rate: NamedLimit['rate'] } {
    const { concurrency = Number.POSITIVE_INFINITY, rate } = this.#limits()?.[name] ?? {};
    return { concurrency: Math.max(1, Math.floor(this.#share * concurrency)), rate };
  }

  hasRate(name: string): boolean {
    return this.#limits()?.[name]?.rate !== undefined;
  }

  /** `open` is the number of callbacks of this limit that are in progress. */
  roomOf(name: string, open: number, nowMs: number): number {
    const { concurrency, rate } = this.#limitOf(name);
    const room = concurrency - open;
    if (rate === undefined || room <= 0) return room;
    return (this.#pausedUntilMs.get(name) ?? 0) > nowMs ? 0 : 1;
  }

  taken(name: string, nowMs: number): void {
    const { rate } = this.#limits()?.[name] ?? {};
    if (rate === undefined) this.#pausedUntilMs.delete(name);
    else
      this.#pausedUntilMs.set(
        name,
        Math.max(this.#pausedUntilMs.get(name) ?? 0, nowMs - BEHIND_MS) + rateIntervalMs(rate, SPARE_MS) / this.#share,
      );
  }

  /** When the pause ends. Null if there is no rate, or if too many callbacks are in progress anyway. */
  nextAtMs(name: string, open: number): number | null {
    const { concurrency, rate } = this.#limitOf(name);
    return rate === undefined || open >= concurrency ? null : (this.#pausedUntilMs.get(name) ?? 0);
  }

  /** A request of this node has ended. */
  ended(name: string, nodeId: string, isAnswer: boolean, nowMs: number): void {
    if (isAnswer) this.#failing.delete(name);
    else if (this.#failing.get(name)?.nodeId !== nodeId) this.#failing.set(name, { nodeId, sinceMs: nowMs });
  }

  /** Whether this node has had no answer for a while, so that another one should try. */
  isFailing(name: string, nodeId: string | undefined, nowMs: number): boolean {
    const failing = this.#failing.get(name);
    return failing !== undefined && failing.nodeId === nodeId && nowMs - failing.sinceMs >= RATE_FAILING_MS;
  }

  clear(): void {
    this.#failing.clear();
    this.#pausedUntilMs.clear();
  }
}

/**
 * How much of a delay a late turn may catch up on. Without this, a rate of hundreds per second would never be reached.
 */
const BEHIND_MS = 20;

/** Some callbacks take longer than others until they reach their target. */
const SPARE_MS = 200;

export interface RateHoldersOptions {
  readonly projection: Pick<Projection, 'entities'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly self: ClaimHolder;
  readonly isAlone: () => boolean;
}

interface Newest {
  readonly nodeId: string;
  readonly key: string;
  /** From when on no other node sends. */
  readonly aloneFromMs: number;
  /** The last claim of the node before. */
  readonly beforeMs: number;
  claimedMs: number;
}

/** The holder if a limit has no rate: all nodes send. */
const EVERYBODY = { nodeId: '', incarnation: 0 };

/**
 * Which node sends for each limit with a rate. That is one at a time, the one with the newest claim, because only a
 * single clock can keep a rate exactly. Every node reads it from the log. The node before may not have heard of it yet,
 * and may send for as long as its lease lasts (I6). The next one waits until that is over.
 */
export class RateHolders {
  readonly #options: RateHoldersOptions;
  readonly #newest = new Map<string, Newest>();
  /** The time since which this process knows all claims. */
  #knowsSinceMs: number;

  constructor(options: RateHoldersOptions) {
    this.#options = options;
    this.#knowsSinceMs = options.clock.monotonicMs();
  }

  /** Called on every node for each entry. */
  applied({ pairs }: EntryContent, results: readonly ApplyResult[]): void {
    if (this.#options.projection.entities.meta().limits === undefined) return;
    for (const [at, { events }] of pairs.entries()) {
      if (results[at]?.applied !== true) continue;
      for (const event of events) {
        if (event.type === 'LimitRemoved') this.#newest.delete(event.name);
        if (event.type === 'ExecutionClaimed' || event.type === 'AttemptClaimed') this.#claimed(event.taskId, event);
      }
    }
  }

  /** A snapshot has replaced the state. It does not tell which claim was the last one. */
  replaced(): void {
    this.#newest.clear();
    this.#knowsSinceMs = this.#options.clock.monotonicMs();
  }

  #claimed(taskId: TaskId, event: ClaimHolder): void {
    const { projection, clock, isAlone } = this.#options;
    const { limit = '' } = projection.entities.task(taskId)?.definition ?? {};
    const set = projection.entities.meta().limits?.[limit];
    if (set === undefined) return;
    const holder = set.rate === undefined ? EVERYBODY : event;
    const nowMs = clock.monotonicMs();
    const before = this.#newest.get(limit);
    const key = keyOfHolder(holder);
    if (before?.key === key) {
      before.claimedMs = nowMs;
      return;
    }
    const overMs = before === undefined && isAlone() ? 0 : SEND_LEASE_OVER_MS;
    this.#newest.set(limit, {
      nodeId: holder.nodeId,
      key,
      aloneFromMs: overMs + (before === undefined ? this.#knowsSinceMs : nowMs),
      beforeMs: before?.claimedMs ?? Number.NEGATIVE_INFINITY,
      claimedMs: nowMs,
    });
  }

  /** The node that sends for this limit. Undefined if nobody knows. */
  of(limit: string): string | undefined {
    return this.#newest.get(limit)?.nodeId;
  }

  /**
   * When this node may send for the limit at the earliest, by the monotonic clock, if its callbacks need this pause.
   * Null if another node sends for it.
   */
  firstAtMs(limit: string, pauseMs: number): number | null {
    const newest = this.#newest.get(limit);
    if (newest?.key !== keyOfHolder(this.#options.self)) return null;
    return Math.max(newest.aloneFromMs + Math.min(pauseMs, LIMIT_PAUSE_MAX_MS), newest.beforeMs + pauseMs);
  }
}
