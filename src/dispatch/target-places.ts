/**
 * The rule for places at a target. The leader applies it to claims, and each node to its own open requests, so that
 * neither targets that hang nor slow paths take the places of others.
 */
interface AtTarget {
  /** How many requests the target may have at a time. */
  readonly places: number;
  /** How many it has. */
  readonly open: number;
  /**
   * How many of them are in the line that asks for room, if that has to leave places to others: the tasks of a limit,
   * or paths that may hang. Null if it may have all places.
   */
  readonly inLine: number | null;
  /** How many more may wait for a place. */
  readonly queue?: number;
}

/** The places for all targets together. */
interface Everywhere {
  readonly all: number;
  readonly free: number;
  /** How many times the usual number the target may have, because an operator has said so. */
  readonly times?: number;
}

/** Nodes share the places of a target. Each has this many. */
export const placesOfEach = (places: number, nodes: number): number => Math.max(1, Math.floor(places / nodes));

/** How many more requests a target may get. With `everywhere`, it also leaves places to the other targets. */
export function roomAtTarget({ places, open, inLine, queue = 0 }: AtTarget, everywhere?: Everywhere): number {
  const room = inLine === null ? places - open : Math.min(places - open, shareOfLine(places - open + inLine) - inLine);
  return everywhere === undefined ? room + queue : Math.min(room + queue, fairShare(everywhere) - open);
}

/** A line may hold three quarters of what the others leave. However many lines there are, some places are left. */
const shareOfLine = (left: number): number => Math.max(1, Math.floor((3 / 4) * left));

/**
 * How many of all places one target may hold. The first target may take half of them. The share shrinks with the square
 * of what is free, so that some places are left even after dozens of hanging targets have filled theirs one after the
 * other. With a share of half of the free places, 17 hanging targets took all 512. A target with more places than usual
 * has a larger share, but its share shrinks as well.
 */
export const fairShare = ({ all, free, times = 1 }: Everywhere): number =>
  Math.max(1, Math.floor((Math.max(1, times) * free * free) / (2 * all)));

/** A class of paths that has to leave slots of its origin to the others. */
export type Lane = 'slow paths' | 'other paths';

/** A request that takes this long is slow. A target that is only busy answers sooner. */
export const SLOW_REQUEST_MS = 5_000;
/** How long a path counts as quick after a request that was not slow. */
const QUICK_FOR_MS = 10_000;
/** How many paths are remembered, those that were called last. */
export const PATHS_MAX = 2_000;
/** A path that is called all the time is not noted each time. */
const NOTED_EVERY_MS = 1_000;

/**
 * Remembers how long the requests to the paths of the targets took, because hundreds of tasks whose paths hang would
 * otherwise take all places of their host, again and again. A path that was quick a moment ago may have all places. The
 * slow ones have a line of their own, which leaves some to others. So have all the rest, which may hang by now, as long
 * as their target has quick ones.
 */
export class PathSpeeds {
  /** When paths and origins were quick last, oldest first. */
  readonly #quick = new Map<string, number>();
  readonly #slow = new Set<string>();
  /** First path segments under which the last path without a quick response on record was slow. */
  readonly #slowPrefixes = new Set<string>();

  /** A request has ended at this time, by the monotonic clock. */
  note(origin: string, url: string, tookMs: number, nowMs: number): void {
    const path = pathOf(url);
    if (tookMs >= SLOW_REQUEST_MS) {
      const prefix = this.#quick.delete(path) ? null : prefixOf(origin, path);
      if (prefix !== null) addNewest(this.#slowPrefixes, prefix);
      addNewest(this.#slow, path);
      return;
    }
    if (this.#slowPrefixes.size > 0 && !this.#quick.has(path)) this.#slowPrefixes.delete(prefixOf(origin, path) ?? '');
    this.#slow.delete(path);
    for (const quick of [path, origin]) {
      if (this.#sinceQuickMs(quick, nowMs) < NOTED_EVERY_MS) continue;
      this.#quick.delete(quick);
      this.#quick.set(quick, nowMs);
      removeFirst(this.#quick);
    }
  }

  /** The line of requests to this URL. Undefined if they may have all places. */
  lineOf(origin: string, url: string, nowMs: number): Lane | undefined {
    const path = pathOf(url);
    if (this.#slow.has(path)) return 'slow paths';
    if (this.isFast(path, nowMs)) return undefined;
    // URLs with an id are often called only once.
    if (this.#slowPrefixes.size > 0 && !this.#quick.has(path) && this.#slowPrefixes.has(prefixOf(origin, path) ?? ''))
      return 'slow paths';
    return this.isFast(origin, nowMs) ? 'other paths' : undefined;
  }

  /** Whether this origin or path has responded quickly a moment ago. */
  isFast(originOrPath: string, nowMs: number): boolean {
    return this.#sinceQuickMs(originOrPath, nowMs) < QUICK_FOR_MS + NOTED_EVERY_MS;
  }

  #sinceQuickMs(path: string, nowMs: number): number {
    return nowMs - (this.#quick.get(path) ?? Number.NEGATIVE_INFINITY);
  }
}

/** Some paths are called only once, so only the size limit removes them. */
function addNewest(paths: Set<string>, path: string): void {
  paths.delete(path);
  paths.add(path);
  removeFirst(paths);
}

/** Returns the origin and the first segment of a path that has more, or else null. */
function prefixOf(origin: string, path: string): string | null {
  const [, segment] = /^[^/]*\/\/[^/]*\/([^/]*)\//.exec(path) ?? [];
  return segment === undefined ? null : `${origin}/${segment}`;
}

function removeFirst(paths: Map<string, number> | Set<string>): void {
  const [first] = paths.keys();
  if (paths.size > PATHS_MAX && first !== undefined) paths.delete(first);
}

/** The query often says what the request is about. */
function pathOf(url: string): string {
  return url.includes('?') || url.includes('#') ? url.slice(0, url.search(/[?#]/)) : url;
}
