import type { ApiClient } from '../client/api-client.ts';
import { COUNT_COLUMNS, type OccurrenceCounts, type ReportRow, type TaskReport } from './report-table.ts';

/** Sums the reports of the jobs of one type. */

export const toJobTypeKey = (namespace: string | null | undefined, name: string | null): string =>
  JSON.stringify([namespace ?? '', name]);

/** Returns no keys if the node is too old or the token is scoped to tags. Each job then keeps its own row. */
export async function fetchJobTypeKeys(client: ApiClient): Promise<ReadonlySet<string>> {
  const response = await client.send({ route: 'listJobTypes', method: 'GET', path: '/v1/job-types' });
  const { items = [] } = response.ok ? response.json : {};
  return new Set(items.map(({ namespace, app = '', job = '' }) => toJobTypeKey(namespace, `${app}:${job}`)));
}

export function addJobReport(sum: ReportRow | undefined, report: TaskReport): ReportRow {
  if (sum === undefined) return { ...report, isJobType: true };
  const one = sum.unknown_period;
  const other = report.unknown_period;
  const days = mergeBy([...(sum.days ?? []), ...(report.days ?? [])], 'date', addCounts);
  return {
    ...sum,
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
