import { YoungMap } from '../young-map.ts';
import { fairShare, roomAtTarget } from './target-places.ts';

/**
 * Decides which attempt is next when a place in flight becomes free. Each target has its own line, in order of arrival,
 * and the targets take turns. So a thousand callbacks to one host delay another host by one place, not by a thousand.
 * Targets that hang cannot take all places (see `roomAtTarget`). Otherwise eight of them could hold 512 slots,
 * and all other targets would wait for their timeouts.
 *
 * Tasks that share a limit have a line of their own at each target. Whoever claims them counts them for their limit,
 * not for the target. So that they do not take all its places, each limit gets three quarters of what others leave
 * there. Paths that are slow, or may be, are treated like a limit (see `PathSpeeds`).
 */
interface WaitingLines<T> {
  /** `limit` is the name of the limit that the task shares. It is left out if there is none. */
  add(origin: string, key: string, item: T, limit?: string): void;
  /** Returns null if the item is not waiting. */
  remove(origin: string, key: string, limit?: string): T | null;
  /** Returns the next item whose target may have a place, and gives it that place. Null if there is none. */
  take(): T | null;
  /** Frees a place of the target. */
  release(origin: string, limit?: string): void;
  /** The target may have more places than before. */
  look(origin: string): void;
  /** The items of one target, in flight and waiting together. */
  countOf(origin: string): number;
  /** The number of targets that have anything in flight or waiting. */
  readonly targets: number;
  readonly inFlight: number;
}

interface Line<T> {
  readonly waiting: YoungMap<string, T>;
  inFlight: number;
}

interface Target<T> {
  readonly origin: string;
  /** By the name of the limit. */
  readonly lines: Map<string, Line<T>>;
  inFlight: number;
  /** The target's group in `ready`, or null if it is not ready. */
  group: Group | null;
  /** Orders the ready targets: the lowest ticket is served first. */
  ticket: number;
}

/**
 * Ready targets that are either all below their fair share or all at it. For targets with the default concurrency, the
 * key is their number of requests in flight. A target with its own concurrency is a group of one, keyed by its origin.
 */
type Group = number | string;

const UNLIMITED = '';

export function createWaitingLines<T>(limits: {
  readonly inFlightMax: number;
  readonly perTargetMax: number;
  /** For a target with a number of its own, in place of `perTargetMax`. */
  readonly ownMax?: (origin: string) => number | undefined;
}): WaitingLines<T> {
  const targets = new Map<string, Target<T>>();
  /**
   * Targets that have waiting items and a free slot, in ticket order within each group. `take` checks one target per
   * group, so its cost does not grow with the number of origins that are at their fair share.
   */
  const ready = new Map<Group, Set<Target<T>>>();
  let tickets = 0;
  let inFlight = 0;

  function nextLine(origin: string, target: Target<T>): [string, Line<T>] | null {
    const places = limits.ownMax?.(origin) ?? limits.perTargetMax;
    for (const [limit, line] of target.lines) {
      const inLine = limit === UNLIMITED ? null : line.inFlight;
      const room = roomAtTarget({ places, open: target.inFlight, inLine });
      if (line.waiting.size > 0 && room > 0) return [limit, line];
    }
    return null;
  }

  function settle(origin: string, target: Target<T>): void {
    if (nextLine(origin, target) === null) moveTo(null, target);
    else moveTo(limits.ownMax?.(origin) === undefined ? target.inFlight : origin, target);
    if (target.lines.size === 0) targets.delete(origin);
  }

  function moveTo(group: Group | null, target: Target<T>): void {
    if (target.group === group) return;
    if (target.group !== null) {
      const former = ready.get(target.group);
      former?.delete(target);
      if (former?.size === 0) ready.delete(target.group);
    }
    target.group = group;
    if (group === null) return;
    tickets += 1;
    target.ticket = tickets;
    ready.set(group, (ready.get(group) ?? new Set<Target<T>>()).add(target));
  }

  /** Returns the first target of a group that may start a request now, or null. */
  function firstEligible(group: ReadonlySet<Target<T>>, free: number): Target<T> | null {
    for (const target of group) {
      // The target's concurrency may have been lowered since it became ready.
      if (nextLine(target.origin, target) === null) continue;
      const own = limits.ownMax?.(target.origin);
      const times = own === undefined ? 1 : own / limits.perTargetMax;
      return target.inFlight < fairShare({ all: limits.inFlightMax, free, times }) ? target : null;
    }
    return null;
  }

  function nextTarget(): Target<T> | null {
    const free = limits.inFlightMax - inFlight;
    if (free <= 0) return null;
    let next: Target<T> | null = null;
    for (const group of ready.values()) {
      const target = firstEligible(group, free);
      if (target !== null && (next === null || target.ticket < next.ticket)) next = target;
    }
    return next;
  }

  function leaveEmpty(target: Target<T>, limit: string, line: Line<T>): void {
    if (line.waiting.size === 0 && line.inFlight === 0) target.lines.delete(limit);
  }

  return {
    add(origin, key, item, limit = UNLIMITED) {
      let target = targets.get(origin);
      if (target === undefined) {
        target = { origin, lines: new Map(), inFlight: 0, group: null, ticket: 0 };
        targets.set(origin, target);
      }
      let line = target.lines.get(limit);
      if (line === undefined) {
        line = { waiting: new YoungMap(), inFlight: 0 };
        target.lines.set(limit, line);
      }
      line.waiting.set(key, item);
      settle(origin, target);
    },
    remove(origin, key, limit = UNLIMITED) {
      const target = targets.get(origin);
      const line = target?.lines.get(limit);
      const item = line?.waiting.get(key);
      if (target === undefined || line === undefined || item === undefined) return null;
      line.waiting.delete(key);
      leaveEmpty(target, limit, line);
      settle(origin, target);
      return item;
    },
    take() {
      const target = nextTarget();
      const next = target === null ? null : nextLine(target.origin, target);
      if (target === null || next === null) return null;
      const [limit, line] = next;
      const [first] = line.waiting;
      if (first === undefined) return null;
      line.waiting.delete(first[0]);
      line.inFlight += 1;
      target.inFlight += 1;
      inFlight += 1;
      // Moves the queue and the target to the end of the rotation.
      target.lines.delete(limit);
      target.lines.set(limit, line);
      moveTo(null, target);
      settle(target.origin, target);
      return first[1];
    },
    release(origin, limit = UNLIMITED) {
      const target = targets.get(origin);
      const line = target?.lines.get(limit);
      if (target === undefined || line === undefined) return;
      line.inFlight -= 1;
      target.inFlight -= 1;
      inFlight -= 1;
      leaveEmpty(target, limit, line);
      settle(origin, target);
    },
    look(origin) {
      const target = targets.get(origin);
      if (target !== undefined) settle(origin, target);
    },
    countOf(origin) {
      const target = targets.get(origin);
      if (target === undefined) return 0;
      return [...target.lines.values()].reduce((sum, { waiting }) => sum + waiting.size, target.inFlight);
    },
    get targets() {
      return targets.size;
    },
    get inFlight() {
      return inFlight;
    },
  };
}
