import { type Clock, resolveWithin } from '../../lib/base/clock.ts';
import { findLastCalendarDate } from '../../schedule/calendars/calendar-content.ts';
import { resolveCalendarName } from '../../schedule/calendars/calendars.ts';
import type { Calendars } from '../../schedule/types.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { TaskId } from '../../tasks/task.ts';
import type { TaskSummary } from '../../tasks/task-summary.ts';

export interface CalendarMetrics {
  /** The name, prefixed with the namespace if the calendar has one. */
  readonly name: string;
  /** The start of the calendar's last day, in UTC. */
  readonly lastDayMs: number;
}

/** The number of index entries that one scrape reads, for all calendars together. */
export const CALENDAR_SCAN_TASKS_MAX = 1_000;
/** A scrape must return the other metrics even if the disk hangs. */
const SCRAPE_WAIT_MS = 2_000;

type CalendarUsage =
  | { readonly kind: 'used'; readonly by: TaskId }
  | { readonly kind: 'unused' }
  | { readonly kind: 'scanning'; readonly after: TaskId; readonly wasUsed: boolean };

interface CalendarUsageOptions {
  readonly projection: Pick<Projection, 'readTaskSummary' | 'listTaskSummaries'>;
  readonly clock: Clock;
  readonly calendars: () => Calendars;
}

/**
 * Finds the calendars that unfinished tasks use. It remembers one such task per calendar, so a scrape usually reads only
 * that task. A long search continues at the next scrape. Until it ends, the calendar keeps its previous result, and a
 * calendar without one counts as used.
 */
export class CalendarUsageTracker {
  readonly #options: CalendarUsageOptions;
  #usages: ReadonlyMap<string, CalendarUsage> = new Map();
  #refreshing: Promise<void> | null = null;

  constructor(options: CalendarUsageOptions) {
    this.#options = options;
  }

  async listUsed(): Promise<readonly CalendarMetrics[]> {
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = null;
    });
    // After a failed or slow read, the previous results still apply.
    await resolveWithin(this.#options.clock, SCRAPE_WAIT_MS, this.#refreshing).catch(() => null);
    return Object.entries(this.#options.calendars()).flatMap(([name, stored]) => {
      const usage = this.#usages.get(name);
      return usage !== undefined && isUsed(usage)
        ? [{ name, lastDayMs: Date.parse(findLastCalendarDate(stored)) }]
        : [];
    });
  }

  /** The result of the latest search, which `listUsed` starts. */
  stateOf(name: string): CalendarUsage['kind'] {
    return this.#usages.get(name)?.kind ?? 'scanning';
  }

  async #refresh(): Promise<void> {
    const calendars = this.#options.calendars();
    const names = Object.keys(calendars);
    const pageSize = Math.max(1, Math.floor(CALENDAR_SCAN_TASKS_MAX / names.length));
    const usages = new Map<string, CalendarUsage>();
    for (const name of names) usages.set(name, await this.#findUsage(name, calendars, pageSize));
    this.#usages = usages;
  }

  async #findUsage(name: string, calendars: Calendars, pageSize: number): Promise<CalendarUsage> {
    const { projection } = this.#options;
    const previous = this.#usages.get(name);
    if (previous?.kind === 'used') {
      const task = await projection.readTaskSummary(previous.by);
      if (task !== undefined && usesCalendar(task, name, calendars)) return previous;
    }
    const after = previous?.kind === 'scanning' ? previous.after : null;
    const tasks = await projection.listTaskSummaries({ calendar: name }, after, pageSize);
    const user = tasks.find((task) => usesCalendar(task, name, calendars));
    if (user !== undefined) return { kind: 'used', by: user.taskId };
    const last = tasks[pageSize - 1];
    if (last === undefined) return { kind: 'unused' };
    return { kind: 'scanning', after: last.taskId, wasUsed: previous === undefined || isUsed(previous) };
  }
}

const isUsed = (usage: CalendarUsage): boolean => (usage.kind === 'scanning' ? usage.wasUsed : usage.kind === 'used');

function usesCalendar(
  { finishedAtMs, definition: { schedule } }: TaskSummary,
  name: string,
  calendars: Calendars,
): boolean {
  const referenced = schedule.kind === 'once' ? [] : (schedule.within?.except?.calendars ?? []);
  return finishedAtMs === null && referenced.some((one) => resolveCalendarName(calendars, one) === name);
}
