/** How a target's slots are divided. The leader applies these rules to claims, and each sender to its requests. */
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
}

/** Nodes share the places of a target. Each has this many. */
export const placesOfEach = (places: number, nodes: number): number => Math.max(1, Math.floor(places / nodes));

/** How many more requests a target may get. */
export const roomAtTarget = ({ places, open, inLine }: AtTarget): number =>
  inLine === null ? places - open : Math.min(places - open, shareOfLine(places - open + inLine) - inLine);

/** A line may hold three quarters of what the others leave. However many lines there are, some places are left. */
const shareOfLine = (left: number): number => Math.max(1, Math.floor((3 / 4) * left));

/** A class of paths that has to leave slots of its origin to the others. */
export type Lane = 'slow paths' | 'other paths';

/** A request that takes this long is slow. A target that is only busy answers sooner. */
export const SLOW_REQUEST_MS = 5_000;
/** A target that responds within this time frees a slot almost at once. */
const INSTANT_REQUEST_MS = 500;
/** How long a path counts as quick after a request that was not slow. */
const QUICK_FOR_MS = 10_000;
/** The same while other paths of its origin are slow, so that a task with a long period stays apart from them. */
const QUICK_BESIDE_SLOW_FOR_MS = 300_000;
/** How long an origin counts as having slow paths. That is longer than a request takes to time out by default. */
const SLOW_FOR_MS = 60_000;
/** After this many new paths of a family were slow in a row, the next new one is presumed to be. */
const SLOW_FAMILY_PATHS = 3;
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
  /** When paths and origins were last quick, or slow. Oldest first. */
  readonly #quick = new Map<string, number>();
  readonly #slow = new Map<string, number>();
  readonly #instantOrigins = new Map<string, number>();
  /** How many new paths of each family were slow in a row. */
  readonly #slowFamilies = new Map<string, number>();

  /** A request has ended at this time, by the monotonic clock. */
  note(origin: string, url: string, tookMs: number, nowMs: number): void {
    const path = pathOf(url);
    if (tookMs >= SLOW_REQUEST_MS) {
      const family = this.#quick.delete(path) || this.#slow.has(path) ? null : familyOf(path);
      if (family !== null) setNewest(this.#slowFamilies, family, (this.#slowFamilies.get(family) ?? 0) + 1);
      setNewest(this.#slow, path, nowMs);
      touch(this.#slow, slowKeyOf(origin), nowMs);
      return;
    }
    if (this.#slowFamilies.size > 0 && !this.#quick.has(path)) this.#slowFamilies.delete(familyOf(path) ?? '');
    this.#slow.delete(path);
    touch(this.#quick, path, nowMs);
    touch(this.#quick, origin, nowMs);
    if (tookMs < INSTANT_REQUEST_MS) touch(this.#instantOrigins, origin, nowMs);
  }

  /** The lane of requests to this URL. Undefined if they may have all slots. */
  lineOf(origin: string, url: string, nowMs: number): Lane | undefined {
    const path = pathOf(url);
    if (this.#slow.has(path)) return 'slow paths';
    const hasSlowPaths = this.#slow.size > 0 && ageMs(this.#slow, slowKeyOf(origin), nowMs) < SLOW_FOR_MS;
    const quickForMs = (hasSlowPaths ? QUICK_BESIDE_SLOW_FOR_MS : QUICK_FOR_MS) + NOTED_EVERY_MS;
    if (ageMs(this.#quick, path, nowMs) < quickForMs) return undefined;
    // URLs with an id are often called only once.
    const isNew = this.#slowFamilies.size > 0 && !this.#quick.has(path);
    if (isNew && (this.#slowFamilies.get(familyOf(path) ?? '') ?? 0) >= SLOW_FAMILY_PATHS) return 'slow paths';
    return ageMs(this.#quick, origin, nowMs) < quickForMs ? 'other paths' : undefined;
  }

  /** Whether this origin has responded within half a second a moment ago. */
  isResponsive(origin: string, nowMs: number): boolean {
    return ageMs(this.#instantOrigins, origin, nowMs) < QUICK_FOR_MS + NOTED_EVERY_MS;
  }
}

/** A URL may be a bare origin, but no path has a fragment. */
const slowKeyOf = (origin: string): string => `${origin}#`;

const ageMs = (times: ReadonlyMap<string, number>, key: string, nowMs: number): number =>
  nowMs - (times.get(key) ?? Number.NEGATIVE_INFINITY);

function touch(times: Map<string, number>, key: string, nowMs: number): void {
  if (ageMs(times, key, nowMs) >= NOTED_EVERY_MS) setNewest(times, key, nowMs);
}

/** Some paths are called only once, so only the size limit removes them. */
function setNewest(values: Map<string, number>, key: string, value: number): void {
  values.delete(key);
  values.set(key, value);
  removeFirst(values);
}

/** Paths that differ only in ids form a family. Paths without an id form one with their siblings, except at the root. */
function familyOf(path: string): string | null {
  const start = path.indexOf('/', path.indexOf('//') + 2);
  if (start < 0) return null;
  const segments = path.slice(start + 1).split('/');
  const folded = segments.map((segment) => (/^v\d+$|^\D*$/.test(segment) ? segment : '*'));
  if (folded.includes('*')) return `${path.slice(0, start)}/${folded.join('/')}`;
  return segments.length > 1 ? path.slice(0, path.lastIndexOf('/') + 1) : null;
}

function removeFirst(paths: Map<string, number>): void {
  if (paths.size <= PATHS_MAX) return;
  const [first] = paths.keys();
  if (first !== undefined) paths.delete(first);
}

/** The query often says what the request is about. */
function pathOf(url: string): string {
  return url.includes('?') || url.includes('#') ? url.slice(0, url.search(/[?#]/)) : url;
}
