import type { TaskId } from '../task.ts';

/** The event that a notification reports. */
export type NotificationKind = 'failure' | 'recovery' | 'success';

export interface SummaryEvent {
  readonly kind: NotificationKind;
  /** Null for one-time work, which is counted under the name of its route or job type. */
  readonly scheduleId: TaskId | null;
  readonly name: string;
  readonly atMs: number;
  /** Otherwise a schedule may have recovered since its failure. */
  readonly reportsRecovery?: boolean;
}

export interface SummaryLines {
  readonly counts: Readonly<Record<NotificationKind, number>>;
  /** The latest event of each named schedule. The failing ones come first. */
  readonly schedules: readonly SummaryEvent[];
  readonly hasMoreSchedules: boolean;
  readonly counted: readonly (SummaryEvent & { readonly count: number })[];
  /** The named schedules whose recovery is decided, but may still be rejected. */
  readonly unconfirmedIds: readonly TaskId[];
}

const LINES_MAX = 20;
/** More schedules are tracked than named, because a named one can recover. Recoveries may take half of the capacity. */
const TRACKED_SCHEDULES_MAX = 200;

/** What one summary reports. An event counts from its decision, until that is rejected. */
export class SummaryContent {
  readonly #counts = { failure: 0, recovery: 0, success: 0 };
  /** The last applied event of each schedule, followed by those in flight. */
  readonly #schedules = new Map<TaskId, readonly SummaryEvent[]>();
  readonly #unapplied = new Set<SummaryEvent>();
  readonly #counted = new Map<string, SummaryLines['counted'][number]>();
  #hasUntrackedSchedules = false;

  get count(): number {
    return this.#counts.failure + this.#counts.recovery + this.#counts.success;
  }

  add(event: SummaryEvent): void {
    this.#changeCount(event, 1);
    if (event.scheduleId === null) return;
    this.#unapplied.add(event);
    const known = this.#schedules.get(event.scheduleId);
    const capacity = event.kind === 'failure' ? TRACKED_SCHEDULES_MAX : TRACKED_SCHEDULES_MAX / 2;
    if (known === undefined && this.#schedules.size >= capacity) this.#hasUntrackedSchedules = true;
    else this.#schedules.set(event.scheduleId, [...(known ?? []), event]);
  }

  settle(event: SummaryEvent, isApplied: boolean): void {
    if (!isApplied) this.#changeCount(event, -1);
    this.#unapplied.delete(event);
    const known = event.scheduleId === null ? undefined : this.#schedules.get(event.scheduleId);
    if (event.scheduleId === null || known === undefined) return;
    const remaining = isApplied
      ? [event, ...known.filter((one) => this.#unapplied.has(one))]
      : known.filter((one) => one !== event);
    this.#schedules.set(event.scheduleId, remaining);
  }

  /** `current` is the event whose decision stores these lines. It may repeat an earlier report of the same result. */
  toLines(current: SummaryEvent): SummaryLines {
    const latest = [...this.#schedules].flatMap(([id, events]) =>
      id === current.scheduleId ? current : events.slice(-1),
    );
    const failing = latest.filter(({ kind }) => kind === 'failure');
    const schedules = [...failing, ...latest.filter(({ kind }) => kind !== 'failure')].slice(0, LINES_MAX);
    const unconfirmed = schedules.filter(
      (one) => one.kind === 'recovery' && one !== current && this.#unapplied.has(one),
    );
    return {
      counts: { ...this.#counts },
      schedules,
      hasMoreSchedules: this.#hasUntrackedSchedules || latest.length > LINES_MAX,
      counted: [...this.#counted.values()],
      unconfirmedIds: unconfirmed.flatMap(({ scheduleId }) => scheduleId ?? []),
    };
  }

  #changeCount(event: SummaryEvent, change: 1 | -1): void {
    this.#counts[event.kind] += change;
    if (event.scheduleId !== null) return;
    const key = JSON.stringify([event.kind, event.name]);
    const count = (this.#counted.get(key)?.count ?? 0) + change;
    if (count <= 0) this.#counted.delete(key);
    else if (this.#counted.has(key) || this.#counted.size < LINES_MAX) this.#counted.set(key, { ...event, count });
  }
}
