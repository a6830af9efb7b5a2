import { GROUPS_MAX, GROUPS_PER_TYPE_MAX } from '../limits.ts';

/** The number of running jobs of a job type or a group. It exists while its jobs are queued or running. */
export interface Share {
  running: number;
  /** The sequence number of its last start, or of its creation. The lowest wins a tie. */
  lastStart: number;
}

export interface AppShare {
  readonly name: string;
  readonly types: Map<string | null, TypeShare>;
  groupCount: number;
  running: number;
  starts: number;
  /** How many of the running jobs are in the `failing` lane, and whether the last one to start is. */
  failing: number;
  wasFailing: boolean;
}

export interface TypeShare extends Share {
  readonly app: AppShare;
  readonly name: string | null;
  readonly groups: Map<GroupName, GroupShare>;
  /** A large job of weight 8 counts as 8 running jobs until the app has started 8 more, even if it has ended. */
  lastLarge: { readonly weight: number; readonly untilStarts: number };
}

export interface GroupShare extends Share {
  readonly type: TypeShare;
  readonly name: GroupName;
  /** The lists and running jobs that refer to it. */
  users: number;
  /** Whether its last job to start was a retry. */
  wasRetry: boolean;
}

/** Undefined for the jobs without a group, and null for the groups past the limits. */
type GroupName = string | undefined | null;

const NO_LARGE_JOB: TypeShare['lastLarge'] = { weight: 0, untilStarts: 0 };

/**
 * Counts the running jobs of each app, job type and group, for `job-order.ts`. A new leader orders only the jobs that
 * it has read so far.
 */
export class JobShares {
  readonly #apps = new Map<string, AppShare>();
  #groupCount = 0;
  #sequence = 0;

  /** The caller must `release` the share. */
  acquire(appName: string, jobType: string | null, group: string | undefined): GroupShare {
    const type = this.#typeOf(appName, jobType);
    const { app, groups } = type;
    // An app may have as many groups as are still free, so it always leaves some for the others.
    const hasRoom = groups.size <= GROUPS_PER_TYPE_MAX && app.groupCount < GROUPS_MAX - this.#groupCount;
    const name = group === undefined || hasRoom || groups.has(group) ? group : null;
    let share = groups.get(name);
    if (share === undefined) {
      share = { type, name, running: 0, lastStart: ++this.#sequence, users: 0, wasRetry: false };
      groups.set(name, share);
      app.groupCount += 1;
      this.#groupCount += 1;
    }
    share.users += 1;
    return share;
  }

  release(share: GroupShare): void {
    const { type } = share;
    share.users -= 1;
    if (share.users > 0) return;
    type.groups.delete(share.name);
    type.app.groupCount -= 1;
    this.#groupCount -= 1;
    if (type.groups.size === 0) type.app.types.delete(type.name);
    if (type.app.types.size === 0) this.#apps.delete(type.app.name);
  }

  onStarted(share: GroupShare, isFailing: boolean, isRetry: boolean, weight = 1): void {
    const { type } = share;
    addRunning(share, isFailing, 1, weight);
    this.#sequence += 1;
    share.lastStart = this.#sequence;
    type.lastStart = this.#sequence;
    share.wasRetry = isRetry;
    type.app.wasFailing = isFailing;
    type.app.starts += 1;
    if (weight > 1) type.lastLarge = { weight, untilStarts: type.app.starts + weight };
  }

  /** Job types past the limit on queues count as one type, which goes to the back when any of their jobs starts. */
  onOverflowStarted(appName: string): void {
    const type = this.#apps.get(appName)?.types.get(null);
    if (type !== undefined) type.lastStart = ++this.#sequence;
  }

  onEnded(share: GroupShare, isFailing: boolean, weight = 1): void {
    addRunning(share, isFailing, -1, weight);
  }

  #typeOf(appName: string, name: string | null): TypeShare {
    const known = this.#apps.get(appName)?.types.get(name);
    if (known !== undefined) return known;
    const app = this.#apps.get(appName) ?? {
      name: appName,
      types: new Map(),
      groupCount: 0,
      running: 0,
      starts: 0,
      failing: 0,
      wasFailing: false,
    };
    const type: TypeShare = {
      app,
      name,
      groups: new Map(),
      running: 0,
      lastStart: ++this.#sequence,
      lastLarge: NO_LARGE_JOB,
    };
    this.#apps.set(appName, app);
    app.types.set(name, type);
    return type;
  }
}

function addRunning(share: GroupShare, isFailing: boolean, change: 1 | -1, weight: number): void {
  const { type } = share;
  share.running += change * weight;
  type.running += change * weight;
  type.app.running += change;
  if (isFailing) type.app.failing += change;
}
