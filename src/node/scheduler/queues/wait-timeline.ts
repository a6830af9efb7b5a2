import { type StoredWait, sumWaits, type WaitReason, withDuration } from '../../../tasks/runs/waits.ts';
import { WAIT_SEGMENTS_MAX } from '../limits.ts';

export interface WaitCause {
  readonly reason: WaitReason;
  readonly name: string | null;
}

/** An interval, and how much of it was spent waiting for each cause. */
export interface WaitSegment {
  readonly fromMs: number;
  readonly toMs: number;
  readonly waits: readonly StoredWait[];
}

/**
 * Records when something was blocked, and why. All runs of a queue share one timeline, and each run reads the part
 * after its due time. The size is bounded: neighboring segments are merged, and a reader that starts inside a merged
 * segment gets a lower bound for each cause. So a timeline may omit a wait, but never overstates one.
 */
export class WaitTimeline {
  readonly #segments: WaitSegment[] = [];
  #cause: WaitCause | null = null;
  #causeSinceMs = 0;
  readonly #segmentsMax: number;

  constructor(segmentsMax = WAIT_SEGMENTS_MAX) {
    this.#segmentsMax = segmentsMax;
  }

  /** What blocks now. */
  get cause(): WaitCause | null {
    return this.#cause;
  }

  /** Sets what blocks from now on. Null means that nothing does. */
  set(cause: WaitCause | null, nowMs: number): void {
    if (cause?.reason === this.#cause?.reason && cause?.name === this.#cause?.name) return;
    if (this.#cause !== null) this.append([toSegment(this.#cause, this.#causeSinceMs, nowMs)]);
    this.#cause = cause;
    this.#causeSinceMs = nowMs;
  }

  /** Adds segments in time order, without the parts that precede the end of this timeline. */
  append(added: readonly WaitSegment[]): void {
    const segments = this.#segments;
    for (const whole of added) {
      const last = segments.at(-1);
      const segment = clip(whole, last?.toMs ?? whole.fromMs);
      if (segment === null) continue;
      if (last !== undefined && continues(last, segment)) segments[segments.length - 1] = merge(last, segment);
      else if (segments.push(segment) > this.#segmentsMax) this.#mergeShortestPair();
    }
  }

  /** Returns the segments after `fromMs`, including the wait that lasts until now. */
  since(fromMs: number, nowMs: number): readonly WaitSegment[] {
    // This runs several times for each claim of a backlog, and `flatMap` is much slower than a loop.
    const clipped: WaitSegment[] = [];
    for (const segment of this.#segments) {
      const part = clip(segment, fromMs);
      if (part !== null) clipped.push(part);
    }
    const open = this.#cause && clip(toSegment(this.#cause, this.#causeSinceMs, nowMs), fromMs);
    if (open !== null) clipped.push(open);
    return clipped;
  }

  /** Appends the waits after `fromMs` to `waits`. */
  collect(fromMs: number, nowMs: number, waits: StoredWait[]): void {
    if (this.#cause === null && (this.#segments.at(-1)?.toMs ?? fromMs) <= fromMs) return;
    for (const segment of this.since(fromMs, nowMs)) for (const wait of segment.waits) waits.push(wait);
  }

  dropBefore(atMs: number): void {
    while ((this.#segments[0]?.toMs ?? atMs) < atMs) this.#segments.shift();
  }

  #mergeShortestPair(): void {
    const segments = this.#segments;
    const spanAt = (at: number): number =>
      (segments[at + 1] as WaitSegment).toMs - (segments[at] as WaitSegment).fromMs;
    let index = 0;
    for (let at = 1; at < segments.length - 1; at += 1) if (spanAt(at) < spanAt(index)) index = at;
    segments.splice(index, 2, merge(segments[index] as WaitSegment, segments[index + 1] as WaitSegment));
  }
}

export const toSegment = ({ reason, name }: WaitCause, fromMs: number, toMs: number): WaitSegment => ({
  fromMs,
  toMs,
  waits: [name === null ? [reason, toMs - fromMs] : [reason, toMs - fromMs, name]],
});

/** Removes the part before `fromMs`. Any one cause may have filled that part, so each cause loses its whole length. */
function clip(segment: WaitSegment, fromMs: number): WaitSegment | null {
  const cutMs = fromMs - segment.fromMs;
  if (segment.toMs <= Math.max(fromMs, segment.fromMs)) return null;
  if (cutMs <= 0) return segment;
  const waits = segment.waits.filter((wait) => wait[1] > cutMs).map((wait) => withDuration(wait, wait[1] - cutMs));
  return waits.length === 0 ? null : { fromMs, toMs: segment.toMs, waits };
}

const merge = (first: WaitSegment, second: WaitSegment): WaitSegment => ({
  fromMs: first.fromMs,
  toMs: second.toMs,
  waits: sumWaits([...first.waits, ...second.waits]),
});

const isUninterrupted = ({ fromMs, toMs, waits }: WaitSegment): boolean => waits[0]?.[1] === toMs - fromMs;

/** Whether two segments are one uninterrupted wait, so that merging them loses nothing. */
const continues = (first: WaitSegment, second: WaitSegment): boolean =>
  first.toMs === second.fromMs &&
  isUninterrupted(first) &&
  isUninterrupted(second) &&
  first.waits[0]?.[0] === second.waits[0]?.[0] &&
  first.waits[0]?.[2] === second.waits[0]?.[2];
