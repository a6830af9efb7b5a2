import { SetMap } from '../../../lib/collections/set-map.ts';
import type { JobSettings } from '../../../tasks/jobs/job-settings.ts';

/** The workers of one name that declare the same job types. A name usually has one group, and two during a deploy. */
export interface WorkerGroup {
  /** Null if the workers declare nothing, and so take everything. */
  readonly jobs: ReadonlySet<string> | null;
  /** Those of the latest poll. */
  jobSettings?: readonly JobSettings[] | undefined;
  waitingPolls: number;
  /** The slots of the waiting polls that claims can still reserve. */
  unreserved: number;
  /** By the monotonic clock. */
  presentUntilMs: number;
}

type DeclaredJobs = readonly string[] | undefined;

/** A task without a job type goes to any worker. */
export const acceptsJob = ({ jobs }: WorkerGroup, jobType: string | null): boolean =>
  jobs === null || jobType === null || jobs.has(jobType);

/** Tracks which job types the polling workers of one name can run, and their free slots for each type. */
export class WorkerGroups {
  readonly #groups = new Map<string | undefined, WorkerGroup>();
  readonly #byJobType = new SetMap<string, WorkerGroup>();
  readonly #onChanged: () => void;
  declarations = 0;
  #unreserved = 0;

  constructor(onChanged: () => void) {
    this.#onChanged = onChanged;
  }

  get size(): number {
    return this.#groups.size;
  }

  accepts(jobType: string | null): boolean {
    return jobType === null || this.#groups.has(undefined) || this.isDeclared(jobType);
  }

  isDeclared(jobType: string): boolean {
    return this.#byJobType.get(jobType).size > 0;
  }

  settingsOf(jobType: string): JobSettings | undefined {
    let settings = this.#groups.get(undefined)?.jobSettings?.find(({ job }) => job === jobType);
    for (const { jobSettings } of this.#byJobType.get(jobType))
      settings = jobSettings?.find(({ job }) => job === jobType) ?? settings;
    return settings;
  }

  /** Counts the unreserved slots of the workers that cannot run this job type. */
  countUnusableSlots(jobType: string | null): number {
    if (jobType === null) return 0;
    let slots = this.#unreserved - (this.#groups.get(undefined)?.unreserved ?? 0);
    for (const { unreserved } of this.#byJobType.get(jobType)) slots -= unreserved;
    return slots;
  }

  addUnreserved(group: WorkerGroup, change: number): void {
    group.unreserved += change;
    this.#unreserved += change;
  }

  has(jobs: DeclaredJobs): boolean {
    return this.#groups.has(jobs?.join());
  }

  getOrCreate(jobs: DeclaredJobs): WorkerGroup {
    const id = jobs?.join();
    const known = this.#groups.get(id);
    if (known !== undefined) return known;
    const group = { jobs: jobs ? new Set(jobs) : null, waitingPolls: 0, unreserved: 0, presentUntilMs: 0 };
    this.#groups.set(id, group);
    this.declarations += group.jobs?.size ?? 0;
    for (const job of group.jobs ?? []) this.#byJobType.add(job, group);
    this.#onChanged();
    return group;
  }

  removeAbsent(nowMs: number): void {
    const { size } = this.#groups;
    for (const [id, group] of this.#groups) {
      if (group.waitingPolls > 0 || group.presentUntilMs > nowMs) continue;
      this.#groups.delete(id);
      this.declarations -= group.jobs?.size ?? 0;
      for (const job of group.jobs ?? []) this.#byJobType.delete(job, group);
    }
    if (this.#groups.size < size) this.#onChanged();
  }
}
