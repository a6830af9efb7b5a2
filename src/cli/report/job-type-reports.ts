import { COUNT_COLUMNS, type OccurrenceCounts, type ReportRow, type TaskReport } from './report-table.ts';

/** Sums the reports of the jobs of each type, and those of one-time HTTP tasks. */

const toJobTypeKey = (namespace: string | null | undefined, name: string | null): string =>
  JSON.stringify([namespace ?? '', name]);

/** Collects the rows that follow the schedules in the table. */
export class OneTimeReports {
  readonly #jobs = new Map<string, ReportRow>();
  #httpSum: ReportRow | undefined;

  /** Returns false for a report that is not one-time work. */
  add(report: TaskReport): boolean {
    const { kind, task } = report;
    if (kind === 'schedule') return false;
    if (kind === 'one_time_http') this.#httpSum = addReport(this.#httpSum, report, 'one-time-http');
    else {
      const type = toJobTypeKey(task.namespace, task.name);
      this.#jobs.set(type, addReport(this.#jobs.get(type), report, 'job-type'));
    }
    return true;
  }

  listRows(): readonly ReportRow[] {
    return [...this.#jobs.values(), ...(this.#httpSum === undefined ? [] : [this.#httpSum])];
  }
}

function addReport(sum: ReportRow | undefined, report: TaskReport, of: NonNullable<ReportRow['sum']>['of']): ReportRow {
  const { tasks = 1 } = report;
  if (sum?.sum === undefined) return { ...report, sum: { of, tasks } };
  const one = sum.unknown_period;
  const other = report.unknown_period;
  const days = mergeBy([...(sum.days ?? []), ...(report.days ?? [])], 'date', addCounts);
  return {
    ...sum,
    sum: { of, tasks: sum.sum.tasks + tasks },
    timezone: sum.timezone === report.timezone ? sum.timezone : 'several time zones',
    total: addCounts(sum.total, report.total),
    days: days.sort((a, b) => a.date.localeCompare(b.date)),
    unknown_period:
      one && other ? { from: earlier(one.from, other.from), to: later(one.to, other.to) } : (one ?? other),
    exceptions: mergeBy([...sum.exceptions, ...report.exceptions], 'outcome', (a, b) => ({
      ...a,
      from: earlier(a.from, b.from),
      through: later(a.through, b.through),
      count: a.count + b.count,
      counts_only: a.counts_only || b.counts_only,
    })),
    more_exceptions: sum.more_exceptions + report.more_exceptions,
  };
}

function addCounts<Counts extends OccurrenceCounts>(a: Counts, b: Counts): Counts {
  const outcomes = { ...a.outcomes };
  for (const [outcome, count] of Object.entries(b.outcomes)) outcomes[outcome] = (outcomes[outcome] ?? 0) + count;
  const sums = Object.fromEntries(COUNT_COLUMNS.map((column) => [column, a[column] + b[column]]));
  return { ...a, ...sums, outcomes, counts_only: a.counts_only || b.counts_only };
}

const mergeBy = <Item>(items: readonly Item[], field: keyof Item, merge: (a: Item, b: Item) => Item): Item[] =>
  [...Map.groupBy(items, (item) => item[field]).values()].map((group) => group.reduce(merge));

const earlier = (a: string, b: string): string => (a < b ? a : b);
const later = (a: string, b: string): string => (a > b ? a : b);
