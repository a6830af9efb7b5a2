import { YoungMap } from '../young-map.ts';
import { roomAtTarget } from './target-places.ts';

/**
 * The sender's local queues, which decide which attempt gets the next free slot. Each target has a FIFO queue, and the
 * targets take turns. The leader divides the node's slots among targets and namespaces (`node/due/limiter.ts`).
 *
 * Each named limit has its own queue at a target, which gets three quarters of the slots that others leave there. So
 * does each lane of slow paths (see `PathSpeeds`).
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
  /** By the name of the limit. */
  readonly lines: Map<string, Line<T>>;
  inFlight: number;
}

const UNLIMITED = '';

export function createWaitingLines<T>(limits: {
  readonly inFlightMax: number;
  readonly perTargetMax: number;
  /** For a target with a number of its own, in place of `perTargetMax`. */
  readonly ownMax?: (origin: string) => number | undefined;
}): WaitingLines<T> {
  const targets = new Map<string, Target<T>>();
  /** Targets that have waiting items and a free place, in the order of their turns. */
  const ready = new Set<string>();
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
    if (nextLine(origin, target) === null) ready.delete(origin);
    else ready.add(origin);
    if (target.lines.size === 0) targets.delete(origin);
  }

  function leaveEmpty(target: Target<T>, limit: string, line: Line<T>): void {
    if (line.waiting.size === 0 && line.inFlight === 0) target.lines.delete(limit);
  }

  return {
    add(origin, key, item, limit = UNLIMITED) {
      let target = targets.get(origin);
      if (target === undefined) {
        target = { lines: new Map(), inFlight: 0 };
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
      if (inFlight >= limits.inFlightMax) return null;
      for (const origin of ready) {
        const target = targets.get(origin);
        const next = target === undefined ? null : nextLine(origin, target);
        if (target === undefined || next === null) continue;
        const [limit, line] = next;
        const [first] = line.waiting;
        if (first === undefined) continue;
        line.waiting.delete(first[0]);
        line.inFlight += 1;
        target.inFlight += 1;
        inFlight += 1;
        // Moves the line and the target to the end of the turns.
        target.lines.delete(limit);
        target.lines.set(limit, line);
        ready.delete(origin);
        settle(origin, target);
        return first[1];
      }
      return null;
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
